// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package forecast answers what would become of a pod if its host died now. It has no rules of its own about fencing: it
// makes up the snapshot that the manager would have after the death, and asks packages verdict and plan.
//
// TestForecastComesTrue in test/model/laws compares the answers with what then happens.
package forecast

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Host is the present state of a host and its cluster.
type Host struct {
	Name, BootID, ProviderID string
	// Architecture is that of its processors, as in the label kubernetes.io/arch. It is empty if it is not known.
	Architecture string
	Policy       verdict.Policy
	Budget       plan.Budget
	// Pods are the guarded pods on the host.
	Pods []Pod
	// Attachments are those of their volumes. They are needed only if MayDetach is true.
	Attachments []evidence.Attachment
	// DetachRefused is true if the API server would not let Holdfast detach one of them.
	DetachRefused bool
	// Blocklists is true if Holdfast can ban the host's storage clients once the whole host is proven to be down.
	Blocklists bool
	// Storage has its clients and mappings. They are needed only if a method bans it.
	Storage evidence.Storage
	// CSIAddons is the longest wait for a ban if a part of csi-addons dies with the host. It is zero if none runs there.
	CSIAddons Term
	// Methods are its fencing methods in order. NoMethodReason says why it has none although a profile exists.
	Methods        []Method
	NoMethodReason string
	// Nodes counts the hosts of the cluster, and Late are the others whose leases are late. Neither has another host that is proven off.
	Nodes int
	Late  []evidence.LateHost
	// Unobservable is true if only its lease shows that the host lives.
	Unobservable bool
	// ResetWithin is what the host's agent announces for its watchdog. It is zero without one.
	ResetWithin time.Duration
	// WantsWatchdog is true if the GuardConfig turns watchdogs on. That of this host need not be armed.
	WantsWatchdog bool
	Maintenance   evidence.Maintenance
	// Leaders is the longest wait for a standby of the control plane, if the host is a member and may be the leader when it dies.
	Leaders Term
	// OnlyControlPlane is true if the API server dies with it.
	OnlyControlPlane bool
	// LocalVolumes are the PersistentVolumes on its own disks. They are needed only if a method erases.
	LocalVolumes []string
	// Replicas are those of Longhorn. NotReady is true while the Node is not Ready, so that Longhorn does not watch them.
	Replicas evidence.Replicas
	NotReady bool
	// Plans may be shared by any forecasts, and may be nil.
	Plans *Plans
}

// Pod is a guarded pod.
type Pod struct {
	// App is "namespace/name", and Name is unique on the host.
	App, Name string
	// NoOtherHost says why the pod can run on no other host.
	NoOtherHost string
	// NoRoom says why no other host takes it after the pods that come before it. The plan does not know that.
	NoRoom string
	// LooseClaim is that of [evidence.Writer].
	LooseClaim string
	// SuccessorRefusal says why it would not be created again. Orphan is true if nobody would try, and false if the API server would refuse.
	SuccessorRefusal string
	Orphan           bool
	// SuccessorWaits says what Holdfast's gate would keep the next pod waiting for. It begins with "for".
	SuccessorWaits string
	// SnapshotWithin and StartsWithin are how long its restore point and its start may take.
	SnapshotWithin, StartsWithin time.Duration
	Volumes                      []evidence.Volume
	// Attacher is the longest [AttacherQueue] of its volumes.
	Attacher Term
	// Refusals are the writes of its failover that would fail, the gravest first.
	Refusals []Refusal
}

// Method is a fencing method.
type Method struct {
	Name string
	// Detaches has the CSI drivers of a method that detaches volumes, and is nil for a device.
	Detaches []string
	// Blocklists is true for a method that bans the host.
	Blocklists bool
	// Location says whether a device outlives the host.
	Location Location
	// Problem says why a device cannot be used. It is empty if it can.
	Problem string
	// Timeout limits a call, and Settle is how long the effect of a command may take.
	Timeout, Settle time.Duration
	// Erases names what its Off command erases, and Reboots is true if it can reboot the host instead.
	Erases  string
	Reboots bool
	// lost is true once it has gone dark with its host.
	lost bool
}

func (m Method) hasDevice() bool { return m.Detaches == nil && !m.Blocklists }

// Death is a way in which a host dies.
type Death uint8

const (
	// Hang leaves the power on, so that the host has to be switched off.
	Hang Death = iota
	// PowerLoss leaves nothing to switch off.
	PowerLoss
	// Dark takes the host's BMC or hypervisor with it. A device that is left reads On, and the host does not boot again.
	Dark
)

// Reasons of forecasts, beside the names of the plan's checks and its reasons for a blocked incident.
const (
	// In a forecast, with Moves: A fence device would give the proof.
	ReasonFenced = "Fenced"
	// In a forecast, with Moves: The node's watchdog would give the proof. See docs/guides/without-device.md#hardware-watchdog.
	ReasonSelfFenced = "SelfFenced"
	// In a forecast, with Moves: Holdfast would get the proof by detaching the volumes. See docs/guides/without-device.md#detaching-as-a-fence.
	ReasonDetached = "Detached"
	// In a forecast, with Moves: Holdfast would get the proof by putting the node on Ceph's blocklist. See
	// docs/guides/ceph.md#the-blocklist-as-a-fence.
	ReasonBlocklisted = "Blocklisted"
	// In a forecast, with StaysHeld: Another app on the node has a `mode`, `onHostLoss.action` or `onHostLoss.approval`
	// that keeps Holdfast from acting alone.
	//
	// Remedy: Change that setting of the other app, or keep the two apps on different nodes. See
	// docs/workloads/failures.md#several-apps-on-one-node.
	ReasonNeighbour = "PreventedByNeighbour"
	// In a forecast, with StaysHeld or RestartsInPlace: The only method would erase the node's disks. If it can reboot
	// the node, the outcome is `RestartsInPlace`. See docs/concepts/fencing.md#fences-that-erase-disks.
	ReasonWouldErase = "FenceWouldErase"

	// In a forecast, with StaysHeld: The pod would be released, but its replacement would wait for pods of other workloads that
	// write to one of its claims, or for a volume that is marked for deletion.
	//
	// Remedy: If several workloads may write to that claim, exclude it in every app that the message names. See
	// docs/workloads/shared-volumes.md#a-common-share. For a volume, follow the app's finding `VolumeMarkedForDeletion`.
	ReasonSuccessorWaits = "SuccessorWaits"

	// In a forecast, with RestartsInPlace: Another node has room for the pod alone, but not after the node's pods of the same or a
	// higher priority. `kubectl guard status --check` fails for such an app.
	//
	// Remedy: Add room, lower the requests, or give the pod a higher `priorityClassName`.
	ReasonNoRoom = "NoRoom"
	// In a forecast, with StaysHeld: The pod runs on the only node of the control plane. Nothing moves without an API server.
	//
	// Remedy: Keep the pod off that node, or run the control plane on three nodes.
	ReasonOnlyControlPlane = "OnlyControlPlane"
)

// NotCreatedAgain is in the message for an orphan. It shares its reason with a pod that has no other host.
const NotCreatedAgain = "nobody creates it again"

// Outcome is what becomes of a pod. The API has the same values, and describes them.
type Outcome string

// The outcomes, the best first.
const (
	Moves           Outcome = "Moves"
	RestartsInPlace Outcome = "RestartsInPlace"
	StaysHeld       Outcome = "StaysHeld"
)

// Result is the forecast for one pod.
type Result struct {
	Outcome Outcome
	Reason  string
	// OnlyIfHung is true if the pod stays held after a hang, and not after a loss of power. Only Worst sets it.
	OnlyIfHung bool
	// MovesOnceGone is true if the report of a trusted provider would move a pod that stays held.
	MovesOnceGone bool
	// Message says it in a sentence about "the pod" and "the node". It names no other app.
	Message string
	// Neighbours are the other apps whose settings keep the pod from moving.
	Neighbours []string
	// Terms add up to the longest time until the pod serves again. There are none if that has no bound.
	Terms []Term
	// Step would make the pod move, and Remedy says how to take it. Only IfDark sets them.
	Step   Step
	Remedy string
}

// Term is a part of a time, with the setting that it comes from.
type Term struct {
	Setting string
	Takes   time.Duration
	// ShortenedBy names a ClusterRole whose binding would shorten it, or is empty.
	ShortenedBy string
}

// Within returns the sum of the terms.
func (r Result) Within() (sum time.Duration) {
	for _, t := range r.Terms {
		sum += t.Takes
	}
	return sum
}

// Rank orders outcomes, the best first.
func Rank[O ~string](o O) int {
	return slices.Index([]Outcome{Moves, RestartsInPlace, StaysHeld}, Outcome(o))
}

// Worst returns the worse of the forecasts for a hang and a loss of power. Its message covers both.
func (h Host) Worst(p Pod) Result {
	worst, lost := h.After(Hang, p), h.After(PowerLoss, p)
	if lost.Outcome == worst.Outcome {
		return worst
	}
	worst.OnlyIfHung = worst.Outcome == StaysHeld
	message := "if the node hangs, " + worst.Message + "; if it loses power, " + lost.Message
	if Rank(lost.Outcome) > Rank(worst.Outcome) {
		worst = lost
	}
	worst.Message = message
	return worst
}

// ifWritesSucceed returns the forecast if every write succeeds sooner or later.
func (h Host) ifWritesSucceed(death Death, p Pod) Result {
	if p.LooseClaim != "" { // it is not replaced
		p = Pod{App: p.App, Name: p.Name, NoOtherHost: p.NoOtherHost, LooseClaim: p.LooseClaim, StartsWithin: p.StartsWithin, Volumes: p.Volumes}
	}
	seen := h.afterDeath(death)
	decided := h.Plans.planFor(&planInput{seen: seen, policy: h.Policy, budget: h.Budget})
	todo := decided.Plan
	own, proof := h.Policy.Of(p.App), proofAfter(todo.LastAction())
	reboots := todo.LastAction().Kind == plan.Reboot
	switch veto, setting := Veto(own); {
	case p.Orphan && proof != evidence.ProofNone:
		return Result{Outcome: StaysHeld, Reason: string(advice.BlockNoSuccessor),
			Message: "the pod is deleted unless the node is back in time, and " + NotCreatedAgain + ", because " + p.SuccessorRefusal}
	case p.SuccessorRefusal != "" && proof != evidence.ProofNone:
		return Result{Outcome: StaysHeld, Reason: string(plan.SuccessorRefused),
			Message: "the pod is deleted unless the node is back in time, and the API server refuses its replacement, because " + p.SuccessorRefusal}
	case veto != "" && death == Hang && proof == evidence.ProofPowerOff && !h.Policy.StayOff:
		return Result{Outcome: RestartsInPlace, Reason: veto, Message: "the pod is replaced when the node has been switched off and on for another app, because its app has " + setting}
	case reboots && death == Dark:
		return held(ReasonWouldErase, "switching the node off would erase "+h.Erases()+" and "+h.whyKept(seen))
	case reboots:
		return Result{Outcome: RestartsInPlace, Reason: ReasonWouldErase, Message: "the pod starts again when Holdfast has rebooted the node, " +
			"because switching it off would erase " + h.Erases() + " and " + h.whyKept(seen)}
	case veto != "":
		return held(veto, "its app has "+setting)
	case proof == evidence.ProofNone:
		return h.refused(decided, p)
	case proof.ByBan() && p.LooseClaim == "" && (evidence.Writer{UID: p.Name}).SparedBy(seen.Power):
		return held(advice.BlockNoMethod, "the node's witness agent has reported no RBD mapping of it, so a ban would not cover it")
	case proof == evidence.ProofSelfFenced && own.MinimumProof > proof.Strength():
		return held(advice.BlockNoMethod, "no fence device can be used, and onHostLoss.minimumProof of its app does not accept the node's watchdog")
	case proof == evidence.ProofSelfFenced && h.whyNoResetFor(p) != "":
		return held(ReasonWatchdogGivesNoProof, "no fence device can be used, and "+h.whyNoResetFor(p))
	case p.SuccessorWaits != "":
		return Result{Outcome: StaysHeld, Reason: ReasonSuccessorWaits, Message: "the pod's replacement waits " + p.SuccessorWaits}
	}
	r := Result{Outcome: Moves, Reason: reasonToMove(proof)}
	r.Terms = h.terms(death, p, seen, r.Reason)
	if p.NoOtherHost == "" && p.NoRoom == "" {
		r.Message = fmt.Sprintf("the pod serves on another node within %s", r.Within())
		if proof.ByBan() {
			r.Message += ", after Ceph has banned a node that may still run"
		} else if proof.HostMayRun() {
			r.Message += ", after its volumes are detached from a node that may still run"
		}
		return r
	}
	return h.inPlace(death, p, proof, r.Terms)
}

// inPlace returns the forecast for a pod that is released, and finds no other host. terms add up to the time until its host boots.
func (h Host) inPlace(death Death, p Pod, proof evidence.ProofKind, terms []Term) Result {
	r := Result{Outcome: RestartsInPlace, Reason: string(plan.NoOtherHost)}
	cause := "can run on no other node (" + p.NoOtherHost + ")"
	if p.NoOtherHost == "" {
		r.Reason = ReasonNoRoom
		cause = "finds no room after the node's other pods (" + p.NoRoom + ")"
	}
	r.Message = "the pod " + cause + ", so it starts again when the node has booted"
	switch {
	case death == PowerLoss:
	case death == Dark:
		return held(advice.BlockNoSuccessor, "it "+cause)
	case proof.HostMayRun():
		return held(advice.BlockNoSuccessor, "it "+cause+", and taking its volumes away does not reboot the node")
	case proof == evidence.ProofPowerOff && h.Policy.StayOff:
		return held(advice.BlockHostStaysOff, "it "+cause+", and afterRelease of the FencingProfile is StayOff")
	case p.NoOtherHost != "":
		r.Terms = terms
		r.Message += fmt.Sprintf("; that takes at most %s and one boot", r.Within())
	}
	return r
}

// proofAfter returns the proof to which the first step of a fence leads. In a forecast, only a watchdog proves without a command.
func proofAfter(step plan.Action) evidence.ProofKind {
	switch {
	case step.Kind == plan.Taint:
		return evidence.ProofSelfFenced
	case step.Kind != plan.SwitchOff:
		return evidence.ProofNone
	case step.Blocklist:
		return evidence.ProofBlocklisted
	case step.Detach:
		return evidence.ProofDetached
	default:
		return evidence.ProofPowerOff
	}
}

// reasonToMove returns the reason of a forecast by which a pod moves after such a proof.
func reasonToMove(proof evidence.ProofKind) string {
	switch proof {
	case evidence.ProofPowerOff:
		return ReasonFenced
	case evidence.ProofSelfFenced:
		return ReasonSelfFenced
	case evidence.ProofDetached:
		return ReasonDetached
	case evidence.ProofBlocklisted:
		return ReasonBlocklisted
	case evidence.ProofNone, evidence.ProofAttested, evidence.ProofConfirmedOff, evidence.ProofDeviceGone, evidence.ProofProviderGone,
		evidence.ProofMachineRemoved: // no forecast counts on these
	}
	return ""
}

func held[Name ~string](reason Name, because string) Result {
	return Result{Outcome: StaysHeld, Reason: string(reason), Message: "the pod stays held, because " + because}
}

// Veto returns the reason and the setting by which an app keeps its own pods from moving, and its host from being switched
// off. Both are empty if it has none.
func Veto(s verdict.Settings) (reason, setting string) {
	switch {
	case s.Paused:
		return string(plan.CheckModePaused), "mode Paused"
	case s.Shadow:
		return string(plan.CheckModeShadow), "mode Shadow"
	case s.OnLoss != verdict.Act:
		return string(plan.CheckActionHold), "onHostLoss.action Hold"
	default:
		return "", ""
	}
}

// refused explains a plan that does not fence.
func (h Host) refused(d *plan.Decision, p Pod) Result {
	todo, blocked := d.Plan, advice.For(d).Blocked
	var last plan.Refusal
	if n := len(todo.Refusals); n > 0 {
		last = todo.Refusals[n-1]
	}
	refusedBy := func(check plan.CheckName) bool { return blocked == "" && last.By == check }
	switch reason := cmp.Or(string(blocked), string(last.By)); {
	case blocked == advice.BlockAwaitingApproval && h.Policy.Of(p.App).ManualApproval:
		return held(reason, "a person has to approve the Off command: its app has onHostLoss.approval Manual")
	case refusedBy(plan.CheckModePaused), refusedBy(plan.CheckModeShadow), blocked == advice.BlockActionHold, blocked == advice.BlockAwaitingApproval:
		return h.prevented(reason)
	case last.By == plan.WritesAtStake:
		return h.heldForReplica()
	case refusedBy(plan.CheckMaintenance):
		return held(reason, "the node is in maintenance")
	case refusedBy(plan.CheckNoContrast):
		return held(reason, "there is no third node that reports, so the manager cannot tell the node's silence from its own")
	case blocked == advice.BlockNotObservable:
		return held(reason, "only its lease shows the manager that the node lives: see the condition Observable")
	case blocked == advice.BlockNoMethod:
		return h.withoutMethod(p)
	default:
		return held(reason, advice.OfRefusal(d, last))
	}
}

const anotherApp = "another app on the node"

// NameNeighbours adds the names to a message about another app.
func NameNeighbours(message, names string) string {
	if names == "" {
		return message
	}
	return message + ". The cause is " + names
}

// prevented finds the apps that have the setting for which a fence is refused.
func (h Host) prevented(reason string) Result {
	var by []string
	setting := "onHostLoss.approval Manual"
	for app, s := range h.Policy.Apps {
		switch vetoes, has := Veto(s); {
		case s.Abstains:
		case vetoes == reason:
			by, setting = append(by, app), has
		case reason == string(advice.BlockAwaitingApproval) && s.ManualApproval:
			by = append(by, app)
		}
	}
	r := held(ReasonNeighbour, anotherApp+" has "+setting)
	r.Neighbours = slices.Sorted(slices.Values(by))
	return r
}

// withoutMethod explains why no method can be used.
func (h Host) withoutMethod(p Pod) Result {
	var problems, causes []string
	for _, m := range h.Methods {
		if m.Erases != "" && m.Problem == "" {
			return held(ReasonWouldErase, "switching the node off would erase "+m.Erases+" and "+h.whyKept(h.afterDeath(Hang)))
		}
		switch {
		case m.lost:
			causes = append(causes, "method "+m.Name+" "+m.Problem)
		case m.hasDevice():
			problems = append(problems, m.Name+": "+m.Problem)
		}
	}
	if len(problems) > 0 {
		causes = append(causes, "no fence device of the node is ready ("+strings.Join(problems, "; ")+")")
	}
	var o Obstacle
	if h.fencesByStorage() {
		o = h.WhyNotDetach(p)
		causes = append(causes, cmp.Or(o.Message, "its volumes cannot be taken from the node"))
	}
	r := held(cmp.Or(o.Reason, string(advice.BlockNoMethod)), cmp.Or(strings.Join(causes, ", and "), h.NoMethodReason, "no FencingProfile selects the node"))
	if why := h.whyNoResetFor(p); why != "" && o.Reason == "" {
		r.Reason, r.Message = ReasonWatchdogGivesNoProof, r.Message+", and "+why
	}
	r.Neighbours = o.Neighbours
	if host := (evidence.Host{ProviderID: h.ProviderID}); h.Policy.Trusts(host) {
		r.Message, r.MovesOnceGone = r.Message+". It moves once the instance is terminated", true
	} else if host.Provider() == "hrobot" {
		r.Message += ". The provider's report is no proof for a dedicated server, so give it a fence device or a watchdog"
	}
	return r
}
