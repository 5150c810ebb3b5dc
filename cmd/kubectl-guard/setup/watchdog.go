// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
)

const (
	watchdogGuide = "guides/without-device.md"
	// unknownIdentity stands for the hardware, which only a person may vouch for. No device has this identity, so it arms none.
	unknownIdentity = "IDENTITY"
	readIdentity    = "cat /sys/class/watchdog/watchdog0/identity"
	// labelHypervisor is set on virtual machines by Node Feature Discovery.
	labelHypervisor = "feature.node.kubernetes.io/cpu-cpuid.HYPERVISOR"
)

// findWatchdogs notes the nodes that cannot have a watchdog.
func (p *planner) findWatchdogs() {
	p.noWatchdog = map[string]string{}
	for name, n := range p.linuxNodes {
		if arch := cmp.Or(n.Labels[corev1.LabelArchStable], "amd64"); arch != "amd64" {
			p.noWatchdog[name] = "has the architecture " + arch
		} else if p.isVirtual(n) {
			p.noWatchdog[name] = "is virtual"
		}
	}
}

// isVirtual is false for a machine of which nothing is known. Its agent finds out. Which providers are virtual is the forecast's
// knowledge, so it is asked whether a watchdog would move a pod that nothing else holds.
func (p *planner) isVirtual(n *corev1.Node) bool {
	onHypervisor := func(m forecast.Method) bool { return m.Location == forecast.InHypervisor }
	if provider(n) == "kind" || n.Labels[labelHypervisor] == "true" || slices.ContainsFunc(cmp.Or(p.profilesOf(n)...).methodsOf(n), onHypervisor) {
		return true
	}
	pod := forecast.Pod{App: typicalApp, Name: "pod"}
	host := forecast.Host{Name: n.Name, ProviderID: n.Spec.ProviderID, Nodes: 3, Pods: []forecast.Pod{pod}, WantsWatchdog: true,
		Policy: hostpolicy.For(appAccepting(v1alpha1.MinimumProofSelfFenced), nil, v1alpha1.GuardConfigSpec{})}
	return !host.AwaitsArming(pod)
}

// withoutWatchdog names the nodes of apps that cannot have one, each with the reason.
func (p *planner) withoutWatchdog() (unfit []string) {
	for _, name := range p.namesOf(mayRunApps) {
		if why := p.noWatchdog[name]; why != "" {
			unfit = append(unfit, name+" "+why)
		}
	}
	return unfit
}

// watchdogs reports whether the agents will arm watchdogs.
func (p *planner) watchdogs() bool { return p.agents && p.config.Spec.Witness.Watchdog != nil }

func (p *planner) hasWatchdog(n *corev1.Node) bool {
	return p.watchdogs() && p.noWatchdog[n.Name] == ""
}

// planWatchdog turns the watchdog on if it is asked for, and lists what is left to do for a stored one, whose settings it keeps.
func (p *planner) planWatchdog(agentsRun bool) {
	w := &p.config.Spec.Witness
	if w.Watchdog != nil {
		p.checkWatchdog(w.Watchdog)
		return
	}
	if !p.asks(Watchdog) {
		return
	}
	w.Watchdog = &v1alpha1.WitnessWatchdog{Device: "/dev/watchdog0", Identities: []string{unknownIdentity},
		ContactSeconds: forecast.PatientContactSeconds, TimeoutSeconds: forecast.PatientTimeoutSeconds}
	p.Before = append(p.Before, Step{"Read the risks of the watchdog, and check that each node meets its requirements: " + manual(watchdogGuide+"#hardware-watchdog") +
		". Run this on each kind of node, and write what it prints in place of " + unknownIdentity + " in this file. " +
		"Try the reset on every node first: " + manual(watchdogGuide+"#try-the-reset-on-each-node") + ".",
		[]string{readIdentity}})
	if slices.ContainsFunc(p.nodes, func(n corev1.Node) bool { return isLinux(&n) && distribution(&n) != talos }) {
		p.Before = append(p.Before, Step{"Run this on each node with systemd. A watchdog gives no proof if systemd can take it over, or put the node to sleep.", []string{
			"mkdir -p /etc/systemd/system.conf.d",
			`printf '%s\n' '[Manager]' RuntimeWatchdogSec=0 RebootWatchdogSec=0 KExecWatchdogSec=0 > /etc/systemd/system.conf.d/holdfast.conf`,
			"systemctl daemon-reexec", "systemctl mask sleep.target"}})
	}
	if agentsRun {
		p.askToReplaceAgents()
	}
	p.step("When the witness agents are ready, read the message of the condition WitnessesReady. It names each node whose watchdog gives no proof.", "kubectl describe guardconfig cluster")
}

func (p *planner) checkWatchdog(w *v1alpha1.WitnessWatchdog) {
	if p.asks(Watchdog) && (w.ContactSeconds != forecast.PatientContactSeconds || w.TimeoutSeconds != forecast.PatientTimeoutSeconds) {
		p.found("The stored watchdog keeps its times. The patient setting has contactSeconds %d and timeoutSeconds %d.", forecast.PatientContactSeconds, forecast.PatientTimeoutSeconds)
	}
	if slices.Equal(w.Identities, []string{unknownIdentity}) {
		p.obstacle("No watchdog is armed, because the GuardConfig still has %s in place of the hardware's identity.", unknownIdentity)
		p.step("Run this on each kind of node, and write what it prints into spec.witness.watchdog.identities of the GuardConfig. List only hardware that you have seen reset a machine.", readIdentity)
		return
	}
	switch c := meta.FindStatusCondition(p.config.Status.Conditions, v1alpha1.ConditionWitnessesReady); {
	case c == nil:
	case c.Reason == v1alpha1.ReasonRollingOut:
		p.askToReplaceAgents()
	case c.Reason == v1alpha1.ReasonWatchdogsUnarmed:
		p.step("The watchdog of some nodes gives no proof. Mend what the condition WitnessesReady names: "+manual(watchdogGuide+"#set-up-the-watchdog")+".", "kubectl describe guardconfig cluster")
	}
}

func (p *planner) askToReplaceAgents() {
	p.step("Replace the witness agents by hand, because with a watchdog the manager stops none. For one NODE after the other, move the pods with volumes off it, "+
		"and delete its agent: "+manual(watchdogGuide+"#replace-or-remove-witness-agents")+".",
		"kubectl -n "+wire.Namespace+" delete pod --field-selector spec.nodeName=NODE")
}

// resetWithin returns the deadline that an agent announces, as in the guide. Intel's watchdogs may let their timer run out twice, and
// hardware that is not named yet may be Intel's.
func resetWithin(w *v1alpha1.WitnessWatchdog) time.Duration {
	timeouts := int32(3)
	if hasAny(w.Identities, "iTCO_wdt", "wdat_wdt", unknownIdentity) {
		timeouts *= 2
	}
	return seconds(w.ContactSeconds + timeouts*w.TimeoutSeconds)
}
