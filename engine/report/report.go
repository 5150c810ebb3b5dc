// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package report writes evidence, verdict and plan into the status that people read. Nothing decides by a condition.
package report

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// WallClock converts an instant of the observer into the time of day.
type WallClock func(evidence.Instant) time.Time

// UpdateStatus writes the verdict and the plan into an incident's status. It only reads the journal (step, attempts,
// proof, pods, phases), which package journal writes.
func UpdateStatus(status *v1alpha1.HostIncidentStatus, d *plan.Decision, wall WallClock) {
	updateStatus(status, d, advice.For(d), wall)
}

func updateStatus(status *v1alpha1.HostIncidentStatus, d *plan.Decision, told advice.Advice, wall WallClock) {
	seen, found, todo := d.Seen, d.Found, d.Plan
	if name := found.Class.String(); status.Verdict != name {
		status.Verdict = name
		status.Since = &metav1.Time{Time: wall(seen.At)}
	}
	status.Findings = nil
	for i, f := range found.Findings {
		if i > 0 && f.Rule == verdict.RuleNotEnoughSeen {
			continue // it applies to every host
		}
		status.Findings = append(status.Findings, v1alpha1.RuleFinding{Rule: f.Rule, Says: f.Class.String(), Because: f.Because})
	}
	status.Evidence = Evidence(seen, wall)
	if AwaitsWatchdog(d, told) {
		told.SituationFirst = true
		told.Situation = fmt.Sprintf("%s at %s; if the node stays silent, Holdfast then releases its pods", advice.WatchdogDue, wall(found.WatchdogProofAt).UTC().Format(time.RFC3339))
	}
	if told.Blocked == "" && todo.RefusedBy(plan.ShutdownAnnounced) {
		told.Situation, told.SituationFirst = describeReboot(seen, found.Policy, wall), false
	}
	status.Doing, status.Next, status.Steps = describeAction(d), Next(d, told), steps(&seen, found.Policy, told.Remedies)
	if status.Step.Over() {
		status.Next, status.Steps = nothingToWaitFor, nil
	}
	noteWritesAtRisk(status, &seen, todo.WritesAtRisk, wall)
	noteStaleReplicas(status, d)
	if seen.InMaintenance() {
		status.Doing += "; the node is in maintenance until " + maintenanceEnd(seen, wall)
	}
	status.Apps = int32(len(distinctApps(status.Pods))) //nolint:gosec // bounded by pods on one host
	status.ProofSummary = proofSummary(status, found)
	conditions(status, found, told, wall(seen.At))
	noteCause(status, d)
	if status.Step.Over() {
		status.Outcome = outcomeWithoutProof(d)
		UpdateRecovery(status, seen.SuccessorObstacle, wall(seen.At))
	}
}

// AwaitsWatchdog reports whether the proof is to come from the host's watchdog, at found.WatchdogProofAt.
func AwaitsWatchdog(d *plan.Decision, told advice.Advice) bool {
	seen, found, todo := &d.Seen, &d.Found, &d.Plan
	usesDevice := todo.LastAction().Kind.Irreversible() || slices.ContainsFunc(seen.Power, func(p evidence.Power) bool { return p.BeingRead })
	onlyWaits := found.Rule() == verdict.RuleNotObservable || found.Class == verdict.Silent && describeRefusal(d) == ""
	return found.WatchdogProofAt != 0 && !usesDevice && told.Blocked == "" && onlyWaits
}

// describeReboot says until when the reboot of a host that announced its shutdown is awaited.
func describeReboot(seen evidence.Snapshot, policy verdict.Policy, wall WallClock) string {
	at := wall(seen.At - evidence.Instant(seen.Shutdown().Ago)).UTC()
	return fmt.Sprintf("the node announced a shutdown at %s; a reboot is waited for until %s", at.Format(time.RFC3339), at.Add(policy.AwaitReboot).Format(time.RFC3339))
}

func maintenanceEnd(seen evidence.Snapshot, wall WallClock) string {
	return wall(seen.At + evidence.Instant(seen.Maintenance.Left)).UTC().Format(time.RFC3339)
}

func distinctApps(pods []v1alpha1.IncidentPod) map[string]bool {
	apps := map[string]bool{}
	for _, p := range pods {
		apps[p.Namespace+"/"+p.App] = true
	}
	return apps
}

func proofSummary(status *v1alpha1.HostIncidentStatus, found verdict.Result) string {
	switch {
	case found.ProofRefuted:
		return "refuted"
	case status.Proof != nil:
		return fmt.Sprintf("%s by %s", status.Proof.Strength, status.Proof.Method)
	case len(found.ReadsOff) > 0 && !slices.ContainsFunc(status.Attempts, func(a v1alpha1.Attempt) bool { return a.Detach }):
		return "reads Off"
	default:
		return "none"
	}
}

func conditions(status *v1alpha1.HostIncidentStatus, found verdict.Result, told advice.Advice, at time.Time) {
	set := func(kind string, yes bool, reasons [2]string, message string) {
		c := metav1.Condition{Type: kind, Status: metav1.ConditionFalse, Reason: reasons[1], Message: message, LastTransitionTime: metav1.Time{Time: at}}
		if yes {
			c.Status, c.Reason = metav1.ConditionTrue, reasons[0]
		}
		SetCondition(&status.Conditions, c)
	}
	first := ""
	if len(found.Findings) > 0 {
		first = found.Findings[0].Because
	}
	proof := ProofKind(status.Proof)
	set(v1alpha1.ConditionProofEstablished, proof != evidence.ProofNone, [2]string{proof.Reason(), v1alpha1.ReasonNotEstablished}, first)
	released, all := 0, len(status.Pods)
	for _, p := range status.Pods {
		if p.ReleasedAt != nil {
			released++
		}
	}
	set(v1alpha1.ConditionReleased, status.Proof != nil && all > 0 && released == all,
		[2]string{v1alpha1.ReasonPodsReleased, v1alpha1.ReasonNotReleased}, fmt.Sprintf("%d of %d pods released", released, all))
	recovered := status.Step == v1alpha1.StepResolved || status.Step.Over() && status.Proof != nil // UpdateRecovery has the last word
	set(v1alpha1.ConditionRecovered, recovered, [2]string{v1alpha1.ReasonApplicationsUp, v1alpha1.ReasonNotRecovered}, "step "+string(status.Step))
	set(v1alpha1.ConditionReturnCleared, status.Step == v1alpha1.StepClosed, [2]string{v1alpha1.ReasonNewBoot, v1alpha1.ReasonNotReturned}, "step "+string(status.Step))
	set(v1alpha1.ConditionBlocked, told.Blocked != "",
		[2]string{blockedReasons[told.Blocked], v1alpha1.ReasonNotBlocked}, describeBlock(told))
	set(v1alpha1.ConditionStalled, told.Stalled != "", [2]string{v1alpha1.ReasonStepOverdue, v1alpha1.ReasonWithinBounds}, describeStall(told, status.Next))
	set(v1alpha1.ConditionProofRefuted, found.ProofRefuted, [2]string{v1alpha1.ReasonLifeAfterOff, v1alpha1.ReasonNotRefuted}, describeRefutation(found))
}

func describeRefutation(found verdict.Result) string {
	if found.ProofRefuted {
		return "the node showed a sign of life in the boot that was declared lost"
	}
	return "no sign of life contradicts a proof"
}

// ProofKind returns the kind of a stored proof, which may be nil. Nothing else infers a proof's meaning from its stored fields.
func ProofKind(p *v1alpha1.Proof) evidence.ProofKind {
	if p == nil {
		return evidence.ProofNone
	}
	return evidence.ProofKindOf(evidence.StrengthNamed(string(p.Strength)), p.Method, p.Blocklist)
}

// blockedReasons has an entry for every reason in advice.BlockReasons.
var blockedReasons = map[advice.BlockReason]string{
	advice.BlockProofRefuted:       v1alpha1.ReasonProofRefuted,
	advice.BlockNoMethod:           v1alpha1.ReasonNoMethod,
	advice.BlockAsleep:             v1alpha1.ReasonAsleep,
	advice.BlockWritesAtStake:      v1alpha1.ReasonWritesAtStake,
	advice.BlockBanMustStay:        v1alpha1.ReasonBanMustStay,
	advice.BlockDeviceContradicted: v1alpha1.ReasonDeviceContradicted,
	advice.BlockNodeRenamed:        v1alpha1.ReasonNodeRenamed,
	advice.BlockNodeMissing:        v1alpha1.ReasonNodeMissing,
	advice.BlockNotObservable:      v1alpha1.ReasonNotObservable,
	advice.BlockOtherMachine:       v1alpha1.ReasonOtherMachine,
	advice.BlockForeignFinalizer:   v1alpha1.ReasonForeignFinalizer,
	advice.BlockActionHold:         v1alpha1.ReasonActionHold,
	advice.BlockSameBoot:           v1alpha1.ReasonSameBoot,
	advice.BlockUnsettledAttempt:   v1alpha1.ReasonUnsettledAttempt,
	advice.BlockAwaitingApproval:   v1alpha1.ReasonAwaitingApproval,
	advice.BlockBudgetSpent:        v1alpha1.ReasonBudgetSpent,
	advice.BlockBlind:              v1alpha1.ReasonBlind,
	advice.BlockLossNotConfirmed:   v1alpha1.ReasonLossNotConfirmed,
	advice.BlockModeNotEnforce:     v1alpha1.ReasonModeNotEnforce,
	advice.BlockEtcdQuorum:         v1alpha1.ReasonEtcdQuorum,
	advice.BlockStillAttached:      v1alpha1.ReasonStillAttached,
	advice.BlockCleanUpFails:       v1alpha1.ReasonCleanUpFails,
	advice.BlockBanNotLifted:       v1alpha1.ReasonBanNotLifted,
	advice.BlockWriteRefused:       v1alpha1.ReasonWriteRefused,
	advice.BlockPermitRefused:      v1alpha1.ReasonPermitRefused,
	advice.BlockNoSuccessor:        v1alpha1.ReasonNoSuccessor,
	advice.BlockHostNeedsRepair:    v1alpha1.ReasonHostNeedsRepair,
	advice.BlockHostStaysOff:       v1alpha1.ReasonHostStaysOff,
}

const nothingBlocks = "nothing blocks the incident"

// describeBlock is status.next, with the value for confirmsOff, which released programs take from there.
func describeBlock(told advice.Advice) string {
	if told.Blocked == "" {
		return nothingBlocks
	}
	for _, r := range told.Remedies {
		if r.Kind == advice.DoConfirmOff {
			return told.String() + " The attestation there has confirmsOff " + r.Target
		}
	}
	return told.String()
}

func describeStall(told advice.Advice, next string) string {
	if told.Stalled == "" {
		return "no step is overdue"
	}
	return told.Stalled + "; " + next
}

// SetCondition adds a condition to a list or replaces it. The time of the last change stays while the status is the
// same.
func SetCondition(list *[]metav1.Condition, c metav1.Condition) {
	if c.Message == "" {
		c.Message = c.Reason
	}
	const maxMessage = 32768 // the API server refuses the whole status for a longer one
	c.Message = foreign.Cut(c.Message, maxMessage)
	for i := range *list {
		old := &(*list)[i]
		if old.Type != c.Type {
			continue
		}
		if old.Status == c.Status {
			c.LastTransitionTime = old.LastTransitionTime
		}
		*old = c
		return
	}
	*list = append(*list, c)
}

// SourceMaintenance is the source of the evidence record that says when the host's maintenance ends.
const SourceMaintenance = "Maintenance"

// SourceApplication, followed by "namespace/pod", is the source of the evidence record with the result of a pod's probes.
const SourceApplication = "Application "

var probeResults = map[evidence.Serving]string{
	evidence.ServingYes: "passes its probes", evidence.ServingNo: "fails its probes", evidence.ServingUnread: "its probes have no result",
}

// Evidence describes every reading, with the time at which it was made.
func Evidence(s evidence.Snapshot, wall WallClock) []v1alpha1.EvidenceRecord {
	var out []v1alpha1.EvidenceRecord
	add := func(source, reading string, rank evidence.Rank, at evidence.Instant) {
		out = append(out, v1alpha1.EvidenceRecord{Source: source, Reading: reading, Rank: rank.String(), ObservedAt: metav1.Time{Time: wall(at)}})
	}
	switch {
	case !s.Node.Read:
		add("Node", "unread", evidence.RankNone, s.At)
	case s.Node.Missing:
		add("Node", "missing", evidence.RankNone, s.Node.At)
	default:
		add("Node", fmt.Sprintf("Ready=%s (%s), boot %s", s.Node.Ready, s.Node.ReadyReason, s.Node.BootID), evidence.RankNone, s.Node.At)
	}
	if s.Lease.Read {
		add("Lease", "last renewed", evidence.RankUserspace, s.Lease.RenewalSeen())
	}
	if s.Port.Answer != evidence.AnswerUnread {
		add("KubeletPort", s.Port.Answer.String(), s.Port.Answer.Rank(), s.Port.Asked)
	}
	for _, a := range s.Apps {
		rank, at, words := evidence.RankNone, s.At, "has never answered"
		if a.HasAnswer {
			rank, at, words = evidence.RankWriter, a.LastAnswer, "last answered"
		}
		add(SourceApplication+a.Pod, probeResults[a.Serving]+"; "+words, rank, at)
	}
	for _, p := range s.Power {
		if p.Detaches {
			add("Volumes "+p.Method, describeDetach(p), evidence.RankNone, p.At)
			continue
		}
		words := p.State.String()
		if p.UnreadReason != "" {
			words += ": " + p.UnreadReason
		}
		add("Power "+p.Method, fmt.Sprintf("%s, identity %s", words, p.Identity), evidence.RankNone, p.At)
	}
	for _, a := range s.Attestations {
		words := "boot " + a.BootID
		if a.MachineRemoved != "" {
			words += ", machine " + a.MachineRemoved + " removed"
		}
		if a.ReturnedAs != "" {
			words += ", returned as " + a.ReturnedAs
		}
		if !a.Valid {
			words += ", expired"
		}
		add("Attestation "+a.Name, words, evidence.RankNone, a.FirstSeen)
	}
	if report := s.Machine.Gone; report.By != "" {
		add("Provider", report.By+verdict.ReportsGone, evidence.RankNone, report.FirstSeen)
	}
	if s.AgentReports.Enabled {
		addAgents(s, add)
		addWatchdog(s.AgentLease, add)
	}
	if s.InMaintenance() {
		add(SourceMaintenance, "until "+maintenanceEnd(s, wall), evidence.RankNone, s.At)
	}
	add("Cluster", fmt.Sprintf("%d of %d nodes late", s.Cluster.StaleHosts, s.Cluster.Hosts), evidence.RankNone, s.At)
	return out
}

// addWatchdog describes the watchdog reset that the host's agent announces in its Lease.
func addWatchdog(l evidence.AgentLease, add func(source, reading string, rank evidence.Rank, at evidence.Instant)) {
	if l.ResetCertainAfter() == 0 {
		return
	}
	words := fmt.Sprintf("boot %s: the watchdog resets the node within %s of the agent's last Lease update, which was %s ago", l.BootID, l.ResetWithin, l.UnchangedFor().Round(time.Second))
	if l.WatchdogFailed {
		words += "; the watchdog failed to reset it before"
	}
	add("Watchdog", words, evidence.RankNone, l.NotAfter)
}

// addAgents describes the answer of each peer, and the report of the host's own agent.
func addAgents(s evidence.Snapshot, add func(source, reading string, rank evidence.Rank, at evidence.Instant)) {
	add("Witnesses", fmt.Sprintf("%d answer, %d should; %d have asked the node without an answer", s.PeersAnswering(), s.AgentReports.Expected, s.PeerProbesUnanswered()), evidence.RankNone, s.At)
	for _, v := range s.AgentReports.Peers {
		if !v.Answered {
			add("Witness "+v.Node, "does not answer", evidence.RankNone, v.At)
			continue
		}
		words := fmt.Sprintf("gossip %s, port %s", v.State, v.Port)
		for _, a := range v.Apps {
			words += fmt.Sprintf(", application %s %s", a.PodUID, a.Answer)
		}
		rank := v.Port.Rank()
		if v.Agent.Heard {
			words += ", its agent answered in boot " + v.AgentBoot
		}
		add("Witness "+v.Node, words, rank, v.At)
	}
	if r := s.AgentReports.OwnReport; r.Heard {
		add("Agent", fmt.Sprintf("boot %s: %s", r.BootID, r), evidence.RankUserspace, r.NotBefore)
	}
}
