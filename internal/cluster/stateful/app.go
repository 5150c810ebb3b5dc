// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"crypto/sha256"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// NewApp returns a GuardedStatefulApp in mode Observe for one of the workloads. It has no settings, so that all defaults apply.
func (s *Survey) NewApp(w *Workload, name string) *v1alpha1.GuardedStatefulApp {
	return &v1alpha1.GuardedStatefulApp{
		TypeMeta:   metav1.TypeMeta{APIVersion: v1alpha1.GroupVersion.String(), Kind: "GuardedStatefulApp"},
		ObjectMeta: metav1.ObjectMeta{Namespace: w.Namespace, Name: name},
		Spec:       v1alpha1.GuardedStatefulAppSpec{WorkloadRef: new(v1alpha1.WorkloadReference(w.Ref)), Mode: v1alpha1.ModeObserve, ExcludeClaims: s.ToExclude(w)},
	}
}

// AppName returns the workload's name with a suffix, if an app can have that. Pods carry the name of their app as a label. The suffix
// is empty or [guardedapp.RuleSuffix], and taken reports whether another app of the namespace has a name.
func (w *Workload) AppName(suffix string, taken func(name string) bool) string {
	for _, stem := range []string{w.Name, w.Name + "-" + strings.ToLower(w.Kind)} {
		name := stem + suffix
		if len(name) <= validation.LabelValueMaxLength && !taken(name) && !strings.HasSuffix(stem, guardedapp.RuleSuffix) {
			return name
		}
	}
	sum := sha256.Sum256([]byte(w.String()))
	suffix = fmt.Sprintf("-%x%s", sum[:4], suffix)
	return strings.TrimRight(w.Name[:min(len(w.Name), validation.LabelValueMaxLength-len(suffix))], ".-") + suffix
}
