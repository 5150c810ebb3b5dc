// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scan

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// NewApp returns a GuardedStatefulApp for the workload. It has no other fields than these, so that all defaults apply.
// taken reports whether another app of the namespace has a name.
func (w *Workload) NewApp(mode v1alpha1.Mode, excluded []string, taken func(name string) bool) *unstructured.Unstructured {
	app := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": v1alpha1.GroupVersion.String(),
		"kind":       "GuardedStatefulApp",
		"metadata":   map[string]any{"namespace": w.Namespace, "name": w.appName(taken)},
		"spec": map[string]any{
			"workloadRef": map[string]any{"apiVersion": w.APIVersion, "kind": w.Kind, "name": w.Name},
			"mode":        string(mode),
		},
	}}
	if len(excluded) > 0 {
		_ = unstructured.SetNestedStringSlice(app.Object, excluded, "spec", "excludeClaims") // spec is a map
	}
	return app
}

// appName returns the workload's name if an app can have it. Pods carry the name of their app as a label.
func (w *Workload) appName(taken func(string) bool) string {
	for _, name := range []string{w.Name, w.Name + "-" + strings.ToLower(w.Kind)} {
		if len(name) <= validation.LabelValueMaxLength && !taken(name) {
			return name
		}
	}
	sum := sha256.Sum256([]byte(w.String()))
	suffix := fmt.Sprintf("-%x", sum[:4])
	return strings.TrimRight(w.Name[:min(len(w.Name), validation.LabelValueMaxLength-len(suffix))], ".-") + suffix
}
