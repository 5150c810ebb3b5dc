// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"slices"
	"strings"
	"time"
)

// Storage is what is known of a kind of CSI driver. docs/guides/storage.md has the same table, with the source of each figure.
type Storage struct {
	Name string
	// drivers matches the names of its CSI drivers. It is asked for each volume in each look at a host, and so is no regexp.
	drivers func(name string) bool
	// Wait is how long the next pod may have to wait for its volume, and WaitsFor says for what.
	Wait     time.Duration
	WaitsFor string
	// EnforcesNothing is true if the storage lets a host write whether the volume is attached to it or not.
	EnforcesNothing bool
	// DetachesDarkHost is true if the driver's detach can cut off a host whose machine is dead.
	DetachesDarkHost bool
}

// Names of the kinds of storage that have findings or a fence of their own.
const (
	CephRBD  = "Ceph RBD"
	Longhorn = "Longhorn"
	LINSTOR  = "LINSTOR"
	Trident  = "Trident"
	Mayastor = "Mayastor"
)

// The CSI drivers of the clouds on which detaching is the only fence.
const (
	HetznerDriver      = "csi.hetzner.cloud"
	DigitalOceanDriver = "dobs.csi.digitalocean.com"
)

// named matches drivers' names, also behind a prefix. Rook puts its namespace there.
func named(names ...string) func(string) bool {
	return func(driver string) bool {
		return slices.ContainsFunc(names, func(name string) bool {
			prefix, ends := strings.CutSuffix(driver, name)
			return ends && (prefix == "" || strings.HasSuffix(prefix, ".") || strings.HasSuffix(prefix, "-"))
		})
	}
}

func isDemocratic(driver string) bool { return strings.Contains(driver, "democratic-csi") }

func isNFS(driver string) bool {
	_, protocol, _ := strings.Cut(driver, "democratic-csi")
	return named("nfs.csi.k8s.io", "nfs.csi.ceph.com")(driver) || strings.Contains(protocol, "nfs")
}

const (
	detach = "the detach"
	// oldClient is the wait that a blocklist ends. blocklistTakes is counted instead then.
	oldClient      = "the timeout of the old client"
	blocklistTakes = 5 * time.Second
)

// knownStorage is searched in order.
var knownStorage = []Storage{
	{Name: CephRBD, drivers: named("rbd.csi.ceph.com"), Wait: 40 * time.Second, WaitsFor: oldClient, EnforcesNothing: true},
	{Name: "CephFS", drivers: named("cephfs.csi.ceph.com"), Wait: 70 * time.Second, WaitsFor: oldClient, EnforcesNothing: true},
	{Name: "NFS", drivers: isNFS, Wait: 90 * time.Second, WaitsFor: "the lease of the old locks", EnforcesNothing: true},
	{Name: "democratic-csi", drivers: isDemocratic, EnforcesNothing: true},
	{Name: "Synology", drivers: named("csi.san.synology.com"), EnforcesNothing: true},
	{Name: Longhorn, drivers: named("driver.longhorn.io"), Wait: 35 * time.Second, WaitsFor: "the new engine"},
	{Name: LINSTOR, drivers: named("linstor.csi.linbit.com"), Wait: 20 * time.Second, WaitsFor: "the quorum"},
	{Name: Mayastor, drivers: named("io.openebs.csi-mayastor")},
	{Name: Trident, drivers: named("csi.trident.netapp.io"), Wait: 20 * time.Second, WaitsFor: detach, DetachesDarkHost: true},
	{Name: "vSphere", drivers: named("csi.vsphere.vmware.com"), Wait: 40 * time.Second, WaitsFor: detach},
	{Name: "AWS EBS", drivers: named("ebs.csi.aws.com", "ebs.csi.eks.amazonaws.com"), Wait: time.Minute, WaitsFor: detach},
	{Name: "GCE PD", drivers: named("pd.csi.storage.gke.io"), Wait: time.Minute, WaitsFor: detach, DetachesDarkHost: true},
	{Name: "Azure Disk", drivers: named("disk.csi.azure.com"), Wait: 90 * time.Second, WaitsFor: detach, DetachesDarkHost: true},
	{Name: "Cinder", drivers: named("cinder.csi.openstack.org"), Wait: time.Minute, WaitsFor: detach},
	{Name: "Hetzner Cloud", drivers: named(HetznerDriver), Wait: time.Minute, WaitsFor: detach},
	{Name: "DigitalOcean", drivers: named(DigitalOceanDriver), Wait: time.Minute, WaitsFor: detach},
}

// byHypervisor matches the drivers whose volumes are disks of a virtual machine, so that its hypervisor has to detach them.
var byHypervisor = named("csi.vsphere.vmware.com", "cinder.csi.openstack.org", ProxmoxPlugin, "csi.kubevirt.io",
	"driver.harvesterhci.io", "csi.ovirt.org")

// StorageOf returns what is known of a CSI driver. That is the zero value for one that is not known.
func StorageOf(driver string) Storage {
	driver = strings.ToLower(driver)
	for _, s := range knownStorage {
		if s.drivers(driver) {
			return s
		}
	}
	return Storage{}
}

// ProxmoxPlugin is the name of the Proxmox CSI plugin.
const ProxmoxPlugin = "csi.proxmox.sinextra.dev"
