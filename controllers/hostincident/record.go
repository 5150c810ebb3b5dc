// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// journalRetry is the least time until the next reconcile if the journal cannot be written.
const journalRetry = 2 * time.Second

// record writes the journal and the Node's condition, and returns when to reconcile next.
func (r *round) record(ctx context.Context) (next time.Duration) {
	defer r.updateNodeCondition(ctx)
	if r.state.Journal != nil {
		r.state.Journal.AddAnswers() // a fast device may have answered already
		r.reportAnswers()
		r.state.Journal.NoteGone(&r.state.Seen, r.reconciler.Hosts.Now())
	}
	_, err := r.writeJournal(ctx, journal.EqualStatus)
	acted := slices.ContainsFunc(r.done, func(a plan.Action) bool { return a.Kind.Irreversible() })
	switch {
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err):
		return journalRetry
	case acted && (r.state.Journal == nil || !r.state.Journal.Memory().Calls.AnyUnderway()):
		return time.Millisecond // the next action depends on the result
	default:
		return r.nextLook()
	}
}

// updateNodeCondition sets the condition on the Node that shows the host's verdict. Kubelets and the node lifecycle
// controller leave conditions of others alone, and Holdfast reads only Ready, so this patch triggers no other.
func (r *round) updateNodeCondition(ctx context.Context) {
	if r.state.Node == nil || (r.state.Journal == nil && !nodeShowsIncident(r.state.Node)) || plan.Rests(&r.state.Seen, plan.SetNodeCondition) {
		return
	}
	if r.state.Seen.WriteLag > 0 && r.state.Journal != nil && r.state.Journal.Memory().Calls.AnyUnderway() {
		return // the command's taint would conflict with this write
	}
	now := metav1.Time{Time: r.reconciler.Hosts.Clock.Now()}
	c := corev1.NodeCondition{Type: v1alpha1.NodeConditionVerdict, Status: corev1.ConditionFalse,
		Reason: "NoIncident", Message: "no incident is open",
		LastHeartbeatTime: now, LastTransitionTime: now}
	if r.state.Journal != nil && !r.state.Journal.Incident().Status.Step.Over() {
		c.Status = corev1.ConditionTrue
		c.Reason = r.state.Found.Class.String()
		c.Message = fmt.Sprintf("see kubectl describe hi %s", r.state.Journal.Name())
	}
	if failed, _ := r.state.Seen.WriteOf(plan.WriteJournal); failed.Message != "" && !failed.Conflict {
		c.Message = "the HostIncident cannot be written: " + failed.Message + ". " + advice.RemedyForWrites
	}
	if base, node := r.state.Node, r.state.Node.DeepCopy(); setNodeCondition(node, c) {
		_ = r.writeBeside(ctx, plan.SetNodeCondition, func(ctx context.Context) error { // the next round tries again
			return client.IgnoreNotFound(r.reconciler.Client.Status().Patch(ctx, node, client.StrategicMergeFrom(base)))
		})
	}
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
