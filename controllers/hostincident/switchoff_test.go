// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
)

// receiptDriver accepts each Off command after 3 s and returns its receipt.
type receiptDriver struct {
	fencing.Driver
	clock   *clocktesting.FakeClock
	receipt fencing.Receipt
}

func (d receiptDriver) Isolate(context.Context, fencing.Target, func(string) error) (fencing.Receipt, error) {
	d.clock.Step(3 * time.Second)
	return d.receipt, nil
}

// TestSwitchOffCountsOnlyOffReadAfterCommand checks that a reading of Off that began after the command counts as one
// for this command, and that any other receipt counts for nothing.
func TestSwitchOffCountsOnlyOffReadAfterCommand(t *testing.T) {
	const machine = "4c4c4544-0042-3510-8051-b7c04f463232"
	off := fencing.Reading{Power: fencing.PowerOff, Identity: machine, Took: time.Second}
	for name, c := range map[string]struct {
		receipt fencing.Receipt
		want    evidence.PowerState
	}{
		"off after the command":       {fencing.Receipt{Before: fencing.PowerOn, After: off}, evidence.PowerOff},
		"on after the command":        {fencing.Receipt{Before: fencing.PowerOff, After: fencing.Reading{Power: fencing.PowerOn, Identity: machine}}, evidence.PowerUnread},
		"off only before the command": {fencing.Receipt{Before: fencing.PowerOff}, evidence.PowerUnread},
	} {
		t.Run(name, func(t *testing.T) {
			source := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
			clock := observation.NewClock(source)
			r := &Reconciler{Clock: clock, Timers: observation.NewTimers(clock), PowerHistory: power.NewPowerHistory(clock), DeviceSessions: power.NewDeviceSessions(clock, func(string) {})}
			w, o := &hostState{}, offCall{incident: "h-1", attempt: v1alpha1.Attempt{ID: "off-1", CallSeconds: 60}, startedAt: clock.Instant()}
			w.snapshot.Host = evidence.Host{Node: "h", BootID: "b", SystemUUID: machine}
			d := power.Device{Method: "bmc", Driver: receiptDriver{clock: source, receipt: c.receipt}, Timeout: time.Minute, SystemUUID: machine}
			d.Target.Address = "bmc-h"
			if state, words := r.switchOff(t.Context(), w, d, o); state != v1alpha1.AttemptAccepted {
				t.Fatalf("the command is %s: %s", state, words)
			}
			last, _ := r.DeviceSessions.Last(d.Address(), deviceQueryKey(w.snapshot.Host, d))
			if last.State != c.want {
				t.Fatalf("the device reads %s, want %s", last.State, c.want)
			}
			if accepted := r.Timers.FirstSeen(acceptedKey("h-1/off-1")); c.want == evidence.PowerOff && (last.At < accepted || last.Identity != evidence.IdentityMatches || accepted != evidence.Instant(2*time.Second)) {
				t.Errorf("the reading began at %s with identity %s, and the command was accepted at %s, want 2s", time.Duration(last.At), last.Identity, time.Duration(accepted))
			}
		})
	}
}

// TestSwitchOffWithoutCommand has a device that sends nothing to a host that reads Off. The host then counts as switched
// off only if the Node was tainted before, and if this device has read On in this boot.
func TestSwitchOffWithoutCommand(t *testing.T) {
	for name, c := range map[string]struct {
		tainted          bool
		device, onInBoot string
		want             v1alpha1.AttemptState
	}{
		"tainted, and was on":    {true, "pve/7", "b", v1alpha1.AttemptAccepted},
		"tainted afterwards":     {false, "pve/7", "b", v1alpha1.AttemptFailed},
		"never on":               {true, "pve/7", "", v1alpha1.AttemptFailed},
		"on in an earlier boot":  {true, "pve/7", "a", v1alpha1.AttemptFailed},
		"another machine was on": {true, "pve/8", "b", v1alpha1.AttemptFailed},
	} {
		t.Run(name, func(t *testing.T) {
			source := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
			clock := observation.NewClock(source)
			r := &Reconciler{Clock: clock, Timers: observation.NewTimers(clock), PowerHistory: power.NewPowerHistory(clock), DeviceSessions: power.NewDeviceSessions(clock, func(string) {})}
			w := &hostState{profile: &v1alpha1.FencingProfile{Status: v1alpha1.FencingProfileStatus{Readiness: []v1alpha1.HostReadiness{{NodeName: "h", Method: "pve", Device: c.device, OnInBoot: c.onInBoot}}}}}
			w.snapshot.Host = evidence.Host{Node: "h", BootID: "b"}
			receipt := fencing.Receipt{Before: fencing.PowerOff, AlreadyOff: true, After: fencing.Reading{Power: fencing.PowerOff}}
			d := power.Device{Method: "pve", Driver: receiptDriver{clock: source, receipt: receipt}, Timeout: time.Minute, AddressOnly: true,
				Target: fencing.Target{Node: "h", Address: "pve", Options: map[string]string{"plug": "7"}}}
			state, words := r.switchOff(t.Context(), w, d, offCall{incident: "h-1", attempt: v1alpha1.Attempt{ID: "off-1", CallSeconds: 60}, startedAt: clock.Instant(), tainted: c.tainted})
			if state != c.want {
				t.Errorf("the attempt is %s (%s), want %s", state, words, c.want)
			}
			if last, _ := r.DeviceSessions.Last(d.Address(), deviceQueryKey(w.snapshot.Host, d)); (last.State == evidence.PowerOff) != (c.want == v1alpha1.AttemptAccepted) {
				t.Errorf("the device reads %s after an attempt that is %s", last.State, c.want)
			}
		})
	}
}

// TestSwitchOffTaintsFirstAfterConflict checks that another writer of the Node does not prevent the taint, and that a Node in
// another boot is not tainted.
func TestSwitchOffTaintsFirstAfterConflict(t *testing.T) {
	for boot, want := range map[string]bool{"b1": true, "b2": false} {
		api := newAPI(t, readyNode("h"))
		clock := observation.NewClock(clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)))
		r := &Reconciler{Client: api, Live: api, Clock: clock, Timers: observation.NewTimers(clock), PowerHistory: power.NewPowerHistory(clock)}
		var seen, now corev1.Node
		key := types.NamespacedName{Name: "h"}
		if err := api.Get(t.Context(), key, &seen); err != nil {
			t.Fatal(err)
		}
		other := seen.DeepCopy()
		other.Status.NodeInfo.BootID = boot
		if err := api.Status().Update(t.Context(), other); err != nil {
			t.Fatal(err)
		}
		w := &hostState{node: &seen, incident: &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "h-1"}}}
		w.snapshot.Host = evidence.Host{Node: "h", NodeUID: "n1", BootID: "b1"}
		err := r.taintBeforeOff(t.Context(), w, offCall{host: "h"})
		if getErr := api.Get(t.Context(), key, &now); getErr != nil {
			t.Fatal(getErr)
		}
		tainted := slices.ContainsFunc(now.Spec.Taints, func(taint corev1.Taint) bool { return taint.Key == v1alpha1.TaintFenced })
		if tainted != want || (err == nil) != want {
			t.Errorf("Node in boot %s: tainted %t, error %v; want tainted %t", boot, tainted, err, want)
		}
	}
}

// recordingDriver records the deadline of each of its calls.
type recordingDriver struct {
	fencing.Driver
	deadlines []time.Time
}

func (n *recordingDriver) note(ctx context.Context) {
	by, _ := ctx.Deadline()
	n.deadlines = append(n.deadlines, by)
}

func (n *recordingDriver) Observe(ctx context.Context, _ fencing.Target) (fencing.Reading, error) {
	n.note(ctx)
	return fencing.Reading{Power: fencing.PowerOn}, nil
}

func (n *recordingDriver) Isolate(ctx context.Context, _ fencing.Target, _ func(string) error) (fencing.Receipt, error) {
	n.note(ctx)
	return fencing.Receipt{}, nil
}

// TestSwitchOffUsesMethodTimeout checks that a call gets the method's timeout, although a reconcile waits only
// CallDeadline.
func TestSwitchOffUsesMethodTimeout(t *testing.T) {
	const limit = time.Minute
	profile, driver := profileWithMethods([2]string{"power", "bmc"}), &recordingDriver{Driver: fake.NewWorld().Driver()}
	profile.Spec.Levels[0].Methods[0].TimeoutSeconds = int32(limit.Seconds())
	profile.Spec.Levels[0].Methods[0].IPMI.CredentialsSecretRef = &v1alpha1.SecretReference{Name: "bmc"}
	api := newAPI(t, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "holdfast-system", Name: "bmc"}, Data: map[string][]byte{"username": []byte("u"), "password": []byte("p")}})
	clock := observation.NewClock(clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)))
	r := &Reconciler{Clock: clock, Timers: observation.NewTimers(clock), PowerHistory: power.NewPowerHistory(clock), DeviceSessions: power.NewDeviceSessions(clock, func(string) {}), CallDeadline: 2500 * time.Millisecond,
		Devices: &power.Devices{Secrets: api, Cache: api, Namespace: "holdfast-system", Drivers: fencing.Registry{"ipmi": driver}}}
	w := &hostState{profile: profile, node: &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a"}}}
	w.snapshot.Host.Node = "a"
	r.findDevices(t.Context(), w)
	before := time.Now()
	r.readDevice(t.Context(), w, w.devices[0], 0)
	r.switchOff(t.Context(), w, w.devices[0], offCall{attempt: v1alpha1.Attempt{CallSeconds: r.callSeconds(w, "power")}, startedAt: clock.Instant()})
	after := time.Now()
	if len(driver.deadlines) != 2 {
		t.Fatalf("%d calls, want a reading and a command: %+v", len(driver.deadlines), w.devices)
	}
	for _, by := range driver.deadlines {
		if by.Before(before.Add(limit)) || by.After(after.Add(limit)) {
			t.Errorf("a call has a timeout of %s, want %s", by.Sub(before), limit)
		}
	}
}

// TestSwitchOffWithoutCommandByFallback: the On that counts is that of the same method, which need not be the first.
func TestSwitchOffWithoutCommandByFallback(t *testing.T) {
	for onInBoot, want := range map[string]bool{"b": true, "": false} {
		w := &hostState{profile: &v1alpha1.FencingProfile{Status: v1alpha1.FencingProfileStatus{
			Readiness:    []v1alpha1.HostReadiness{{NodeName: "h", Method: "first", Device: "bmc", OnInBoot: "b"}},
			OtherMethods: []v1alpha1.HostReadiness{{NodeName: "h", Method: "second", Device: "bmc", OnInBoot: onInBoot}},
		}}}
		w.snapshot.Host = evidence.Host{Node: "h", BootID: "b"}
		if err := checkAlreadyOff(w, power.Device{Method: "second", Target: fencing.Target{Address: "bmc"}}, true); (err == nil) != want {
			t.Errorf("the second method read On in boot %q: %v", onInBoot, err)
		}
	}
}
