// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// record reports to each waiting pod and its app what the pod waits for, and returns when to reconcile next.
func (r *Reconciler) record(ctx context.Context, s *state) (ctrl.Result, error) {
	told := map[types.NamespacedName]string{}
	for key, words := range r.lastMessages {
		if key.Namespace != s.namespace.Name {
			told[key] = words
		}
	}
	next := time.Duration(0)
	if len(s.constrained) > 0 {
		next = requeueInterval
	}
	for _, w := range s.waiting {
		words := w.message()
		if r.lastMessages[w.key()] == words || r.report(ctx, w, words) {
			told[w.key()] = words
		}
		switch {
		case w.gateRemoved:
		case w.delayLeft > 0 && (next == 0 || w.delayLeft < next):
			next = w.delayLeft
		case next == 0:
			next = requeueInterval
		}
	}
	r.lastMessages = told
	return ctrl.Result{RequeueAfter: next}, nil
}

func (w *gatedPod) message() string {
	switch {
	case w.gateRemoved && w.decision.Host != "":
		return "admitted on host " + w.decision.Host + ", beside the pods that use its volumes"
	case w.gateRemoved:
		return "admitted: no other pod is in its way"
	case w.delayLeft > 0:
		return "admitted; starts when every API server knows that its claims are in use"
	default:
		return w.decision.WaitReason
	}
}

// report sets the pod's condition and sends events about the pod and its app. It returns false if the condition could
// not be set. A pod that still waits then gets it at the next reconcile.
func (r *Reconciler) report(ctx context.Context, w *gatedPod, words string) bool {
	status, reason := corev1.ConditionFalse, v1alpha1.ReasonWaiting
	if w.gateRemoved {
		status, reason = corev1.ConditionTrue, v1alpha1.ReasonLetIn
	}
	c := corev1.PodCondition{Type: v1alpha1.ConditionLetIn, Status: status, Reason: reason, Message: words, LastTransitionTime: metav1.Time{Time: r.Clock.Now()}}
	if err := r.setCondition(ctx, w.pod, c); err != nil {
		logf.FromContext(ctx).V(1).Info("Cannot set the pod's condition", "pod", w.pod.Name, "error", err.Error())
		return false
	}
	r.event(w, reason, words)
	return true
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

// setCondition sets a condition of the pod. Others write pods too, the scheduler within milliseconds after the gate is
// removed, so it retries after a conflict with the pod's latest version. The lock and the UID prevent a change of
// another pod with the same name.
func (r *Reconciler) setCondition(ctx context.Context, p *corev1.Pod, c corev1.PodCondition) error {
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
		p.Status.Conditions = append(slices.DeleteFunc(slices.Clone(p.Status.Conditions), func(o corev1.PodCondition) bool { return o.Type == c.Type }), c)
		return r.Client.Status().Patch(ctx, p, client.StrategicMergeFrom(base, client.MergeFromWithOptimisticLock{}))
	})
}
