// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const blocklistGuide = "docs/guides/ceph.md#the-blocklist-as-a-fence"

// Bans reports whether the host has a method that puts it on Ceph's blocklist.
func (h Host) Bans() bool {
	return slices.ContainsFunc(h.Methods, func(m Method) bool { return m.Blocklists })
}

// storageNow returns the host's clients and mappings, as of the boot in which it dies.
func (h Host) storageNow() evidence.Storage {
	storage := evidence.Storage{Clients: slices.Clone(h.Storage.Clients), Mappings: h.Storage.Mappings, LiftedBy: h.Storage.LiftedBy}
	for i := range storage.Clients {
		if c := &storage.Clients[i]; c.BootID == h.BootID {
			c.BootID = lastBoot
		}
	}
	return storage
}

func (h Host) whyNoBanFor(p Pod, v evidence.Volume) string {
	seen := evidence.Snapshot{Host: evidence.Host{BootID: lastBoot}, LiveOnly: evidence.LiveOnly{Storage: h.storageNow()}}
	return seen.WhyNoBanFor(evidence.Writer{UID: p.Name}, v)
}

// onlyRBD reports whether all guarded volumes of the host are RBD images.
func (h Host) onlyRBD() bool {
	drivers := h.drivers()
	return len(drivers) > 0 && !slices.ContainsFunc(drivers, func(d string) bool { return StorageOf(d).Name != CephRBD })
}

// WithBlocklist returns the host once Ceph's blocklist is set up as its last method, if its kernel maps all its RBD images.
func (h Host) WithBlocklist() Host {
	if !h.Bans() {
		h = h.with(Method{Blocklists: true})
	}
	const cluster, address = "its cluster", "its address"
	mapping := evidence.Mapping{Cluster: cluster, Address: address, OfNode: true, Exclusive: true}
	for _, p := range h.Pods {
		for _, v := range p.Volumes {
			if StorageOf(v.Driver).Name == CephRBD {
				mapping.Mounts = append(mapping.Mounts, evidence.Mount{Pod: p.Name, Volume: v.Name})
			}
		}
	}
	h.Storage = evidence.Storage{Clients: []evidence.StorageClient{{Cluster: cluster, Address: address, CanLift: true}}, Mappings: []evidence.Mapping{mapping}}
	h.Unobservable = false // it takes witness agents
	return h.accepting(evidence.StrengthDetached)
}

// sidecarRetry is how long a standby sidecar may need to notice that the Lease has expired.
const sidecarRetry = 30 * time.Second

// SidecarWait returns the wait for a ban if the leading sidecar of csi-addons dies with the host. csi-addons doubles the pause
// between its tries, so its next one may come as much later again.
func SidecarWait(driver string, lease time.Duration) Term {
	return Term{Setting: "the Lease of csi-addons' sidecar in driver " + driver, Takes: 2 * (lease + sidecarRetry)}
}

// ControllerWait is that wait if csi-addons' own controller dies with the host. Holdfast's taint evicts it at once, unless it
// tolerates that. Kubernetes then evicts it after six minutes.
var ControllerWait = Term{Setting: "the replacement of csi-addons' controller", Takes: 7 * time.Minute}

// attachmentsChecked is how long Kubernetes needs to notice that an attachment is gone, if the Node may not get the
// out-of-service taint.
var attachmentsChecked = Term{Setting: "Kubernetes' check of the attachments", Takes: time.Minute}

// bansAtOnce reports whether a ban ends the storage's wait for a host that is proven to be down.
func (h Host) bansAtOnce() bool { return h.Blocklists && h.CSIAddons.Takes == 0 }
