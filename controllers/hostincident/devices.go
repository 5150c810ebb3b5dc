// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/fencing"
)

// gatherTaintAge sets since when this process has seen Holdfast's taint in every live read of this Node in this boot.
func (r *Reconciler) gatherTaintAge(w *hostState, how readMode) {
	n := &w.snapshot.Node
	if !n.Read || n.Missing {
		return
	}
	taint := taintKey(*n)
	switch {
	case how != live:
		n.FencedTaintSince = r.Clock.Instant()
	case n.FencedTaint:
		n.FencedTaintSince = r.Timers.FirstSeen(taint)
	default:
		r.Timers.Forget(taint)
	}
}

// taintKey is the key for the instant since when a Node is known to have Holdfast's taint in this boot.
func taintKey(n evidence.Node) string { return "taint/" + n.UID + "/" + n.BootID }

// findDevices sets the host's devices, with their credentials.
func (r *Reconciler) findDevices(ctx context.Context, w *hostState) {
	if w.profile != nil {
		w.devices = r.Devices.ForHost(ctx, w.profile, w.node, w.snapshot.Host.SystemUUID)
	}
}

// minRereadDelay is the minimum delay before a reconcile that reads a device again. The device may still be in its
// pause between sessions. Together with [power.SessionPause] it is less than [evidence.MaxOffGap].
const minRereadDelay = 500 * time.Millisecond

// gatherPower reads all devices at the same time. It uses earlier readings up to the age that [plan.MaxReadingAge]
// allows, and none where an action needs a new one.
func (r *Reconciler) gatherPower(ctx context.Context, w *hostState) {
	if len(w.devices) == 0 {
		return
	}
	w.snapshot.AgentReports, w.snapshot.At = r.Agents.Reports(w.snapshot.Host.Node), r.Clock.Instant()
	for _, d := range w.devices {
		w.snapshot.Power = append(w.snapshot.Power, r.lastReading(w.snapshot.Host, d))
	}
	age := plan.MaxReadingAge(w.snapshot, w.policy, w.budget)
	readings := make([]evidence.Power, len(w.devices))
	var all sync.WaitGroup
	for i, d := range w.devices {
		all.Go(func() { readings[i] = r.readDevice(ctx, w, d, age) })
	}
	all.Wait()
	w.snapshot.Power = readings
	if age == 0 {
		return
	}
	for _, p := range readings {
		left := max(age-r.Clock.Instant().Sub(p.At), minRereadDelay)
		if w.rereadIn == 0 || left < w.rereadIn {
			w.rereadIn = left
		}
	}
}

// powerKey returns the key of a device's reading history, which is separate for each boot of the host.
func powerKey(h evidence.Host, d power.Device) string {
	return h.Node + "/" + h.BootID + "/" + d.Method + "/" + d.Address()
}

// lastReading returns the device's last reading without asking the device.
func (r *Reconciler) lastReading(h evidence.Host, d power.Device) evidence.Power {
	out := powerWithoutReading(d)
	if last, ok := r.DeviceSessions.Last(d.Address(), deviceQueryKey(h, d)); ok {
		out.State, out.Identity, out.At, out.Took, out.UnreadReason = last.State, last.Identity, last.At, last.Took, last.UnreadReason
	}
	r.PowerHistory.AddHistory(powerKey(h, d), &out)
	return out
}

// readDevice reads one device and adds its reading history, which stays known when the device cannot be read.
func (r *Reconciler) readDevice(ctx context.Context, w *hostState, d power.Device, age time.Duration) evidence.Power {
	key, out := powerKey(w.snapshot.Host, d), powerWithoutReading(d)
	out.At = r.Clock.Instant()
	if d.Err != nil {
		out.UnreadReason = d.Err.Error()
	} else {
		read := r.DeviceSessions.Read(ctx, power.PowerQuery{Host: w.snapshot.Host.Node, Device: d.Address(), Key: deviceQueryKey(w.snapshot.Host, d), MaxAge: age,
			NotBefore: w.snapshot.ReadingValidFrom(d.Method), Wait: r.CallDeadline, Ask: func(ctx context.Context) (evidence.Power, error) { return r.askDevice(ctx, key, d) }})
		out.State, out.Identity, out.At, out.Took, out.UnreadReason, out.BeingRead = read.State, read.Identity, read.At, read.Took, read.UnreadReason, read.BeingRead
	}
	r.PowerHistory.AddHistory(key, &out)
	return out
}

// powerStates has the drivers' power states that are readings.
var powerStates = map[fencing.Power]evidence.PowerState{fencing.PowerOn: evidence.PowerOn, fencing.PowerOff: evidence.PowerOff, fencing.PowerGone: evidence.PowerGone}

// askDevice reads the device in one session, which may take as long as the method's timeout, and stores the reading.
func (r *Reconciler) askDevice(ctx context.Context, key string, d power.Device) (evidence.Power, error) {
	out := evidence.Power{At: r.Clock.Instant()}
	reading, err := d.Observe(ctx)
	r.Devices.RememberAnswer(d, power.DeviceAnswer{Reading: reading, Err: err, At: r.Clock.Instant()})
	if err != nil {
		return out, err
	}
	out.State = powerStates[reading.Power]
	out.UnreadReason = reading.Detail
	out.Identity = compareIdentity(d, reading.Identity)
	r.PowerHistory.Observe(key, &out, r.Clock.Instant())
	return out, nil
}

// powerWithoutReading returns what is known of a method without asking its device.
func powerWithoutReading(d power.Device) evidence.Power {
	out := evidence.Power{Method: d.Method, Level: int(d.Level)}
	if d.Err != nil {
		return out
	}
	what := d.Driver.Describe()
	out.CoversHost, out.CoversDrivers = what.Coverage.Host, what.Coverage.Drivers
	if what.Strength == fencing.StrengthPowerOff {
		out.Strength = evidence.StrengthPowerOff
	}
	return out
}

// deviceQueryKey returns a key that changes with the device's address and its Secret. A new key means that no earlier
// answer is used.
func deviceQueryKey(h evidence.Host, d power.Device) string {
	return powerKey(h, d) + "/" + d.SystemUUID + "/" + d.Fingerprint()
}

func compareIdentity(d power.Device, given string) evidence.Identity {
	switch {
	case d.CheckIdentity(given) == nil:
		return evidence.IdentityMatches
	case given == "":
		return evidence.IdentityUnchecked
	default:
		return evidence.IdentityDiffers
	}
}
