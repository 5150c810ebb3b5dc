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
	"github.com/holdfast-dev/holdfast/fencing"
)

// withdrawnPrefix begins the message of an attempt that never reached its device.
const withdrawnPrefix = "withdrawn before the call: "

// recheckAndSwitchOff reads the state again and commands the device if the plan, with the budget as counted before, still
// has the action.
func (r *Reconciler) recheckAndSwitchOff(ctx context.Context, o offCall) (v1alpha1.AttemptState, string) {
	fresh := r.gatherExcept(ctx, o.host, live, o.attempt.ID)
	fresh.budget = o.budget
	if _, err := r.checkStillPlanned(fresh, o.incident, o.action); err != nil {
		return v1alpha1.AttemptFailed, withdrawnPrefix + err.Error()
	}
	d, err := r.attemptDevice(fresh, o)
	if err != nil {
		return v1alpha1.AttemptFailed, withdrawnPrefix + err.Error()
	}
	o.tainted = fresh.snapshot.Node.FencedTaint
	if o.action.TaintNode {
		err := r.taintBeforeOff(ctx, fresh, o)
		if err != nil {
			logf.FromContext(ctx).Info("Cannot taint the Node before the Off command; it is tainted afterwards", "because", err.Error())
		}
		o.tainted = err == nil
	}
	return r.switchOff(ctx, fresh, d, o)
}

// checkAlreadyOff returns an error if a host must not count as switched off, although its device reads Off and was sent
// no command. The host may be restarting, or the device may belong to another machine that is off.
func checkAlreadyOff(w *hostState, d power.Device, tainted bool) error {
	wasOn := func(h v1alpha1.HostReadiness) bool {
		return h.NodeName == w.snapshot.Host.Node && h.Method == d.Method && h.Device == d.Address() && h.OnInBoot == w.snapshot.Host.BootID
	}
	switch {
	case !tainted:
		return errors.New("the device reads Off and was sent no command; it is asked again after the Node is tainted")
	case !slices.ContainsFunc(w.profile.Status.Readiness, wasOn) && !slices.ContainsFunc(w.profile.Status.OtherMethods, wasOn):
		return fmt.Errorf("the device reads Off and was sent no command, and it has never read On in this boot of the host: it may be another machine's. Make sure that %s is off, and create a HostAttestation", w.snapshot.Host.Node)
	}
	return nil
}

// timeLeft returns how long the device may still be commanded. After that, other leaders assume that the call has
// ended.
func (r *Reconciler) timeLeft(o offCall) time.Duration {
	return r.callLength(o.attempt) - r.Clock.Instant().Sub(o.startedAt)
}

// attemptDevice returns the device that the attempt names, or an error if anything about it differs from the journal.
func (r *Reconciler) attemptDevice(fresh *hostState, o offCall) (power.Device, error) {
	a := o.attempt
	if i := slices.IndexFunc(fresh.incident.Status.Attempts, func(b v1alpha1.Attempt) bool { return b.ID == a.ID }); i < 0 || r.callLength(fresh.incident.Status.Attempts[i]) < r.callLength(a) {
		return power.Device{}, errors.New("the journal has lost the length of the call: apply the HostIncident CRD of this version of Holdfast")
	}
	if now := powerOf(fresh, a.Method); now != a.PowerBefore { // the budget counts by the journalled power state
		return power.Device{}, fmt.Errorf("%s read %s before and reads %s now", a.Method, a.PowerBefore, now)
	}
	for _, d := range fresh.devices {
		switch {
		case d.Method != a.Method:
		case d.Address() != a.Device:
			return power.Device{}, errors.New("the method has another device now, " + d.Address())
		case d.Err == nil:
			return d, nil
		}
	}
	return power.Device{}, errors.New("the method is no longer configured")
}

func powerOf(w *hostState, method string) string {
	for _, p := range w.snapshot.Power {
		if p.Method == method {
			return p.State.String()
		}
	}
	return evidence.PowerUnread.String()
}

// switchOff calls the driver when the device is free. It ends before another leader may assume that the call has ended.
func (r *Reconciler) switchOff(ctx context.Context, w *hostState, d power.Device, o offCall) (v1alpha1.AttemptState, string) {
	ctx, done := context.WithTimeout(ctx, r.timeLeft(o))
	defer done()
	end, err := r.DeviceSessions.Open(ctx, d.Address())
	if err != nil {
		return v1alpha1.AttemptFailed, withdrawnPrefix + "the device was busy for too long"
	}
	failed := true
	defer func() { end(failed) }()
	call, hangUp := context.WithTimeout(ctx, d.Timeout)
	defer hangUp()
	logf.FromContext(ctx).Info("Commanding Off", "method", d.Method, "host", w.snapshot.Host.Node, "boot", w.snapshot.Host.BootID)
	receipt, err := d.Driver.Isolate(call, d.Target, func(identity string) error { return r.permit(call, w, d, identity) })
	failed = err != nil && !errors.Is(err, errNotCommanded)
	if receipt.Before == fencing.PowerOn {
		r.calls.foundOn(callKey(o.incident, o.attempt.ID))
	}
	if err == nil && receipt.AlreadyOff {
		err = checkAlreadyOff(w, d, o.tainted)
	}
	if err == nil {
		r.storeOffReading(w.snapshot.Host, d, o, receipt)
	}
	return attemptResult(receipt, err)
}

// attemptResult returns the state and the message that the journal gets for a device's answer.
func attemptResult(receipt fencing.Receipt, err error) (v1alpha1.AttemptState, string) {
	switch {
	case err == nil:
		return v1alpha1.AttemptAccepted, fmt.Sprintf("accepted in %s; %s", receipt.Took.Round(time.Millisecond), receipt.Detail)
	case errors.Is(err, fencing.ErrUnclear):
		return v1alpha1.AttemptUnclear, err.Error()
	default:
		return v1alpha1.AttemptFailed, err.Error()
	}
}

// errNotCommanded means that a check right before the command refused it, although the device was ready.
var errNotCommanded = errors.New("nothing was commanded")

// permit checks the host once more in the session that commands Off, right before the command, because the login may
// take a minute. It returns an error if anything has changed since the decision or cannot be read (invariants I4, I6).
// test/crash/fresh_test.go and slow_test.go test it.
func (r *Reconciler) permit(ctx context.Context, w *hostState, d power.Device, identity string) error {
	if err := d.CheckIdentity(identity); err != nil {
		return err
	}
	if r.IsLeader != nil && !r.IsLeader() {
		return fmt.Errorf("%w: this process does not lead any more", errNotCommanded)
	}
	host := w.snapshot.Host
	var node corev1.Node
	if _, err := r.read(ctx, func(c context.Context) error { return r.Live.Get(c, types.NamespacedName{Name: host.Node}, &node) }); err != nil {
		return fmt.Errorf("%w: the Node cannot be read: %w", errNotCommanded, err)
	}
	now := evidence.Snapshot{Host: host, Node: evidence.Node{Read: true}}
	fillNode(&now.Node, &node)
	if !now.SameHost() || now.Node.BootID != host.BootID {
		return fmt.Errorf("%w: the Node is in boot %s now, and of machine %s", errNotCommanded, now.Node.BootID, now.Node.SystemUUID)
	}
	if maintenanceOf(&node, r.Clock.Now()).Left > 0 && !verdict.Decide(w.snapshot, w.policy).ProofRefuted {
		return fmt.Errorf("%w: the host is in maintenance now", errNotCommanded)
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
		return fmt.Errorf("%w: the kubelet's lease cannot be read: %w", errNotCommanded, err)
	}
	before, now := w.snapshot.Lease, r.Leases.Lease(w.snapshot.Host.Node, true, false)
	if before.Missing || now.Moved != before.Moved || now.NotBefore != before.NotBefore {
		return fmt.Errorf("%w: the kubelet has renewed its lease since the decision", errNotCommanded)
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

// storeOffReading stores what the device read in the session of the Off command, if it read Off. A slow device then
// proves the host's end without a second session. A reading of On only shows that the command needs more time.
func (r *Reconciler) storeOffReading(h evidence.Host, d power.Device, o offCall, receipt fencing.Receipt) {
	state := powerStates[receipt.After.Power]
	if !state.OffOrGone() {
		return
	}
	ended := r.Clock.Instant()
	reading := evidence.Power{State: state, Identity: compareIdentity(d, receipt.After.Identity), Took: receipt.After.Took,
		At: ended - evidence.Instant(receipt.After.Took), UnreadReason: receipt.After.Detail}
	r.Timers.SetFirstSeen(acceptedKey(callKey(o.incident, o.attempt.ID)), reading.At)
	r.PowerHistory.Observe(powerKey(h, d), &reading, ended)
	r.DeviceSessions.Store(d.Address(), deviceQueryKey(h, d), reading)
}

// acceptedKey is the key for the instant at which a call is known to be accepted.
func acceptedKey(call string) string { return call + "/taken" }
