// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// TestFailureBeforeTheKubelets lets an application's probes fail while its kubelet reports. The next process on the manager's node
// must judge that as this one does.
func TestFailureBeforeTheKubelets(t *testing.T) {
	mute := result{wire.ServerAnswer{State: wire.ServerSilent}, errUnhealthy}
	dropped := result{wire.ServerAnswer{State: wire.ServerSilent, Code: wire.CodeNoConnection}, context.DeadlineExceeded}
	const froze, died = evidence.AnswerAccepted, evidence.AnswerReset
	for name, c := range map[string]struct {
		app                     result
		lead                    time.Duration
		kubelet                 evidence.Answer
		unready, inMesh, counts bool
	}{
		"the kubelet has reported it":    {app: result{err: errRefused}, lead: time.Hour, kubelet: died, unready: true, counts: true},
		"both have frozen":               {app: mute, lead: 4 * time.Minute, kubelet: froze, counts: true},
		"the kubelet froze much later":   {app: mute, lead: 6 * time.Minute, kubelet: froze},
		"the kubelet has died":           {app: mute, lead: time.Minute, kubelet: died},
		"a proxy accepts the connection": {app: mute, lead: time.Minute, kubelet: froze, inMesh: true},
		"the probes are dropped":         {app: dropped, lead: time.Minute, kubelet: froze},
	} {
		t.Run(name, func(t *testing.T) {
			source, _ := newFakeClock()
			r, probe := newReplica(t, source, ""), v1alpha1.Probe{Name: "db"}
			target := Target{App: "shop/db", UID: "u", Host: "a", InMesh: c.inMesh, Health: v1alpha1.Health{Probes: []v1alpha1.Probe{probe}}}
			r.prober.SetTargets(target.App, []Target{target})
			pod := r.prober.pods["u"]
			pod.tally[probe.Name] = &tally{}
			play := func(span time.Duration, app result, kubelet evidence.Answer) {
				for range span / pollEvery {
					source.Step(pollEvery)
					pod.observe(probe, app, r.prober.clock.Instant())
					r.prober.SetTargets(target.App, []Target{target})
					if r.asks(kubelet); kubelet == evidence.AnswerSpoke {
						r.renews(source.Now())
					}
				}
			}
			play(time.Minute, result{}, evidence.AnswerSpoke)
			target.Unready = c.unready
			play(c.lead, c.app, evidence.AnswerSpoke)
			play(time.Minute, c.app, c.kubelet)
			next := newReplica(t, source, r.stored(t))
			next.renews(r.leases.RenewedAt("a"))
			for who, one := range map[string]*replica{"this": r, "the next": next} {
				app, _ := one.prober.App("u")
				seen := evidence.Snapshot{Lease: one.prober.LeaseOf("a"), Port: one.prober.KubeletPort("a")}
				if got := seen.FailureCounts(app.Passed, app.Signs); got != c.counts {
					t.Errorf("for %s process, the failure counts: %t", who, got)
				}
			}
		})
	}
}

func TestCameLate(t *testing.T) {
	lost := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		since            time.Time
		unread           error
		sawRenewal, late bool
	}{
		"the node never had a manager":         {late: true},
		"its first one started after the loss": {since: lost.Add(time.Minute), late: true},
		"it had one that has recorded nothing": {since: lost.Add(-time.Hour), late: true},
		"the record cannot be read":            {unread: errors.New("timeout")},
		"this process has seen a renewal":      {sawRenewal: true},
	} {
		source, _ := newFakeClock()
		r := newReplica(t, source, "")
		r.prober.Records = NewRecords(r.prober.clock, r.leases, r.prober)
		r.prober.Records.Load = func(context.Context) (StoredRecords, error) { return StoredRecords{Since: c.since}, c.unread }
		r.prober.Records.load(t.Context())
		if c.sawRenewal {
			r.renews(lost.Add(-pollEvery))
		}
		r.renews(lost)
		if got := r.prober.CameLate("a"); got != c.late {
			t.Errorf("%s: the manager came late: %t", name, got)
		}
	}
}

func TestOwnKubeletIsNoOther(t *testing.T) {
	source, _ := newFakeClock()
	r := newReplica(t, source, "")
	r.asks(evidence.AnswerSpoke)
	if !r.prober.ReachesKubeletBeside("lost") || r.prober.ReachesKubeletBeside("a") {
		t.Error("the kubelet of a counts for every host but a")
	}
	r.prober.OwnHost = "a"
	if r.prober.ReachesKubeletBeside("lost") {
		t.Error("the kubelet of the manager's own node counts")
	}
}

// TestCameLateOnAUsedNode has a manager start after the loss, on a node whose last manager has recorded a firewall.
func TestCameLateOnAUsedNode(t *testing.T) {
	then := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		lastRenewal time.Time
		want        bool
	}{
		"the record has expired":      {then.Add(30 * 24 * time.Hour), true},
		"the record is of the loss":   {then.Add(10 * time.Second), false},
		"the Lease has not been read": {time.Time{}, false},
	} {
		source, _ := newFakeClock()
		earlier := newReplica(t, source, "")
		earlier.renews(then.Add(-10 * time.Second))
		earlier.renews(then)
		earlier.asks(evidence.AnswerNone)
		stored := StoredRecords{Text: earlier.stored(t), Since: then.Add(-time.Hour)}
		for _, start := range []string{"first", "second"} {
			r := newReplica(t, source, "")
			r.prober.Records.Load = func(context.Context) (StoredRecords, error) { return stored, nil }
			r.prober.Records.load(t.Context())
			if !c.lastRenewal.IsZero() {
				r.renews(c.lastRenewal)
			}
			r.asks(evidence.AnswerNone)
			if stored.Text = r.stored(t); r.prober.CameLate("a") != c.want {
				t.Errorf("%s, and at its %s start the manager came late: %t", name, start, !c.want)
			}
		}
	}
}
