// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// recheckAndSwitchOff reads the state again and commands the device if the plan, with the budget as counted before, still
// has the action.
func (r *Reconciler) recheckAndSwitchOff(ctx context.Context, o offCall) power.Result {
	fresh := r.gatherExcept(ctx, o.host, live, o.attempt.ID)
	fresh.budget = o.budget
	if _, err := r.checkStillPlanned(fresh, o.incident, o.action); err != nil {
		return withdrawn(err)
	}
	if err := r.checkAttempt(fresh, o.attempt); err != nil {
		return withdrawn(err)
	}
	if o.attempt.Detach {
		return r.detachVolumes(ctx, fresh, o)
	}
	d, err := attemptDevice(fresh, o.attempt)
	if err != nil {
		return withdrawn(err)
	}
	tainted := fresh.snapshot.Node.FencedTaint
	if o.action.TaintNode {
		err := r.taintBeforeOff(ctx, fresh, o)
		if err != nil {
			logf.FromContext(ctx).Info("Cannot taint the Node before the Off command; it is tainted afterwards", "because", err.Error())
		}
		tainted = err == nil
	}
	order := power.OffOrder{Permit: func(ctx context.Context) error { return r.permit(ctx, fresh) }}
	if !tainted { // the host may be restarting
		order.IfAlreadyOff = errors.New("the device reads Off; it is asked again after the Node is tainted")
	}
	ctx, cancel := context.WithTimeout(ctx, r.timeLeft(o))
	defer cancel()
	result := r.Devices.SwitchOff(ctx, d, order)
	if result.OffAt != 0 {
		r.Timers.SetFirstSeen(acceptedKey(callKey(o.incident, o.attempt.ID)), result.OffAt)
	}
	return result
}

// withdrawn is the result of a command whose device was not called.
func withdrawn(why error) power.Result {
	return power.Result{State: v1alpha1.AttemptFailed, Message: power.Withdrawn + why.Error()}
}

// timeLeft returns how long the device may still be commanded. After that, other leaders assume that the call has
// ended.
func (r *Reconciler) timeLeft(o offCall) time.Duration {
	return r.callLength(o.attempt) - r.Clock.Instant().Sub(o.startedAt)
}

// checkAttempt returns an error if the stored attempt is not the one that was journalled, or its method reads otherwise now.
func (r *Reconciler) checkAttempt(fresh *hostState, a v1alpha1.Attempt) error {
	stored := fresh.incident.Status.Attempts
	i := slices.IndexFunc(stored, func(b v1alpha1.Attempt) bool { return b.ID == a.ID })
	if i < 0 || r.callLength(stored[i]) < r.callLength(a) || stored[i].Detach != a.Detach {
		return errors.New("the journal has lost the length of the call or its kind: apply the HostIncident CRD of this version of Holdfast")
	}
	if now := powerOf(fresh, a.Method); now != a.PowerBefore { // the budget counts by the journalled power state
		return fmt.Errorf("%s read %s before and reads %s now", a.Method, a.PowerBefore, now)
	}
	return nil
}

// attemptDevice returns the device that the attempt names, or an error if it is not the one in the journal.
func attemptDevice(fresh *hostState, a v1alpha1.Attempt) (power.Device, error) {
	d, usable := fresh.device(a.Method)
	switch {
	case !usable:
		return d, errNoMethod
	case d.Address() != a.Device:
		return d, errors.New("the method has another device now, " + d.Address())
	}
	return d, nil
}

var errNoMethod = errors.New("the method is no longer configured")

func powerOf(w *hostState, method string) string {
	for _, p := range w.snapshot.Power {
		if p.Method == method {
			return p.State.String()
		}
	}
	return evidence.PowerUnread.String()
}

// permit checks the host once more in the session that commands Off. It returns an error if anything has changed since
// the decision or cannot be read (invariants I4, I6). test/crash/fresh_test.go and slow_test.go test it.
func (r *Reconciler) permit(ctx context.Context, w *hostState) error {
	host := w.snapshot.Host
	var node corev1.Node
	if _, err := r.read(ctx, func(c context.Context) error { return r.Live.Get(c, types.NamespacedName{Name: host.Node}, &node) }); err != nil {
		return fmt.Errorf("%w: the Node cannot be read: %w", power.ErrNotCommanded, err)
	}
	now := evidence.Snapshot{Host: host, Node: evidence.Node{Read: true}}
	fillNode(&now.Node, &node)
	if !now.SameHost() || now.Node.BootID != host.BootID {
		return fmt.Errorf("%w: the Node is in boot %s now, and of machine %s", power.ErrNotCommanded, now.Node.BootID, now.Node.SystemUUID)
	}
	if maintenanceOf(&node, r.Clock.Now()).Left > 0 && !verdict.Decide(w.snapshot, w.policy).ProofRefuted {
		return fmt.Errorf("%w: the host is in maintenance now", power.ErrNotCommanded)
	}
	return r.checkStillSilent(ctx, w)
}

// checkStillSilent returns an error if the kubelet has renewed its lease since the decision. It does not apply to a
// host that is fenced although it is known to run.
func (r *Reconciler) checkStillSilent(ctx context.Context, w *hostState) error {
	found := verdict.Decide(w.snapshot, w.policy)
	if found.ProofRefuted || !w.policy.LeaseLate(w.snapshot.Lease) && (found.Class == verdict.Isolated || found.Class == verdict.RuntimeDown || found.Rule() == verdict.RulePodCannotEnd) {
		return nil
	}
	missing, err := r.readLease(ctx, r.Live, w.snapshot.Host.Node, r.Clock.Instant(), live)
	switch {
	case missing:
		return nil // a missing lease is not renewed
	case err != nil:
		return fmt.Errorf("%w: the kubelet's lease cannot be read: %w", power.ErrNotCommanded, err)
	}
	before, now := w.snapshot.Lease, r.Leases.Lease(w.snapshot.Host.Node, true, false)
	if before.Missing || now.Moved != before.Moved || now.NotBefore != before.NotBefore {
		return fmt.Errorf("%w: the kubelet has renewed its lease since the decision", power.ErrNotCommanded)
	}
	return nil
}

// taintBeforeOff taints the Node, because a reading of Off proves nothing if it began before the taint. Others write to
// Nodes too, so it retries after a conflict while the Node is the same and in the same boot.
func (r *Reconciler) taintBeforeOff(ctx context.Context, w *hostState, o offCall) error {
	err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		err := r.runReversible(ctx, w, verdict.Result{}, plan.Action{Kind: plan.Taint, Because: o.action.Because})
		if !apierrors.IsConflict(err) {
			return err
		}
		var now corev1.Node
		if err := r.Live.Get(ctx, types.NamespacedName{Name: o.host}, &now); err != nil {
			return err
		}
		if host := w.snapshot.Host; string(now.UID) != host.NodeUID || now.Status.NodeInfo.BootID != host.BootID {
			return errPlanChanged
		}
		w.node = &now
		return err
	})
	if err == nil {
		r.Timers.FirstSeen(taintKey(w.snapshot.Node))
	}
	return err
}

// acceptedKey is the key for the instant at which a call is known to be accepted.
func acceptedKey(call string) string { return call + "/taken" }
