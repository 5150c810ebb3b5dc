// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package verdict decides what has happened to a host, from everything known at one moment.
//
// Rules are an ordered slice of named pure functions. All are evaluated and every finding is kept. The first rule that
// fires gives the class. The names of classes and rules are API: they appear in status and in docs/reference/names.md.
//
// proof.go decides whether there is proof that the host is lost. A peer is the agent on another host; names of rules call
// it a witness. docs/contributing/invariants.md lists the invariants that comments refer to.
package verdict

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Class is the verdict on a host. The zero value is illegal.
type Class uint8

// Classes. Their comments go into docs/reference/names.md.
const (
	// Healthy: The kubelet renews its Lease on time, or the node has rebooted since the incident began. Holdfast closes
	// an open incident as soon as the node is ready to take pods again.
	Healthy Class = iota + 1
	// KubeletDown: The kubelet does not report to the API server, but an application or another process on the node
	// answers. Holdfast holds the pods, and keeps them in their Services while their probes pass. With
	// `onKubeletFailure.repair: RestartKubelet`, Holdfast restarts the kubelet. With
	// `onKubeletFailure.whenNotServing: Fence`, Holdfast fences the node if all applications on it fail their probes.
	// See docs/guides/witness-agents.md#restarting-the-kubelet.
	KubeletDown
	// Hung: The kubelet does not report, and only the node's kernel answers. No application is known to serve. Holdfast
	// holds the pods. With `onKubeletFailure.whenNotServing: Fence`, Holdfast fences the node once no application
	// serves there.
	//
	// Remedy: Reboot the node, or power it off by hand.
	Hung
	// RuntimeDown: The kubelet reports that its container runtime is down. Holdfast holds the pods. With
	// `onKubeletFailure.whenNotServing: Fence`, Holdfast fences the node once no application serves there.
	RuntimeDown
	// AppDown: The kubelet reports, but an application fails its probes, or a pod cannot terminate. By default Holdfast
	// holds nothing and changes nothing. An app can ask Holdfast to restart or move the pod, or to fence a node on
	// which a pod cannot terminate. See docs/workloads/failures.md#when-the-application-hangs and
	// docs/workloads/failures.md#when-a-pod-cannot-end.
	AppDown
	// Isolated: The node is running, but is cut off from Holdfast's manager or from the API server. Holdfast holds the
	// pods. With `onIsolation.whenNotServing: Fence`, Holdfast fences the node once no application answers there.
	Isolated
	// Silent: The node shows no sign of life, but there is no proof yet that it is down. Holdfast holds the pods,
	// confirms the loss, and then fences the node. See docs/concepts/overview.md#when-silence-is-confirmed.
	Silent
	// Lost: There is a proof that the node cannot write any more. Holdfast releases the pods.
	Lost
	// Blind: The manager cannot trust its own observations, for example because half of the cluster fell silent at
	// once. Holdfast holds the pods, and does not fence a node merely because the node is silent. Holdfast still acts
	// on a proof, on a manual confirmation, and on a cloud provider's report. See docs/runbooks/blocked.md#the-node-is-dead-and-no-fence-device-works and
	// docs/guides/clouds.md#the-providers-report-is-a-proof.
	Blind
	// Unknown: A source of evidence cannot be read, or two sources contradict each other. Holdfast holds the pods.
	Unknown
)

// String returns the name used in status.
func (c Class) String() string {
	names := [...]string{"Invalid", "Healthy", "KubeletDown", "Hung", "RuntimeDown", "AppDown", "Isolated", "Silent", "Lost", "Blind", "Unknown"}
	if int(c) >= len(names) {
		return names[0]
	}
	return names[c]
}

// Finding is the result of one rule that fired.
type Finding struct {
	Rule    string
	Class   Class
	Because string
}

// Result is the verdict with all findings.
type Result struct {
	Class Class
	// Findings holds the finding of every rule that fired, in order. The first gave the class.
	Findings []Finding
	Policy   Policy
	// Proof is set only when the class is Lost.
	Proof Proof
	// MissingForProof says why this snapshot gives no proof. It is empty if there is a proof.
	MissingForProof string
	// MissingOf is the attestation or the provider's report that those words are about, if any.
	MissingOf evidence.Source
	// ProvableIn is how long it takes until a device's reading of Off is believed or becomes proof, if nothing else
	// changes. It is zero if time alone changes nothing.
	ProvableIn time.Duration
	// WatchdogProofAt is when the host's watchdog gives a proof, if the host stays silent. It is zero unless only time is missing
	// for that, and for the release of every writer.
	WatchdogProofAt evidence.Instant
	// Statement is the kind of the attestation, the provider's report or the watchdog's reset that proves the loss without a
	// device, or would once the Node is tainted. LossStatedBy names it for people.
	Statement    evidence.ProofKind
	LossStatedBy string
	// Attested is true if an attestation counts, whether or not another statement comes before it.
	Attested bool
	// MachineGone is true if a provider or a trusted device says that the machine does not exist any more. Policy then has no
	// app in mode Shadow.
	MachineGone bool
	// MachineReplaced is true if another machine has the Node's name, and an attestation or the provider's rule for names
	// says that the first one is gone.
	MachineReplaced bool
	// Twin is the Node under whose name the machine seems to have booted again, or the zero value. ReturnAttested is true if the
	// attestation of Statement confirms that.
	Twin           evidence.Twin
	ReturnAttested bool
	// BootEnded is true if no process of the incident's boot can run again, so that a ban which is its fence may be lifted.
	BootEnded bool
	// ReadsOff names the trusted methods whose device reads Off for the right machine, without a sign of life since.
	ReadsOff []string
	// Contradicted names the methods whose device reads Off although the host has shown a sign of life since.
	Contradicted []string
	// ProofRefuted is true when the host was declared lost and then showed a sign of life in the same boot.
	ProofRefuted bool
	// Untrusted names the methods that must not be trusted again in this incident. Either their reading was
	// contradicted, or a refuted proof was based on them.
	Untrusted []string
	// Reports are what the journal has to keep for the next leader.
	Reports []evidence.LossReport
}

// Rule returns the name of the rule that gave the class.
func (f Result) Rule() string {
	if len(f.Findings) == 0 {
		return ""
	}
	return f.Findings[0].Rule
}

// LossStated reports whether a statement proves the loss, or would once the Node is tainted.
func (f Result) LossStated() bool { return f.Statement != evidence.ProofNone }

// Blind reports whether the observer's own view was found bad, whatever the class.
func (f Result) Blind() bool {
	return f.Deaf() || f.hasFinding(RuleManyHostsLate) || f.hasFinding("WitnessesSilent")
}

// Deaf reports whether the observer was found to be cut off from the API, whatever the class.
func (f Result) Deaf() bool { return f.hasFinding("ObserverDeaf") }

// Proof shows that nothing on the host can still write in its boot. The zero value is no proof.
type Proof struct {
	// Kind is that of the weakest part.
	Kind evidence.ProofKind
	// Parts are the methods that together cut off every volume of every unreleased writer, in order of level.
	Parts []Part
	// Strength is the strength of the weakest part.
	Strength evidence.Strength
	// OnlyVolumes is true if no part covers the whole host.
	OnlyVolumes bool
	// Spares has the UIDs of the pods that the proof says nothing about.
	Spares []string
	// Fresh is true when the proof comes from this snapshot. Only a fresh proof allows a release (invariant I6).
	Fresh bool
	// Silence is how long the host has been silent, if the proof is the statement of a human, a provider or a watchdog. It is zero for
	// that of a device.
	Silence time.Duration
	// Overrides is true for an attestation that sets the apps' minimumProof aside.
	Overrides bool
}

// Satisfies reports whether an app with these settings accepts the proof.
func (p Proof) Satisfies(s Settings) bool {
	strongEnough := p.Strength >= s.MinimumProof || p.Overrides
	silentLongEnough := p.Silence == 0 || p.Silence >= s.ConfirmAfter
	return p.Kind != evidence.ProofNone && strongEnough && silentLongEnough
}

// proofByStatement returns the proof that a statement gives. source names the statement in the journal.
func proofByStatement(kind evidence.ProofKind, source string, silence time.Duration) Proof {
	return Proof{Kind: kind, Strength: kind.Strength(), Fresh: true, Silence: silence,
		Parts: []Part{{Method: kind.Method(), Attempt: source, Strength: kind.Strength()}}}
}

// Part is what one method contributes to a proof.
type Part struct {
	Method   string
	Attempt  string
	Strength evidence.Strength
}

// Methods returns the names of the methods, separated by commas.
func (p Proof) Methods() string {
	var names []string
	for _, part := range p.Parts {
		names = append(names, part.Method)
	}
	return strings.Join(names, ", ")
}

// leaseDuration is the duration by which a lease is measured: StaleAfter, or the lease's own duration, or the kubelet's
// default.
func (p Policy) leaseDuration(l evidence.Lease) time.Duration {
	switch {
	case p.StaleAfter > 0:
		return p.StaleAfter
	case l.Duration > 0:
		return l.Duration
	default:
		return 40 * time.Second
	}
}

// LeaseLate reports whether the kubelet has missed renewals: the lease did not change for three eighths of its
// duration, or of StaleAfter if that is set. A kubelet renews at a quarter of the duration.
func (p Policy) LeaseLate(l evidence.Lease) bool {
	tooOld := l.Age > p.leaseDuration(l)*3/8+l.Lag
	return l.Read && (l.Missing || tooOld)
}

// LeaseLateIn is how long it takes until a lease is late without another renewal. It is zero if the lease is late
// already or was not read.
func (p Policy) LeaseLateIn(l evidence.Lease) time.Duration {
	if !l.Read || p.LeaseLate(l) {
		return 0
	}
	return p.leaseDuration(l)*3/8 + l.Lag - l.Age + time.Millisecond
}

// LeaseExpired reports whether the lease has expired, by its own duration or by StaleAfter. A healthy kubelet would
// have renewed it four times by then.
func (p Policy) LeaseExpired(l evidence.Lease) bool { return l.Read && l.Age > p.leaseDuration(l) }

// Contrast is how long after a host's last sign of life another host must have renewed its lease to show that the
// silence is the host's own. It is five sixteenths of the lease's duration. When a whole cluster falls silent at once,
// a healthy host has renewed its lease within the quarter before, and a little for jitter. So no other host can have
// renewed that much later.
func (p Policy) Contrast(l evidence.Lease) time.Duration { return p.leaseDuration(l)*5/16 + l.Lag }

// RenewalDueAfter is the age at which a healthy kubelet would have renewed its lease: nine thirty-seconds of the
// lease's duration. The kubelet waits a quarter, and up to a twenty-fifth of that for its jitter, counted from the
// answer to the last renewal. The rest, a thirty-second less that jitter (0.85 s of 40 s), is for that answer and the
// next request in transit. docs/adr/0005-what-a-lying-device-is-given.md has the arithmetic.
func RenewalDueAfter(l evidence.Lease) time.Duration { return Policy{}.leaseDuration(l)*9/32 + l.Lag }

// SilenceConfirmed reports whether a host has been silent long enough, while others were heard, to be fenced although
// its power reads On.
//
// It needs all of these: no sign of life from any source for ConfirmAfter; a late lease; a lease renewal by another
// host, not the observer's own, well after this host's last sign of life (see Contrast); and, if peers are expected, a
// majority of them that got no answer from the host, and none with a sign of life. Without the third, the observer
// cannot tell a dead host from a fault of its own. Hosts renew at different times, so when all stop at once, one is
// late several seconds before the others. docs/adr/0004-contrast-before-confirming.md has the arithmetic.
func (p Policy) SilenceConfirmed(s evidence.Snapshot) bool {
	_, heard := s.HeardByPeer()
	return s.SilentFor() >= p.ConfirmAfter && p.LeaseLate(s.Lease) && p.HasContrast(s) && s.PeerQuorum() && !heard
}

// confirmedSilence returns how long the host has been silent if that is confirmed, and zero otherwise.
func (p Policy) confirmedSilence(s evidence.Snapshot) time.Duration {
	if !p.SilenceConfirmed(s) {
		return 0
	}
	return s.SilentFor()
}

// confirmedSilenceSince is confirmedSilence for a host that a human or its provider has declared dead at the given
// instant. They have looked at the machine, so many late hosts are no reason for doubt while any other host, the
// observer's own included, has written to the API since.
func (p Policy) confirmedSilenceSince(s evidence.Snapshot, stated evidence.Instant) time.Duration {
	silence := p.confirmedSilence(s)
	c := &s.Cluster
	c.ObservedFor, c.OtherHostSeen, c.OtherHostNotBefore = c.ConnectedFor, true, max(c.OtherHostNotBefore, c.OwnHostNotBefore)
	if c.OtherHostNotBefore > stated {
		return max(silence, p.confirmedSilence(s))
	}
	return silence
}

// HasContrast reports whether another host was heard at a time when this host, if healthy, would also have been heard
// again.
func (p Policy) HasContrast(s evidence.Snapshot) bool {
	return s.Cluster.OtherHostSeen && s.Cluster.OtherHostNotBefore.Sub(s.LastLife()) > p.Contrast(s.Lease)
}

// Decide returns the verdict. It evaluates every rule, and the first that fires gives the class.
func Decide(s evidence.Snapshot, p Policy) Result {
	in := inputFor(&s, p)
	found := Result{Policy: in.policy, Statement: in.statement, LossStatedBy: in.statedBy, Attested: in.attested(),
		MachineGone:     in.machineGone(),
		MachineReplaced: in.replacedBy != "", ReadsOff: in.readsOff, Contradicted: in.contradicted, ProvableIn: in.provableIn}
	if !in.proof.Fresh {
		found.MissingForProof, found.MissingOf, found.WatchdogProofAt = in.missing.words, in.missing.of, in.watchdogProofAt
	}
	for _, r := range rules {
		if because, fires := r.when(in); fires {
			found.Findings = append(found.Findings, Finding{Rule: r.name, Class: r.class, Because: because})
		}
	}
	found.Class = found.Findings[0].Class
	switch found.Rule() {
	case in.provingRule():
		found.Proof = in.proof
	case "LossStands":
		found.Proof = Proof{Kind: in.proof.Kind, Parts: in.proof.Parts, Strength: in.proof.Strength}
	}
	found.Twin = cmp.Or(in.returnedAs, in.likelyReturn())
	found.ReturnAttested = in.returnedAs.Node != ""
	found.ProofRefuted = found.hasFinding("ProofRefuted")
	found.Untrusted, found.Reports = in.untrustedMethods(found.ProofRefuted), in.reports()
	found.BootEnded = len(in.Storage.Bans) > 0 && in.bootEnded(found.ProofRefuted)
	return found
}

// DecideLeavingAlone is Decide, and takes the pods out of the snapshot that the incident leaves alone.
func DecideLeavingAlone(s *evidence.Snapshot, p Policy) Result {
	counted := s.WithoutLaterPods()
	found := Decide(counted, p)
	if found.ProofRefuted && len(counted.LeftAlone.Pods) > 0 {
		return Decide(*s, p)
	}
	*s = counted
	return found
}

// untrustedMethods returns the contradicted methods and, once a proof is refuted, those it was based on: commanded, and
// read Off.
func (in *input) untrustedMethods(refuted bool) []string {
	if !in.Journal.Open() {
		return nil
	}
	out := slices.Concat(in.contradicted, in.caught)
	if refuted && in.Journal.Proof.IsStatement() {
		out = append(out, in.Journal.DevicelessProof())
	}
	if in.watchdogFailed() && !slices.Contains(out, evidence.MethodSelfFence) {
		out = append(out, evidence.MethodSelfFence)
	}
	if in.providerContradicted() && !slices.Contains(out, evidence.MethodProvider) {
		out = append(out, evidence.MethodProvider)
	}
	for _, a := range in.Journal.Attempts {
		if refuted && a.State == evidence.AttemptSettled && !slices.Contains(out, a.Method) {
			out = append(out, a.Method)
		}
	}
	return out
}

func (f Result) hasFinding(rule string) bool {
	for _, x := range f.Findings {
		if x.Rule == rule {
			return true
		}
	}
	return false
}

// Rules lists the names of all rules with their classes, in order.
func Rules() []Finding {
	out := make([]Finding, 0, len(rules))
	for _, r := range rules {
		out = append(out, Finding{Rule: r.name, Class: r.class})
	}
	return out
}
