// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

const csiAddons = "csiaddons.openshift.io/v1alpha1"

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
	sidecars, ignored := p.listOfStorage(csiAddons, "CSIAddonsNode")
	if len(ignored) > 0 {
		p.found("CSIAddonsNodes are ignored in %s, because no ServiceAccount there may attach volumes.", some(ignored))
	}
	hasSidecar := map[string]bool{}
	for i := range sidecars {
		hasSidecar[text(&sidecars[i], "spec", "driver", "name")] = true
	}
	drivers := p.planFenceClasses(classes, hasSidecar)
	bound := p.bind("Holdfast puts a node that is proven off on the storage's blocklist, so that the storage does not wait for its client.", blocklistRole, "", p.manager())
	p.blocklists = bound && len(drivers) > 0
	for _, driver := range drivers {
		if !hasSidecar[driver] {
			p.blocklists = false
			p.askForSidecar(driver)
		}
	}
}

// listOfStorage returns the objects in the namespaces of CSI drivers, and the other namespaces that have some, which may be tenants'.
func (p *planner) listOfStorage(apiVersion, kind string) (items []unstructured.Unstructured, ignored []string) {
	items, _ = p.list(apiVersion, kind)
	attachers := p.grants.attachersNamespaces()
	ignored = namespacesOf(items, func(o *unstructured.Unstructured) bool { return !attachers[o.GetNamespace()] })
	return slices.DeleteFunc(items, func(o unstructured.Unstructured) bool { return !attachers[o.GetNamespace()] }), ignored
}

func (p *planner) askForSidecar(driver string) {
	problem := "Run the sidecar of csi-addons with the CSI driver " + driver + ", or no node is banned. "
	operated, _ := p.listOfStorage("csi.ceph.io/v1", "Driver")
	i := slices.IndexFunc(operated, func(d unstructured.Unstructured) bool { return d.GetName() == driver })
	if i < 0 || len(operated[i].GetOwnerReferences()) > 0 || operated[i].GetNamespace() == storagepods.DataFoundation {
		p.step(problem + "Turn it on in the chart or the operator that deploys the driver: " + manual("guides/ceph.md") + ".")
		return
	}
	p.step(problem+"Make the change in git if the Driver comes from there.",
		fmt.Sprintf(`kubectl -n %s patch drivers.csi.ceph.io %s --type merge -p '{"spec":{"deployCsiAddons":true}}'`, operated[i].GetNamespace(), driver))
}

// fenceClass is a NetworkFenceClass that the cluster has, or one that could be made from a StorageClass.
type fenceClass struct {
	driver string
	// from is nil for a stored one.
	from *unstructured.Unstructured
}

// planFenceClasses gives each Ceph cluster one NetworkFenceClass, and returns their drivers. A ban covers all drivers of a Ceph
// cluster, but csi-addons asks only the sidecars of the class's driver.
func (p *planner) planFenceClasses(stored []unstructured.Unstructured, hasSidecar map[string]bool) (drivers []string) {
	byCluster := map[string][]fenceClass{}
	for i := range stored {
		id := text(&stored[i], "spec", "parameters", "clusterID")
		byCluster[id] = append(byCluster[id], fenceClass{driver: text(&stored[i], "spec", "provisioner")})
	}
	classes, _ := p.list("storage.k8s.io/v1", "StorageClass")
	for i := range classes {
		driver, id := text(&classes[i], "provisioner"), text(&classes[i], "parameters", "clusterID")
		if storagepods.IsCeph(driver) && !strings.Contains(driver, "nfs.csi") && id != "" {
			byCluster[id] = append(byCluster[id], fenceClass{driver, &classes[i]})
		}
	}
	lacks := func(c fenceClass) []bool {
		return []bool{!hasSidecar[c.driver], c.from != nil, !strings.Contains(c.driver, "rbd.csi")}
	}
	for _, id := range slices.Sorted(maps.Keys(byCluster)) {
		best := slices.MinFunc(byCluster[id], func(a, b fenceClass) int { return slices.CompareFunc(lacks(a), lacks(b), falseFirst) })
		if !slices.Contains(drivers, best.driver) {
			drivers = append(drivers, best.driver)
		}
		if best.from == nil {
			continue // keepEarlierObjects adds it, if it is one of setup's
		}
		p.want(fmt.Sprintf("csi-addons reaches the Ceph cluster %s as the StorageClass %s does.", id, best.from.GetName()),
			newObject(csiAddons, "NetworkFenceClass", "", classPrefix+best.from.GetName(), fields{"spec": fields{"provisioner": best.driver, "parameters": fields{
				"clusterID": id,
				"csiaddons.openshift.io/networkfence-secret-name":      text(best.from, "parameters", "csi.storage.k8s.io/provisioner-secret-name"),
				"csiaddons.openshift.io/networkfence-secret-namespace": text(best.from, "parameters", "csi.storage.k8s.io/provisioner-secret-namespace"),
			}}}))
	}
	return drivers
}

func falseFirst(a, b bool) int {
	rank := map[bool]int{true: 1}
	return cmp.Compare(rank[a], rank[b])
}
