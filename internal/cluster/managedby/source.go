// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package managedby tells which tool or operator writes an object, and so would undo a patch.
package managedby

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Source is the tool or operator that writes an object. It would undo a patch, or fail on it. The zero value means that
// none is known.
type Source struct {
	// Name is for messages, such as "Helm release db".
	Name string
	// Operator is true if a program composes the object, so that users can set only the fields that it offers.
	Operator bool
}

// Annotations that [trim.ForCache] leaves in place of the marks of a source. They exist only in the cache.
const (
	cachedTool     = "cached tool"
	cachedOperator = "cached operator"
)

// sourceMarks are the labels and annotations whose values name a source. Argo CD and Flux come first, because they
// also install charts.
var sourceMarks = []struct{ key, kind string }{
	{"argocd.argoproj.io/tracking-id", "Argo CD application"},
	{"argocd.argoproj.io/instance", "Argo CD application"},
	{"helm.toolkit.fluxcd.io/name", "Flux HelmRelease"},
	{"kustomize.toolkit.fluxcd.io/name", "Flux Kustomization"},
	{"meta.helm.sh/release-name", "Helm release"},
}

// toolsByManager has the tools by the names of their field managers.
var toolsByManager = map[string]string{
	"argocd-controller": "Argo CD", "argocd-application-controller": "Argo CD",
	"helm-controller": "Flux", "kustomize-controller": "Flux",
	"helm": "Helm", "Terraform": "Terraform",
}

// SourceOf returns who writes an object. An operator comes first, because it may copy the marks of its own resource.
func SourceOf(o metav1.Object) Source {
	source := sourceOf(o)
	source.Name = foreign.ObjectName(source.Name)
	return source
}

func sourceOf(o metav1.Object) Source {
	labels, annotations := o.GetLabels(), o.GetAnnotations()
	if name := annotations[cachedOperator]; name != "" {
		return Source{name, true}
	}
	if name := annotations[cachedTool]; name != "" {
		return Source{Name: name}
	}
	if owner := metav1.GetControllerOfNoCopy(o); owner != nil {
		return Source{owner.Kind + " " + owner.Name, true}
	}
	writer := specWriter(o)
	if writer.Operator {
		return writer
	}
	for _, mark := range sourceMarks {
		for _, marks := range []map[string]string{annotations, labels} {
			if name, _, _ := strings.Cut(marks[mark.key], ":"); name != "" { // a tracking ID goes on with the object
				return Source{Name: mark.kind + " " + name}
			}
		}
	}
	switch by := labels["app.kubernetes.io/managed-by"]; {
	case writer.Name != "":
		return writer
	case by != "":
		return Source{by, strings.Contains(by, "operator")}
	case labels["helm.sh/chart"] != "", labels["heritage"] == "Helm": // not every chart names its manager
		return Source{Name: "Helm"}
	}
	return Source{}
}

// specWriter returns the tool or operator among the field managers of the spec. Operators are told by their names:
// "manager" is that of every program that Kubebuilder made.
func specWriter(o metav1.Object) (found Source) {
	for _, e := range o.GetManagedFields() {
		if e.Subresource != "" || e.FieldsV1 == nil {
			continue
		}
		// The update that adds Holdfast's finalizer to an app may write empty sections of its spec.
		if fields := e.FieldsV1.GetRawString(); !strings.Contains(fields, `"f:spec"`) || e.Manager == "manager" && strings.Contains(fields, v1alpha1.FinalizerApp) {
			continue
		}
		if tool, known := toolsByManager[e.Manager]; known {
			found = Source{Name: tool}
		} else if e.Manager == "manager" || strings.Contains(e.Manager, "operator") || strings.HasSuffix(e.Manager, "controller") {
			return Source{"the controller " + e.Manager, true}
		}
	}
	return found
}

// Annotations returns what stands for the source in the cache.
func (s Source) Annotations() map[string]string {
	switch {
	case s.Name == "":
		return nil
	case s.Operator:
		return map[string]string{cachedOperator: s.Name}
	default:
		return map[string]string{cachedTool: s.Name}
	}
}
