// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// findDevices sets the host's devices, with their credentials.
func (l *look) findDevices(ctx context.Context) {
	if l.profile != nil {
		l.devices = l.Devices.ForHost(ctx, l.profile, l.Node, l.Seen.Host)
	}
}

// minRereadDelay is the minimum delay before a reconcile that reads a device again. The device may still be in its
// pause between sessions. Together with [memory.SessionPause] it is less than [evidence.MaxOffGap].
const minRereadDelay = 500 * time.Millisecond

// gatherPower reads all devices at the same time. It uses earlier readings up to the age that [plan.MaxReadingAge]
// allows, and none where an action needs a new one.
func (l *look) gatherPower(ctx context.Context) {
	if l.Seen.Asked.Power = true; len(l.devices) == 0 {
		return
	}
	l.Seen.AgentReports, l.Seen.At = l.Agents.Reports(l.Seen.Host.Node), l.Clock.Instant()
	for _, d := range l.devices {
		l.Seen.Power = append(l.Seen.Power, l.Devices.Last(d))
	}
	age := plan.MaxReadingAge(l.Seen, l.Policy, l.Budget)
	if l.observeOnly { // its plan is never carried out, so it would ask for a new reading every time
		age = max(age, plan.MaxAgeSuspected)
	}
	readings := make([]evidence.Power, len(l.devices))
	var all sync.WaitGroup
	for i, d := range l.devices {
		q := memory.Query{MaxAge: age, NotBefore: l.Seen.ReadingValidFrom(d.Method), Wait: l.CallDeadline, WriteLag: l.Seen.WriteLag}
		all.Go(func() { readings[i] = l.Devices.Read(ctx, d, q) })
	}
	all.Wait()
	for i, last := range l.Seen.Power {
		if l.Seen.WriteLag > 0 && age == 0 && last.State != evidence.PowerUnread && readings[i].State == evidence.PowerUnread {
			l.awaited = append(l.awaited, l.devices[i])
		}
	}
	l.Seen.Power = readings
	if age == 0 {
		return
	}
	for _, reading := range readings {
		left := max(age-l.Clock.Instant().Sub(reading.At), minRereadDelay)
		if l.RereadIn == 0 || left < l.RereadIn {
			l.RereadIn = left
		}
	}
}

// awaitReadings waits for slow devices whose last reading has got too old for an action. Usually their answer starts the
// next round. But on a slow API server that round's write of the journal would outlast the reading again, every time.
func (r *Reader) awaitReadings(ctx context.Context, s *State) {
	var all sync.WaitGroup
	for _, d := range s.awaited {
		all.Go(func() {
			q := memory.Query{NotBefore: s.Seen.ReadingValidFrom(d.Method), Wait: r.CallDeadline, WriteLag: s.Seen.WriteLag}
			answered := func(ctx context.Context) (bool, error) {
				return r.Devices.Last(d).State == evidence.PowerUnread || r.Devices.Read(ctx, d, q).State != evidence.PowerUnread, nil
			}
			_ = wait.PollUntilContextTimeout(ctx, minRereadDelay, memory.SessionPause+d.Timeout, true, answered) // it stays unread otherwise
		})
	}
	all.Wait()
}

// Device returns the device of a method, if that can be used.
func (s *State) Device(method string) (power.Device, bool) {
	i := slices.IndexFunc(s.devices, func(d power.Device) bool { return d.Method == method && d.Err == nil })
	if i < 0 {
		return power.Device{}, false
	}
	return s.devices[i], true
}

// methods returns the methods that the profile now has for the machine of the incident.
func (l *look) methods() (all journal.Methods) {
	if l.profile == nil {
		return nil
	}
	addresses := power.Addresses(l.profile, power.NodeOf(l.Node, l.Seen.Host))
	for _, level := range l.profile.Spec.Levels {
		for _, m := range level.Methods {
			if m.Detach != nil {
				addresses[m.Name] = journal.DetachAddress
			} else if m.Blocklist != nil {
				addresses[m.Name] = journal.BlocklistAddress
			}
			settle := cmp.Or(time.Duration(m.SettleSeconds)*time.Second, journal.DefaultSettle)
			all = append(all, journal.Method{Name: m.Name, Address: addresses[m.Name], Settle: settle})
		}
	}
	// Of several methods that reach one device, the first counts. A new order of the profile must not change which.
	slices.SortStableFunc(all, func(a, b journal.Method) int { return cmp.Compare(a.Name, b.Name) })
	return all
}
