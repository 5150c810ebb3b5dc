// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// record writes the journal and returns when to reconcile next. A conflict, or a plan that has changed, is not an
// error.
func (r *Reconciler) record(ctx context.Context, w *hostState, found verdict.Result, todo plan.Plan, acted error) (ctrl.Result, error) {
	if w.incident != nil {
		r.calls.addAnswers(w.incident) // a fast device may have answered already
		r.reportAnswers(w)
	}
	r.noteReleasedPods(w)
	_, err := r.writeJournal(ctx, w, found, todo, equalStatus)
	told := r.updateNodeCondition(ctx, w, found)
	result := r.requeueAfter(w, todo)
	if acted == nil && todo.LastAction().Kind.Irreversible() && !r.calls.running(w.incident) {
		result.RequeueAfter = time.Millisecond // the next action depends on the result
	}
	switch all := errors.Join(acted, err, told); {
	case all == nil:
	case errors.Is(all, errPlanChanged), apierrors.IsConflict(all), apierrors.IsAlreadyExists(all):
		logf.FromContext(ctx).Info("The state changed meanwhile, reconciling again", "because", all.Error())
	case apierrors.IsForbidden(all), apierrors.IsInvalid(all):
		return ctrl.Result{}, all // a defect or a wrong installation: retry with backoff
	default:
		// Failures of the API server and of devices are expected here. They must not delay the next reconcile.
		logf.FromContext(ctx).Error(all, "Cannot handle the host completely, retrying")
	}
	return result, nil
}

// updateNodeCondition sets the condition on the Node that shows the host's verdict. Kubelets and the node lifecycle
// controller leave conditions of others alone, and Holdfast reads only Ready, so this patch triggers no other.
func (r *Reconciler) updateNodeCondition(ctx context.Context, w *hostState, found verdict.Result) error {
	if w.node == nil || (w.incident == nil && !nodeShowsIncident(w.node)) {
		return nil
	}
	now := metav1.Time{Time: r.Clock.Now()}
	c := corev1.NodeCondition{Type: v1alpha1.NodeConditionVerdict, Status: corev1.ConditionFalse, Reason: "NoIncident", Message: "no incident is open",
		LastHeartbeatTime: now, LastTransitionTime: now}
	if w.incident != nil && !w.incident.Status.Step.Over() {
		c.Status, c.Reason, c.Message = corev1.ConditionTrue, found.Class.String(), fmt.Sprintf("see kubectl describe hi %s", w.incident.Name)
	}
	base := w.node.DeepCopy()
	if !setNodeCondition(w.node, c) {
		return nil
	}
	return client.IgnoreNotFound(r.Client.Status().Patch(ctx, w.node, client.StrategicMergeFrom(base)))
}

// setNodeCondition sets a condition and reports whether that changed the Node.
func setNodeCondition(n *corev1.Node, c corev1.NodeCondition) bool {
	for i := range n.Status.Conditions {
		old := &n.Status.Conditions[i]
		if old.Type != c.Type {
			continue
		}
		if old.Status == c.Status && old.Reason == c.Reason && old.Message == c.Message {
			return false
		}
		if old.Status == c.Status {
			c.LastTransitionTime = old.LastTransitionTime
		}
		*old = c
		return true
	}
	n.Status.Conditions = append(n.Status.Conditions, c)
	return true
}

// nodeShowsIncident reports whether the Node's condition says that an incident is open.
func nodeShowsIncident(n *corev1.Node) bool {
	if n == nil {
		return false
	}
	for _, c := range n.Status.Conditions {
		if c.Type == v1alpha1.NodeConditionVerdict {
			return c.Status == corev1.ConditionTrue
		}
	}
	return false
}

// event sends an event about the incident, the Node, the apps, their pods on the host, and the pods' workloads.
func (r *Reconciler) event(w *hostState, kind, reason, format string, args ...any) {
	if r.Events == nil {
		return
	}
	tell := func(about, related runtime.Object) {
		r.Events.Eventf(about, related, kind, reason, reason, format, args...)
	}
	tell(w.incident, nil)
	if w.node != nil {
		tell(w.node, w.incident)
	}
	told := map[types.UID]bool{}
	for _, p := range w.pods {
		tell(p, w.incident)
		owner := metav1.GetControllerOf(p)
		if owner == nil || told[owner.UID] {
			continue
		}
		told[owner.UID] = true
		workload := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: owner.APIVersion, Kind: owner.Kind},
			ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: owner.Name, UID: owner.UID}}
		tell(workload, w.incident)
	}
	for i := range w.apps {
		tell(&w.apps[i].GuardedStatefulApp, w.incident)
	}
}
