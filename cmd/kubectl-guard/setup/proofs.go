// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
)

// This file has the proofs that need no fence device. Only an option turns one on. Its steps are listed as long as the cluster has it.

// Proof is such a proof.
type Proof string

// The proofs.
const (
	Blocklist Proof = "blocklist"
	Watchdog  Proof = "watchdog"
)

const (
	// blocklistProfile is the name of the profile for nodes without a fence device, and blocklistMethod that of the method in any profile.
	blocklistProfile, blocklistMethod = "blocklist", "blocklist"
	blocklistGuide                    = "guides/ceph.md#the-blocklist-as-a-fence"
	// maxLevels is the API's limit for a profile.
	maxLevels = 8
	// maxAppCommands limits the apps that one run has commands for.
	maxAppCommands = 50
)

func (p *planner) asks(proof Proof) bool { return slices.Contains(p.Proofs, proof) }

// checkProofs drops the proofs that no node could give, because they would only weaken the settings. It says so before all else.
func (p *planner) checkProofs() {
	var first []string
	p.Proofs = slices.DeleteFunc(slices.Clone(p.Proofs), func(proof Proof) bool {
		why := p.whyImpossible(proof)
		if why != "" {
			first = append(first, fmt.Sprintf("--proof %s changes nothing, because %s.", proof, why))
		}
		return why != ""
	})
	if unfit := p.withoutWatchdog(); p.asks(Watchdog) && len(unfit) > 0 {
		first = append(first, "Some nodes get no proof from a watchdog, which needs a physical x86 machine: "+some(unfit)+".")
	}
	p.Obstacles = append(first, p.Obstacles...)
}

func (p *planner) whyImpossible(proof Proof) string {
	switch unfit := p.withoutWatchdog(); {
	case proof == Blocklist && !slices.ContainsFunc(p.classes, isRBDClass):
		return "the cluster has no StorageClass of Ceph RBD, and a ban is a proof for no other volumes: " + manual(blocklistGuide)
	case proof == Blocklist && !p.hasKernelRBD():
		return "every StorageClass of Ceph RBD has mounter: rbd-nbd, and a ban is a proof only for images that the kernel maps: " + manual(blocklistGuide)
	case proof == Watchdog && len(unfit) > 0 && len(unfit) == len(p.namesOf(mayRunApps)):
		return "a watchdog is a proof only on a physical x86 machine: " + some(unfit)
	case p.runs(autopilot):
		return "it needs witness agents, which GKE Autopilot does not admit"
	case p.lacksAgentsRights:
		return "it needs witness agents, and Holdfast was installed without their rights: " + manual("guides/witness-agents.md")
	}
	return ""
}

// accepts reports whether a setting, which may be empty, accepts a proof.
func accepts(setting, proof v1alpha1.MinimumProof) bool {
	return evidence.StrengthNamed(string(cmp.Or(setting, v1alpha1.MinimumProofPowerOff))) <= evidence.StrengthNamed(string(proof))
}

func (f *profile) bans() bool {
	return f.anyMethod(func(m v1alpha1.FencingMethod) bool { return m.Blocklist != nil })
}

func (f *profile) hasDevices() bool {
	return f.anyMethod(func(m v1alpha1.FencingMethod) bool { return !m.ByStorage() })
}

// bansAsProof reports whether the blocklist is asked for, or a profile has it.
func (p *planner) bansAsProof() bool {
	return p.asks(Blocklist) || slices.ContainsFunc(p.profiles, (*profile).bans)
}

// planProofs gives the profiles the proofs that are asked for. The profiles of others get theirs by a step.
func (p *planner) planProofs() {
	if p.asks(Blocklist) {
		p.selectRemainingNodes()
	}
	var commands []string
	for _, f := range p.profiles {
		selectsAny := func(test func(*corev1.Node) bool) bool {
			return slices.ContainsFunc(p.nodes, func(n corev1.Node) bool { return mayRunApps(&n) && test(&n) && f.selects(&n) })
		}
		var patch []fields
		switch {
		case p.asks(Blocklist) && (f.isOurs() || selectsAny(isLinux)):
			patch = append(p.addBlocklist(f), f.accept(v1alpha1.MinimumProofDetached)...)
		case p.asks(Watchdog) && selectsAny(p.hasWatchdog):
			patch = f.accept(v1alpha1.MinimumProofSelfFenced)
		}
		if len(patch) > 0 && !f.isOurs() {
			commands = append(commands, "kubectl patch fencingprofile "+Quote(f.Name)+" --type json -p "+Quote(asJSON(patch)))
		}
	}
	if len(commands) > 0 {
		p.step("Add the proof to your own FencingProfiles, which this file does not change. Make the change in git if they come from there.", commands...)
	}
}

// accept lowers the profile's minimumProof if that is needed. It returns the change as a JSON patch.
func (f *profile) accept(proof v1alpha1.MinimumProof) []fields {
	if accepts(f.Spec.MinimumProof, proof) {
		return nil
	}
	f.Spec.MinimumProof = proof
	return []fields{{"op": "add", "path": "/spec/minimumProof", "value": proof}}
}

// addBlocklist makes the blocklist the last level of a profile that lacks it. It returns the change as a JSON patch.
func (p *planner) addBlocklist(f *profile) []fields {
	if f.bans() {
		return nil
	}
	if len(f.Spec.Levels) >= maxLevels {
		p.step("The FencingProfile " + f.Name + " has no room for another level. Add a method with blocklist: {} to its last one.")
		return nil
	}
	m := v1alpha1.FencingMethod{Name: blocklistMethod, Blocklist: &v1alpha1.BlocklistMethod{}}
	for f.hasMethod(m.Name) {
		m.Name += "-ceph"
	}
	level := v1alpha1.FencingLevel{Methods: []v1alpha1.FencingMethod{m}}
	f.Spec.Levels = append(f.Spec.Levels, level)
	return []fields{{"op": "add", "path": "/spec/levels/-", "value": level}}
}

// selectRemainingNodes has the profile for the blocklist select the nodes that no other does. It leaves out those that take no apps,
// because csi-addons reports no address for a node without Ceph's plugin, and the profile would never be ready.
func (p *planner) selectRemainingNodes() {
	names := p.namesOf(func(n *corev1.Node) bool { return mayRunApps(n) && len(p.profilesOf(n)) == 0 })
	switch f := p.profileNamed(blocklistProfile); {
	case len(names) == 0:
	case f == nil && len(p.profiles) == 0:
		p.addProfile(blocklistProfile, v1alpha1.FencingProfileSpec{NodeSelector: p.selectorOfWorkers(names)})
	case f == nil:
		p.addProfile(blocklistProfile, v1alpha1.FencingProfileSpec{NodeSelector: p.byName(names)})
	case selectsByName(f.Spec.NodeSelector):
		named := &f.Spec.NodeSelector.MatchExpressions[0]
		named.Values = append(named.Values, p.byName(names).MatchExpressions[0].Values...)
		f.setSelector(f.Spec.NodeSelector)
	default:
		p.step("Have spec.nodeSelector of the FencingProfile " + f.Name + " select " + some(names) + " too.")
	}
}

// selectorOfWorkers is selectorOf, but also selects those that join later if the nodes are all outside the control plane.
func (p *planner) selectorOfWorkers(names []string) metav1.LabelSelector {
	workers := allLinux()
	for _, role := range []string{"control-plane", "master"} {
		workers.MatchExpressions = append(workers.MatchExpressions,
			metav1.LabelSelectorRequirement{Key: "node-role.kubernetes.io/" + role, Operator: metav1.LabelSelectorOpDoesNotExist})
	}
	if len(names) < len(p.linuxNodes) && slices.Equal(names, p.namesOf(func(n *corev1.Node) bool { return selectors.Selects(&workers, n.Labels) })) {
		return workers
	}
	return p.selectorOf(names)
}

// planApps has the steps for the apps, which their owners manage.
func (p *planner) planApps() {
	apps, _ := p.list(v1alpha1.GroupVersion.String(), "GuardedStatefulApp")
	switch {
	case len(apps) > 0:
	case len(p.config.Spec.Guard) > 0:
		p.step("See what a failure would do to each workload. Then set the mode of the rule in this file to Enforce, and apply it again.", "kubectl guard status")
	default:
		p.step("See which workloads are worth guarding. kubectl guard add then writes their GuardedStatefulApps.", "kubectl guard scan")
	}
	proof, why := v1alpha1.MinimumProofSelfFenced, "Only the pods of such apps move after a watchdog's reset."
	switch {
	case p.agents && p.bansAsProof():
		proof, why = v1alpha1.MinimumProofDetached, "A node is banned only if all its apps have that setting. It may then still run, so the setting is only for apps whose state "+
			"is all on their volumes. Detached also accepts the stronger proofs SelfFenced and Attested."
	case !p.watchdogs():
		return
	}
	var commands []string
	for i, rule := range p.config.Spec.Guard {
		if !accepts(rule.Template.OnHostLoss.MinimumProof, proof) {
			p.Expect = append(p.Expect, fmt.Sprintf("For the apps of a rule, write onHostLoss.minimumProof: %s into spec.guard[%d].template of the GuardConfig.", proof, i))
		}
	}
	for i := range apps {
		ofRule := apps[i].GetAnnotations()[v1alpha1.AnnotationRuleSettings] != ""
		if a := &apps[i]; !ofRule && !accepts(v1alpha1.MinimumProof(text(a, "spec", "onHostLoss", "minimumProof")), proof) {
			commands = append(commands, fmt.Sprintf("kubectl -n %s patch gsa %s --type merge -p %s", Quote(a.GetNamespace()), Quote(a.GetName()),
				Quote(asJSON(fields{"spec": fields{"onHostLoss": fields{"minimumProof": proof}}}))))
		}
	}
	advice := fmt.Sprintf("Write onHostLoss.minimumProof: %s into each new GuardedStatefulApp, because kubectl guard add does not. %s", proof, why)
	if len(commands) == 0 {
		p.Expect = append(p.Expect, advice)
		return
	}
	sentences := []string{"Let the apps accept the proof, in git if they come from there.", advice}
	if more := len(commands) - maxAppCommands; more > 0 {
		commands, sentences = commands[:maxAppCommands], append(sentences, fmt.Sprintf("Afterwards, run this command again for %s.", show.Plural(more, "more app")))
	}
	p.step(strings.Join(sentences, " "), commands...)
}

// awaitBlocklist has the last step for a profile without a device, which cannot be ready before.
func (p *planner) awaitBlocklist() {
	for _, f := range p.profiles {
		if f.changed() && f.bans() && !f.hasDevices() {
			p.step("Put an app into mode Enforce, because only then does Holdfast test that it can lift a ban. Wait for that test.",
				"kubectl wait fencingprofile/"+f.Name+" --for=condition=Ready --timeout=5m")
		}
	}
}
