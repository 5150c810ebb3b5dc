// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

const csiAddons = "csiaddons.openshift.io/v1alpha1"

func (p *planner) planStorage() {
	for _, namespace := range namespacesOf(p.leases, func(l *unstructured.Unstructured) bool {
		return strings.HasPrefix(l.GetName(), leaders.AttacherPrefix)
	}) {
		p.bind("A standby of a CSI controller takes over at once when its leader's node is proven off. The role allows the deletion of any Lease in this namespace.",
			leaders.CSIRole, namespace, p.manager())
	}
	p.planBlocklist()
	p.planDaemons()
	if slices.ContainsFunc(p.drivers, func(d string) bool { return forecast.StorageOf(d).Name == forecast.Longhorn }) {
		p.step("Before you guard an application on Longhorn, give its instance managers tolerations, unless they have them already: " + manual("guides/longhorn.md") + ".")
	}
}

// planBlocklist lets Holdfast ban the storage clients of a lost node, where csi-addons can do that.
func (p *planner) planBlocklist() {
	classes, served := p.list(csiAddons, "NetworkFenceClass")
	ceph := slices.ContainsFunc(p.drivers, storagepods.IsCeph)
	if !served || len(classes) == 0 && !ceph {
		if ceph {
			p.Shorten = append(p.Shorten, "With csi-addons, Ceph would not wait for the lost node's client. Install it, and run this command again: "+manual("guides/ceph.md")+".")
		}
		return
	}
	p.found("csi-addons is installed.")
	p.planFenceClasses(classes)
	p.bind("Holdfast puts a node that is proven off on the storage's blocklist, so that the storage does not wait for its client.", "holdfast-blocklist", "", p.manager())
	sidecars, _ := p.list(csiAddons, "CSIAddonsNode")
	if p.blocklists = len(sidecars) > 0; !p.blocklists {
		p.step("Run the sidecar of csi-addons with the CSI driver. With Ceph's CSI operator, replace NAMESPACE and DRIVER with those that kubectl get drivers.csi.ceph.io -A shows.",
			`kubectl -n NAMESPACE patch drivers.csi.ceph.io DRIVER --type merge -p '{"spec":{"deployCsiAddons":true}}'`)
	}
}

// planFenceClasses writes one NetworkFenceClass for each Ceph cluster that has none, from one of its StorageClasses.
func (p *planner) planFenceClasses(stored []unstructured.Unstructured) {
	covered := map[string]bool{}
	for i := range stored {
		id := text(&stored[i], "spec", "parameters", "clusterID")
		covered[id] = covered[id] || !strings.HasPrefix(stored[i].GetName(), "holdfast-")
	}
	classes, _ := p.list("storage.k8s.io/v1", "StorageClass")
	for i := range classes {
		class := &classes[i]
		driver, id := text(class, "provisioner"), text(class, "parameters", "clusterID")
		if !storagepods.IsCeph(driver) || id == "" || covered[id] {
			continue
		}
		covered[id] = true
		p.want(fmt.Sprintf("csi-addons reaches the Ceph cluster %s as the StorageClass %s does.", id, class.GetName()),
			newObject(csiAddons, "NetworkFenceClass", "", "holdfast-"+class.GetName(), fields{"spec": fields{"provisioner": driver, "parameters": fields{
				"clusterID": id,
				"csiaddons.openshift.io/networkfence-secret-name":      text(class, "parameters", "csi.storage.k8s.io/provisioner-secret-name"),
				"csiaddons.openshift.io/networkfence-secret-namespace": text(class, "parameters", "csi.storage.k8s.io/provisioner-secret-namespace"),
			}}}))
	}
}

var tolerations = []corev1.Toleration{
	{Key: v1alpha1.TaintFenced, Operator: corev1.TolerationOpExists}, {Key: v1alpha1.TaintOutOfService, Operator: corev1.TolerationOpExists},
}

// planDaemons lets the storage's own daemons return to a fenced node. Others manage their objects, so these are steps.
func (p *planner) planDaemons() {
	survey := storagepods.Find(p.ctx, p.from, p.from)
	for _, old := range survey.Outdated {
		p.step(fmt.Sprintf("Upgrade %s to %s or later. Version %s %s.", old.Name, old.Needs, old.Version, old.Harm))
	}
	var places []string
	for _, d := range survey.Intolerant {
		if slices.Contains(places, d.SetIn) {
			continue
		}
		places = append(places, d.SetIn)
		p.step(fmt.Sprintf("Let %s return to a fenced node. Add these tolerations to %s, in git if it comes from there: %s", d.Name, d.SetIn, asJSON(tolerations)),
			p.rookPatches(d.SetIn)...)
	}
}

// rookPatches returns commands that add the tolerations to those of Rook's monitors or OSDs.
func (p *planner) rookPatches(setIn string) (commands []string) {
	path, ofRook := strings.CutSuffix(setIn, " of the CephCluster")
	if !ofRook {
		return nil
	}
	daemon := strings.TrimPrefix(path, "spec.placement.")
	clusters, _ := p.list("ceph.rook.io/v1", "CephCluster")
	for _, c := range clusters {
		all, _, _ := unstructured.NestedSlice(c.Object, "spec", "placement", daemon, "tolerations")
		for _, t := range tolerations {
			all = append(all, t)
		}
		patch := fields{"spec": fields{"placement": fields{daemon: fields{"tolerations": all}}}}
		commands = append(commands, fmt.Sprintf("kubectl -n %s patch cephcluster %s --type merge -p %s", c.GetNamespace(), c.GetName(), Quote(asJSON(patch))))
	}
	return commands
}
