// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

// nextLook returns when to reconcile again without an event. It is 0 if nothing waits.
func (s *state) nextLook() time.Duration {
	var due []time.Duration
	if len(s.constrained) > 0 {
		due = append(due, requeueInterval)
	}
	for _, w := range s.waiting {
		switch {
		case w.gateRemoved:
		case w.delayLeft > 0:
			due = append(due, w.delayLeft)
		case w.decision.Admitted && w.note.write.err == nil: // the state was not complete for it
			due = append(due, requeueSoon)
		default:
			due = append(due, requeueInterval)
		}
	}
	if len(due) == 0 {
		return 0
	}
	return slices.Min(due)
}

func (w *gatedPod) message() string {
	switch {
	case w.gateRemoved && w.decision.Host != "":
		return "admitted on node " + w.decision.Host + ", beside the pods that use its volumes"
	case w.gateRemoved:
		return "admitted: no other pod is in its way"
	case w.delayLeft > 0:
		return "admitted; starts when every API server knows that its claims are in use"
	default:
		return cmp.Or(w.note.write.waitReason(), w.decision.WaitReason)
	}
}

// report sets the pod's condition and sends events about the pod and its app, if there is news. If the condition cannot be
// set, a pod that still waits gets it later.
func (r *Reconciler) report(ctx context.Context, w *gatedPod) {
	words := w.message()
	judgement := w.decision.Copy.Record()
	unrecorded := len(judgement) > 0 && placement.CopyOf(w.pod) == ""
	hasNews := words != "" && (words != w.note.message || unrecorded)
	paused := !w.gateRemoved && w.note.condition.pauses(r.Clock.Instant())
	if !hasNews || paused {
		return
	}
	status, reason := corev1.ConditionFalse, v1alpha1.ReasonWaiting
	if w.waitsAsCopy() {
		reason = v1alpha1.ReasonCopy
	}
	if w.gateRemoved {
		status, reason = corev1.ConditionTrue, v1alpha1.ReasonLetIn
	}
	c := corev1.PodCondition{Type: v1alpha1.ConditionLetIn, Status: status, Reason: reason, Message: words}
	if err := r.setConditions(ctx, w.pod, append(judgement, c)); err != nil {
		logf.FromContext(ctx).V(1).Info("Cannot set the pod's condition", "pod", w.pod.Name, "error", err.Error())
		if eventqueue.IsRefusal(err) {
			w.note.condition = refusal{err, r.Clock.Instant()}
			eventqueue.TellRefusal(r.Events, w.pod, fmt.Errorf("set condition %s to %q: %w", c.Type, words, err))
		}
		return
	}
	if w.note.message = words; w.note.write.err == nil { // a refusal has had its events
		r.event(w, reason, words)
	}
}

// event sends an event about the pod, and one about its app.
func (r *Reconciler) event(w *gatedPod, reason, words string) {
	switch {
	case r.Events == nil:
	case w.app == nil:
		r.Events.Eventf(w.pod, nil, corev1.EventTypeNormal, reason, reason, "%s", words)
	default:
		r.Events.Eventf(w.pod, &w.app.GuardedStatefulApp, corev1.EventTypeNormal, reason, reason, "%s", words)
		r.Events.Eventf(&w.app.GuardedStatefulApp, w.pod, corev1.EventTypeNormal, reason, reason, "pod %s: %s", w.pod.Name, words)
	}
}

// setConditions sets conditions of the pod. Others write pods too, the scheduler within milliseconds after the gate is
// removed, so it retries after a conflict with the pod's latest version. The lock and the UID prevent a change of
// another pod with the same name.
func (r *Reconciler) setConditions(ctx context.Context, p *corev1.Pod, conditions []corev1.PodCondition) error {
	uid, tried := p.UID, false
	return retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		if tried {
			if err := r.Live.Get(ctx, client.ObjectKeyFromObject(p), p); err != nil {
				return err
			}
		}
		tried = true
		if p.UID != uid {
			return fmt.Errorf("the pod was replaced by one of the same name with UID %s", p.UID)
		}
		base := p.DeepCopy()
		for _, c := range conditions {
			c.LastTransitionTime = metav1.NewTime(r.Clock.Now())
			p.Status.Conditions = append(slices.DeleteFunc(slices.Clone(p.Status.Conditions), func(o corev1.PodCondition) bool { return o.Type == c.Type }), c)
		}
		return r.Client.Status().Patch(ctx, p, client.StrategicMergeFrom(base, client.MergeFromWithOptimisticLock{}))
	})
}
