// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
)

const (
	// bmcProfile is the name of the profile for a list of BMCs, and of the Secret for all of them.
	bmcProfile = "bmcs"
	// bmcTimeoutSeconds allows for BMCs that need seconds for a session.
	bmcTimeoutSeconds = 15
)

// planBMCs writes the profile for the nodes of the list that no other profile selects.
func (p *planner) planBMCs() {
	stored := p.takeProfile(bmcProfile)
	bmcs, selector := p.unclaimedBMCs()
	p.found("The list has the BMCs of %d nodes.", len(p.BMCs.BMCs))
	if claimed := len(p.BMCs.BMCs) - len(bmcs); claimed+p.BMCs.Strangers > 0 {
		p.found("Of its rows, %d are left out because another FencingProfile selects their Nodes, and %d because they name no Node.", claimed, p.BMCs.Strangers)
	}
	if stored.Name != "" {
		p.addProfile(stored)
	}
	if len(bmcs) == 0 {
		return
	}
	spec := stored.Spec.DeepCopy() // with what was added to it
	if spec.NodeSelector = selector; len(spec.Levels) == 0 {
		spec.Levels = make([]v1alpha1.FencingLevel, 1)
	}
	methods := &spec.Levels[0].Methods
	for _, driver := range bmclist.Drivers {
		device := p.deviceFor(driver, bmcs, &stored)
		switch i := slices.IndexFunc(*methods, func(m v1alpha1.FencingMethod) bool { return m.Name == driver }); {
		case i >= 0 && len(device.Hosts) == 0:
			*methods = slices.Delete(*methods, i, i+1)
		case i >= 0:
			(*methods)[i].Device = &device
		case len(device.Hosts) > 0:
			*methods = append(*methods, v1alpha1.FencingMethod{Name: driver, TimeoutSeconds: bmcTimeoutSeconds, Device: &device})
		}
	}
	missing := p.wantProfile("Holdfast powers a lost node off through its BMC. Before each command, it checks that the BMC belongs to that node.", bmcProfile, *spec)
	p.askForSecrets(bmcs[0])
	if len(Untrusted(&stored)) > 0 || missing && slices.ContainsFunc(*methods, func(m v1alpha1.FencingMethod) bool { return m.Name == "redfish" }) {
		p.step("When the manager has tried the BMCs, compare the fingerprints of their certificates with those in their consoles, and pin them. This plan then includes them.",
			"kubectl guard pin-certificates "+bmcProfile)
	}
	if missing {
		p.awaitProfile(bmcProfile)
	}
}

// unclaimedBMCs returns the BMCs of the nodes without a profile, and a selector for these nodes. If they are all nodes, it also
// selects those that join later, so that the profile's status reports their missing BMCs.
func (p *planner) unclaimedBMCs() (bmcs []bmclist.BMC, selector metav1.LabelSelector) {
	nodes, linux := map[string]*corev1.Node{}, 0
	for i := range p.nodes {
		if nodes[p.nodes[i].Name] = &p.nodes[i]; isLinux(&p.nodes[i]) {
			linux++
		}
	}
	named := metav1.LabelSelectorRequirement{Key: corev1.LabelHostname, Operator: metav1.LabelSelectorOpIn}
	for _, b := range p.BMCs.BMCs {
		if n := nodes[b.Node]; isLinux(n) && p.profileOf(n) == nil {
			bmcs, named.Values = append(bmcs, b), append(named.Values, n.Labels[corev1.LabelHostname])
		}
	}
	if len(bmcs) == linux {
		return bmcs, allLinux()
	}
	return bmcs, metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{named}}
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
