// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
)

// profile is a FencingProfile as it will be once the plan is applied.
type profile struct {
	v1alpha1.FencingProfile
	selects func(*corev1.Node) bool
	// stored is nil if the cluster lacks it. before is its spec there.
	stored *unstructured.Unstructured
	before v1alpha1.FencingProfileSpec
}

func (p *planner) readProfiles() {
	stored, _ := p.list(v1alpha1.GroupVersion.String(), "FencingProfile")
	for i := range stored {
		f := &profile{FencingProfile: typed[v1alpha1.FencingProfile](p, &stored[i]), stored: &stored[i]}
		f.before, f.selects = *f.Spec.DeepCopy(), fenceprofile.Selector(&f.FencingProfile)
		p.profiles = append(p.profiles, f)
	}
}

func (p *planner) addProfile(name string, spec v1alpha1.FencingProfileSpec) *profile {
	f := &profile{FencingProfile: v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec}}
	f.setSelector(spec.NodeSelector)
	p.profiles = append(p.profiles, f)
	return f
}

func (f *profile) setSelector(s metav1.LabelSelector) {
	f.Spec.NodeSelector = s
	f.selects = fenceprofile.Selector(&f.FencingProfile)
}

func (f *profile) changed() bool { return f.stored == nil || !reflect.DeepEqual(f.before, f.Spec) }

// profileNamed returns nil if there is none.
func (p *planner) profileNamed(name string) *profile {
	if i := slices.IndexFunc(p.profiles, func(f *profile) bool { return f.Name == name }); i >= 0 {
		return p.profiles[i]
	}
	return nil
}

// profilesOf returns the profiles that select a Node. Holdfast fences it only if that is exactly one.
func (p *planner) profilesOf(n *corev1.Node) []*profile {
	return slices.DeleteFunc(slices.Clone(p.profiles), func(f *profile) bool { return !f.selects(n) })
}

// purpose says what one of setup's profiles is for. It is empty for any other.
func (f *profile) purpose() string {
	switch {
	case isBMCProfile(f):
		return "Holdfast powers a lost node off through its BMC. Before each command, it checks that the BMC belongs to that node."
	case f.Name == metal3Profile:
		return "Holdfast powers a lost node off through the BMC of its BareMetalHost."
	case f.Name == ec2Profile:
		return "Holdfast stops a lost instance, unless that would erase a local PersistentVolume. Its group or Karpenter replaces it."
	case f.Name == blocklistProfile:
		return "Holdfast puts a lost node on Ceph's blocklist, if no device can power it off."
	}
	return ""
}

func (f *profile) isOurs() bool { return f.purpose() != "" }

// planFencing writes a FencingProfile where the platform, the list or an option says how, and otherwise says what is missing.
func (p *planner) planFencing() {
	p.planMetal3()
	p.planBMCs()
	p.planEC2()
	p.planProofs()
	p.checkMetal3()
	for _, f := range p.profiles {
		if f.isOurs() {
			p.writeProfile(f, f.purpose())
		}
		p.checkProfile(f)
	}
	p.checkFencing()
}

// writeProfile leaves all that the plan has not changed as it is stored.
func (p *planner) writeProfile(f *profile, why string) {
	// Argo CD compares the list of levels as a whole, and would take the API's defaults in it for a change.
	for _, level := range f.Spec.Levels {
		for i := range level.Methods {
			m := &level.Methods[i]
			m.TimeoutSeconds = cmp.Or(m.TimeoutSeconds, defaultTimeoutSeconds)
			m.SettleSeconds = cmp.Or(m.SettleSeconds, defaultSettleSeconds)
		}
	}
	o := newObject(v1alpha1.GroupVersion.String(), "FencingProfile", "", f.Name, fields{"spec": f.Spec})
	if f.stored != nil {
		o = p.asWritten(f.stored)
		if !reflect.DeepEqual(f.before.NodeSelector, f.Spec.NodeSelector) {
			set(o, f.Spec.NodeSelector, "spec", "nodeSelector")
		}
		if !reflect.DeepEqual(f.before.Levels, f.Spec.Levels) {
			set(o, f.Spec.Levels, "spec", "levels")
		}
		if f.before.MinimumProof != f.Spec.MinimumProof {
			set(o, f.Spec.MinimumProof, "spec", "minimumProof")
		}
	}
	p.put(why, f.stored, o)
}

// checkProfile has the steps until all devices of a profile answer.
func (p *planner) checkProfile(f *profile) {
	if len(Untrusted(&f.FencingProfile)) > 0 || f.hasNewRedfishBMC() {
		p.step("When the manager has tried the devices, compare the fingerprints of their certificates with those in their consoles, and pin them. The next run of setup includes them.",
			"kubectl guard pin-certificates "+f.Name)
	}
	if f.changed() && f.hasDevices() {
		p.step("Wait until every fence device answers. If one does not, the profile's status says why.",
			"kubectl wait fencingprofile/"+f.Name+" --for=condition=Ready --timeout=2m")
	}
	if f.bans() && !p.agents {
		p.obstacle("The blocklist of the FencingProfile %s fences no node, because it needs the witness agents.", f.Name)
	}
	if unready := p.stillUnready(f); unready > 0 {
		p.obstacle("The FencingProfile %s cannot fence %d of its nodes now.", f.Name, unready)
		p.step("Mend what the status of the FencingProfile "+f.Name+" names.", "kubectl describe fencingprofile "+f.Name)
	}
}

// stillUnready counts the nodes that a profile cannot fence, without those whose BMCs the plan changes.
func (p *planner) stillUnready(f *profile) int32 {
	unready, methods := f.Status.Unready, slices.Concat(bmcMethodsOf(&f.before), bmcMethodsOf(&f.Spec))
	for _, h := range f.Status.Readiness {
		if h.Ready != "True" && slices.ContainsFunc(methods, func(m bmcMethod) bool { return f.changesBMC(m.Name, h.NodeName) }) {
			unready--
		}
	}
	return unready
}

// checkFencing names the nodes that have no fence method, and says how they get one.
func (p *planner) checkFencing() {
	var contested, banned, reset []string
	unfenced := map[platform][]string{}
	for i := range p.nodes {
		n := &p.nodes[i]
		switch selecting := p.profilesOf(n); {
		case !mayRunApps(n):
		case len(selecting) > 1:
			contested = append(contested, fmt.Sprintf("%s (%s and %s)", n.Name, selecting[0].Name, selecting[1].Name))
		case len(cmp.Or(selecting...).methodsBesideBlocklist(n)) > 0:
		case p.agents && len(selecting) == 1 && selecting[0].bans():
			banned = append(banned, n.Name)
		case p.hasWatchdog(n) && p.platformOf(n) != onMetal3:
			reset = append(reset, n.Name)
		default:
			unfenced[p.platformOf(n)] = append(unfenced[p.platformOf(n)], n.Name)
		}
	}
	if len(contested) > 0 {
		p.obstacle("Two FencingProfiles select the same node, so neither fences it: %s. Narrow the nodeSelector of one.", some(contested))
	}
	if len(banned) > 0 {
		p.found("No device can fence %s. Ceph's blocklist moves only the apps on RBD that have onHostLoss.minimumProof Detached. "+
			"Give --bmcs their BMCs, or add another device to their FencingProfile as its first level.", some(banned))
	}
	if len(reset) > 0 {
		p.found("No device can fence %s. Their watchdogs move only the apps that have onHostLoss.minimumProof SelfFenced.", some(reset))
	}
	for on := range platforms {
		if names := unfenced[on]; len(names) > 0 {
			p.askForFencing(on, names)
		}
	}
}

func allLinux() metav1.LabelSelector {
	return metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelOSStable: "linux"}}
}

// byName returns a selector for some Linux nodes.
func (p *planner) byName(names []string) metav1.LabelSelector {
	named := metav1.LabelSelectorRequirement{Key: corev1.LabelHostname, Operator: metav1.LabelSelectorOpIn}
	for _, name := range names {
		if n := p.linuxNodes[name]; n != nil {
			name = hostnameOf(n)
		}
		named.Values = append(named.Values, name)
	}
	return metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{named}}
}

func hostnameOf(n *corev1.Node) string { return cmp.Or(n.Labels[corev1.LabelHostname], n.Name) }

// selectorOf is byName, unless the nodes are all that the cluster has. It then also selects those that join later, so that the
// profile's status reports their missing devices.
func (p *planner) selectorOf(names []string) metav1.LabelSelector {
	if len(names) == len(p.linuxNodes) {
		return allLinux()
	}
	return p.byName(names)
}
