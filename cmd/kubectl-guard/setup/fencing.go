// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
)

// planFencing writes a FencingProfile where the platform or the list says how, and otherwise says what is missing. It
// accepts no weaker proof than a device's.
func (p *planner) planFencing() {
	if len(p.BMCs.BMCs) > 0 {
		p.planBMCs()
	}
	p.planMetal3()
	p.planEC2()
	if len(p.nodes) < 3 {
		p.step("Add nodes. With fewer than three, Holdfast cannot tell a node that hangs from its own lost network, and does not fence it.")
	}
	unfenced := map[platform][]string{}
	for i := range p.nodes {
		if n := &p.nodes[i]; isLinux(n) && p.profileOf(n) == nil {
			unfenced[platformOf(n)] = append(unfenced[platformOf(n)], n.Name)
		}
	}
	for _, on := range []platform{onBareMetal, onAWS, onDisks, onHypervisor} {
		if names := unfenced[on]; len(names) > 0 {
			p.askForFencing(on, "Nothing can fence "+some(names)+". ")
		}
	}
	for i := range p.profiles {
		if profile := &p.profiles[i]; profile.Status.Unready > 0 {
			p.step(fmt.Sprintf("The FencingProfile %s cannot fence %d of its nodes. Its status says why.", profile.Name, profile.Status.Unready),
				"kubectl describe fencingprofile "+profile.Name)
		}
	}
}

// platform is what decides how a node is fenced.
type platform int

const (
	onBareMetal platform = iota
	onAWS
	// onDisks is a cloud for which Holdfast has no fence driver, but whose disks can be detached.
	onDisks
	onHypervisor
)

func platformOf(n *corev1.Node) platform {
	return map[string]platform{"aws": onAWS, "gce": onDisks, "azure": onDisks, "vsphere": onHypervisor, "proxmox": onHypervisor}[provider(n)]
}

func (p *planner) askForFencing(on platform, problem string) {
	switch on {
	case onBareMetal:
		p.step(problem+"List the BMCs in a CSV file with the columns node, address, username and password. For virtual machines, see "+
			manual("guides/vsphere-proxmox.md")+".", "kubectl guard setup --bmcs FILE")
	case onAWS:
		p.step(problem+"To have Holdfast stop an instance that hangs, create the IAM role of "+manual("guides/eks.md")+
			". Give it to the manager, with your cluster's name and the role's ARN, and run this command again. Spot instances and Auto Mode need more, as that guide says.",
			"aws eks create-pod-identity-association --cluster-name CLUSTER --namespace "+p.Namespace+" --service-account holdfast-manager --role-arn ARN"+
				" && kubectl -n "+p.Namespace+" rollout restart deployment/holdfast-manager")
	case onDisks:
		p.step(problem + "Holdfast can detach the disks of a machine that hangs. That is a weaker proof than cutting its power, so decide for yourself: " +
			manual("guides/gke-aks.md") + ".")
	case onHypervisor:
		p.step(problem + "Write a FencingProfile with the address of the hypervisor's API and an account there: " + manual("guides/vsphere-proxmox.md") + ".")
	}
}

// some names the first few of a list of nodes.
func some(names []string) string {
	const named = 3
	if len(names) > named {
		return fmt.Sprintf("%s and %d more nodes", strings.Join(names[:named], ", "), len(names)-named)
	}
	return strings.Join(names, ", ")
}

func isLinux(n *corev1.Node) bool { return n.Labels[corev1.LabelOSStable] == "linux" }

func allLinux() metav1.LabelSelector {
	return metav1.LabelSelector{MatchLabels: map[string]string{corev1.LabelOSStable: "linux"}}
}

// knownProfile is a FencingProfile with its parsed selector.
type knownProfile struct {
	v1alpha1.FencingProfile
	selects func(*corev1.Node) bool
}

func (p *planner) addProfile(profile v1alpha1.FencingProfile) {
	p.profiles = append(p.profiles, knownProfile{profile, inventory.Selector(&profile)})
}

// profileOf returns the first profile that selects a Node, or nil.
func (p *planner) profileOf(n *corev1.Node) *v1alpha1.FencingProfile {
	for i := range p.profiles {
		if p.profiles[i].selects(n) {
			return &p.profiles[i].FencingProfile
		}
	}
	return nil
}

// takeProfile removes a profile that the plan writes itself from those of the cluster, and returns it. It is empty if there is none.
func (p *planner) takeProfile(name string) (stored v1alpha1.FencingProfile) {
	if i := slices.IndexFunc(p.profiles, func(o knownProfile) bool { return o.Name == name }); i >= 0 {
		stored = p.profiles[i].FencingProfile
		p.profiles = slices.Delete(p.profiles, i, i+1)
	}
	return stored
}

// wantProfile adds a profile, unless another one selects some of its nodes: then neither would fence them. It reports
// whether the profile has yet to be applied.
func (p *planner) wantProfile(why, name string, spec v1alpha1.FencingProfileSpec) (missing bool) {
	profile := v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec}
	selects := inventory.Selector(&profile)
	for i := range p.nodes {
		if !selects(&p.nodes[i]) {
			continue
		}
		if other := p.profileOf(&p.nodes[i]); other != nil && other.Name != name {
			p.found("The FencingProfile %s selects %s, so the profile %s is not written.", other.Name, p.nodes[i].Name, name)
			return false
		}
	}
	stored := p.takeProfile(name)
	if missing = !p.want(why, newObject(v1alpha1.GroupVersion.String(), "FencingProfile", "", name, fields{"spec": spec})); !missing {
		profile = stored
	}
	p.addProfile(profile)
	return missing
}

// wantOnce adds a profile as the cluster has it, or else with this spec.
func (p *planner) wantOnce(why, name string, spec v1alpha1.FencingProfileSpec) {
	if i := slices.IndexFunc(p.profiles, func(o knownProfile) bool { return o.Name == name }); i >= 0 {
		spec = p.profiles[i].Spec
	}
	if p.wantProfile(why, name, spec) {
		p.awaitProfile(name)
	}
}

func (p *planner) awaitProfile(name string) {
	p.step("Wait until every fence device answers. If one does not, the profile's status says why.",
		"kubectl wait fencingprofile/"+name+" --for=condition=Ready --timeout=2m")
}

func oneMethod(name string, device v1alpha1.DeviceMethod) []v1alpha1.FencingLevel {
	return []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: name, Device: &device}}}}
}

func (p *planner) planMetal3() {
	machines, _ := p.list("metal3.io/v1alpha1", "BareMetalHost")
	if len(machines) == 0 || !slices.ContainsFunc(p.nodes, func(n corev1.Node) bool { return provider(&n) == "metal3" || provider(&n) == "baremetalhost" }) {
		return
	}
	p.found("Metal3 manages %d servers.", len(machines))
	if len(p.BMCs.BMCs) > 0 {
		p.step("Leave out --bmcs. Metal3 powers on a server that was fenced through its BMC, unless Holdfast uses the driver metal3.")
		return
	}
	for _, namespace := range namespacesOf(machines, func(*unstructured.Unstructured) bool { return true }) {
		p.bind("The driver metal3 reads the BareMetalHosts and the credentials of their BMCs.", "holdfast-metal3", namespace, account(p.Namespace, "holdfast-fencer"))
	}
	p.wantOnce("Holdfast powers a lost node off through the BMC of its BareMetalHost.", "metal", v1alpha1.FencingProfileSpec{NodeSelector: allLinux(),
		Levels: oneMethod("bmc", v1alpha1.DeviceMethod{Driver: "metal3", HostTemplate: &v1alpha1.HostTemplate{Address: "${spec.providerID}"}})})
}

// planEC2 writes the profile once the manager has an IAM role. Before that, it would only fire alerts.
func (p *planner) planEC2() {
	var managers corev1.PodList
	if !slices.ContainsFunc(p.nodes, func(n corev1.Node) bool { return provider(&n) == "aws" }) ||
		!p.read("Pod", p.from.List(p.ctx, &managers, client.InNamespace(p.Namespace))) || !slices.ContainsFunc(managers.Items, hasIAMRole) {
		return
	}
	but := func(key string, values ...string) metav1.LabelSelectorRequirement {
		return metav1.LabelSelectorRequirement{Key: key, Operator: metav1.LabelSelectorOpNotIn, Values: values}
	}
	stoppable := allLinux()
	stoppable.MatchExpressions = []metav1.LabelSelectorRequirement{
		but("eks.amazonaws.com/compute-type", "auto", "fargate", "hybrid"), but("karpenter.sh/capacity-type", "spot"), but("eks.amazonaws.com/capacityType", "SPOT"),
	}
	p.wantOnce("Holdfast stops a lost instance, unless that would erase a local PersistentVolume. Its group or Karpenter replaces it.", "aws",
		v1alpha1.FencingProfileSpec{NodeSelector: stoppable, AfterRelease: v1alpha1.AfterReleaseStayOff, EraseLocalVolumes: v1alpha1.ErasureDeny,
			Levels: oneMethod("ec2", v1alpha1.DeviceMethod{Driver: "ec2"})})
}

// hasIAMRole reports whether EKS Pod Identity or IAM roles for ServiceAccounts have given a pod credentials.
func hasIAMRole(pod corev1.Pod) bool {
	return slices.ContainsFunc(pod.Spec.Containers[0].Env, func(v corev1.EnvVar) bool {
		return v.Name == "AWS_CONTAINER_CREDENTIALS_FULL_URI" || v.Name == "AWS_ROLE_ARN"
	})
}
