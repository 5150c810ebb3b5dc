// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit_test

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
)

// This file has the situations from which the tests begin. The node fell silent at second 900, and it is second 1000.

func at(second int) evidence.Instant { return evidence.Instant(time.Duration(second) * time.Second) }

type change = func(*permit.Case)

// situation returns a silent node with a held pod, whose app allows everything, after some changes.
func situation(changes ...change) permit.Case {
	app := permit.App{Moves: true, MinimumProof: evidence.StrengthDetached, ConfirmAfter: 15 * time.Second}
	c := permit.Case{
		Settings: permit.Settings{Apps: map[string]permit.App{"shop/db": app}, Least: app,
			Fence:            permit.Fence{IfSilent: true, ConfirmAfter: 15 * time.Second, WithoutApproval: true, BudgetLeft: true},
			TrustedProviders: []string{"aws", "azure"}, MinNodeAge: time.Minute},
		Snapshot: &evidence.Snapshot{
			At: at(1000), Asked: evidence.AllAsked, Listed: true,
			Host:    evidence.Host{Node: "node-3", NodeUID: "n1", BootID: "b1", SystemUUID: "m1", ProviderID: "aws:///i-1"},
			Node:    evidence.Node{Read: true, UID: "n1", BootID: "b1", SystemUUID: "m1"},
			Lease:   evidence.Lease{Read: true, At: at(1000), Duration: 40 * time.Second, Age: 100 * time.Second, Moved: true, NotBefore: at(899)},
			Port:    evidence.Port{Answer: evidence.AnswerNone, ProbeHistory: evidence.ProbeHistory{HasAnswer: true, LastAnswer: at(899)}},
			Cluster: evidence.Cluster{ObservedFor: time.Hour, ConnectedFor: time.Hour, OtherHostSeen: true, OtherHostNotBefore: at(999)},
			Journal: evidence.Journal{Name: "node-3-1", Step: evidence.StepFencing, PodsKnown: true, UnreleasedPods: []string{"p1"}},
			Writers: []evidence.Writer{{App: "shop/db", UID: "p1", Held: true, HeldBy: "node-3-1", Labelled: true, KeptOutByTaint: true,
				Volumes: []evidence.Volume{{Claim: "data", Name: "pv1", Driver: "csi", Handle: "h1", OneHost: true}}}},
			Attachments: []evidence.Attachment{{Name: "a1", Volume: "pv1", Driver: "csi", Handle: "h1", App: "shop/db", OneHost: true}},
		},
	}
	for _, change := range changes {
		change(&c)
	}
	return c
}

func tainted(c *permit.Case) {
	c.Node.FencedTaint = true
	c.Node.FencedTaintSince = at(930)
}

func deviceOn(c *permit.Case) {
	c.Power = append(c.Power, evidence.Power{Method: "ipmi", Strength: evidence.StrengthPowerOff, CoversHost: true,
		State: evidence.PowerOn, Identity: evidence.IdentityMatches, At: at(999), HasOn: true, LastOn: at(999)})
}

func commanded(c *permit.Case) {
	c.Journal.Attempts = []evidence.Attempt{{ID: "off-1", Method: "ipmi", State: evidence.AttemptSettled, StateSince: at(940), PowerBefore: evidence.PowerOn}}
}

func deviceOff(c *permit.Case) {
	c.Power = append(c.Power, evidence.Power{Method: "ipmi", Strength: evidence.StrengthPowerOff, CoversHost: true,
		State: evidence.PowerOff, Identity: evidence.IdentityMatches, At: at(999), HasOff: true, FirstOff: at(940), OffSince: at(940), LastOff: at(999)})
}

func verifiedOff(c *permit.Case) {
	tainted(c)
	commanded(c)
	deviceOff(c)
}

func detached(c *permit.Case) {
	tainted(c)
	c.Journal.Attempts = []evidence.Attempt{{ID: "off-1", Method: "detach", Detach: true, State: evidence.AttemptSettled, StateSince: at(940)}}
	c.Power = []evidence.Power{{Method: "detach", Detaches: true, Strength: evidence.StrengthDetached, CoversDrivers: []string{"csi"},
		State: evidence.PowerOff, Identity: evidence.IdentityMatches, At: at(999)}}
}

func recorded(kind evidence.ProofKind) change {
	return func(c *permit.Case) {
		c.Journal.ProofRecorded = true
		c.Journal.Proof = kind
		c.Journal.ProvenSince = at(950)
	}
}

func watchdogRanOut(c *permit.Case) {
	c.AgentReports.Enabled = true
	c.AgentLease = evidence.AgentLease{Read: true, BootID: "b1", ResetWithin: 30 * time.Second, NotAfter: at(900), Asked: at(1000)}
}

func providerReports(c *permit.Case) {
	c.Machine.Gone = evidence.ProviderReport{By: "Karpenter", NodeUID: "n1", NodeAge: time.Hour, FirstSeen: at(950)}
}

func cameLate(c *permit.Case) {
	c.Port.ProbeHistory = evidence.ProbeHistory{}
	c.Lease.Moved = false
	c.Cluster.ObserverCameLate, c.Cluster.ReachesOtherKubelet = true, true
	c.Machine.Gone.FirstSeen = at(580)
}

func attested(c *permit.Case) {
	c.Attestations = []evidence.Attestation{{BootID: "b1", FirstSeen: at(950), Valid: true}}
}

func attestedRemoval(c *permit.Case) {
	attested(c)
	c.Attestations[0].MachineRemoved = "M1"
}

func attestedReturn(c *permit.Case) {
	attested(c)
	c.Attestations[0].ReturnedAs = "node-9"
	c.Twins = []evidence.Twin{{Node: "node-9", BootID: "b2", Newer: true, HasAddress: true, Lease: evidence.Lease{At: at(1000)}}}
}

func accepts(least evidence.Strength) change {
	return withApp(func(a *permit.App) { a.MinimumProof = least })
}

// withApp changes the settings of the pod's app, and not those of the most willing app.
func withApp(edit func(*permit.App)) change {
	return func(c *permit.Case) {
		app := c.Settings.Apps["shop/db"]
		edit(&app)
		c.Settings.Apps["shop/db"] = app
	}
}

func rebooted(c *permit.Case) { c.Node.BootID = "b2" }

func otherMachine(c *permit.Case) {
	c.Node.BootID = "b2"
	c.Node.SystemUUID = "m2"
	c.Node.MachineSince = at(920)
}

func nodeDeleted(c *permit.Case) { c.Node = evidence.Node{Read: true, Missing: true} }

func kubeletRenews(c *permit.Case) {
	c.Node.Ready = evidence.ReadyTrue
	c.Lease.Age = time.Second
	c.Lease.NotBefore = at(998)
}

// portAnswersAt is a sign of life that names no boot.
func portAnswersAt(second int) change { return func(c *permit.Case) { c.Port.LastAnswer = at(second) } }

func statusAt(second int) change {
	return func(c *permit.Case) {
		c.Node.StatusSeen = true
		c.Node.StatusNotBefore = at(second)
	}
}

// gossipSaysAlive is a sign of life without a date.
func gossipSaysAlive(c *permit.Case) {
	c.AgentReports.Enabled = true
	c.AgentReports.Peers = []evidence.PeerView{{Node: "node-1", Answered: true, At: at(1000), State: evidence.GossipAlive}}
}

func distrusted(method string) change {
	return func(c *permit.Case) { c.Journal.Distrusted = []string{method} }
}

func inMaintenance(c *permit.Case) { c.Maintenance = evidence.Maintenance{Set: true, Left: time.Hour} }

func podEnded(c *permit.Case) { c.Writers[0].Finished = true }

func mountHeld(c *permit.Case) {
	c.Attachments[0].Held = true
	c.Attachments[0].Exclusive = true
}

func banned(c *permit.Case) {
	c.Storage.Bans = []evidence.Ban{{Class: "ceph", State: evidence.BanInForce}}
}

func bannedAsFence(c *permit.Case) {
	banned(c)
	c.Storage.Bans[0].IsFence = true
}

func noSettings(c *permit.Case) { c.Settings = permit.Settings{} }

// act asks the permit for one act, and returns its refusal.
type act func(permit.Case) error

func refusal[T any](_ T, err error) error { return err }

func deletePod(c permit.Case) error     { return refusal(c.DeletePod("p1")) }
func detach(c permit.Case) error        { return refusal(c.Detach("a1")) }
func outOfService(c permit.Case) error  { return refusal(c.TaintOutOfService()) }
func endPodHold(c permit.Case) error    { return refusal(c.EndPodHold("p1")) }
func endVolumeHold(c permit.Case) error { return refusal(c.EndVolumeHold("a1")) }
func endFinalizer(c permit.Case) error  { return refusal(c.EndFinalizer("a1")) }
func endIncident(c permit.Case) error   { return refusal(c.EndIncident()) }
func untaint(c permit.Case) error       { return refusal(c.Untaint()) }
func ban(c permit.Case) error           { return refusal(c.Ban()) }
func liftBan(c permit.Case) error       { return refusal(c.LiftBan("ceph")) }
func cut(c permit.Case) error           { return refusal(c.Cut("ipmi")) }
func powerOn(c permit.Case) error       { return refusal(c.PowerOn("ipmi")) }
func cleanUp(c permit.Case) error       { return refusal(c.CleanUp("ipmi")) }

func taint(c permit.Case) error       { return refusal(c.Taint()) }
func evict(c permit.Case) error       { return refusal(c.Evict("p1")) }
func declareDown(c permit.Case) error { return refusal(c.DeclareDown()) }

func neverObservable(c *permit.Case) { c.Port.HasAnswer = false }

func record(kind evidence.ProofKind) act {
	return func(c permit.Case) error { return refusal(c.RecordProof(kind)) }
}

func settle(c permit.Case) error { return refusal(c.Settle("off-1")) }

func distrust(method string) act {
	return func(c permit.Case) error { return refusal(c.Distrust(method)) }
}

func attemptIs(state evidence.AttemptState) change {
	return func(c *permit.Case) { c.Journal.Attempts[0].State = state }
}
