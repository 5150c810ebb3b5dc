// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// DeletionTakes returns how long a machine is assumed to run after its provider has reported it as gone. Azure's cloud controller
// does not find a machine from the moment at which the deletion begins.
func DeletionTakes(h evidence.Host) time.Duration {
	if h.Provider() == "azure" {
		return 5 * time.Minute
	}
	return 0
}

// DeletionLeft returns how much longer a writer may write although this is the proof. An attachment protects a volume meanwhile,
// because the machine keeps it to its end.
func (p Proof) DeletionLeft(s *evidence.Snapshot, w evidence.Writer) time.Duration {
	if p.Kind != evidence.ProofProviderGone || w.AttachedOnly {
		return 0
	}
	return max(0, DeletionTakes(s.Host)-s.At.Sub(s.Machine.Gone.FirstSeen))
}

// Trusts reports whether the report of the host's provider can be a proof.
func (p Policy) Trusts(h evidence.Host) bool {
	return h.Provider() != "" && slices.Contains(p.TrustedProviders, h.Provider())
}

// proveByProvider accepts the report of the provider's own controller as proof if no device gives one. To that controller
// "gone" means "not found", which every provider can say of a running machine. So all conditions of an attestation apply.
func (in *input) proveByProvider() {
	report := in.Machine.Gone
	if report.By == "" {
		return
	}
	silence := in.statements.confirmedSilenceSince(in.Snapshot, report.FirstSeen)
	missing := in.missingForProviderReport(report)
	if missing == "" {
		missing = in.missingForStatement(providerSource, report.FirstSeen, silence > 0)
	}
	if missing == "" {
		if in.statement, in.statedBy = evidence.ProofProviderGone, evidence.MethodProvider; in.Node.FencedTaint {
			in.proof = proofByStatement(in.statement, report.By, silence)
			return
		}
		missing = "the Node does not carry the fenced taint yet"
	}
	in.missing = lack{of: providerSource, words: report.By + ReportsGone + ", but " + missing}
}

// ReportsGone follows the name of a provider's controller in messages.
const ReportsGone = " reports the machine as gone"

// missingForProviderReport says why a report does not count, whatever the host's silence. It is empty if the report itself
// is valid.
func (in *input) missingForProviderReport(report evidence.ProviderReport) string {
	switch {
	case !in.policy.Trusts(in.Host):
		return fmt.Sprintf("providers.trusted of the GuardConfig does not list %q", in.Host.Provider())
	case in.Journal.Distrusts(evidence.MethodProvider) || in.providerContradicted():
		return "the node has shown life since, so the provider is not believed in this incident"
	case report.NodeUID != in.Host.NodeUID || !in.SameMachine():
		return "that is about another Node than the incident"
	case report.NodeAge < in.policy.MinNodeAge:
		return "that counts only if it is repeated when the Node is " + formatDuration(in.policy.MinNodeAge) + " old"
	case len(in.silentSources) == 0:
		return cmp.Or(in.missingWithoutSilentSource(report), in.whyDevicesUnknown())
	default:
		return in.whyDevicesUnknown()
	}
}

// kubernetesWaits is how long after a provider's report Kubernetes alone gives a volume to another node. The pod garbage
// collector takes up to a minute, and the forced detach follows six minutes later.
const kubernetesWaits = 7 * time.Minute

// missingWithoutSilentSource says why a report does not count although the observer may only have come too late to hear the host. A
// firewall could hide a running machine from it, so it takes that risk no sooner than Kubernetes alone does.
func (in *input) missingWithoutSilentSource(report evidence.ProviderReport) string {
	const late = "this manager has never heard the node, "
	switch {
	case !in.Cluster.ObserverCameLate, in.ReportOf(silenceSource).OutlivedBy != "":
		return "no source that answered before is silent now"
	case !in.Cluster.ReachesOtherKubelet:
		return late + "and reaches port 10250 of no other node either"
	case !in.AllProbesUnanswered():
		return late + "and its probes are refused or cannot be sent"
	case in.At.Sub(report.FirstSeen) < kubernetesWaits:
		return late + "so the pods move only when the report has stood for " + formatDuration(kubernetesWaits)
	default:
		return ""
	}
}

// providerContradicted reports whether the host has shown life after its provider reported it as gone. A refused connection
// does not count, because a firewall may have sent it.
func (in *input) providerContradicted() bool {
	rank, _ := in.LifeSince(in.Machine.Gone.FirstSeen + evidence.Instant(offGrace))
	return in.Machine.Gone.By != "" && rank > evidence.RankRefused
}

func providerReportsGone(in *input) (string, bool) {
	if in.provingRule() != ruleProviderReportsGone {
		return "", false
	}
	return in.Machine.Gone.By + ReportsGone + ", the node is silent while others answer, and it is tainted", true
}

// replacedAtProvider reports whether the first machine is gone because another one has its name, in a pool whose names
// are unique. The Node must have named the other machine for a while.
func (in *input) replacedAtProvider() bool {
	return in.policy.Trusts(in.Host) && in.Machine.Owner.UniqueNames && in.missingForReplacement(in.Replacement(), in.Node.MachineSince) == ""
}

// machineGone reports whether a provider or a trusted device says that the machine does not exist any more, or has in this
// incident.
func (in *input) machineGone() bool {
	return in.Journal.MachineGone() || in.statement.MachineGone() ||
		slices.ContainsFunc(in.readsOff, func(method string) bool { return in.power(method).State == evidence.PowerGone })
}

// inputFor returns the input under the policy that applies. Kubernetes alone gets the pods of a machine that is gone back,
// so mode Shadow does not keep them there.
func inputFor(s *evidence.Snapshot, p Policy) *input {
	p = p.besideMounts(s)
	said := s.Journal.MachineGone() || s.Machine.Gone.By != "" || slices.ContainsFunc(s.Power, func(pw evidence.Power) bool { return pw.State == evidence.PowerGone })
	if said {
		if in := newInput(s, p.withoutShadow()); in.machineGone() {
			return in
		}
	}
	return newInput(s, p)
}

// withoutShadow returns the policy with the apps in mode Shadow as if they were in mode Enforce.
func (p Policy) withoutShadow() Policy {
	p.Shadow, p.Apps = false, maps.Clone(p.Apps)
	for name, s := range p.Apps {
		s.Shadow = false
		p.Apps[name] = s
	}
	return p
}
