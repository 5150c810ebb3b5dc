// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file has the proofs that no fencing method reads back: a watchdog, a cloud provider or a person states that the boot has
// ended. A statement counts only together with the node's silence.

// azureDeletionTakes is how long a machine may run after Azure has reported it as gone.
const azureDeletionTakes = 5 * time.Minute

// kubernetesWaits is how long after a provider's report Kubernetes alone gives a volume to another node.
const kubernetesWaits = 7 * time.Minute

// statedLost requires a statement that satisfies the demand.
func (c Case) statedLost(d demand) error {
	attested := c.anyAttestation(func(a evidence.Attestation) error { return c.attestedLost(a, d) })
	return oneOf(c.resetByWatchdog(d), c.reportedGone(d), attested)
}

// anyAttestation requires one attestation that meets the condition.
func (c Case) anyAttestation(condition func(evidence.Attestation) error) error {
	var each []error
	for _, a := range c.Attestations {
		each = append(each, condition(a))
	}
	return all(need(len(each) > 0, "nobody has attested the loss"), oneOf(each...))
}

// resetByWatchdog requires that the node's agent has announced a reset unless it updates its Lease, and has then not done so.
func (c Case) resetByWatchdog(d demand) error {
	lease := c.AgentLease
	resetAfter := lease.ResetCertainAfter()
	return all(
		need(resetAfter > 0, "no watchdog is armed"),
		need(evidence.StrengthSelfFenced >= d.strength, "the watchdog's proof is too weak"),
		need(d.writer == nil || !d.writer.StartsUnseen(), "a volume of the pod needs no attachment"),
		need(!c.Sleep().Announced, "the watchdog stops while the machine sleeps"),
		need(lease.Read && !lease.Missing, "the agent's Lease is missing or unread"),
		need(lease.Asked >= c.Node.At, "the agent's Lease was read before the Node"),
		need(c.IsThisBoot(lease.BootID), "the agent's Lease is of another boot"),
		need(lease.UnchangedFor() >= resetAfter, "the watchdog may not have reset the node yet"),
		need(!lease.WatchdogFailed, "this boot has outlived its watchdog"),
		need(!c.Journal.Distrusts(evidence.MethodSelfFence), "the watchdog's proof was refuted in this incident"),
		c.uncontradictedSince(lease.Source(), lease.NotAfter+evidence.Instant(resetAfter), d.silence),
		c.silenceConfirmed(d.silence), // nobody has looked at the machine, so the manager's own view must be good
	)
}

// reportedGone requires the report of a trusted cloud that the machine does not exist. To a cloud's controller that only means
// "not found", which is also true of a machine that is very new.
func (c Case) reportedGone(d demand) error {
	report := c.Machine.Gone
	return all(
		need(report.By != "", "no provider reports the machine as gone"),
		c.providerIsTrusted(),
		need(report.NodeUID == c.Host.NodeUID, "the provider's report is about another Node"),
		need(report.NodeAge >= c.Settings.MinNodeAge, "the Node was too new for the provider's report"),
		need(!c.Journal.Distrusts(evidence.MethodProvider), "the provider's report was refuted in this incident"),
		oneOf(need(len(c.SilentSources()) > 0, "no source that answered before is silent"), c.cameLateAndWaited()),
		need(!c.mayWriteWhileDeleted(d.writer), "Azure may still be deleting the machine"),
		c.devicesAreKnown(),
		c.uncontradictedSince(evidence.Source{Name: evidence.MethodProvider}, report.FirstSeen, d.silence),
	)
}

// cameLateAndWaited requires a manager that cannot have heard the node, and has waited for as long as Kubernetes alone does.
func (c Case) cameLateAndWaited() error {
	return all(
		need(c.Cluster.ObserverCameLate, "a manager ran on the leader's node while the node reported"),
		need(c.ReportOf(evidence.Source{Name: evidence.MethodSilence}).OutlivedBy == "", "an earlier leader could not hear the node while it ran"),
		need(c.Cluster.ReachesOtherKubelet, "the leader reaches no other node's kubelet"),
		need(c.AllProbesUnanswered(), "a probe of the node is refused, or was not sent"),
		need(c.At.Sub(c.Machine.Gone.FirstSeen) >= kubernetesWaits, "Kubernetes alone would still wait"),
	)
}

func (c Case) providerIsTrusted() error {
	return need(slices.Contains(c.Settings.TrustedProviders, c.Host.Provider()), "the provider is not trusted")
}

// mayWriteWhileDeleted reports whether the writer may still run on a machine of Azure, with a volume that needs no attachment.
func (c Case) mayWriteWhileDeleted(writer *evidence.Writer) bool {
	if writer == nil || writer.AttachedOnly {
		return false
	}
	return c.Host.Provider() == "azure" && c.At.Sub(c.Machine.Gone.FirstSeen) < azureDeletionTakes
}

// devicesAreKnown requires that no device could read On without Holdfast knowing.
func (c Case) devicesAreKnown() error {
	beingRead := slices.ContainsFunc(c.Power, func(device evidence.Power) bool { return device.BeingRead || device.NotAsked })
	return all(
		need(c.NoMethodReason == "", "the node's fence devices are not known"),
		need(!beingRead, "a fence device has not answered yet"),
	)
}

// attestedLost requires a person's attestation, and that nothing contradicts it.
func (c Case) attestedLost(a evidence.Attestation, d demand) error {
	silent := c.uncontradictedSince(a.Source(), a.FirstSeen, d.silence)
	if a.ReturnedAs != "" {
		silent = c.returnedUnderOtherName(a, d.silence)
	}
	return all(c.attestationCounts(a, d), c.noAttestationRefuted(), need(!c.Lease.RenewedSince(a), "the kubelet has reported since the attestation"), silent)
}

func (c Case) noAttestationRefuted() error {
	return need(!c.Journal.AttestationRefuted(), "an attestation was refuted in this incident")
}

// attestationCounts has the conditions that do not depend on the state of the node.
func (c Case) attestationCounts(a evidence.Attestation, d demand) error {
	strength, claim := c.strengthOf(a)
	strongEnough := need(strength >= d.strength, "the attestation is too weak")
	if d.overridable {
		strongEnough = oneOf(strongEnough, c.overrides(a))
	}
	return all(
		need(c.IsThisBoot(a.BootID), "the attestation is of another boot"),
		need(a.Valid, "the attestation has expired"),
		need(a.At >= c.Node.At, "the attestation was read before the Node"),
		claim,
		strongEnough,
	)
}

// strengthOf returns the strength that an attestation claims, and what is missing for that claim.
func (c Case) strengthOf(a evidence.Attestation) (evidence.Strength, error) {
	switch {
	case a.ReturnedAs != "":
		return evidence.StrengthAttested, nil
	case a.MachineRemoved != "":
		return evidence.StrengthGone, all(
			need(strings.EqualFold(a.MachineRemoved, c.Host.SystemUUID), "the attestation removes another machine"),
			c.devicesAreKnown(),
		)
	case a.ConfirmsOff != "":
		return evidence.StrengthPowerOff, c.confirmsOffCommand(a)
	default:
		return evidence.StrengthAttested, nil
	}
}

// confirmsOffCommand requires that the attestation names an Off command which a trusted device has accepted before.
func (c Case) confirmsOffCommand(a evidence.Attestation) error {
	var command evidence.Attempt
	for _, one := range c.Journal.Attempts {
		if c.Journal.Name+"/"+one.ID == a.ConfirmsOff {
			command = one
		}
	}
	return all(
		need(command.Accepted(), "the attestation confirms no accepted Off command"),
		need(c.method(command.Method).CoversHost, "the confirmed command does not power the node off"),
		need(command.PowerBefore != evidence.PowerUnread, "the device had not read this machine before the command"),
		need(a.FirstSeen >= command.StateSince, "the attestation is older than the command"),
		need(!c.Journal.Distrusts(command.Method), "the device of the confirmed command has given a false reading"),
	)
}

// overrides requires that a person with the right to do so has set minimumProof aside for this incident.
func (c Case) overrides(a evidence.Attestation) error {
	return all(
		need(a.Overrides == c.Journal.Name, "it has no override for this incident"),
		need(a.OverrideChecked, "the right to override was not checked"),
		c.devicesAreKnown(),
	)
}

// returnedUnderOtherName requires a newer Node with the same system UUID, which the attestation names. If that Node has the old
// one's address, it explains why the port answers and the device reads On, and no other sign of life.
func (c Case) returnedUnderOtherName(a evidence.Attestation, silence time.Duration) error {
	var twin evidence.Twin
	for _, one := range c.Twins {
		if one.Node == a.ReturnedAs {
			twin = one
		}
	}
	isNextBoot := need(c.MayBeNextBoot(twin), "the attestation names no Node that can be the machine's next boot")
	if !twin.HasAddress {
		return all(isNextBoot, c.uncontradictedSince(a.Source(), a.FirstSeen, silence))
	}
	old := c.WithoutAnswersOf(twin)
	return all(
		isNextBoot,
		need(twin.Lease.RenewalSeen() > a.FirstSeen, "the new Node has not reported since the attestation"),
		need(silentSince(&old, a.FirstSeen) && old.ReportOf(a.Source()).OutlivedBy == "", "the old boot has shown life since the attestation"),
		need(whileConnected(old).SilentFor() >= silence, "the old boot has not been silent for long enough"),
	)
}

// uncontradictedSince requires that the node is silent, and has shown neither life nor power since a statement.
func (c Case) uncontradictedSince(by evidence.Source, stated evidence.Instant, silence time.Duration) error {
	known := c.ReportOf(by)
	connected := Case{whileConnected(*c.Snapshot), c.Settings}
	apiWorks := need(connected.Cluster.OtherHostNotBefore > stated, "no node has written to the API server since the statement")
	return all(
		need(silentSince(c.Snapshot, stated) && known.OutlivedBy == "", "the node has shown life since the statement"),
		c.noPowerSince(stated, known),
		oneOf(c.silenceConfirmed(silence), all(apiWorks, connected.silenceConfirmed(silence))),
	)
}

func (c Case) noPowerSince(since evidence.Instant, known evidence.LossReport) error {
	hasPower := slices.ContainsFunc(c.Power, func(device evidence.Power) bool {
		on := device.SaysOn() || device.WasOnSince(since, known)
		return on && !c.Journal.Distrusts(device.Method)
	})
	return need(!hasPower, "a fence device reads On, or has since the statement")
}

// whileConnected returns the snapshot as it counts beside a statement. Somebody has looked at the machine then, so many late
// nodes are no reason to doubt the silence, and the manager's own node shows as well as any other that the API server works.
func whileConnected(s evidence.Snapshot) *evidence.Snapshot {
	s.Cluster.ObservedFor = s.Cluster.ConnectedFor
	s.Cluster.OtherHostNotBefore = max(s.Cluster.OtherHostNotBefore, s.Cluster.OwnHostNotBefore)
	s.Cluster.OtherHostSeen = true
	return &s
}
