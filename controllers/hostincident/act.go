// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

const (
	// reasonStopsServing is the reason of a pod's conditions after Holdfast took the pod out of traffic.
	reasonStopsServing = "HoldfastStopsServing"
)

// errPlanChanged means that a fresh plan no longer has the action. Nothing was done, and the next reconcile decides
// anew.
var errPlanChanged = errors.New("the action is no longer planned")

// act runs the plan's reversible actions, then at most one irreversible action. That one is journalled first. Then the
// state is read again, and the action runs only if the new plan still has it. test/crash tests it, first in
// story_test.go.
func (r *Reconciler) act(ctx context.Context, w *hostState, found verdict.Result, todo plan.Plan) error {
	opens := w.incident == nil
	for _, s := range todo.Actions {
		if s.Kind.Irreversible() {
			break // it comes last
		}
		if s.Kind == plan.KeepServing && r.leaveToTraffic(w, w.pods[s.Target]) {
			continue // trafficReconciler carries out this action: it does not wait for slow devices
		}
		err := r.runReversible(ctx, w, found, s)
		switch {
		case err == nil:
		case s.Kind == plan.KeepServing && apierrors.IsConflict(err): // the traffic controller may have restored it at the same time
		case s.Kind == plan.KeepServing || s.Kind == plan.StopServing:
			// A failed change of traffic is retried by the next reconcile. It must not prevent the hold.
			logf.FromContext(ctx).Error(err, "Cannot change the pod's readiness, retrying", "action", s.Kind.String(), "pod", w.targetName(s))
		default:
			return fmt.Errorf("%s %s: %w", s.Kind, w.targetName(s), err)
		}
	}
	step := todo.LastAction()
	if !step.Kind.Irreversible() || opens { // the next reconcile reads the new incident before anything irreversible
		return nil
	}
	if step.Kind == plan.SwitchOff {
		return r.switchOff(ctx, w, found, todo, step)
	}
	if step.Kind == plan.RestartKubelet {
		return r.restartKubelet(ctx, w, found, todo, step)
	}
	if step.Kind == plan.SwitchOn {
		return r.switchOn(ctx, w, found, todo, step)
	}
	written, err := r.writeJournal(ctx, w, found, todo, equalDecision)
	if err != nil {
		return err
	}
	fresh := w
	if written || len(todo.Actions) > 1 { // otherwise nothing was written since w was read
		if fresh, err = r.recheckPlan(ctx, w, step, ""); err != nil {
			return err
		}
	}
	if step.Kind == plan.TaintOutOfService {
		return r.updateTaints(ctx, fresh, nil, outOfService)
	}
	p, there := fresh.pods[step.Target]
	if !there {
		return nil // already deleted
	}
	if step.Kind == plan.EvictPod {
		return r.evictPod(ctx, w, p, step.Because)
	}
	if err := r.deletePod(ctx, w, p); err != nil {
		return err
	}
	// The resets do not wait for the next reconcile: the successor may start while clients still use old connections.
	return r.resetReleasedPod(ctx, w, found, step.Target)
}

// targetName returns the target of an action, and the name of a pod in place of its UID.
func (w *hostState) targetName(a plan.Action) string {
	if p, ok := w.pods[a.Target]; ok {
		return p.Namespace + "/" + p.Name
	}
	return a.Target
}

// holdOnly runs when the journal has a newer version than this code knows. It only holds pods, updates their readiness,
// and reports. It writes nothing to the journal.
func (r *Reconciler) holdOnly(ctx context.Context, w *hostState, found verdict.Result, todo plan.Plan) error {
	if name := w.incident.Name; !r.phases.alreadyWarned(name) {
		logf.FromContext(ctx).Info("The journal was written by a newer Holdfast; pods are held, and nothing irreversible is done",
			"incident", name, "version", w.incident.Status.JournalVersion, "known", v1alpha1.JournalVersionNewest)
		r.event(w, "Warning", "JournalTooNew", "incident %s was written by a newer Holdfast (journal version %d, this one knows %d): its pods are held until a newer Holdfast leads",
			name, w.incident.Status.JournalVersion, v1alpha1.JournalVersionNewest)
	}
	var failed []error
	for _, s := range todo.Actions {
		switch s.Kind {
		case plan.ArmHold, plan.KeepServing, plan.StopServing:
			failed = append(failed, r.runReversible(ctx, w, found, s))
		}
	}
	return errors.Join(failed...)
}

// recheckPlan reads the state again and makes a new plan. It returns errPlanChanged if the new plan lacks the action
// (invariants I6, I9).
func (r *Reconciler) recheckPlan(ctx context.Context, w *hostState, step plan.Action, but string) (*hostState, error) {
	return r.checkStillPlanned(r.gatherExcept(ctx, w.snapshot.Host.Node, live, but), w.incident.Name, step)
}

// checkStillPlanned returns the state, or errPlanChanged if the plan for that state lacks the action.
func (r *Reconciler) checkStillPlanned(fresh *hostState, incident string, step plan.Action) (*hostState, error) {
	if fresh.incident == nil || fresh.incident.Name != incident {
		return nil, fmt.Errorf("%w: the incident has ended", errPlanChanged)
	}
	if fresh.incident.Status.JournalVersion > v1alpha1.JournalVersionNewest {
		return nil, fmt.Errorf("%w: a newer Holdfast has taken over the incident", errPlanChanged)
	}
	again := plan.Make(r.decide(fresh), fresh.snapshot, fresh.budget)
	for _, s := range again.Actions {
		if s.Kind == step.Kind && s.Target == step.Target {
			return fresh, nil
		}
	}
	return nil, fmt.Errorf("%w: %s %s", errPlanChanged, step.Kind, step.Target)
}

func (r *Reconciler) runReversible(ctx context.Context, w *hostState, found verdict.Result, s plan.Action) error {
	log := logf.FromContext(ctx).WithValues("action", s.Kind.String(), "target", w.targetName(s))
	if s.Kind != plan.CloseAttempt && s.Kind != plan.Advance {
		log.Info("Running an action", "because", s.Because)
	}
	switch s.Kind {
	case plan.OpenIncident:
		return r.openIncident(ctx, w)
	case plan.ArmHold:
		return r.addHold(ctx, w, s.Target)
	case plan.DisarmHold:
		return r.removeHold(ctx, w.pods[s.Target])
	case plan.AllowEviction, plan.RefuseEviction:
		return r.setEvictable(ctx, w, s)
	case plan.KeepServing:
		return r.patchPodReady(ctx, w.pods[s.Target], corev1.ConditionTrue, "HoldfastKeepsServing", s.Because)
	case plan.StopServing:
		return r.patchPodReady(ctx, w.pods[s.Target], corev1.ConditionFalse, reasonStopsServing, s.Because)
	case plan.Taint:
		return r.updateTaints(ctx, w, nil, corev1.Taint{Key: v1alpha1.TaintFenced, Value: w.incident.Name, Effect: corev1.TaintEffectNoExecute})
	case plan.Detach:
		r.deleteAttachment(ctx, s.Target)
	case plan.LetAttachmentEnd:
		return r.letAttachmentEnd(ctx, w, s.Target)
	case plan.RemoveOutOfServiceTaint:
		return r.updateTaints(ctx, w, []string{v1alpha1.TaintOutOfService})
	case plan.Untaint:
		return r.updateTaints(ctx, w, []string{v1alpha1.TaintOutOfService, v1alpha1.TaintFenced})
	case plan.CleanUp:
		r.cleanUp(ctx, w, s.Target)
	case plan.EndLease, plan.IntendBan, plan.RequestBan, plan.LiftBan, plan.MarkNotReady:
		r.runAfterProof(ctx, w, s)
	case plan.RecordPowerOn:
		w.incident.Status.PowerBack.SeenOnAt = &metav1.Time{Time: r.Clock.Now()}
	case plan.Advance:
		if s.Target == string(evidence.StepRetired) {
			if err := r.removeAllHolds(ctx, w); err != nil {
				return err
			}
		}
		r.advance(w, v1alpha1.IncidentStep(s.Target))
	case plan.CloseAttempt:
		closeAttempt(w.incident, s, r.Clock.Now())
	case plan.Distrust:
		w.incident.Status.Distrusted = append(w.incident.Status.Distrusted, s.Target)
	case plan.RecordProof:
		r.recordProof(w, found)
	case plan.Close:
		if err := errors.Join(r.removeAllHolds(ctx, w), r.forgetTaints(ctx, w)); err != nil {
			return err
		}
		r.advance(w, v1alpha1.StepClosed)
	case plan.ResetConnections:
		r.resetConnections(w, s.Target)
	case plan.StopConnectionReset:
		r.stopReset(w, s.Target, s.Because)
	case plan.TakeRestorePoint:
		r.takeRestorePoint(ctx, w, s.Target)
	case plan.KeepRestorePoint, plan.MissRestorePoint:
		return r.finishRestorePoint(w, s)
	default:
		return fmt.Errorf("unknown action %s", s.Kind)
	}
	return nil
}

// deleteAttachment deletes a VolumeAttachment. Kubernetes deletes it too when its pod is gone, but then polls only every
// 500 ms for the result (csiAttacher in pkg/volume/csi). An error here costs only that time.
func (r *Reconciler) deleteAttachment(ctx context.Context, name string) {
	v := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: name}} // the name is a hash of volume, driver and host
	if err := client.IgnoreNotFound(r.Client.Delete(ctx, v)); err != nil {
		logf.FromContext(ctx).Info("Cannot delete a volume attachment; Kubernetes will detach the volume", "attachment", name, "because", err.Error())
	}
}

// deletePod deletes a pod after proof, by UID and resource version and with grace 0, and removes the hold's finalizer.
func (r *Reconciler) deletePod(ctx context.Context, w *hostState, p *corev1.Pod) error {
	zero := int64(0)
	err := r.Client.Delete(ctx, p, &client.DeleteOptions{GracePeriodSeconds: &zero, Preconditions: &metav1.Preconditions{UID: &p.UID, ResourceVersion: &p.ResourceVersion}})
	if client.IgnoreNotFound(err) != nil {
		return err
	}
	var left corev1.Pod
	there := false
	switch err := r.Live.Get(ctx, client.ObjectKeyFromObject(p), &left); {
	case apierrors.IsNotFound(err):
	case err != nil:
		return err
	case left.UID == p.UID:
		base := left.DeepCopy()
		controllerutil.RemoveFinalizer(&left, v1alpha1.FinalizerHold)
		err := r.Client.Patch(ctx, &left, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{}))
		if client.IgnoreNotFound(err) != nil {
			return err
		}
		there = err == nil && len(left.Finalizers) > 0 // somebody else's
	}
	if !there {
		r.noteDeletedPod(p.UID)
	}
	for i := range w.incident.Status.Pods {
		if w.incident.Status.Pods[i].UID == string(p.UID) {
			w.incident.Status.Pods[i].ReleasedAt = &metav1.Time{Time: r.Clock.Now()}
		}
	}
	r.event(w, "Warning", "Released", "pod %s/%s was released from host %s after proof", p.Namespace, p.Name, w.snapshot.Host.Node)
	return nil
}
