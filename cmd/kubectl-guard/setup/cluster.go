// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
)

// Distributions that need something of their own.
const (
	openShift = "OpenShift"
	talos     = "Talos"
	autopilot = "GKE Autopilot"
)

// distribution recognises a distribution of Kubernetes by one of its Nodes. It is empty for any other.
func distribution(n *corev1.Node) string {
	switch info := n.Status.NodeInfo; {
	case n.Labels["node.openshift.io/os_id"] != "":
		return openShift
	case strings.HasPrefix(info.OSImage, "Talos"):
		return talos
	case strings.HasPrefix(n.Name, "gk3-"):
		return autopilot
	case n.Labels["kubernetes.azure.com/cluster"] != "":
		return "AKS"
	}
	for _, d := range [][2]string{{"+k3s", "k3s"}, {"+rke2", "RKE2"}, {"-eks-", "EKS"}, {"-gke.", "GKE"}} {
		if strings.Contains(n.Status.NodeInfo.KubeletVersion, d[0]) {
			return d[1]
		}
	}
	return ""
}

func (p *planner) runs(name string) bool {
	return slices.ContainsFunc(p.nodes, func(n corev1.Node) bool { return distribution(&n) == name })
}

// provider returns the scheme of a Node's provider ID, or "".
func provider(n *corev1.Node) string { return evidence.Host{ProviderID: n.Spec.ProviderID}.Provider() }

// survey reads what all parts of the plan need.
func (p *planner) survey() {
	if len(p.nodes) > 0 {
		n := &p.nodes[0]
		p.found("The cluster runs %s %s on %d nodes.", cmp.Or(distribution(n), "Kubernetes"), n.Status.NodeInfo.KubeletVersion, len(p.nodes))
		if provider(n) != "" {
			p.found("The provider of its machines is %s.", provider(n))
		}
	}
	drivers, _ := p.list("storage.k8s.io/v1", "CSIDriver")
	for _, d := range drivers {
		p.drivers = append(p.drivers, d.GetName())
	}
	p.found("Its CSI drivers are: %s.", cmp.Or(strings.Join(p.drivers, ", "), "none"))

	p.leases, _ = p.list("coordination.k8s.io/v1", "Lease", client.MatchingFieldsSelector{Selector: leaders.NotOfHosts})

	var profiles v1alpha1.FencingProfileList
	p.read("FencingProfile", p.from.List(p.ctx, &profiles))
	for _, profile := range profiles.Items {
		p.addProfile(profile)
	}
	p.installed = p.read("GuardConfig", p.from.Get(p.ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &p.config))
	if !p.installed {
		p.Before = append(p.Before, Step{"Install Holdfast, as " + manual("install.md") + " describes, and wait for its manager.",
			[]string{"kubectl wait --for=create guardconfig/cluster --timeout=5m"}})
	}
	if p.runs(autopilot) {
		p.Before = append(p.Before, Step{Text: "Use GKE Standard. Autopilot restricts changes to Nodes, so Holdfast can guard nothing there."})
	}
}

// planAgents enables the witness agents, unless the cluster does not admit them.
func (p *planner) planAgents() {
	if p.runs(autopilot) {
		return
	}
	if p.installed && p.get("v1", "ServiceAccount", wire.Namespace, "holdfast-witness") == nil {
		p.Shorten = append(p.Shorten, "Witness agents would notice a lost node sooner, but Holdfast was installed without their rights: see "+manual("guides/witness-agents.md")+".")
		return
	}
	// The settings that exist are written too, because applying a file removes those that an earlier file had.
	spec := p.config.Spec
	spec.Witness.Enabled = true
	if p.runs(talos) {
		spec.Witness.AnnounceShutdowns = new(false) // it needs systemd
	}
	if p.runs(openShift) {
		p.bindAs("Witness agents need the SCC privileged.", "holdfast-witness-scc", wire.Namespace, "ClusterRole", "system:openshift:scc:privileged",
			account(wire.Namespace, "holdfast-witness"))
	}
	if !p.want("Witness agents run as root on every node. They notice a lost node sooner, and tell a reboot from a failure.",
		newObject(v1alpha1.GroupVersion.String(), "GuardConfig", "", v1alpha1.GuardConfigName, fields{"spec": spec})) {
		p.step("Wait for the witness agents. Firewalls must allow their two ports: "+manual("guides/witness-agents.md#ports")+".",
			"kubectl wait guardconfig/cluster --for=condition=WitnessesReady --timeout=5m")
	}
}

// compact reports whether a Node runs the control plane and takes other pods too.
func compact(n corev1.Node) bool {
	return leaders.RunsControlPlane(&n) && !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return t.Effect != corev1.TaintEffectPreferNoSchedule && (strings.HasPrefix(t.Key, "node-role.kubernetes.io/") || t.Key == "CriticalAddonsOnly")
	})
}

func (p *planner) planControlPlane() {
	if !slices.ContainsFunc(p.nodes, compact) {
		return
	}
	p.found("Applications may run on the nodes of the control plane.")
	for _, namespace := range namespacesOf(p.leases, func(l *unstructured.Unstructured) bool { return leaders.OfControlPlane(client.ObjectKeyFromObject(l)) }) {
		p.bind("A standby of the control plane takes over at once when its leader's node is proven off.", leaders.Role, namespace, p.manager())
	}
}

// planPeople has the steps that are about people and their applications.
func (p *planner) planPeople() {
	bindings, _ := p.list(rbacV1, "ClusterRoleBinding")
	if !slices.ContainsFunc(bindings, func(b unstructured.Unstructured) bool { return text(&b, "roleRef", "name") == "holdfast-on-call" }) {
		p.step("Let the people on call finish an incident. Replace GROUP with the name of their group.",
			"kubectl create clusterrolebinding holdfast-on-call --clusterrole=holdfast-on-call --group=GROUP")
	}
	if apps, _ := p.list(v1alpha1.GroupVersion.String(), "GuardedStatefulApp"); len(apps) == 0 {
		p.step("See which workloads are worth guarding. kubectl guard add then writes their GuardedStatefulApps.", "kubectl guard scan")
	}
}
