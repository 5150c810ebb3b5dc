// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
)

const (
	// bmcProfile is the name of the profile for a list of BMCs, and of the Secret for all of them.
	bmcProfile = "bmcs"
	// bmcPart begins the names of further profiles, which end in 2, 3 and so on.
	bmcPart = bmcProfile + "-part-"
	// bmcsPerProfile leaves a profile room for a fingerprint, a message and the result of a drill for each node.
	bmcsPerProfile = 1000
	// bmcTimeoutSeconds allows for BMCs that need seconds for a session.
	bmcTimeoutSeconds = 15
)

// bmcGroup is one profile for the list.
type bmcGroup struct {
	name string
	// stored is empty if the cluster has no such profile.
	stored v1alpha1.FencingProfile
	bmcs   []bmclist.BMC
}

// planBMCs writes the profiles for the nodes of the list that no other profile selects.
func (p *planner) planBMCs() {
	groups := p.takeBMCProfiles()
	bmcs := p.unclaimedBMCs()
	p.found("The list has the BMCs of %d nodes.", len(p.BMCs.BMCs))
	if claimed := len(p.BMCs.BMCs) - len(bmcs); claimed+p.BMCs.Strangers > 0 {
		p.found("Of its rows, %d are left out because another FencingProfile selects their Nodes, and %d because they name no Node.", claimed, p.BMCs.Strangers)
	}
	if groups = divide(groups, bmcs); len(groups) > 1 {
		p.found("They are divided among %d FencingProfiles, so that each has room for its status.", len(groups))
	}
	for _, g := range groups {
		if len(g.bmcs) == 0 && g.stored.Name != "" {
			p.addProfile(g.stored)
		}
	}
	if len(bmcs) > 0 {
		p.askForSecrets(bmcs[0])
	}
	for _, g := range groups {
		if len(g.bmcs) > 0 {
			p.planBMCGroup(g, &groups[0].stored)
		}
	}
}

// takeBMCProfiles returns a group for the first profile, and for each further one that the cluster has.
func (p *planner) takeBMCProfiles() []bmcGroup {
	groups := []bmcGroup{{name: bmcProfile}}
	for n := 2; n <= maxBMCParts; n++ {
		if name := bmcPart + strconv.Itoa(n); slices.ContainsFunc(p.profiles, func(o knownProfile) bool { return o.Name == name }) {
			groups = append(groups, bmcGroup{name: name})
		}
	}
	for i := range groups {
		groups[i].stored = p.takeProfile(groups[i].name)
	}
	return groups
}

// maxBMCParts is the number of profiles that the longest list needs.
const maxBMCParts = bmclist.MaxBMCs / bmcsPerProfile

// divide leaves each node in the profile that lists it, however large that is, because its status has the results of the node's
// drills. Other nodes go to the first profile with room.
func divide(groups []bmcGroup, bmcs []bmclist.BMC) []bmcGroup {
	listedIn := map[string]int{}
	for i := range groups {
		for _, driver := range bmclist.Drivers {
			for _, h := range ptr.Deref(deviceNamed(&groups[i].stored, driver), v1alpha1.DeviceMethod{}).Hosts {
				listedIn[h.NodeName] = i
			}
		}
	}
	var others []bmclist.BMC
	for _, b := range bmcs {
		if i, listed := listedIn[b.Node]; listed {
			groups[i].bmcs = append(groups[i].bmcs, b)
		} else {
			others = append(others, b)
		}
	}
	for _, b := range others {
		i := slices.IndexFunc(groups, func(g bmcGroup) bool { return len(g.bmcs) < bmcsPerProfile })
		for n := 2; i < 0; n++ {
			if name := bmcPart + strconv.Itoa(n); !slices.ContainsFunc(groups, func(g bmcGroup) bool { return g.name == name }) {
				i, groups = len(groups), append(groups, bmcGroup{name: name})
			}
		}
		groups[i].bmcs = append(groups[i].bmcs, b)
	}
	for _, g := range groups {
		slices.SortFunc(g.bmcs, func(a, b bmclist.BMC) int { return strings.Compare(a.Node, b.Node) })
	}
	return groups
}

// planBMCGroup writes one profile. A new one has the settings of the first, such as the rights of apps.
func (p *planner) planBMCGroup(g bmcGroup, first *v1alpha1.FencingProfile) {
	model := &g.stored
	if g.stored.Name == "" {
		model = first
	}
	spec := model.Spec.DeepCopy() // with what was added to it
	if spec.NodeSelector = p.selectorOf(g.bmcs); len(spec.Levels) == 0 {
		spec.Levels = make([]v1alpha1.FencingLevel, 1)
	}
	methods := &spec.Levels[0].Methods
	for _, driver := range bmclist.Drivers {
		device := p.deviceFor(driver, g.bmcs, model)
		switch i := slices.IndexFunc(*methods, func(m v1alpha1.FencingMethod) bool { return m.Name == driver }); {
		case i >= 0 && len(device.Hosts) == 0:
			*methods = slices.Delete(*methods, i, i+1)
		case i >= 0:
			(*methods)[i].Device = &device
		case len(device.Hosts) > 0:
			*methods = append(*methods, v1alpha1.FencingMethod{Name: driver, TimeoutSeconds: bmcTimeoutSeconds, Device: &device})
		}
	}
	if g.stored.Name != "" {
		p.addProfile(g.stored)
	}
	missing := p.wantProfile("Holdfast powers a lost node off through its BMC. Before each command, it checks that the BMC belongs to that node.", g.name, *spec)
	if len(Untrusted(&g.stored)) > 0 || missing && slices.ContainsFunc(*methods, func(m v1alpha1.FencingMethod) bool { return m.Name == "redfish" }) {
		p.step("When the manager has tried the BMCs, compare the fingerprints of their certificates with those in their consoles, and pin them. This plan then includes them.",
			"kubectl guard pin-certificates "+g.name)
	}
	if missing {
		p.awaitProfile(g.name)
	}
}

// linuxNodes returns them by name.
func (p *planner) linuxNodes() map[string]*corev1.Node {
	nodes := map[string]*corev1.Node{}
	for i := range p.nodes {
		if isLinux(&p.nodes[i]) {
			nodes[p.nodes[i].Name] = &p.nodes[i]
		}
	}
	return nodes
}

// unclaimedBMCs returns the BMCs of the nodes without a profile.
func (p *planner) unclaimedBMCs() []bmclist.BMC {
	nodes := p.linuxNodes()
	return slices.DeleteFunc(slices.Clone(p.BMCs.BMCs), func(b bmclist.BMC) bool { return nodes[b.Node] == nil || p.profileOf(nodes[b.Node]) != nil })
}

// selectorOf returns a selector for the nodes of these BMCs. If they are all nodes, it also selects those that join later, so
// that the profile's status reports their missing BMCs.
func (p *planner) selectorOf(bmcs []bmclist.BMC) metav1.LabelSelector {
	nodes := p.linuxNodes()
	if len(bmcs) == len(nodes) {
		return allLinux()
	}
	named := metav1.LabelSelectorRequirement{Key: corev1.LabelHostname, Operator: metav1.LabelSelectorOpIn}
	for _, b := range bmcs {
		named.Values = append(named.Values, nodes[b.Node].Labels[corev1.LabelHostname])
	}
	return metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{named}}
}

// deviceFor returns the BMCs of one driver. One that has kept its address keeps what was added to it, such as its fingerprint.
func (p *planner) deviceFor(driver string, bmcs []bmclist.BMC, stored *v1alpha1.FencingProfile) v1alpha1.DeviceMethod {
	device, known := v1alpha1.DeviceMethod{Driver: driver}, map[string]v1alpha1.HostDevice{}
	if before := deviceNamed(stored, driver); before != nil {
		device.Port, device.Options = before.Port, before.Options
		for _, h := range before.Hosts {
			known[h.NodeName] = h
		}
	}
	shared := oneForAll(p.BMCs)
	if shared {
		device.CredentialsSecretRef = &v1alpha1.SecretReference{Name: bmcProfile}
	}
	for _, b := range bmcs {
		if cmp.Or(b.Driver, p.Driver) != driver {
			continue
		}
		host := known[b.Node]
		if host.Address != b.Address {
			host = v1alpha1.HostDevice{NodeName: b.Node, Address: b.Address}
		}
		if host.CredentialsSecretRef = nil; !shared {
			host.CredentialsSecretRef = &v1alpha1.SecretReference{Name: secretOf(b)}
		}
		device.Hosts = append(device.Hosts, host)
	}
	return device
}

// deviceNamed returns the device of a method, or nil.
func deviceNamed(profile *v1alpha1.FencingProfile, method string) *v1alpha1.DeviceMethod {
	for _, level := range profile.Spec.Levels {
		if i := slices.IndexFunc(level.Methods, func(m v1alpha1.FencingMethod) bool { return m.Name == method }); i >= 0 {
			return level.Methods[i].Device
		}
	}
	return nil
}

func oneForAll(list bmclist.List) bool {
	first := list.BMCs[0]
	return first.Password == "" || !slices.ContainsFunc(list.BMCs, func(b bmclist.BMC) bool { return b.Username != first.Username || b.Password != first.Password })
}

func secretOf(b bmclist.BMC) string { return "bmc-" + b.Node }

// askForSecrets lists the step that creates the Secrets, unless all exist. It reads only their names.
func (p *planner) askForSecrets(first bmclist.BMC) {
	stored := &metav1.PartialObjectMetadataList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "SecretList"}}
	p.read("Secret", p.from.List(p.ctx, stored, client.InNamespace(p.Namespace)))
	exists := map[string]bool{}
	for _, s := range stored.Items {
		exists[s.Name] = true
	}
	switch {
	case !slices.ContainsFunc(Secrets(p.BMCs, p.Namespace), func(s *unstructured.Unstructured) bool { return !exists[s.GetName()] }):
	case first.Password == "":
		p.Before = append(p.Before, Step{"Store the account of the BMCs, which needs the role Operator. Replace FILE with a file that has the password.", []string{
			"kubectl -n " + p.Namespace + " create secret generic " + bmcProfile + " --from-literal=username=" + Quote(cmp.Or(first.Username, "USER")) + " --from-file=password=FILE"}})
	default:
		p.Before = append(p.Before, Step{"Store the passwords of the list in Secrets. They are not in this file, and do not belong in git.",
			[]string{p.Command + " --secrets | kubectl apply --server-side -f -"}})
	}
}

// Secrets returns the Secrets that the profile for a list names.
func Secrets(list bmclist.List, namespace string) (secrets []*unstructured.Unstructured) {
	secret := func(name string, b bmclist.BMC) *unstructured.Unstructured {
		return newObject("v1", "Secret", namespace, name, fields{"data": map[string][]byte{"username": []byte(b.Username), "password": []byte(b.Password)}})
	}
	if oneForAll(list) {
		return append(secrets, secret(bmcProfile, list.BMCs[0]))
	}
	for _, b := range list.BMCs {
		secrets = append(secrets, secret(secretOf(b), b))
	}
	return secrets
}
