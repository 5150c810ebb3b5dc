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

	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

const csiAddons = "csiaddons.openshift.io/v1alpha1"

// The parameters of a NetworkFenceClass and of a StorageClass that name a Secret, without their ends "name" and "namespace".
const fenceSecret, provisionerSecret = "csiaddons.openshift.io/networkfence-secret-", "csi.storage.k8s.io/provisioner-secret-" //nolint:gosec // keys, not credentials

func isRBD(driver string) bool { return forecast.StorageOf(driver).Name == forecast.CephRBD }

func isRBDClass(c unstructured.Unstructured) bool { return isRBD(text(&c, "provisioner")) }

// hasKernelRBD reports whether a StorageClass has volumes for which a ban is a proof.
func (p *planner) hasKernelRBD() bool {
	return slices.ContainsFunc(p.classes, func(c unstructured.Unstructured) bool {
		return isRBDClass(c) && text(&c, "parameters", "mounter") != "rbd-nbd"
	})
}

// planBlocklist lets Holdfast ban the storage clients of a lost node, where csi-addons can do that.
func (p *planner) planBlocklist() {
	stored, served := p.list(csiAddons, "NetworkFenceClass")
	ceph := p.bansAsProof() || slices.ContainsFunc(p.drivers, storagepods.IsCeph)
	install := "Install csi-addons, through which Holdfast reaches Ceph's blocklist: " + manual("guides/ceph.md") + "."
	switch {
	case len(stored) == 0 && !ceph:
		return
	case served:
		p.found("csi-addons is installed.")
	case p.asks(Blocklist):
		p.Before = append(p.Before, Step{Text: install})
	case p.bansAsProof():
		p.step(install + " Then run this command again.")
		return
	default:
		p.Shorten = append(p.Shorten, "With csi-addons, Ceph would not wait for the lost node's client. Install it, and run this command again: "+manual("guides/ceph.md")+".")
		return
	}
	sidecars, ignored := p.listOfStorage(csiAddons, "CSIAddonsNode")
	if len(ignored) > 0 {
		p.found("CSIAddonsNodes are ignored in %s, because no ServiceAccount there may attach volumes.", some(ignored))
	}
	hasSidecar := p.driversWithSidecar(sidecars)
	classes := p.planFenceClasses(stored, hasSidecar)
	bound := p.bind("Holdfast may put a lost node on the storage's blocklist, so that the storage shuts out its client, and does not wait for it.", blocklistRole, "", p.manager())
	p.blocklists = bound && len(classes) > 0
	asked := map[string]bool{}
	for _, c := range classes {
		if !hasSidecar[c.driver] && !asked[c.driver] {
			p.blocklists, asked[c.driver] = false, true
			p.askForSidecar(c.driver)
		}
		if storagepods.IsCeph(c.driver) && !p.checkCephUser(c) {
			p.blocklists = false
		}
	}
}

// driversWithSidecar returns the CSI drivers with a sidecar to which csi-addons is connected.
func (p *planner) driversWithSidecar(sidecars []unstructured.Unstructured) map[string]bool {
	drivers := map[string]bool{}
	var unconnected []string
	for i := range sidecars {
		if text(&sidecars[i], "status", "state") == "Connected" {
			drivers[text(&sidecars[i], "spec", "driver", "name")] = true
		} else {
			unconnected = append(unconnected, sidecars[i].GetName())
		}
	}
	if len(unconnected) > 0 {
		p.found("csi-addons is not connected to the CSIAddonsNodes %s. Their status.message says why.", some(unconnected))
	}
	return drivers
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
	if i < 0 || p.ofOthers(&operated[i]) || operated[i].GetNamespace() == storagepods.DataFoundation {
		p.step(problem + "Turn it on in the chart or the operator that deploys the driver: " + manual("guides/ceph.md") + ".")
		return
	}
	p.step(problem+"Make the change in git if the Driver comes from there.",
		fmt.Sprintf(`kubectl -n %s patch drivers.csi.ceph.io %s --type merge -p '{"spec":{"deployCsiAddons":true}}'`, operated[i].GetNamespace(), driver))
}

// fenceClass is a NetworkFenceClass that the cluster has, or one that could be made from a StorageClass.
type fenceClass struct {
	name, driver, secret, secretNamespace string
	// from is the name of the StorageClass. It is empty for a stored one.
	from string
}

// planFenceClasses gives each Ceph cluster one NetworkFenceClass, and returns them. A ban covers all drivers of a Ceph cluster, but
// csi-addons asks only the sidecars of the class's driver. A ban of CephFS fails without a metadata server, so a proof gets a class of RBD.
func (p *planner) planFenceClasses(stored []unstructured.Unstructured, hasSidecar map[string]bool) (chosen []fenceClass) {
	byCluster := map[string][]fenceClass{}
	for i := range stored {
		parameter := func(key string) string { return text(&stored[i], "spec", "parameters", key) }
		byCluster[parameter("clusterID")] = append(byCluster[parameter("clusterID")], fenceClass{name: stored[i].GetName(),
			driver: text(&stored[i], "spec", "provisioner"), secret: parameter(fenceSecret + "name"), secretNamespace: parameter(fenceSecret + "namespace")})
	}
	for i := range p.classes {
		parameter := func(key string) string { return text(&p.classes[i], "parameters", key) }
		name, driver, id := p.classes[i].GetName(), text(&p.classes[i], "provisioner"), parameter("clusterID")
		if storagepods.IsCeph(driver) && !strings.Contains(driver, "nfs.csi") && id != "" {
			byCluster[id] = append(byCluster[id], fenceClass{classPrefix + name, driver, parameter(provisionerSecret + "name"), parameter(provisionerSecret + "namespace"), name})
		}
	}
	asProof := p.bansAsProof()
	lacks := func(c fenceClass) []bool {
		// Only the provisioner can fill in a name such as ${pvc.namespace}.
		withoutSecret := c.secret == "" || strings.Contains(c.secret+c.secretNamespace, "${")
		return []bool{asProof && !isRBD(c.driver), !hasSidecar[c.driver], c.from != "", !isRBD(c.driver), withoutSecret}
	}
	for _, id := range slices.Sorted(maps.Keys(byCluster)) {
		best := slices.MinFunc(byCluster[id], func(a, b fenceClass) int { return slices.CompareFunc(lacks(a), lacks(b), falseFirst) })
		if chosen = append(chosen, best); best.from == "" {
			continue // keepEarlierObjects adds it, if it is one of setup's
		}
		p.want(fmt.Sprintf("csi-addons reaches the Ceph cluster %s as the StorageClass %s does.", id, best.from),
			newObject(csiAddons, "NetworkFenceClass", "", best.name, fields{"spec": fields{"provisioner": best.driver, "parameters": fields{
				"clusterID": id, fenceSecret + "name": best.secret, fenceSecret + "namespace": best.secretNamespace,
			}}}))
	}
	return chosen
}

func falseFirst(a, b bool) int {
	rank := map[bool]int{true: 1}
	return cmp.Compare(rank[a], rank[b])
}
