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
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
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
		f.before, f.selects = *f.Spec.DeepCopy(), inventory.Selector(&f.FencingProfile)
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
	f.selects = inventory.Selector(&f.FencingProfile)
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

// planFencing writes a FencingProfile where the platform or the list says how, and otherwise says what is missing. It
// accepts no weaker proof than a device's.
func (p *planner) planFencing() {
	p.planMetal3()
	p.planBMCs()
	p.planEC2()
	p.checkMetal3()
	for _, f := range p.profiles {
		switch {
		case isBMCProfile(f):
			p.writeProfile(f, "Holdfast powers a lost node off through its BMC. Before each command, it checks that the BMC belongs to that node.")
		case f.Name == metal3Profile:
			p.writeProfile(f, "Holdfast powers a lost node off through the BMC of its BareMetalHost.")
		case f.Name == ec2Profile:
			p.writeProfile(f, "Holdfast stops a lost instance, unless that would erase a local PersistentVolume. Its group or Karpenter replaces it.")
		}
		p.checkProfile(f)
	}
	p.checkFencing()
}

// writeProfile leaves all that the plan has not changed as it is stored.
func (p *planner) writeProfile(f *profile, why string) {
	o := newObject(v1alpha1.GroupVersion.String(), "FencingProfile", "", f.Name, fields{"spec": f.Spec})
	if f.stored != nil {
		o = p.asWritten(f.stored)
		if !reflect.DeepEqual(f.before.NodeSelector, f.Spec.NodeSelector) {
			set(o, f.Spec.NodeSelector, "spec", "nodeSelector")
		}
		if !reflect.DeepEqual(f.before.Levels, f.Spec.Levels) {
			set(o, f.Spec.Levels, "spec", "levels")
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
	if f.changed() {
		p.step("Wait until every fence device answers. If one does not, the profile's status says why.",
			"kubectl wait fencingprofile/"+f.Name+" --for=condition=Ready --timeout=2m")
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
	var contested []string
	unfenced := map[platform][]string{}
	for i := range p.nodes {
		n := &p.nodes[i]
		switch selecting := p.profilesOf(n); {
		case !mayRunApps(n):
		case len(selecting) > 1:
			contested = append(contested, fmt.Sprintf("%s (%s and %s)", n.Name, selecting[0].Name, selecting[1].Name))
		case len(selecting) == 0 || len(selecting[0].methodsOf(n)) == 0:
			unfenced[p.platformOf(n)] = append(unfenced[p.platformOf(n)], n.Name)
		}
	}
	if len(contested) > 0 {
		p.obstacle("Two FencingProfiles select the same node, so neither fences it: %s. Narrow the nodeSelector of one.", some(contested))
	}
	for on := range platforms {
		if names := unfenced[on]; len(names) > 0 {
			p.askForFencing(on, some(names))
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
