// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// input is a snapshot with the values that several rules need, computed once.
type input struct {
	evidence.Snapshot
	// policy has the lowest MinimumProof of the writers to release. statements has their lowest ConfirmAfter too.
	policy, statements Policy

	leaseLate       bool
	portRank        evidence.Rank // what the port's latest answer shows
	silentSources   []string      // sources that were reachable while the kubelet still reported, and are silent now
	heardByPeer     string        // current sign of life that a peer has, as text; empty if none has any
	peerRank        evidence.Rank // strongest current sign of life of this boot that a peer has
	peerSign        string        // that sign, as text
	peersReportDead bool          // a majority of the peers reports the host dead, and none has a sign of life
	serving         []string      // pods that pass their probes
	failing         []string      // pods that fail their probes
	readsOff        []string      // methods whose reading of Off is believed
	contradicted    []string      // methods that read Off although the host has shown a sign of life since
	caught          []string      // methods that read Off, and are known to have done so falsely
	outdatedOff     []string      // methods that last read Off, before a sign of life, and have no later reading
	proof           Proof
	missing         lack // why there is no proof yet
	watchdogProofAt evidence.Instant
	provableIn      time.Duration
	statement       evidence.ProofKind // attestation, provider or watchdog that is proof, or would be once the Node is tainted
	statedBy        string             // that statement, as text
	returnedAs      evidence.Twin      // the twin that it names
	replacedBy      string             // statement by which another machine has the Node's name for good
}

func newInput(s *evidence.Snapshot, p Policy) *input {
	in := &input{Snapshot: *s, policy: p, leaseLate: p.LeaseLate(s.Lease), portRank: s.PortRank(), silentSources: s.SilentSources(),
		missing: lack{words: noDevice}, peersReportDead: s.PeersReportDead()}
	in.statements = p.forRelease(*s)
	in.policy.MinimumProof = in.statements.MinimumProof
	in.heardByPeer, _ = s.HeardByPeer()
	in.peerRank, in.peerSign = s.PeerLife()
	for _, a := range s.Apps {
		switch {
		case in.peersReportDead && a.Serving == evidence.ServingYes && a.FailingFor > 0: // its probes fail, but not yet often enough for ServingNo
		case s.AppServes(a):
			in.serving = append(in.serving, a.Pod)
		case s.AppFails(a, in.leaseLate):
			in.failing = append(in.failing, a.Pod)
		}
	}
	for _, pw := range s.Power {
		if pw.LastState.OffOrGone() {
			in.checkOffReading(pw)
		}
		if pw.Detaches && pw.State == evidence.PowerOff { // the host may live, so no sign of life contradicts it
			in.readsOff = append(in.readsOff, pw.Method)
		}
	}
	in.proveByDevices(false)
	if !in.proof.Fresh {
		in.proveByProvider()
	}
	if !in.proof.Fresh && in.statement == evidence.ProofNone {
		in.proveByWatchdog()
	}
	if !in.proof.Fresh && in.statement == evidence.ProofNone {
		in.proveByAttestation()
	}
	if !in.proof.Fresh && in.detachMayProve() {
		in.proveByDevices(true)
	}
	in.checkReplacement()
	return in
}

// kubeletLost reports whether the control plane has lost the kubelet. The observer's own view of the lease decides.
// Until it has seen the lease change, the node lifecycle controller's condition decides, because that controller has
// watched for longer.
func (in *input) kubeletLost() bool {
	lostBeforeWeLooked := in.Node.Ready == evidence.ReadyUnknown && !in.Lease.Moved
	return in.leaseLate || lostBeforeWeLooked
}

// isSuspected reports whether any evidence speaks against the host.
func (in *input) isSuspected() bool {
	return in.leaseLate || in.Node.Ready != evidence.ReadyTrue || len(in.failing) > 0 || in.peersReportDead
}

// nothingHeard reports whether an application, the lease or the peers raise a suspicion, and no source of this observer
// shows a sign of life.
func (in *input) nothingHeard() bool {
	suspected := len(in.failing) > 0 || in.leaseLate || in.peersReportDead
	if len(in.serving) > 0 || !suspected || in.portRank != evidence.RankNone {
		return false
	}
	if in.Port.Answer == evidence.AnswerUnread && in.WasReachable(in.Port.ProbeHistory) {
		return false // the port may answer, and was not probed yet
	}
	_, answers := in.unexpectedAnswer()
	return !answers
}

// silentToUs reports whether, in addition, a source that was reachable before is silent now.
func (in *input) silentToUs() bool { return in.nothingHeard() && len(in.silentSources) > 0 }

// isUnreachable reports whether the port of a host with a renewed lease fell silent together with an application or
// with the agent. A firewall may explain the silence of one of them, but not of both at once.
func (in *input) isUnreachable() bool {
	port := in.Port.ProbeHistory
	if !in.Port.Silent() || !port.HasAnswer {
		return false
	}
	if since, known := in.ReportedDeadSince(); known && in.peersReportDead && since.Sub(port.LastAnswer).Abs() <= evidence.SameOutageWithin {
		return true
	}
	for _, a := range in.Apps {
		if slices.Contains(in.failing, a.Pod) && a.LastAnswer.Sub(port.LastAnswer).Abs() <= evidence.SameOutageWithin {
			return true
		}
	}
	return false
}

// unprobedAppAnsweredRecently reports whether a pod that is not being probed answered within ConfirmAfter. It may still
// serve.
func (in *input) unprobedAppAnsweredRecently() bool {
	for _, a := range in.Apps {
		if a.Exclusive && a.Serving == evidence.ServingUnread && a.HasAnswer && in.At.Sub(a.LastAnswer) < in.policy.ConfirmAfter {
			return true
		}
	}
	return false
}

// renewedWhileFailing reports whether the lease was renewed so late that the host lived then: well after the last
// answer of an application that now fails, or after every peer had reported the host dead. A host that dies does so
// within one probe period of its last answer, and before gossip reports it. Admission makes sure that ConfirmAfter is
// at least two probe periods.
func (in *input) renewedWhileFailing() bool {
	if in.leaseLate || !in.Lease.Moved {
		return false
	}
	if since, known := in.ReportedDeadSince(); known && in.peersReportDead && in.Lease.NotBefore >= since {
		return true
	}
	for _, a := range in.Apps {
		if slices.Contains(in.failing, a.Pod) && in.Lease.NotBefore.Sub(in.At)+a.FailingFor >= in.policy.ConfirmAfter/2 {
			return true
		}
	}
	return false
}

// unexpectedAnswer names a pod whose address gave another answer than the probe expects.
func (in *input) unexpectedAnswer() (pod string, ok bool) {
	for _, a := range in.Apps {
		if in.AnswersUnexpectedly(a) {
			return a.Pod, true
		}
	}
	return "", false
}

// lack says what is missing for a proof. of is set if that concerns an attestation or a provider's report.
type lack struct {
	words string
	of    evidence.Source
}

// namedPods is how many pods a finding names.
const namedPods = 3

// namePods counts the pods if they are many. The evidence has each.
func namePods(pods []string) string {
	if len(pods) > namedPods {
		return fmt.Sprintf("each of %d pods", len(pods))
	}
	return strings.Join(pods, ", ")
}
