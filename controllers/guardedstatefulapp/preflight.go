// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"fmt"
	"maps"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/probes"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// preflight refuses apps that cannot be guarded.
func (r *Reconciler) preflight(ctx context.Context, s *state) (*refusal, error) {
	g, w := &s.App, s.Guarded.Workload
	if s.invalidSelector != nil {
		const remedy = "delete this GuardedStatefulApp, and create one with a correct selector"
		return &refusal{v1alpha1.ReasonPreflightFailed, fmt.Sprintf("spec.podSelector is invalid (%v): %s", s.invalidSelector, remedy)}, nil
	}
	if w == nil {
		ref := g.Spec.WorkloadRef
		return &refusal{v1alpha1.ReasonWorkloadMissing, fmt.Sprintf("there is no %s %s/%s: create it, or delete this GuardedStatefulApp and create one with the right spec.workloadRef.name", ref.Kind, g.Namespace, ref.Name)}, nil
	}
	taken, err := r.takenBy(ctx, s)
	if err != nil {
		return nil, err
	}
	if taken != "" {
		return &refusal{v1alpha1.ReasonWorkloadTaken, fmt.Sprintf("%s is guarded by GuardedStatefulApp %s already: delete one of the two", s.workloadName(), taken)}, nil
	}
	if w.Kind == workloads.KindPods && len(s.Guarded.Pods) == 0 {
		if controllerutil.ContainsFinalizer(g, v1alpha1.FinalizerApp) {
			return nil, nil // accepted before: its pods are being replaced
		}
		return &refusal{v1alpha1.ReasonWorkloadMissing, s.noPodMessage()}, nil
	}
	for _, why := range []string{templateProblem(w), s.rolloutProblem(), s.unknownPorts()} {
		if why != "" {
			return &refusal{v1alpha1.ReasonPreflightFailed, why}, nil
		}
	}
	if len(s.Guarded.ClaimEntries()) == 0 {
		for _, v := range w.Template.Spec.Volumes {
			if v.Ephemeral != nil {
				return &refusal{v1alpha1.ReasonPreflightFailed, "volume " + v.Name + " is a generic ephemeral volume, which is deleted with its pod, " +
					"and there is no other claim to guard: use volumeClaimTemplates or a PersistentVolumeClaim"}, nil
			}
		}
		return &refusal{v1alpha1.ReasonNoVolumes, s.workloadName() + " uses no PersistentVolumeClaim, or only those of spec.excludeClaims: there is nothing to guard"}, nil
	}
	return nil, nil
}

// noPodMessage says that a selector or an operator's resource has no pod, and which resources have one.
func (s *state) noPodMessage() string {
	if s.App.Spec.WorkloadRef == nil {
		return "spec.podSelector selects no pod with a PersistentVolumeClaim: start the workload, or delete this GuardedStatefulApp and create one with the right selector"
	}
	message := s.workloadName() + " owns no pod with a PersistentVolumeClaim: start the workload, or delete this GuardedStatefulApp and create one with the right spec.workloadRef"
	if n := len(s.otherOwners); n > 0 {
		message += ". Such pods belong to " + strings.Join(s.otherOwners[:min(n, 5)], ", ")
	}
	return message
}

// workloadName names the workload in messages.
func (s *state) workloadName() string {
	if ref := s.App.Spec.WorkloadRef; ref != nil {
		return ref.Kind + " " + ref.Name
	}
	return "a pod of spec.podSelector"
}

// takenBy returns the name of an app that has the same workload or one of its pods and comes first, or "".
func (r *Reconciler) takenBy(ctx context.Context, s *state) (string, error) {
	g := &s.App
	others, err := workloads.AppsOverlapping(ctx, r.Client, g.Namespace, g.Spec.WorkloadRef)
	if err != nil {
		return "", err
	}
	var before []*v1alpha1.GuardedStatefulApp
	for i := range others {
		if o := &others[i]; o.UID != g.UID && comesBefore(o, g) {
			before = append(before, o)
		}
	}
	return s.Guarded.FirstRival(ctx, r.Client, before)
}

// comesBefore orders two apps of one workload. A written app comes before that of a rule, once it is accepted. Then any other mode
// comes before Observe, and then the older app.
func comesBefore(a, b *v1alpha1.GuardedStatefulApp) bool {
	aObserves := a.Spec.Mode == v1alpha1.ModeObserve
	switch {
	case guardedapp.IsOfRule(a) != guardedapp.IsOfRule(b):
		return guardedapp.IsOfRule(b) && guardedapp.IsAccepted(a)
	case aObserves != (b.Spec.Mode == v1alpha1.ModeObserve):
		return !aObserves
	case !a.CreationTimestamp.Equal(&b.CreationTimestamp):
		return a.CreationTimestamp.Before(&b.CreationTimestamp)
	default:
		return a.Name < b.Name
	}
}

// templateProblem returns a message if the pod template would let a pod bypass the guard.
func templateProblem(w *workloads.Workload) string {
	pod := w.Template.Spec
	if grace := pod.TerminationGracePeriodSeconds; grace != nil && *grace == 0 {
		return "terminationGracePeriodSeconds is 0 in the pod template: every delete would remove a pod while it may still write; set at least 1, " +
			"and delete each old pod with --grace-period=1"
	}
	for _, t := range pod.Tolerations {
		if t.Key == "" && t.Operator == corev1.TolerationOpExists {
			return "the pod template tolerates every taint (operator: Exists without key): Kubernetes would not remove its pods from a fenced node; name the keys"
		}
	}
	return ""
}

// rolloutProblem returns a message if the new pod of a rollout would be refused, because the cluster cannot make it wait.
func (s *state) rolloutProblem() string {
	claim, name := s.RolloutClaim(s.Guarded.Workload), s.Guarded.Workload.Name
	if claim == "" || s.Capable.MutatingPolicies {
		return ""
	}
	recreate := workloads.PatchCommand(s.App.Namespace, "deployment", name, "merge", map[string]any{"spec": map[string]any{"strategy": map[string]any{"type": "Recreate", "rollingUpdate": nil}}})
	return fmt.Sprintf("Deployment %s starts new pods before old ones have stopped (strategy RollingUpdate), and before Kubernetes 1.36 they cannot wait for claim %s, which is for one node: "+
		"first run %s, and then set spec.strategy.type to Recreate at its source too, such as the values of its chart", name, claim, recreate)
}

// unknownPorts returns a message if the spec names a port that no pod has.
func (s *state) unknownPorts() string {
	known := probes.NamedPorts(s.Guarded.Workload.Template.Spec)
	if s.Guarded.Workload.Kind == workloads.KindPods {
		for i := range s.Guarded.Pods {
			maps.Copy(known, probes.NamedPorts(s.Guarded.Pods[i].Spec))
		}
	}
	for _, p := range s.App.Spec.Health.Probes {
		if name := p.TargetPort().StrVal; name != "" && known[name] == 0 {
			return fmt.Sprintf("spec.health.probes[%s] names port %q, which no container has: correct the name, or use the number", p.Name, name)
		}
	}
	if recycle := s.App.Spec.Connections.Recycle; recycle != nil {
		for i, p := range recycle.Ports {
			if p.StrVal != "" && known[p.StrVal] == 0 {
				return fmt.Sprintf("spec.connections.recycle.ports[%d] names port %q, which no container has: correct the name, or use the number", i, p.StrVal)
			}
		}
	}
	return ""
}
