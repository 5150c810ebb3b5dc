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
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
)

// Distributions that need something of their own.
const (
	openShift = "OpenShift"
	talos     = "Talos"
	autopilot = "GKE Autopilot"
	eks       = "EKS"
	aks       = "AKS"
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
		return aks
	}
	for _, d := range [][2]string{{"+k3s", "k3s"}, {"+rke2", "RKE2"}, {"-eks-", eks}, {"-gke.", "GKE"}} {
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

func isLinux(n *corev1.Node) bool { return n.Labels[corev1.LabelOSStable] == "linux" }

// compact reports whether a Node runs the control plane and takes other pods too.
func compact(n corev1.Node) bool {
	return leaders.RunsControlPlane(&n) && !slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return t.Effect != corev1.TaintEffectPreferNoSchedule && (strings.HasPrefix(t.Key, "node-role.kubernetes.io/") || t.Key == "CriticalAddonsOnly")
	})
}

// mayRunApps reports whether guarded pods may run on a Node, if only those with tolerations or from before a cordon.
func mayRunApps(n *corev1.Node) bool {
	return isLinux(n) && (!leaders.RunsControlPlane(n) || compact(*n))
}

// takesApps reports whether a pod without tolerations can move to a Node.
func takesApps(n *corev1.Node) bool { return isLinux(n) && whyUnfit(n) == "" }

// whyUnfit is the forecast's reading of a Node, for a pod without tolerations. One that has yet to report is taken to become Ready.
func whyUnfit(n *corev1.Node) string {
	if len(n.Status.Conditions) == 0 {
		n = n.DeepCopy()
		n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		n.Spec.Taints = slices.DeleteFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == corev1.TaintNodeNotReady })
	}
	return scheduling.NeedsOf(&corev1.Pod{}, nil).WhyUnfit(n)
}

// namesOf returns the names of the Nodes that pass a test.
func (p *planner) namesOf(test func(*corev1.Node) bool) (names []string) {
	for i := range p.nodes {
		if test(&p.nodes[i]) {
			names = append(names, p.nodes[i].Name)
		}
	}
	return names
}

// survey reads what all parts of the plan need.
func (p *planner) survey() {
	p.linuxNodes = map[string]*corev1.Node{}
	for i := range p.nodes {
		if isLinux(&p.nodes[i]) {
			p.linuxNodes[p.nodes[i].Name] = &p.nodes[i]
		}
	}
	if len(p.nodes) > 0 {
		n := &p.nodes[0]
		p.found("The cluster runs %s %s on %s.", cmp.Or(distribution(n), "Kubernetes"), cmp.Or(p.ServerVersion, n.Status.NodeInfo.KubeletVersion),
			show.Plural(len(p.nodes), "node"))
		if provider(n) != "" {
			p.found("The provider of its machines is %s.", provider(n))
		}
	}
	p.grants = p.readGrants()
	p.findNamespace()
	if p.runs(autopilot) {
		p.obstacle("GKE Autopilot restricts changes to Nodes, so Holdfast can guard nothing there. Use GKE Standard.")
	}
	p.checkVersions()
	p.readDrivers()
	p.checkNodes()
	p.leases, _ = p.list("coordination.k8s.io/v1", "Lease", client.MatchingFieldsSelector{Selector: leaders.NotOfHosts})
	p.readProfiles()
	p.readConfig()
	p.findWatchdogs()
}

// The first version of Kubernetes that Holdfast runs on, and the first that gives it all it needs.
const oldestKubernetes, completeKubernetes = "1.30", "1.36"

// older is false for a version that cannot be read.
func older(is, than string) bool {
	v, err := version.ParseGeneric(is)
	return err == nil && v.LessThan(version.MustParseGeneric(than))
}

func (p *planner) checkVersions() {
	old := p.namesOf(func(n *corev1.Node) bool { return older(n.Status.NodeInfo.KubeletVersion, oldestKubernetes) })
	switch {
	case older(p.ServerVersion, oldestKubernetes):
		p.obstacle("The API server has version %s, and Holdfast needs Kubernetes %s or later. Upgrade the cluster first.", p.ServerVersion, oldestKubernetes)
	case len(old) > 0:
		p.obstacle("The kubelets of %s are older than Kubernetes %s, which Holdfast needs. Upgrade them first.", some(old), oldestKubernetes)
	}
	if older(p.ServerVersion, completeKubernetes) {
		p.found("The protection is complete only from Kubernetes %s on: %s.", completeKubernetes, manual("concepts/hold.md#versions-of-kubernetes"))
	}
}

func (p *planner) checkNodes() {
	if len(p.nodes) < 3 {
		p.obstacle("The cluster has fewer than three nodes, so Holdfast cannot tell a node that hangs from its own lost network, and does not fence it. Add nodes.")
	}
	if takers := p.namesOf(takesApps); len(takers) < 2 {
		p.obstacle("No pod has another node to move to, because the Linux nodes that take applications are only: %s.", cmp.Or(some(takers), "none"))
		var unfit []string
		for _, name := range p.namesOf(func(n *corev1.Node) bool { return isLinux(n) && !takesApps(n) }) {
			unfit = append(unfit, name+" "+whyUnfit(p.linuxNodes[name]))
		}
		if len(unfit) > 0 {
			p.obstacle("A pod without tolerations cannot move to the others: %s.", some(unfit))
		}
	}
	switch servers := p.namesOf(leaders.RunsControlPlane); len(servers) {
	case 1:
		p.obstacle("%s is the only node of the control plane. If it is lost, the API server is too, and no pod moves. Run the control plane on three nodes.", servers[0])
	case 2:
		p.obstacle("The control plane has only the nodes %s. If they run etcd, it loses its quorum with either, and no pod moves. Run the control plane on three nodes.", some(servers))
	}
}

func (p *planner) planControlPlane() {
	if !slices.ContainsFunc(p.nodes, compact) {
		return
	}
	p.found("Applications may run on the nodes of the control plane.")
	for _, namespace := range namespacesOf(p.leases, func(l *unstructured.Unstructured) bool {
		// Elsewhere than on OpenShift, a tenant may have a namespace with one of its names.
		return leaders.OfControlPlane(client.ObjectKeyFromObject(l)) && (l.GetNamespace() == metav1.NamespaceSystem || p.runs(openShift))
	}) {
		p.bind("A standby of the control plane takes over at once when its leader's node is proven off.", leaders.Role, namespace, p.manager())
	}
}

// planPeople has the step for the people on call.
func (p *planner) planPeople() {
	if !p.grants.bound("holdfast-on-call") {
		p.step("Let the people on call finish an incident. Replace GROUP with the name of their group.",
			"kubectl create clusterrolebinding holdfast-on-call --clusterrole=holdfast-on-call --group=GROUP")
	}
}
