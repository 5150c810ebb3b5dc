// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import "github.com/holdfast-dev/holdfast/engine/evidence"

// The names of the storage's objects, which a manager deals with after a proof.
const (
	StorageClass   = "ceph"
	StorageAddress = "10.0.0.3"
	AttacherLease  = "csi/external-attacher-leader-csi-example-org"
	SchedulerLease = "kube-system/kube-scheduler"
	BanningPlugin  = "csi/plugin"
	StorageDaemon  = "csi/monitor"
	OldFence       = "by-hand"
)

// Blocklist is the true state of the storage's blocklist, with one class.
type Blocklist struct {
	// RecordedIn is the boot in which the host's address was recorded. It is empty if the storage has no blocklist.
	RecordedIn string
	// Shared: another host has the address too. down: csi-addons does not answer.
	Shared, down bool
	Fence        NetworkFence
	// banned are the addresses on the list. stopsBoot is the boot whose pods have moved while only that kept them from writing.
	banned    []string
	stopsBoot string
	// driverFirst: ceph-csi has banned the host before Holdfast, and Ceph keeps that entry.
	driverFirst bool
	// CannotLift: the Ceph user may only add entries. SidecarLeads: the leading sidecar of csi-addons runs on the host.
	CannotLift, SidecarLeads bool
	// OldLift: somebody has left OldFence behind, which lifts StorageAddress whenever csi-addons starts.
	OldLift bool
	// Second says whose SecondAddress is.
	Second AddressOwner
	// Reported is what the host's agent has last written to its Lease, in the boot ReportedIn.
	Reported   []evidence.Mapping
	ReportedIn string
	// AttacherLeads: a pod on the host holds AttacherLease. OwnFencing: BanningPlugin runs on the host.
	AttacherLeads, OwnFencing bool
	Daemon                    Daemon
	// SchedulerLeads: the host holds SchedulerLease.
	SchedulerLeads bool
}

// Daemon is a pod of the storage that can run only on the host. The zero value means that there is none.
type Daemon struct {
	// ForQuorum: without it the storage has no quorum, and lifts no ban. ForDetach: without it no volume is detached.
	ForQuorum, ForDetach bool
	Tolerates            bool
}

// Exists reports whether the host has such a daemon.
func (d Daemon) Exists() bool { return d.ForQuorum || d.ForDetach }

// DaemonKeptAway reports whether Holdfast's taints keep the daemon from the host.
func (w *World) DaemonKeptAway() bool {
	d := w.Blocklist.Daemon
	return d.Exists() && !d.Tolerates && w.Host.Node.FencedTaint
}

var afterProofPhrases = []Phrase{
	{"storage has a blocklist", noArgs(func(w *World) { w.Blocklist.RecordedIn = w.Host.Boot })},
	{"storage knows the host's address from an earlier boot", noArgs(func(w *World) { w.Blocklist.RecordedIn = "earlier" })},
	{"another host has the host's address", noArgs(func(w *World) { w.Blocklist.Shared = true })},
	{"blocklist does not answer", noArgs(func(w *World) { w.Blocklist.down = true })},
	{"blocklist answers", noArgs(func(w *World) { w.Blocklist.down = false })},
	{"attacher leads on the host", noArgs(func(w *World) { w.Blocklist.AttacherLeads = true })},
	{"storage has no quorum without its daemon on the host", noArgs(func(w *World) { w.Blocklist.Daemon.ForQuorum = true })},
	{"storage detaches nothing without its daemon on the host", noArgs(func(w *World) { w.Blocklist.Daemon.ForDetach = true })},
	{"storage's daemons tolerate the taints", noArgs(func(w *World) { w.Blocklist.Daemon.Tolerates = true })},
	{"scheduler leads on the host", noArgs(func(w *World) { w.Blocklist.SchedulerLeads = true })},
	{"driver bans hosts by itself", noArgs(func(w *World) { w.Blocklist.OwnFencing = true })},
}

// EndLease deletes the Lease of a leader on the host.
func (w *World) EndLease(name string) {
	b := &w.Blocklist
	b.AttacherLeads, b.SchedulerLeads = b.AttacherLeads && name != AttacherLease, b.SchedulerLeads && name != SchedulerLease
}
