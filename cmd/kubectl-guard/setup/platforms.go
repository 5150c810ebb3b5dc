// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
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
	// The next three are machines of Metal3 that the driver metal3 cannot fence: see beyondMetal3.
	onUnseenMachine
	onNeverOff
	onUnprovisioned
	onAWS
	// onUnstoppable is an instance of AWS that the driver ec2 must not or cannot stop.
	onUnstoppable
	// onDisks is a cloud for which Holdfast has no fence driver, but whose disks can be detached.
	onDisks
	onHypervisor
	onHetzner
	onDigitalOcean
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
		if on, unmanaged := p.unmanaged[n.Name]; unmanaged {
			return on
		}
		return onBareMetal
	case "aws":
		if !selectors.Selects(new(stoppable()), n.Labels) {
			return onUnstoppable
		}
		return onAWS
	case "gce", "azure":
		return onDisks
	case "vsphere", "proxmox":
		return onHypervisor
	case "hcloud":
		return onHetzner
	case "digitalocean":
		return onDigitalOcean
	case "kind":
		return onKind
	}
	return onOther
}

// askForFencing names nodes without a fence method. It has a step only where one can be taken.
func (p *planner) askForFencing(on platform, names []string) {
	nodes := some(names)
	problem := "Nothing can fence " + nodes + ", so the pods of such a node stay held when it hangs or loses power."
	switch on {
	case onBareMetal:
		p.step("List the BMCs of "+nodes+" in a CSV file with the columns node, address, username and password. For virtual machines, see "+
			manual("guides/vsphere-proxmox.md")+".", "kubectl guard setup --bmcs FILE")
		p.offerWatchdog(names)
	case onMetal3:
		p.step("Have a FencingProfile with the driver metal3 select " + nodes + ": " + manual("guides/bare-metal.md#metal3") + ".")
	case onUnseenMachine, onNeverOff, onUnprovisioned:
		problem += " " + beyondMetal3[on] + " Metal3 may undo a fence through their BMCs: " + manual("guides/bare-metal.md#metal3") + "."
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
		p.offerDetaching(forecast.HetznerDriver)
	case onDigitalOcean:
		problem += " Holdfast has no fence driver for DigitalOcean: " + manual("guides/clouds.md") + "."
		p.offerDetaching(forecast.DigitalOceanDriver)
	case onKind:
		problem += " The nodes of kind are containers, which have no fence device. Holdfast still holds the pods when a kubelet dies. " +
			"To see a failover, use the kind cluster of the tutorial: " + manual("tutorial.md") + "."
	default:
		p.step("Holdfast has no driver for the provider of " + nodes + ". Write a FencingProfile with one of Pacemaker's fence agents: " +
			manual("guides/fence-agents.md") + ". If they are servers with BMCs, give their list to --bmcs instead.")
	}
	p.obstacle("%s", problem+p.untrustedProvider(on, names))
}

// untrustedProvider warns that not even the deletion of an instance moves its pods. It is empty if it does.
func (p *planner) untrustedProvider(on platform, names []string) string {
	if on != onOther && on != onDigitalOcean {
		return ""
	}
	policy := hostpolicy.For(nil, nil, p.config.Spec)
	for i := range p.nodes {
		if n := &p.nodes[i]; slices.Contains(names, n.Name) && !slices.Contains(policy.TrustedProviders, provider(n)) {
			return " They also stay held when an instance is deleted, where Kubernetes alone would move them, unless you add " + provider(n) +
				" to providers.trusted of the GuardConfig: " + manual("guides/clouds.md#which-providers-are-trusted") + "."
		}
	}
	return ""
}

func (p *planner) offerWatchdog(names []string) {
	fit := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return p.noWatchdog[name] != "" })
	if len(fit) > 0 && p.whyImpossible(Watchdog) == "" {
		p.step("If there are no BMCs for " + some(fit) + ", the hardware watchdog of a physical machine can prove its loss. That is a weaker proof, " +
			"so read its risks in " + manual("guides/without-device.md#hardware-watchdog") + " before you run kubectl guard setup --proof watchdog.")
	}
}

func (p *planner) offerDetaching(driver string) {
	if slices.Contains(p.drivers, driver) {
		p.step("Holdfast can detach the volumes of a machine that hangs or is stopped, if a FencingProfile lists the driver " + driver +
			". That is a weaker proof than cutting its power, so decide for yourself: " + manual("guides/without-device.md#detaching-as-a-fence") + ".")
	}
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

func ofMetal3(n *corev1.Node) bool { return provider(n) == "metal3" || provider(n) == "baremetalhost" }

// machineOf returns "namespace/name" of the BareMetalHost that a Node's provider ID names, or "".
func machineOf(n *corev1.Node) string {
	_, path, _ := strings.Cut(n.Spec.ProviderID, "://")
	if parts := strings.Split(strings.TrimPrefix(path, "/"), "/"); len(parts) >= 2 && ofMetal3(n) {
		return parts[0] + "/" + parts[1]
	}
	return ""
}

// beyondMetal3 says why the driver metal3 cannot fence a node of Metal3. Unless its BareMetalHost lacks a BMC, Metal3 still has its power.
var beyondMetal3 = map[platform]string{
	onBareMetal:     "Their BareMetalHosts have no BMC.",
	onUnseenMachine: "This cluster does not show their BareMetalHosts, which Cluster API keeps in the management cluster.",
	onNeverOff:      "Their BareMetalHosts have spec.disablePowerOff.",
	onUnprovisioned: "Their BareMetalHosts are not provisioned.",
}

// platformOfMachine returns onMetal3 if the driver metal3 can keep the server of a BareMetalHost off. The BareMetalHost may be nil.
func platformOfMachine(machine *unstructured.Unstructured) platform {
	if machine == nil {
		return onUnseenMachine
	}
	neverOff, _, _ := unstructured.NestedBool(machine.Object, "spec", "disablePowerOff")
	switch state := text(machine, "status", "provisioning", "state"); {
	case text(machine, "spec", "bmc", "address") == "":
		return onBareMetal
	case neverOff:
		return onNeverOff
	case state != "provisioned" && state != "externally provisioned":
		return onUnprovisioned
	}
	return onMetal3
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
	p.byMetal3, p.unmanaged = map[string]bool{}, map[string]platform{}
	for i := range p.nodes {
		n := &p.nodes[i]
		machine := machines[machineOf(n)]
		switch on := platformOfMachine(machine); {
		case !ofMetal3(n) || !isLinux(n):
		case on != onMetal3:
			p.unmanaged[n.Name] = on
		default:
			if p.byMetal3[n.Name], used = true, append(used, *machine); len(p.profilesOf(n)) == 0 {
				unclaimed = append(unclaimed, n.Name)
			}
		}
	}
	if len(used) > 0 {
		p.found("Metal3 manages the power of %s.", show.Plural(len(used), "node"))
	}
	for _, namespace := range namespacesOf(used, func(*unstructured.Unstructured) bool { return true }) {
		p.bind("The driver metal3 reads the BareMetalHosts and the credentials of their BMCs.", metal3Role, namespace, account(p.Namespace, "holdfast-fencer"))
	}
	if len(unclaimed) > 0 && p.profileNamed(metal3Profile) == nil {
		p.addProfile(metal3Profile, v1alpha1.FencingProfileSpec{NodeSelector: p.selectorOf(unclaimed),
			Levels: oneMethod("bmc", v1alpha1.DeviceMethod{Driver: "metal3", HostTemplate: &v1alpha1.HostTemplate{Address: "${spec.providerID}"}})})
	}
}

// checkMetal3 names the nodes whose profile does not suit their BareMetalHost.
func (p *planner) checkMetal3() {
	for on := range platforms {
		those := func(test func(*corev1.Node) bool) string {
			return some(p.namesOf(func(n *corev1.Node) bool {
				is, unmanaged := p.unmanaged[n.Name]
				return unmanaged && is == on && test(n)
			}))
		}
		all := those(isLinux)
		if all == "" {
			continue
		}
		p.found("The driver metal3 cannot fence %s. %s", all, beyondMetal3[on])
		if wrong := those(p.inMetal3Profile); wrong != "" {
			advice := beyondMetal3[on]
			if on == onBareMetal {
				advice = "Give their BareMetalHosts a BMC, or take them out of it and use --bmcs."
			}
			p.obstacle("The FencingProfile %s selects %s, which its driver cannot fence. %s", metal3Profile, wrong, advice)
		}
		if undone := those(p.fencedOnlyByBMC); undone != "" && on != onBareMetal {
			p.obstacle("Metal3 may power %s on again after a fence through the BMC, before the loss is proven. %s", undone, beyondMetal3[on])
		}
	}
	if undone := p.namesOf(func(n *corev1.Node) bool {
		return p.byMetal3[n.Name] && (slices.ContainsFunc(p.profilesOf(n), isBMCProfile) || p.fencedOnlyByBMC(n))
	}); len(undone) > 0 {
		p.obstacle("Metal3 powers %s on again after a fence through the BMC. Take them out of their FencingProfile, so that they get the driver metal3.", some(undone))
	}
}

func (p *planner) inMetal3Profile(n *corev1.Node) bool {
	metal := p.profileNamed(metal3Profile)
	return metal != nil && metal.selects(n) && !p.fencedOnlyByBMC(n)
}

// fencedOnlyByBMC reports whether a node has fence methods beside the blocklist, and all of them have the driver redfish or ipmi.
func (p *planner) fencedOnlyByBMC(n *corev1.Node) bool {
	f := cmp.Or(p.profilesOf(n)...)
	methods := f.methodsBesideBlocklist(n)
	for _, m := range methods {
		if !slices.ContainsFunc(bmcMethodsOf(&f.Spec), func(b bmcMethod) bool { return b.Name == m.Name }) {
			return false
		}
	}
	return len(methods) > 0
}

// thwartedByMetal3 reports whether a node has fence methods, and none of them keeps it off against Metal3.
func (p *planner) thwartedByMetal3(n *corev1.Node) bool {
	on, unmanaged := p.unmanaged[n.Name]
	return (p.byMetal3[n.Name] || unmanaged && on != onBareMetal) && p.fencedOnlyByBMC(n) || unmanaged && on != onBareMetal && p.inMetal3Profile(n)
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
	if claimed := p.namesOf(func(n *corev1.Node) bool { return selectors.Selects(&selector, n.Labels) && len(p.profilesOf(n)) > 0 }); len(claimed) > 0 {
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
