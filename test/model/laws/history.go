// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// Sentences for random histories, by the part that they affect. The test numbers the boots.
var (
	hostFaults = []string{
		"host loses power", "host hangs", "host thaws", "userspace freezes", "kubelet dies", "kubelet returns", "runtime dies", "runtime returns",
		"host loses the API", "host reaches the API", "host cannot be reached", "host can be reached", "kubelet posts its status",
		"app db-0 stops serving", "app db-0 serves", "app db-0 is not probed", "app db-1 stops serving", "others fall silent", "others renew",
		"API falls silent", "API answers", "Node cannot be read", "Node can be read",
		"lease cannot be read", "lists cannot be read", "lists can be read",
		"port is not asked", "leader changes", "leader changes", "leader dies before its next call", "human approves", "boot",
		"kubelet's connection hangs", "kubelet's connection goes on", "maintenance for 30s", "maintenance for 5m", "maintenance ends",
		"API accepts all writes", "API accepts all writes", "app db-1 tolerates every taint", "app db-1 is deleted", "Node is cordoned",
		"host shuts down in order, and its pods do not end in time", "shutdown is called off", "host shuts down in order, and its kubelet does not say so",
		"host shuts down in order", "containers die", "runtime hangs", "Node is drained",
		"unmounts fail", "unmounts work", "app db-1 finishes and its volume stays mounted",
		"Node gets a NoExecute taint", "app db-0 belongs to a Deployment", "job backup uses the volume of db-1",
		"app db-0 hangs", "kubelet freezes", managersMove,
	}
	writeFaults = []string{
		"API refuses to update Pod db-0", "API refuses to delete Pod db-0",
		"API refuses to update any Pod/status", "API refuses to update any Node",
		"API refuses to delete any VolumeAttachment", "API refuses to create any HostIncident", "API refuses to update any HostIncident/status",
		"API refuses to create any VolumeSnapshot", "API times out when asked to update any Pod", "API times out when asked to delete any Pod",
	}
	peerFaults = []string{
		"host is cut from the witnesses", "host reaches the witnesses", "agent dies", "agent returns",
		"witness w1 is cut from the host", "witness w2 is cut from the host",
		"witness w1 reaches the host", "witness w1 falls silent", "witness w2 falls silent", "witness w3 falls silent",
		"witness w1 answers", "witnesses fall silent", "witnesses answer",
		"witnesses die", "witnesses return",
	}
	deviceFaults = []string{"obeys", "ignores commands", "refuses commands", "swallows commands", "loses its answers",
		"says Unreadable", "tells the truth", "does not say whose it is"}
	settings = []string{"whenNotServing=Fence", "onIsolation=Fence", "approval=Manual", "onHostLoss=Hold", "mode=Shadow", "mode=Enforce",
		"mode=Paused", "confirmAfter=5s", "confirmAfter=30s", "repair=RestartKubelet", "afterRelease=StayOff"}
)

// history is a simulation with a record of its sentences and actions, for the failure report.
type history struct {
	*run
	t     *rapid.T
	lines []string
	boots int
}

func newHistory(t *rapid.T) *history {
	h := &history{run: newRun(reconcilers.Start(t.Context()), "b1"), t: t, boots: 1}
	for _, sentence := range slices.Concat(
		[]string{"budget 0 of 100 is spent", "app db-0", "app db-1", "app db-0 wants a restore point within 10s"},
		rapid.SampledFrom([][]string{{"device ipmi"}, {"device ipmi", "device pdu"}}).Draw(t, "devices"),
		[]string{
			rapid.SampledFrom([]string{"0", "0", "1", "2", "3", "3"}).Draw(t, "witnesses") + " witnesses watch",
			"snapshots are cut after " + rapid.SampledFrom([]string{"0s", "9s", "1m"}).Draw(t, "snapshots"),
		},
	) {
		h.execute(sentence)
	}
	h.pass(world.WarmUp)
	return h
}

// checkHistories checks a property of random histories, each in a bubble of testing/synctest.
func checkHistories(t *testing.T, property func(*rapid.T)) {
	t.Helper()
	rapid.Check(t, func(t *rapid.T) { rapid.SyncTest(t, property) })
}

// pass lets time pass in which the host is not reconciled.
func (h *history) pass(d time.Duration) { h.Wait(d, func() bool { return false }) }

func (h *history) execute(sentence string) {
	if sentence == "boot" {
		h.boots++
		sentence = fmt.Sprintf("host boots as b%d", h.boots)
	}
	h.lines = append(h.lines, fmt.Sprintf("at %s %s", h.Clock(), sentence))
	if err := h.Execute(sentence); err != nil && !strings.HasPrefix(err.Error(), "no app") && !strings.HasPrefix(err.Error(), "no witness") {
		h.t.Fatalf("%v", err)
	}
}

func (h *history) randomSentence(sentences []string) string {
	switch rapid.IntRange(0, 12).Draw(h.t, "kind") {
	case 12:
		return rapid.SampledFrom(networkEvents).Draw(h.t, "network")
	case 11:
		return rapid.SampledFrom(copyEvents).Draw(h.t, "copy")
	case 10:
		return rapid.SampledFrom(writeFaults).Draw(h.t, "write")
	case 0, 1:
		return "device " + rapid.SampledFrom([]string{h.Devices[0].Method, h.Devices[len(h.Devices)-1].Method}).Draw(h.t, "device") + " " +
			rapid.SampledFrom(deviceFaults).Draw(h.t, "trouble")
	case 2:
		return "policy " + rapid.SampledFrom(settings).Draw(h.t, "setting")
	case 3, 4:
		if len(h.Peers) > 0 {
			return rapid.SampledFrom(peerFaults).Draw(h.t, "witness")
		}
	}
	return rapid.SampledFrom(sentences).Draw(h.t, "what")
}

// runFor lets Holdfast act for a while, and checks every round.
func (h *history) runFor(d time.Duration) { h.runWithLags(d, 0, 0, 0, 0, 1, 4, 30) }

// runWithLags is runFor with the seconds that may pass between two rounds.
func (h *history) runWithLags(d time.Duration, lags ...int) {
	for end := h.Now + d; h.Now < end; {
		h.round()
		next := max(world.Tick, time.Duration(rapid.SampledFrom(lags).Draw(h.t, "lag"))*time.Second)
		h.pass(min(next, end-h.Now))
	}
}

func (h *history) round() {
	r := h.Act()
	for _, s := range r.Done {
		h.lines = append(h.lines, fmt.Sprintf("at %s %s: %s", h.Clock(), r.Found.Class, story.Describe(s)))
		if s.Kind == plan.SwitchOff && r.Found.Class == verdict.Silent && h.heardByPeer() {
			h.fail("commanded off as silent, but a peer that answers hears the host")
		}
	}
	if h.hasOpenCommand() && len(r.Done) > 0 && r.Done[len(r.Done)-1].Kind == plan.SwitchOff && !hasSettle(r.Done) {
		h.fail("commanded while an attempt was not settled")
	}
	refuses := !h.Host.Kubelet && !h.Host.Userspace && h.refusalsIgnored()
	for _, p := range h.Pods {
		if !refuses && r.Found.Class == verdict.Lost && r.Found.Proof.Fresh && h.Host.Boot == h.IncidentHost.BootID && h.MayWrite(p) {
			h.fail("declared lost while " + p.Name + " may write")
		}
	}
	if refuses {
		h.Violations = nil
	}
	if len(h.Violations) > 0 {
		h.fail(strings.Join(h.Violations, "; "))
	}
}

// hasOpenCommand reports whether an Off command has an unknown effect that a reading can still settle.
func (h *history) hasOpenCommand() bool {
	seen := h.Last.Seen
	return slices.ContainsFunc(seen.Journal.Attempts, func(a evidence.Attempt) bool {
		readable := slices.ContainsFunc(seen.Power, func(p evidence.Power) bool {
			return p.Method == a.Method && p.State != evidence.PowerUnread && p.Identity == evidence.IdentityMatches
		})
		return a.Unsettled() && (readable || !a.CallEnded || !a.EffectOverdue)
	})
}

// heardByPeer reports the truth: a peer that answers the observer also hears the host's agent, or reaches the host's
// kernel. A refused connection counts only until a device has read Off for evidence.RefusalsIgnoredAfter.
func (h *history) heardByPeer() bool {
	reached := h.Host.Powered && h.Host.Kernel && h.HasAddress() && (h.Host.Kubelet || !h.refusalsIgnored())
	return slices.ContainsFunc(h.Peers, func(x *world.Peer) bool {
		return !x.Silent && !x.Dead && (h.LastGossip == h.Now || (!x.Cut && reached))
	})
}

// refusalsIgnored reports whether a device has read Off for so long that refused connections do not count. With a
// device that lies, this is a known limit: see docs/contributing/invariants.md.
func (h *history) refusalsIgnored() bool {
	return slices.ContainsFunc(h.Last.Seen.Power, func(p evidence.Power) bool {
		return p.HasOff && p.At.Sub(p.OffSince) >= evidence.RefusalsIgnoredAfter
	})
}

func hasSettle(steps []plan.Action) bool {
	for _, s := range steps {
		if s.Kind == plan.CloseAttempt {
			return true
		}
	}
	return false
}

func (h *history) fail(what string) {
	h.t.Fatalf("%s\n%s", what, strings.Join(h.lines, "\n"))
}

func (h *history) randomEvents() {
	for range rapid.IntRange(1, 12).Draw(h.t, "events") {
		h.execute(h.randomSentence(hostFaults))
		h.runFor(time.Duration(rapid.SampledFrom([]int{1, 2, 5, 15, 40, 90}).Draw(h.t, "seconds")) * time.Second)
	}
}
