// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
)

// The names of the profiles for platforms.
const (
	metal3Profile = "metal"
	ec2Profile    = "aws"
)

// platform is what decides how a node is fenced.
type platform int

const (
	// onBareMetal is also a machine of which nothing is known.
	onBareMetal platform = iota
	onMetal3
	onAWS
	// onUnstoppable is an instance of AWS that the driver ec2 must not or cannot stop.
	onUnstoppable
	// onDisks is a cloud for which Holdfast has no fence driver, but whose disks can be detached.
	onDisks
	onHypervisor
	onHetzner
	onKind
	// onOther is any other cloud or hypervisor.
	onOther
	platforms
)

func (p *planner) platformOf(n *corev1.Node) platform {
	switch provider(n) {
	case "", "k3s", "rke2", "talos", "sidero", "tinkerbell", "maas", "byoh", "metal3", "baremetalhost", "eks-hybrid":
		if p.byMetal3[n.Name] {
			return onMetal3
		}
		return onBareMetal
	case "aws":
		if !inventory.Selects(new(stoppable()), n.Labels) {
			return onUnstoppable
		}
		return onAWS
	case "gce", "azure":
		return onDisks
	case "vsphere", "proxmox":
		return onHypervisor
	case "hcloud":
		return onHetzner
	case "kind":
		return onKind
	}
	return onOther
}

// askForFencing names nodes without a fence method. It has a step only where one can be taken.
func (p *planner) askForFencing(on platform, nodes string) {
	problem := "Nothing can fence " + nodes + ", so the pods of such a node stay held when it hangs or loses power."
	if p.config.Spec.Witness.Watchdog != nil && on == onBareMetal {
		p.found("No device can fence %s. Their watchdogs move only the apps that have onHostLoss.minimumProof SelfFenced.", nodes)
		return
	}
	switch on {
	case onBareMetal:
		p.step("List the BMCs of "+nodes+" in a CSV file with the columns node, address, username and password. For virtual machines, see "+
			manual("guides/vsphere-proxmox.md")+".", "kubectl guard setup --bmcs FILE")
	case onMetal3:
		p.step("Have a FencingProfile with the driver metal3 select " + nodes + ": " + manual("guides/bare-metal.md#metal3") + ".")
	case onAWS:
		p.askForEC2(nodes)
	case onUnstoppable:
		problem += " Holdfast does not stop spot instances, or those that EKS manages: " + manual("guides/eks.md") + "."
	case onDisks:
		p.step("Holdfast can detach the disks of a machine that hangs. That is a weaker proof than cutting its power, so decide for yourself: " +
			manual("guides/gke-aks.md") + ".")
	case onHypervisor:
		p.step("Write a FencingProfile with the address of the hypervisor's API and an account there: " + manual("guides/vsphere-proxmox.md") + ".")
	case onHetzner:
		problem += " Holdfast has no fence driver for Hetzner Cloud: " + manual("guides/clouds.md") + "."
	case onKind:
		problem += " The nodes of kind are containers, which have no fence device. Holdfast still holds the pods when a kubelet dies."
	default:
		p.step("Holdfast has no driver for the provider of " + nodes + ". Write a FencingProfile with one of Pacemaker's fence agents: " +
			manual("guides/fence-agents.md") + ". If they are servers with BMCs, give their list to --bmcs instead.")
	}
	p.obstacle("%s", problem)
}

func (p *planner) askForEC2(nodes string) {
	switch {
	case p.managerHasIAMRole():
		p.step("Have a FencingProfile with the driver ec2 select " + nodes + ": " + manual("guides/eks.md") + ".")
	case p.runs(eks):
		p.step("To have Holdfast stop an instance that hangs, create the IAM role of "+manual("guides/eks.md")+
			". Give it to the manager, with your cluster's name and the role's ARN, and run this command again.",
			"aws eks create-pod-identity-association --cluster-name CLUSTER --namespace "+Quote(p.Namespace)+" --service-account holdfast-manager --role-arn ARN"+
				" && kubectl -n "+Quote(p.Namespace)+" rollout restart deployment/holdfast-manager")
	default:
		p.step("To have Holdfast stop an instance that hangs, give the manager an IAM role for its ServiceAccount and run this command again, " +
			"or write a FencingProfile with an access key: " + manual("guides/eks.md#iam-roles-for-serviceaccounts-and-access-keys") + ".")
	}
}

func oneMethod(name string, device v1alpha1.DeviceMethod) []v1alpha1.FencingLevel {
	return []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: name, Device: &device}}}}
}

// machineOf returns "namespace/name" of the BareMetalHost that a Node's provider ID names, or "".
func machineOf(n *corev1.Node) string {
	_, path, _ := strings.Cut(n.Spec.ProviderID, "://")
	if parts := strings.Split(strings.TrimPrefix(path, "/"), "/"); len(parts) >= 2 && hasAny([]string{provider(n)}, "metal3", "baremetalhost") {
		return parts[0] + "/" + parts[1]
	}
	return ""
}

// managesPower reports whether the driver metal3 can keep the server of a BareMetalHost off.
func managesPower(machine *unstructured.Unstructured) bool {
	neverOff, _, _ := unstructured.NestedBool(machine.Object, "spec", "disablePowerOff")
	state := text(machine, "status", "provisioning", "state")
	return text(machine, "spec", "bmc", "address") != "" && !neverOff && (state == "provisioned" || state == "externally provisioned")
}

// planMetal3 goes by the BareMetalHosts that Nodes name, because a tenant can create others.
func (p *planner) planMetal3() {
	all, _ := p.list("metal3.io/v1alpha1", "BareMetalHost")
	machines := map[string]*unstructured.Unstructured{}
	for i := range all {
		machines[all[i].GetNamespace()+"/"+all[i].GetName()] = &all[i]
	}
	var used []unstructured.Unstructured
	var unclaimed []string
	p.byMetal3 = map[string]bool{}
	for i := range p.nodes {
		n := &p.nodes[i]
		switch machine := machines[machineOf(n)]; {
		case machine == nil || !isLinux(n):
		case !managesPower(machine):
			p.unmanaged = append(p.unmanaged, n.Name)
		default:
			if p.byMetal3[n.Name], used = true, append(used, *machine); len(p.profilesOf(n)) == 0 {
				unclaimed = append(unclaimed, n.Name)
			}
		}
	}
	if len(used) > 0 {
		p.found("Metal3 manages the power of %d nodes.", len(used))
	}
	for _, namespace := range namespacesOf(used, func(*unstructured.Unstructured) bool { return true }) {
		p.bind("The driver metal3 reads the BareMetalHosts and the credentials of their BMCs.", metal3Role, namespace, account(p.Namespace, "holdfast-fencer"))
	}
	if len(unclaimed) > 0 && p.profileNamed(metal3Profile) == nil {
		p.addProfile(metal3Profile, v1alpha1.FencingProfileSpec{NodeSelector: p.selectorOf(unclaimed),
			Levels: oneMethod("bmc", v1alpha1.DeviceMethod{Driver: "metal3", HostTemplate: &v1alpha1.HostTemplate{Address: "${spec.providerID}"}})})
	}
	p.checkMetal3()
}

// checkMetal3 names the nodes whose profile does not suit their BareMetalHost.
func (p *planner) checkMetal3() {
	if len(p.unmanaged) > 0 {
		p.found("The driver metal3 cannot fence %s. Their BareMetalHosts have no BMC, are not provisioned, or have disablePowerOff.", some(p.unmanaged))
	}
	if metal := p.profileNamed(metal3Profile); metal != nil {
		if wrong := slices.DeleteFunc(slices.Clone(p.unmanaged), func(name string) bool { return !metal.selects(p.linuxNodes[name]) }); len(wrong) > 0 {
			p.obstacle("The FencingProfile %s selects %s, which its driver cannot fence. Give their BareMetalHosts a BMC, or take them out of it and use --bmcs.", metal.Name, some(wrong))
		}
	}
	if undone := p.namesOf(func(n *corev1.Node) bool {
		return p.byMetal3[n.Name] && slices.ContainsFunc(p.profilesOf(n), isBMCProfile)
	}); len(undone) > 0 {
		p.obstacle("Metal3 powers %s on again after a fence through the BMC. Take them out of their FencingProfile, so that they get the driver metal3.", some(undone))
	}
}

// stoppable selects the instances that the driver ec2 may stop.
func stoppable() metav1.LabelSelector {
	but := func(key string, values ...string) metav1.LabelSelectorRequirement {
		return metav1.LabelSelectorRequirement{Key: key, Operator: metav1.LabelSelectorOpNotIn, Values: values}
	}
	s := allLinux()
	s.MatchExpressions = []metav1.LabelSelectorRequirement{
		but("eks.amazonaws.com/compute-type", "auto", "fargate", "hybrid"), but("karpenter.sh/capacity-type", "spot"), but("eks.amazonaws.com/capacityType", "SPOT"),
	}
	return s
}

// planEC2 writes the profile once the manager has an IAM role. Before that, it would only fire alerts.
func (p *planner) planEC2() {
	onEC2 := slices.ContainsFunc(p.nodes, func(n corev1.Node) bool { return provider(&n) == "aws" })
	if !onEC2 || p.profileNamed(ec2Profile) != nil || !p.managerHasIAMRole() {
		return
	}
	selector := stoppable()
	if claimed := p.namesOf(func(n *corev1.Node) bool { return inventory.Selects(&selector, n.Labels) && len(p.profilesOf(n)) > 0 }); len(claimed) > 0 {
		p.found("Another FencingProfile selects %s, so the profile %s is not written.", some(claimed), ec2Profile)
		return
	}
	p.addProfile(ec2Profile, v1alpha1.FencingProfileSpec{NodeSelector: selector, AfterRelease: v1alpha1.AfterReleaseStayOff, EraseLocalVolumes: v1alpha1.ErasureDeny,
		Levels: oneMethod("ec2", v1alpha1.DeviceMethod{Driver: "ec2"})})
}

// managerHasIAMRole reports whether EKS Pod Identity or IAM roles for ServiceAccounts have given a manager credentials.
func (p *planner) managerHasIAMRole() bool {
	var pods corev1.PodList
	p.read("Pod", p.from.List(p.ctx, &pods, client.InNamespace(p.Namespace)))
	return slices.ContainsFunc(pods.Items, func(pod corev1.Pod) bool {
		return pod.Spec.ServiceAccountName == admission.DefaultManager && slices.ContainsFunc(pod.Spec.Containers[0].Env, func(v corev1.EnvVar) bool {
			return v.Name == "AWS_CONTAINER_CREDENTIALS_FULL_URI" || v.Name == "AWS_ROLE_ARN"
		})
	})
}
