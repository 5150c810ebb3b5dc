// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"fmt"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/managedby"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// remedy is a change of an object that clears a finding. The zero value is none.
type remedy struct {
	// object names it, and source is who writes it.
	object string
	source managedby.Source
	// change says what to do in words, and command does it. It is "" if no command can.
	change, command string
}

// finding returns a finding with this remedy. An object that has a source gets no command: Helm's next upgrade may fail
// on a patch, and Argo CD, Flux and operators undo it.
func (r remedy) finding(reason, format string, args ...any) v1alpha1.Finding {
	f := finding(reason, "", format, args...)
	switch {
	case r.change == "":
	case r.source.Name != "":
		f.Message += fmt.Sprintf("; change %s at its source, %s: %s", r.object, r.source.Name, r.change)
	case r.command == "":
		f.Message += fmt.Sprintf("; change %s: %s", r.object, r.change)
	default:
		f.Fix = r.command
	}
	return f
}

// hasTemplate reports whether the app names the object that has the template of its pods.
func (s *subject) hasTemplate() bool {
	kind := s.Guarded.Workload.Kind
	return kind == workloads.KindStatefulSet || kind == workloads.KindDeployment
}

// templateSource returns who writes the template of the app's pods.
func (a *Adviser) templateSource(ctx context.Context, s *subject) managedby.Source {
	kind, name := s.Guarded.Workload.Kind, s.Guarded.Workload.Name
	if !s.hasTemplate() {
		if ref := s.App.Spec.WorkloadRef; ref != nil {
			return managedby.Source{Name: ref.Kind + " " + ref.Name, Operator: true}
		}
		if len(s.Guarded.Pods) == 0 {
			return managedby.Source{}
		}
		pod := &s.Guarded.Pods[0]
		owner := metav1.GetControllerOfNoCopy(pod)
		if owner == nil || s.Guarded.Workload.RunsByOperator(pod) {
			return managedby.SourceOf(pod)
		}
		kind, name = owner.Kind, owner.Name
	}
	kinds := map[string]client.Object{workloads.KindStatefulSet: &appsv1.StatefulSet{}, workloads.KindDeployment: &appsv1.Deployment{}}
	workload, known := kinds[kind]
	if !known || a.Cache.Get(ctx, client.ObjectKey{Namespace: s.App.Namespace, Name: name}, workload, client.UnsafeDisableDeepCopy) != nil {
		return managedby.Source{}
	}
	return managedby.SourceOf(workload)
}

// patchWorkload returns a change of the spec of the StatefulSet or Deployment. Without a patch it has no command.
func (s *subject) patchWorkload(change string, spec map[string]any) remedy {
	w := s.Guarded.Workload
	if _, restarts := spec["template"]; restarts && s.looseClaim != "" {
		spec, change = nil, fmt.Sprintf("%s, but first move the data of claim %s, which a pod that restarts on another node would lack", change, s.looseClaim)
	}
	r := remedy{object: "the pod template", source: s.source, change: change}
	if s.hasTemplate() {
		r.object = w.Kind + " " + w.Name
		if spec != nil {
			r.command = workloads.PatchCommand(s.App.Namespace, strings.ToLower(w.Kind), w.Name, "strategic", map[string]any{"spec": spec})
		}
	}
	return r
}

// patchPodSpec returns a change of the workload's pod template, which restarts its pods.
func (s *subject) patchPodSpec(change string, spec map[string]any) remedy {
	return s.patchWorkload(change, map[string]any{"template": map[string]any{"spec": spec}})
}

// patchContainer returns a change of one field of a container in the pod template.
func (s *subject) patchContainer(change, container, field string, value any) remedy {
	return s.patchPodSpec(change, map[string]any{"containers": []any{map[string]any{"name": container, field: value}}})
}

// changeApp returns a change of the GuardedStatefulApp.
func (s *subject) changeApp(change, patchType string, patch any) remedy {
	return remedy{object: "this GuardedStatefulApp", source: managedby.SourceOf(&s.App), change: change,
		command: workloads.PatchCommand(s.App.Namespace, "guardedstatefulapp", s.App.Name, patchType, patch)}
}

// setInApp returns a change of one field in a section of the GuardedStatefulApp's spec.
func (s *subject) setInApp(section, field string, value any) remedy {
	return s.changeApp(fmt.Sprintf("set spec.%s.%s to %v", section, field, value), "merge",
		map[string]any{"spec": map[string]any{section: map[string]any{field: value}}})
}
