// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

const (
	// DefaultDriver is the CSI driver of a pod that names none. On a storage with a blocklist, the kernel maps its volumes as RBD images.
	DefaultDriver = "csi.example.org"
	// CephCluster is the fsid of that storage. SecondAddress is an address that csi-addons does not report.
	CephCluster   = "fsid"
	SecondAddress = "10.9.0.3"
	// SidecarLease is the duration of the Lease of csi-addons' leading sidecar.
	SidecarLease = 137 * time.Second
	// driverBanLasts is how long it takes until ceph-csi lifts a ban of its own.
	driverBanLasts = 5 * time.Minute
	// methodBlocklist is the name of the simulated profile's method that bans.
	methodBlocklist = "blocklist"
)

// AddressOwner says who has SecondAddress.
type AddressOwner uint8

const (
	// OfStranger: a machine that is no Node, whatever the host's agent says.
	OfStranger AddressOwner = iota
	// OfHost: the host, whose Node lists it.
	OfHost
	// OfGateway: the host too, but the agent of another host reports it as well, because both reach Ceph through NAT.
	OfGateway
)

// NetworkFence is the request to csi-addons. It does not exist without a name.
type NetworkFence struct {
	Name      string
	Addresses []string
	// Fenced is what it asks for. Confirmed is true once csi-addons has done that.
	Fenced, Confirmed bool
}

var blocklistPhrases = []Phrase{
	{"profile bans the host as a fence", noArgs(func(w *World) {
		d := w.AddDevice(methodBlocklist)
		d.Detaches, d.Blocklists, d.CoversHost, d.Strength = true, true, false, evidence.StrengthDetached
		w.Blocklist.RecordedIn = cmp.Or(w.Blocklist.RecordedIn, w.Host.Boot)
	})},
	{"storage's user may not lift a ban", noArgs(func(w *World) { w.Blocklist.CannotLift = true })},
	{"csi-addons leads on the host", noArgs(func(w *World) { w.Blocklist.SidecarLeads = true })},
	{"an old NetworkFence lifts the host's address", noArgs(func(w *World) { w.Blocklist.OldLift = true })},
	{"human deletes the old NetworkFence", noArgs(func(w *World) { w.Blocklist.OldLift = false })},
	{"csi-addons restarts", noArgs(func(w *World) {
		if w.Blocklist.OldLift {
			w.endBan()
		}
	})},
	{"human removes the out-of-service taint", noArgs(func(w *World) { w.Host.Node.OutOfService, w.Host.Node.ForeignOutOfService = false, false })},
	{"host has a second address", noArgs(func(w *World) { w.Blocklist.Second = OfHost })},
	{"host shares a second address with another", noArgs(func(w *World) { w.Blocklist.Second = OfGateway })},
	{"app <pod> mounts from the second address", onPod(func(_ *World, p *Pod) { p.mountsFrom = SecondAddress })},
	{"agent has reported only an earlier pod of <pod>", onPod(func(_ *World, p *Pod) { p.unreported = true })},
	{"unguarded apps are on the same storage", noArgs(func(w *World) {
		for _, p := range w.Unguarded {
			p.Volumes = []evidence.Volume{newVolume(p.Volumes[0].Claim, DefaultDriver, "")}
		}
	})},
}

func isRBD(v evidence.Volume) bool {
	return v.Driver == DefaultDriver || strings.HasSuffix(v.Driver, "rbd.csi.ceph.com")
}

// bannedDrivers returns the drivers of a pod's volumes that the blocklist keeps it from.
func (w *World) bannedDrivers(p *Pod) (drivers []string) {
	for _, v := range p.Volumes {
		if slices.Contains(w.Blocklist.banned, cmp.Or(p.mountsFrom, StorageAddress)) && isRBD(v) {
			drivers = append(drivers, v.Driver)
		}
	}
	return drivers
}

// reportMappings is the host's agent. It reports the mounts of the pods that run.
func (w *World) reportMappings() {
	b, h := &w.Blocklist, &w.Host
	if b.RecordedIn == "" || len(w.Peers) == 0 || w.Device(methodBlocklist) == nil || !h.Agent || !h.Kernel || !h.Userspace || !h.reachesAPI {
		return
	}
	all := []evidence.Mapping{
		{Cluster: CephCluster, Address: StorageAddress, Exclusive: true},
		{Cluster: CephCluster, Address: SecondAddress, OfNode: b.Second != OfStranger, Exclusive: b.Second != OfGateway},
	}
	for _, p := range w.AllPods() {
		for _, v := range p.Volumes {
			m, mount := &all[0], evidence.Mount{Pod: p.UID, Volume: v.Name}
			if p.unreported {
				mount.Pod = "earlier"
			} else if p.mountsFrom == SecondAddress {
				m = &all[1]
			}
			if isRBD(v) && p.Boot == h.Boot && !p.Finished {
				m.Mounts = append(m.Mounts, mount)
			}
		}
	}
	b.Reported, b.ReportedIn = slices.DeleteFunc(all, func(m evidence.Mapping) bool { return len(m.Mounts) == 0 }), h.Boot
}

// runBlocklist is csi-addons, and ceph-csi's own fencing.
func (w *World) runBlocklist() {
	b := &w.Blocklist
	w.reportMappings()
	lacksDaemon := b.Daemon.Exists() && (!w.KubeletReports() || w.DaemonKeptAway())
	if b.Daemon.ForDetach {
		w.StuckVolumes = lacksDaemon
	}
	b.driverFirst = b.driverFirst || b.OwnFencing && w.Host.Node.OutOfService && len(b.banned) == 0
	lacksLeader := b.SidecarLeads && !w.Host.Kernel && w.Now-w.Host.LastRenewal < SidecarLease
	if b.down || lacksLeader || b.Daemon.ForQuorum && lacksDaemon || b.Fence.Name == "" || b.Fence.Confirmed {
		return
	}
	if b.Fence.Confirmed = true; !b.Fence.Fenced {
		w.Logf("the storage lifts the ban")
		w.endBan()
		return
	}
	w.Logf("the storage bans the node")
	if b.banned = b.Fence.Addresses; b.driverFirst {
		w.Schedule(driverBanLasts, w.endBan)
	}
}

func (w *World) endBan() {
	b := &w.Blocklist
	w.never(w.Host.Powered && w.Host.Boot == b.stopsBoot, "the ban ends, and the pods that have moved can write on the node again")
	b.banned, b.driverFirst = nil, false
}

// SetFence creates or changes the NetworkFence.
func (w *World) SetFence(name string, addresses []string, fenced bool) {
	b := &w.Blocklist
	first := slices.Contains(addresses, StorageAddress) && (b.Shared || b.RecordedIn != w.IncidentHost.BootID)
	second := slices.Contains(addresses, SecondAddress) && b.Second != OfHost
	w.never(fenced && (first || second), "an address is banned that may be another host's")
	w.never(fenced && b.CannotLift, "a ban is set that nobody can lift")
	if _, asFence := w.Journal.LastBan(); fenced && asFence {
		if w.never(!w.Host.Node.FencedTaint, "the node is banned as a fence without the taint"); w.leaderDiesBeforeCall() {
			return
		}
	}
	b.Fence = NetworkFence{Name: name, Addresses: addresses, Fenced: fenced}
}

// DeleteFence deletes the NetworkFence, which lifts nothing.
func (w *World) DeleteFence() {
	w.never(len(w.Blocklist.banned) > 0, "the NetworkFence is deleted, and nobody will lift its ban")
	w.Blocklist.Fence = NetworkFence{}
}
