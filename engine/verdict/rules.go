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

type rule struct {
	name  string
	class Class
	when  func(*input) (because string, fires bool)
}

// Names of the rules that other packages refer to.
const (
	// RuleManyHostsLate doubts the observer's view because too many hosts are late.
	RuleManyHostsLate = "ManyHostsLate"
	// RulePodCannotEnd finds a pod that a kubelet which reports cannot end.
	RulePodCannotEnd = "PodCannotEnd"
	// RuleNodeMissing finds that the Node object is gone.
	RuleNodeMissing = "NodeMissing"
	// RuleNotObservable finds a late lease, and no other source that could show life.
	RuleNotObservable = "NotObservable"
	// RuleOtherMachine finds another machine under the Node's name.
	RuleOtherMachine = "OtherMachine"
	// RuleDeviceContradicted finds a sign of life after a reading of Off.
	RuleDeviceContradicted = "DeviceContradicted"
	// RulePowerReadsOff believes a reading of Off that is no proof yet.
	RulePowerReadsOff = "PowerReadsOff"
	// RuleNewBoot finds that the boot of the incident is over.
	RuleNewBoot = "NewBoot"
	// RuleNotEnoughSeen decides if no other rule does.
	RuleNotEnoughSeen = "NotEnoughSeen"
)

// Names of the rules that find a proof.
const (
	ruleVerifiedOff         = "VerifiedOff"
	ruleProviderReportsGone = "ProviderReportsGone"
	ruleSelfFenced          = "SelfFenced"
	ruleAttestedDead        = "AttestedDead"
	ruleVolumesDetached     = "VolumesDetached"
	ruleBlocklisted         = "Blocklisted"
)

// provingRule names the rule that fires for the proof of this snapshot. It is empty if there is no proof.
func (in *input) provingRule() string {
	switch in.proof.Kind {
	case evidence.ProofPowerOff, evidence.ProofDeviceGone:
		return ruleVerifiedOff
	case evidence.ProofProviderGone:
		return ruleProviderReportsGone
	case evidence.ProofSelfFenced:
		return ruleSelfFenced
	case evidence.ProofAttested, evidence.ProofConfirmedOff, evidence.ProofMachineRemoved:
		return ruleAttestedDead
	case evidence.ProofDetached:
		return ruleVolumesDetached
	case evidence.ProofBlocklisted:
		return ruleBlocklisted
	case evidence.ProofNone:
	}
	return ""
}

// rules are in order of precedence. The comment on each says when it applies, and goes into docs/reference/names.md.
var rules = []rule{
	// The proof has turned out to be false: the node showed a sign of life without having rebooted, or the device that
	// gave the proof reads wrongly. Holdfast fences the node again at once, because a second writer may be running.
	{"ProofRefuted", Unknown, proofRefuted},
	// A fence device proves that the machine is off. See docs/concepts/fencing.md#what-counts-as-proof.
	{ruleVerifiedOff, Lost, verifiedOff},
	// The cloud provider reports that the machine no longer exists. See
	// docs/guides/clouds.md#the-providers-report-is-a-proof.
	{ruleProviderReportsGone, Lost, providerReportsGone},
	// The node's hardware watchdog must have reset the machine by now. See
	// docs/guides/without-device.md#when-a-reset-counts-as-proof.
	{ruleSelfFenced, Lost, selfFenced},
	// A person has confirmed with a HostAttestation that the machine is down. See docs/runbooks/blocked.md#the-node-is-dead-and-no-fence-device-works.
	{ruleAttestedDead, Lost, attestedDead},
	// The CSI drivers have confirmed that the guarded volumes are detached from the node. The node itself may still be
	// running. See docs/guides/without-device.md#detaching-as-a-fence.
	{ruleVolumesDetached, Lost, volumesDetached},
	// csi-addons has confirmed that Ceph refuses the addresses from which the node mounts the guarded volumes. The node
	// itself may still be running. See docs/guides/ceph.md#the-blocklist-as-a-fence.
	{ruleBlocklisted, Lost, blocklisted},
	// A different machine has registered under the Node's name, and the pods of the first machine are not released yet.
	// The first machine may still be running. Pods that the new machine gets after the proof do not count.
	{RuleOtherMachine, Unknown, otherMachine},
	// The Node's boot ID differs from the boot ID in the incident, so the node has rebooted.
	{RuleNewBoot, Healthy, newBoot},
	// The loss was proven earlier, and every pod that is to move has been released.
	{"LossStands", Lost, lossStands},
	// The API server has not answered the manager for `blindness.apiSilentSeconds` of the GuardConfig, by default 5 s.
	// See docs/guides/settings.md.
	{"ObserverDeaf", Blind, observerDeaf},
	// The manager could not read the Node or its Lease, or could not list the objects on the node, such as its pods.
	{"NotRead", Unknown, notRead},
	// The Node object has been deleted. The machine may still be running.
	{RuleNodeMissing, Unknown, nodeMissing},
	// A fence device reads Off, and the node has shown no sign of life since. A late Lease supports the reading. So
	// does a silent port 10250, together with an application that fails its probes or witness agents that no longer
	// reach the node.
	{RulePowerReadsOff, Silent, powerReadsOff},
	// The Lease is late and a fence device reads Off, but the node has shown a sign of life since that reading.
	{RuleDeviceContradicted, Unknown, deviceContradicted},
	// The Leases of many nodes are late at once, so the fault may lie with the manager or the API server. See
	// docs/concepts/overview.md#when-many-nodes-are-late.
	{RuleManyHostsLate, Blind, manyHostsLate},
	// The Lease is fresh, and the kubelet reports `Ready=False` because its container runtime does not answer.
	{"KubeletSaysRuntimeDown", RuntimeDown, runtimeDown},
	// The Lease is late, but a guarded application on the node passes its probes.
	{"WriterAnswers", KubeletDown, writerAnswers},
	// The Lease is late, but the kubelet answers with TLS on port 10250, or a process answers on the port of a guarded
	// pod with `hostNetwork`.
	{"UserspaceAnswers", KubeletDown, userspaceAnswers},
	// The Lease is late, and only witness agents reach the node. The node's own witness agent reports that it cannot
	// reach the API server.
	{"CutFromAPI", Isolated, cutFromAPI},
	// The Lease is late, but a witness agent on another node gets an answer from a process on the suspected node.
	{"HeardByWitness", KubeletDown, heardByWitness},
	// The Lease is late. The node's kernel accepts or refuses connections, but no process answers.
	{"OnlyKernelAnswers", Hung, onlyKernelAnswers},
	// The manager gets no answer from port 10250 or from any application. Yet the node still writes to the API server:
	// its kubelet or its witness agent renews a Lease.
	{"OnlyLeaseMoves", Isolated, onlyLeaseMoves},
	// The manager gets no answer from port 10250 or from an application, but a witness agent does reach the node. The
	// Lease is still fresh.
	{"OutOfOurReach", Isolated, outOfOurReach},
	// The node is silent, and so are the witness agents on all other nodes. The rule needs witness agents on at least
	// two other nodes. The manager itself is probably cut off.
	{"WitnessesSilent", Blind, witnessesSilent},
	// A source that used to answer has fallen silent, no other source answers, and no witness agent reaches the node.
	{"NothingAnswers", Silent, nothingAnswers},
	// The Lease is late, and the other sources did not answer even while the node was healthy. Holdfast therefore
	// cannot conclude anything from their silence. The same holds if they are silent only because another node has taken
	// over the node's address. See docs/concepts/overview.md#when-silence-counts.
	{RuleNotObservable, Unknown, notObservable},
	// The Lease is fresh, but a guarded pod is still terminating a minute after its grace period, or a volume is still
	// mounted a minute after its pod ended. Usually a process waits for its storage.
	{RulePodCannotEnd, AppDown, podCannotEnd},
	// The Lease is fresh, but an application fails its probes.
	{"LeaseFreshAppFails", AppDown, appFails},
	// The Lease is fresh, and no application fails its probes.
	{"LeaseFresh", Healthy, leaseFresh},
	// No other rule applies: the evidence is not enough for any other verdict.
	{RuleNotEnoughSeen, Unknown, notEnoughSeen},
}

func proofRefuted(in *input) (string, bool) {
	if !in.Journal.Open() || !in.Journal.ProofRecorded || !in.Journal.Proof.RefutedByLife() || !in.SameBoot() || in.Node.Missing {
		return "", false
	}
	if method := in.untrustedInProof(); method != "" {
		return "the proof is based on " + method + ", which gave a false reading", true
	}
	if len(in.contradicted) > 0 {
		_, who, _ := in.lifeAfterOff(in.power(in.contradicted[0]), 0)
		return fmt.Sprintf("%s reads %s, but %s showed life since", in.contradicted[0], in.power(in.contradicted[0]).LastState, who), true
	}
	// A status names its boot, and a boot that a device has read Off does not come back. So the status counts from the
	// first reading of Off. A new leader has not read the device yet, but may know a status from before the loss.
	began, seen := in.latestOff(offBegan)
	if !seen {
		began = in.Journal.ProvenSince + evidence.Instant(offGrace)
	}
	sent := in.AsSent()
	if in.Node.StatusSeen && sent.Node.StatusNotBefore >= began {
		return "the kubelet posts status for a boot that was declared lost", true
	}
	if to, spoke := sent.AgentHeardSince(began); spoke {
		return "the node's agent answered " + to + " from a boot that was declared lost", true
	}
	off, seen := in.latestOff(lastOff)
	for _, a := range in.Apps {
		// While the Node has the fenced taint, a new boot cannot have started the pod, unless that was left to it. No other
		// sign of life names its boot.
		answersSince := seen && a.HasAnswer && a.LastAnswer >= off+evidence.Instant(offGrace)
		leftToNextBoot := func(w evidence.Writer) bool { return w.UID == a.PodUID && in.StaysBound(w) }
		ofThisBoot := in.Node.FencedTaint && a.Exclusive && !slices.ContainsFunc(in.Writers, leftToNextBoot)
		if answersSince && ofThisBoot {
			return a.Pod + " answers from a boot that was declared lost", true
		}
	}
	return "", false
}

// untrustedInProof names a distrusted method that was commanded Off. It is empty if trusted methods, commanded and read
// Off, cut off everything that the distrusted one does.
func (in *input) untrustedInProof() string {
	var trusted []evidence.Power
	for _, a := range in.Journal.Attempts {
		if !in.Journal.Distrusts(a.Method) && a.State == evidence.AttemptSettled {
			trusted = append(trusted, in.power(a.Method))
		}
	}
	for _, a := range in.Journal.Attempts {
		if in.Journal.Distrusts(a.Method) && a.State != evidence.AttemptFailed && !cutsAll(trusted, in.power(a.Method)) {
			return a.Method
		}
	}
	return ""
}

// cutsAll reports whether the methods together cut off everything that the other one does.
func cutsAll(by []evidence.Power, other evidence.Power) bool {
	covers := func(driver string) bool {
		return slices.ContainsFunc(by, func(p evidence.Power) bool { return p.Covers(driver) })
	}
	if other.CoversHost {
		return covers("")
	}
	return !slices.ContainsFunc(other.CoversDrivers, func(driver string) bool { return !covers(driver) })
}

// power returns the latest reading of a method. A method that is no longer configured counts as covering the host, as
// it must have when it was used alone.
func (in *input) power(method string) evidence.Power {
	for _, pw := range in.Power {
		if pw.Method == method {
			return pw
		}
	}
	return evidence.Power{Method: method, CoversHost: true}
}

// latestOff returns the latest result of when for the trusted devices that this observer has read Off in this boot. For
// a proof without a device, it is at least the time at which the proof was first seen.
func (in *input) latestOff(when func(evidence.Power) evidence.Instant) (latest evidence.Instant, seen bool) {
	if in.Journal.Proof.IsStatement() {
		latest, seen = in.Journal.ProvenSince, true
	}
	for _, pw := range in.Power {
		at := when(pw)
		if later := !seen || at > latest; later && pw.HasOff && !in.Journal.Distrusts(pw.Method) {
			latest, seen = at, true
		}
	}
	return latest, seen
}

// offBegan is when a device first read Off, with offGrace added.
func offBegan(p evidence.Power) evidence.Instant {
	began := p.OffSince
	if p.FirstOff != 0 { // readings may be so far apart that each begins a run of its own
		began = p.FirstOff
	}
	return began + evidence.Instant(offGrace)
}

func lastOff(p evidence.Power) evidence.Instant { return p.LastOff }

func verifiedOff(in *input) (string, bool) {
	if in.provingRule() != ruleVerifiedOff {
		return "", false
	}
	var parts []string
	for _, p := range in.proof.Parts {
		if p.Strength == evidence.StrengthGone {
			return p.Method + " reports that the machine no longer exists, and did so after the Node was tainted", true
		}
		parts = append(parts, fmt.Sprintf("%s was commanded Off (%s)", p.Method, p.Attempt))
	}
	verb := "it reads Off"
	if len(parts) > 1 {
		verb = "all of them read Off"
	}
	return fmt.Sprintf("%s, the Node is tainted, and %s since", strings.Join(parts, ", "), verb), true
}

func selfFenced(in *input) (string, bool) {
	if in.provingRule() != ruleSelfFenced {
		return "", false
	}
	return fmt.Sprintf("the watchdog resets the node within %s of the agent's last Lease update, which was %s ago; the node is silent while others answer, and it is tainted",
		formatDuration(in.AgentLease.ResetWithin), formatDuration(in.AgentLease.UnchangedFor())), true
}

func attestedDead(in *input) (string, bool) {
	if in.provingRule() != ruleAttestedDead {
		return "", false
	}
	if twin := in.returnedAs.Node; twin != "" {
		return "a human attests that the machine has booted again as node " + twin + " (" + in.proof.Parts[0].Attempt + "), its old boot is silent, and its old Node is tainted", true
	}
	if in.proof.IsConfirmedOff() {
		return "a device accepted the Off command, a human attests that the machine is off (" + in.proof.Parts[0].Attempt + "), the node is silent while others answer, and it is tainted", true
	}
	if in.proof.Kind == evidence.ProofMachineRemoved {
		return "a human attests that the machine is out of service for good (" + in.proof.Parts[0].Attempt + "), the node is silent while others answer, and it is tainted", true
	}
	return "a human attests that the node is dead in this boot (" + in.proof.Parts[0].Attempt + "), the node is silent while others answer, and it is tainted", true
}

// lossIsComplete reports whether proof was established and nothing is left to release.
func (in *input) lossIsComplete() bool {
	return in.Journal.Open() && in.Journal.ProofRecorded && in.Listed && len(in.policy.ToRelease(in.Snapshot)) == 0
}

// nothingLeftOfLostMachine reports whether the loss is proven, and no pod of that machine is left. A pod that is not in the
// journal has come after the proof, so it belongs to the machine that has the name now.
func (in *input) nothingLeftOfLostMachine() bool {
	j := in.Journal
	ofLostMachine := func(w evidence.Writer) bool {
		heldVolume := !w.IsPod() && w.Labelled
		return heldVolume || !j.PodsKnown || slices.Contains(j.UnreleasedPods, w.UID)
	}
	return j.ProofRecorded && in.Listed && !slices.ContainsFunc(in.Unreleased(), ofLostMachine)
}

// otherMachine fires while another machine runs under the Node's name. The boot ID of that machine says nothing about
// the first one. An attestation can say that the first one is gone.
func otherMachine(in *input) (string, bool) {
	if !in.Journal.Open() || !in.OtherMachine() || in.nothingLeftOfLostMachine() || in.replacedBy != "" {
		return "", false
	}
	return fmt.Sprintf("the Node now names machine %s; machine %s may still run", in.Node.SystemUUID, in.Host.SystemUUID), true
}

func newBoot(in *input) (string, bool) {
	if !in.Journal.Open() || !in.Node.Read || in.Node.Missing || !in.Listed || in.SameBoot() {
		return "", false
	}
	because := fmt.Sprintf("boot %s runs now; boot %s is over", shortID(in.Node.BootID), shortID(in.Host.BootID))
	if in.replacedBy != "" {
		because += " by " + in.replacedBy
	}
	return because, true
}

// lossStands keeps the verdict while nothing is left to release. It releases nothing.
func lossStands(in *input) (string, bool) {
	doubtedByLife := len(in.outdatedOff) > 0 && in.Journal.Proof.RefutedByLife()
	if !in.lossIsComplete() || !in.Node.Read || doubtedByLife {
		return "", false
	}
	if in.Journal.Proof == evidence.ProofDetached {
		return "the volumes were detached, and every writer that is to move is released", true
	}
	if in.Journal.Proof == evidence.ProofBlocklisted {
		return "the node was put on Ceph's blocklist, and every writer that is to move is released", true
	}
	return "proof was established, every writer that is to move is released, and this boot has shown no sign of life since", true
}

func observerDeaf(in *input) (string, bool) {
	if in.Cluster.APISilent < in.policy.BlindAPISilent {
		return "", false
	}
	return "the API has not answered for " + formatDuration(in.Cluster.APISilent), true
}

func notRead(in *input) (string, bool) {
	if in.Node.Read && in.Lease.Read && in.Listed {
		return "", false
	}
	return "the Node, its Lease, or what the API lists for it could not be read", true
}

func nodeMissing(in *input) (string, bool) {
	if !in.Node.Read || !in.Node.Missing {
		return "", false
	}
	return "the Node object is gone; the machine may still run", true
}

// deviceContradicted fires if a device reads Off although the host has shown a sign of life recently. It does not fire
// if the application answers or the lease is renewed, because rules on signs of life then say more. It also does not
// fire after a long silence: a device with a false reading is then no reason to wait.
func deviceContradicted(in *input) (string, bool) {
	said := slices.Concat(in.contradicted, in.outdatedOff)
	if len(said) == 0 || !in.leaseLate || in.SilentFor() >= in.policy.ConfirmAfter {
		return "", false
	}
	rank, who, _ := in.lifeAfterOff(in.power(said[0]), 0)
	if rank == evidence.RankWriter {
		return "", false
	}
	return fmt.Sprintf("%s reads %s, but %s showed life (%s) since", said[0], in.power(said[0]).LastState, who, rank), true
}

// powerReadsOff believes a device only if other evidence agrees and no application serves. That evidence is a late
// lease, or a silent port together with a failing application or a majority of peers that report the host dead. So a
// false reading of Off has no effect on a healthy host. A method that only cuts off volumes says nothing about the
// host.
func powerReadsOff(in *input) (string, bool) {
	off := slices.DeleteFunc(slices.Clone(in.readsOff), func(method string) bool { return !in.power(method).Covers("") })
	if len(off) == 0 || len(in.serving) > 0 || in.unprobedAppAnsweredRecently() {
		return "", false
	}
	othersMissIt := len(in.failing) > 0 || in.peersReportDead
	portAgrees := othersMissIt && in.PortSilent()
	if !in.leaseLate && !portAgrees {
		return "", false
	}
	says := "Off"
	if in.power(off[0]).State == evidence.PowerGone {
		says = "Gone"
	}
	because := strings.Join(off, ", ") + " reads " + says + " for this machine, and nothing has shown life since"
	if !in.proof.Fresh {
		because += "; not proof yet: " + in.missing.words
	}
	return because, true
}

func manyHostsLate(in *input) (string, bool) {
	c := in.Cluster
	if !in.isSuspected() || c.StaleHosts < 2 || c.Hosts == 0 || c.StaleHosts*100 < in.policy.BlindPercent*c.Hosts {
		return "", false
	}
	return fmt.Sprintf("%d of %d nodes have a late lease: either they have failed together, or the manager's view is at fault", c.StaleHosts, c.Hosts), true
}

func runtimeDown(in *input) (string, bool) {
	if in.leaseLate || in.Node.Ready != evidence.ReadyFalse || !in.Node.RuntimeDown {
		return "", false
	}
	return "the kubelet says that its container runtime does not answer", true
}

func writerAnswers(in *input) (string, bool) {
	if !in.kubeletLost() || len(in.serving) == 0 {
		return "", false
	}
	return fmt.Sprintf("the kubelet does not report (%s), but the application in %s answers", in.describeLease(), namePods(in.serving)), true
}

func userspaceAnswers(in *input) (string, bool) {
	if !in.kubeletLost() {
		return "", false
	}
	if in.portRank == evidence.RankUserspace {
		return in.describeLease() + ", but the kubelet answers on port 10250", true
	}
	for _, a := range in.Apps {
		if a.HostNetwork && !a.Exclusive && !a.TCPOnly && a.Answered > 0 {
			return fmt.Sprintf("%s, but a process on the host's network answers on the port of %s", in.describeLease(), a.Pod), true
		}
	}
	return "", false
}

// cutFromAPI fires if the host's own agent reports to a peer that it does not reach the API server. So it separates an
// isolated host from one whose kubelet died.
func cutFromAPI(in *input) (string, bool) {
	rank, words := in.peerRank, in.peerSign
	report, ok := in.CurrentReport()
	if !in.kubeletLost() || !in.silentToUs() || rank < evidence.RankUserspace || !ok || report.API != evidence.HealthDead {
		return "", false
	}
	return fmt.Sprintf("%s; %s; the agent does not reach the API server: the node lives and is cut off", in.describeLease(), words), true
}

// heardByWitness fires if a peer has a sign of life from the host's userspace or its application, even if the host is
// silent to this observer.
func heardByWitness(in *input) (string, bool) {
	rank, words := in.peerRank, in.peerSign
	if !in.kubeletLost() || rank < evidence.RankUserspace {
		return "", false
	}
	if r, ok := in.CurrentReport(); ok {
		words += "; it reports: " + r.String()
	}
	return in.describeLease() + "; " + words, true
}

func onlyKernelAnswers(in *input) (string, bool) {
	rank, words := in.peerRank, in.peerSign
	if rank >= evidence.RankUserspace {
		return "", false
	}
	if !in.kubeletLost() || len(in.serving) > 0 || in.portRank == evidence.RankUserspace {
		return "", false
	}
	if in.portRank != evidence.RankNone {
		return fmt.Sprintf("the kubelet does not report (%s), only the kernel answers on port 10250 (%s), and no application is known to serve", in.describeLease(), in.Port.Answer), true
	}
	if pod, ok := in.unexpectedAnswer(); ok {
		return fmt.Sprintf("%s; the kernel answers for %s; no application is known to serve", in.describeLease(), pod), true
	}
	if rank != evidence.RankNone {
		return fmt.Sprintf("%s; %s; no application is known to serve", in.describeLease(), words), true
	}
	return "", false
}

// onlyLeaseMoves separates a host that cannot be reached from one that is dead.
func onlyLeaseMoves(in *input) (string, bool) {
	if len(in.serving) > 0 || in.portRank != evidence.RankNone {
		return "", false
	}
	if _, ok := in.unexpectedAnswer(); ok {
		return "", false
	}
	if in.AgentReportsIsolation() && in.nothingHeard() {
		return "the node's own agent reports through the API that no other agent answers it, and the node answers no probe: it lives and cannot be reached", true
	}
	if !in.renewedWhileFailing() || !in.isUnreachable() {
		return "", false
	}
	if in.KubeletMayCrash() {
		return "the node lives, and the kubelet " + evidence.CrashesAtStart, true
	}
	if len(in.failing) == 0 {
		return "the lease was renewed after the other agents had reported the node dead, and port 10250 does not answer: the node lives and cannot be reached", true
	}
	return "the lease was renewed while neither " + namePods(in.failing) + " nor port 10250 answered: the node lives and cannot be reached", true
}

// outOfOurReach fires if a host whose lease is not late yet answers peers but not this observer. The observer is then
// cut off from the host.
func outOfOurReach(in *input) (string, bool) {
	rank, words := in.peerRank, in.peerSign
	unreached := in.silentToUs() || in.isUnreachable()
	if in.leaseLate || len(in.failing) == 0 || !unreached || rank < evidence.RankUserspace {
		return "", false
	}
	return "neither " + namePods(in.failing) + " nor port 10250 answers the manager; " + words + ": the node lives and cannot be reached", true
}

// witnessesSilent fires if a host is silent and no peer answers either. The observer itself may then be cut off.
func witnessesSilent(in *input) (string, bool) {
	if !in.AgentReports.Enabled || in.AgentReports.Expected < 2 || in.PeersAnswering() > 0 || !in.silentToUs() {
		return "", false
	}
	return fmt.Sprintf("neither the node nor any of the %d agents on other nodes answers: the manager's view is probably at fault, not the nodes", in.AgentReports.Expected), true
}

func nothingAnswers(in *input) (string, bool) {
	if !in.silentToUs() || in.heardByPeer != "" {
		return "", false
	}
	return fmt.Sprintf("no sign of life for %s; port 10250: %s; lease %s old", formatDuration(in.SilentFor()), in.Port.Answer, formatDuration(in.Lease.Age)), true
}

// notObservable fires if the lease is late and no other source was reachable while the host was healthy. Nothing can
// then show whether the host lives.
func notObservable(in *input) (string, bool) {
	if !in.leaseLate || !in.nothingHeard() || in.heardByPeer != "" || len(in.silentSources) > 0 {
		return "", false
	}
	if heir := in.Heir(); heir != "" {
		return in.describeLease() + ", and " + heir + " has the node's address now. An address can leave a living node too, and no pod with an address of its own has fallen silent", true
	}
	return in.describeLease() + ", and no other source answered its last check before the kubelet stopped reporting: not port 10250, no application and no agent. Check firewalls and NetworkPolicies", true
}

// StuckAfter is how long a pod or volume must be stuck before that counts. File systems with a time limit for I/O give up
// within it.
const StuckAfter = time.Minute

func podCannotEnd(in *input) (string, bool) {
	if in.leaseLate || !in.Lease.Moved || in.Node.Ready != evidence.ReadyTrue || in.Stuck.For < max(StuckAfter, in.policy.ConfirmAfter) {
		return "", false
	}
	if in.KubeletMayCrash() {
		return in.Stuck.What + ", and the kubelet " + evidence.CrashesAtStart, true
	}
	return in.Stuck.What + ", although the kubelet reports: a process probably waits for its storage", true
}

// appFails needs a sign of the kubelet besides the failing application: on its port or, if the port does not
// contradict, by its lease.
func appFails(in *input) (string, bool) {
	if in.leaseLate || len(in.failing) == 0 || in.isUnreachable() {
		return "", false
	}
	if in.portRank != evidence.RankUserspace && !in.renewedWhileFailing() {
		return "", false
	}
	if in.KubeletMayCrash() {
		return namePods(in.failing) + " fails its probes, and the kubelet " + evidence.CrashesAtStart, true
	}
	words := namePods(in.failing) + " fails its probes, but the node is healthy"
	if report, ok := in.CurrentReport(); ok && report.Problems() != "" {
		words += ", except that its agent reports: " + report.Problems()
	}
	return words, true
}

func leaseFresh(in *input) (string, bool) {
	if in.leaseLate || len(in.failing) > 0 || in.Lease.Missing {
		return "", false
	}
	if in.Journal.Open() && !in.Lease.Moved {
		return "", false // the lease is young because the observer is
	}
	switch in.Node.Ready {
	case evidence.ReadyTrue:
		return fmt.Sprintf("lease %s old", formatDuration(in.Lease.Age)), true
	case evidence.ReadyFalse:
		// The kubelet still works and carries out what it is told, so Kubernetes can move pods gracefully.
		return fmt.Sprintf("lease %s old; the kubelet itself reports NotReady (%s)", formatDuration(in.Lease.Age), in.Node.ReadyReason), true
	default:
		return "", false
	}
}

func notEnoughSeen(in *input) (string, bool) {
	words := fmt.Sprintf("lease %s old, Ready %s, port 10250 %s", formatDuration(in.Lease.Age), in.Node.Ready, in.Port.Answer)
	if in.heardByPeer != "" {
		words += "; " + in.heardByPeer
	}
	return words + ": this alone gives no verdict", true
}

func (in *input) describeLease() string {
	switch {
	case in.Lease.Missing:
		return "lease missing"
	case in.leaseLate:
		return "lease late " + formatDuration(in.Lease.Age)
	default:
		return "Ready is Unknown, and no lease renewal was seen"
	}
}

func shortID(id string) string {
	if len(id) > 8 {
		return id[:8]
	}
	return id
}

func formatDuration(d time.Duration) string { return d.Round(100 * time.Millisecond).String() }
