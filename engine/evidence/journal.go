// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"slices"
	"time"
)

// Repairs says when kubelets were last restarted. A restart that was only intended counts as done.
type Repairs struct {
	// Read is false if the journals could not be listed. The other fields then say nothing.
	Read bool
	// Tried is true when this host's kubelet was restarted, Ago before the snapshot. Failed is true when the restart is
	// known to have failed.
	Tried, Failed bool
	Ago           time.Duration
	// OtherHost names the other host whose kubelet was restarted last, OtherHostAgo before the snapshot. It is empty if
	// there was none.
	OtherHost    string
	OtherHostAgo time.Duration
}

// Successor is a guarded pod of one of the incident's apps on another host. Serving is ServingYes if it runs, and its app serves as
// before.
type Successor struct {
	App     string
	Pod     string
	Host    string
	Serving Serving
}

// IncidentStep is the step of the open incident, as in the API.
type IncidentStep string

// Steps of an incident. StepNone means that there is no incident.
const (
	StepNone       IncidentStep = ""
	StepSuspected  IncidentStep = "Suspected"
	StepHolding    IncidentStep = "Holding"
	StepConfirmed  IncidentStep = "Confirmed"
	StepFencing    IncidentStep = "Fencing"
	StepReleasing  IncidentStep = "Releasing"
	StepRecovering IncidentStep = "Recovering"
	StepResolved   IncidentStep = "Resolved"
	StepClosed     IncidentStep = "Closed"
	StepRetired    IncidentStep = "Retired"
)

// AttemptState is the state of one Off command, as in the API.
type AttemptState string

// States of an attempt; see docs/reference/status.md#attemptstate.
const (
	AttemptIntended   AttemptState = "Intended"
	AttemptAccepted   AttemptState = "Accepted"
	AttemptFailed     AttemptState = "Failed"
	AttemptUnclear    AttemptState = "Unclear"
	AttemptSettled    AttemptState = "Settled"
	AttemptSuperseded AttemptState = "Superseded"
)

// Attempt is one Off command in the incident's journal.
type Attempt struct {
	ID     string
	Method string
	Level  int
	State  AttemptState
	// Message is the device's answer. Only advice may read it.
	Message string
	// Detach is true if the command takes the volumes away, and leaves the host on. Blocklist is true as well if it does so by a ban.
	Detach, Blocklist bool
	// EffectOverdue is true when the time that the driver allows for the command to take effect has passed, since this
	// observer first saw the attempt.
	EffectOverdue bool
	// Own is true when this process made the attempt. No other process can then still be in the call.
	Own bool
	// CallEnded is true when the call cannot still be under way. Either it is Own and has returned, or its maximum
	// duration has passed since the observer first saw it.
	CallEnded bool
	// StateSince is when this observer first knew the attempt's present state. For an accepted command it is when the
	// observer first knew of the acceptance. A reading that began earlier says nothing about the command.
	StateSince Instant
	// EffectDue is the instant from which a new reading of On shows that the command had no effect.
	EffectDue Instant
	// PowerBefore is the device's reading of this machine in this boot before the command.
	PowerBefore PowerState
	// CleanedUp is true once the driver has removed what keeps the host off. CleanUpError says why it could not.
	CleanedUp    bool
	CleanUpError string
}

// Unsettled reports whether the command may still take effect later.
func (a Attempt) Unsettled() bool {
	switch a.State {
	case AttemptIntended, AttemptAccepted, AttemptUnclear:
		return true
	default:
		return false
	}
}

// Accepted reports whether the device is known to have accepted the Off command.
func (a Attempt) Accepted() bool {
	return a.State == AttemptAccepted || a.State == AttemptSettled
}

// Journal is the record in the open incident.
type Journal struct {
	// Name of the incident. It is empty when there is none.
	Name string
	Step IncidentStep
	// StepFor is how long the incident has been at this step. It may be derived from stored times, so no writer is
	// released and no host is switched off by it.
	StepFor time.Duration
	// OpenFor is how long this observer has known the incident. Age is how long it has existed, by stored times as StepFor.
	OpenFor, Age time.Duration
	// Attempts are in the order in which they were recorded.
	Attempts []Attempt
	// ProofRecorded is true when proof was established and recorded earlier in this incident. A release still needs a
	// fresh reading.
	ProofRecorded bool
	// Proof is the kind of that proof, and ProvenSince when this observer first saw it.
	Proof       ProofKind
	ProvenSince Instant
	// OnlyVolumesCut is true if that proof covers the guarded volumes and not the whole host, which may still run.
	OnlyVolumesCut bool
	// Pods counts the pods that were ever listed in the incident's boot. UnreleasedPods has the UIDs of those not released.
	Pods           int
	UnreleasedPods []string
	// Comebacks counts the released pods that never had an address, by app.
	Comebacks map[string]int
	// HeldMounts are the volumes of the pods that only a release or an override can remove. They may leave with their pod.
	HeldMounts []Mount
	// PodsKnown is true if those four were read from a journal. Without it, every pod may be of the incident's boot.
	PodsKnown bool
	// ExpectedPods are the pods that have to serve elsewhere before the incident is resolved, as "namespace/app/pod".
	ExpectedPods []string
	// Distrusted holds the methods that gave a false reading in this incident.
	Distrusted []string
	// Reports are those of this incident, and those of earlier incidents of its boot that still count.
	Reports []LossReport
	// Approved is true when a human approved fencing this host in this boot.
	Approved bool
	// PowerBack says how far switching the host on again has come.
	PowerBack PowerBack
	// Reboot is the latest command to reboot the host in place of an Off command.
	Reboot RebootCommand
	// Shutdown is the host's announcement in the boot of the incident. Use [Snapshot.Shutdown] to learn whether it
	// still counts.
	Shutdown Shutdown
	// Sleep is the same for a sleep.
	Sleep Shutdown
	// UnwatchedSince is what an earlier look has found for [Snapshot.UnwatchedSince].
	UnwatchedSince time.Time
}

// Open reports whether there is an incident that has not ended.
func (j Journal) Open() bool {
	return j.Name != "" && j.Step != StepClosed && j.Step != StepRetired
}

// ProvenByMachine reports whether the recorded proof is a device's reading or a watchdog's reset, and not somebody's statement.
func (j Journal) ProvenByMachine() bool { return j.ProofRecorded && j.Proof.ByMachine() }

// Detached reports whether a proof is recorded that only keeps the volumes from a host which may still run.
func (j Journal) Detached() bool { return j.ProofRecorded && j.Proof.HostMayRun() }

// MachineGone reports whether the recorded proof says that the machine does not exist any more.
func (j Journal) MachineGone() bool { return j.Proof.MachineGone() }

// DevicelessProof returns the name of the recorded proof if no fencing method gave it. It is empty otherwise.
func (j Journal) DevicelessProof() string { return j.Proof.Method() }

// AttestationRefuted reports whether an attestation was refuted in this incident. No attestation counts after that.
func (j Journal) AttestationRefuted() bool {
	return slices.ContainsFunc(proofKinds, func(k ProofKind) bool { return k.ByHuman() && j.Distrusts(k.Method()) })
}

// Distrusts reports whether the method gave a false reading in this incident.
func (j Journal) Distrusts(method string) bool {
	for _, m := range j.Distrusted {
		if m == method {
			return true
		}
	}
	return false
}

// keepNodeFor is how long a Node stays protected after its pods were released, unless they serve elsewhere before. Its owner
// deletes it at once otherwise, and Kubernetes frees the volumes without delay only while it sees the out-of-service taint.
const keepNodeFor = time.Minute

// AwaitsDetach reports whether Kubernetes may still need the Node of a machine that is gone.
func (j Journal) AwaitsDetach() bool {
	return j.MachineGone() && (j.Step == StepReleasing || j.Step == StepRecovering) && j.StepFor < keepNodeFor
}

// OpenedAt returns when this observer first saw the open incident.
func (s *Snapshot) OpenedAt() Instant { return s.At - Instant(s.Journal.OpenFor) }

// Recovered reports whether every expected pod of the incident has a successor that serves.
func (s *Snapshot) Recovered() bool { return len(s.Unrecovered()) == 0 }

// Unrecovered returns the expected pods that have none.
func (s *Snapshot) Unrecovered() (pods []string) {
	for _, expected := range s.Journal.ExpectedPods {
		serves := func(x Successor) bool { return x.App == expected && x.Serving == ServingYes }
		if !slices.ContainsFunc(s.Successors, serves) {
			pods = append(pods, expected)
		}
	}
	return pods
}
