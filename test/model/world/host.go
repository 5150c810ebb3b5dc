// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// ForeignTaint is the key of an administrator's NoExecute taint.
const ForeignTaint = "example.org/retired"

// Host is the true state of the host, with its Node and Leases.
type Host struct {
	Name, Machine, Boot                  string
	Powered, Kernel, Userspace, Kubelet  bool
	Destroyed, Agent                     bool
	Dark                                 bool // the machine has died together with its BMC or hypervisor, and no command boots it
	runtimeUnread, NoStorage             bool
	apiConnectionHangs, beyondRepair     bool // the kubelet's connection to the API hangs; no restart brings the kubelet back
	reachesAPI, Reachable                bool
	RuntimeDown, ShuttingDown            bool
	unitStartsRuntime                    bool // as on the agent nodes of k3s and RKE2
	kubeletFrozen                        bool
	unmountsFail                         bool
	hangsInShutdown                      bool
	halted                               bool // the kernel has ended after a shutdown, and the power is still on
	kubeletSilentOnShutdown              bool // the kubelet does not say that the host shuts down
	asleep                               sleepState
	Notice                               ShutdownNotice
	Node                                 evidence.Node // the object: Ready, taints, identity as the API shows them
	Statuses, renewals                   int
	LastRenewal                          time.Duration
	LeaseDeleted                         bool
	NodeUnread, LeaseUnread, ListsUnread bool
	PortUnasked                          bool
	leaseEntry                           leaseEntry
	Watchdog                             watchdog
	// Renewed is the time in the kubelet's Lease. FencedBy is the value of Holdfast's taint.
	Renewed  time.Duration
	FencedBy string
	// HasLocalVolume: a PersistentVolume of an unguarded pod is on its own disks.
	HasLocalVolume bool
	Cordoned       bool
	// renamedIn is the boot in which it has another name.
	renamedIn string
	// bootWithoutKubelet is the boot in which its kubelet does not start by itself, and so neither does its agent.
	bootWithoutKubelet string
	// kubeletCrashes: each new process of the kubelet renews the Lease, and ends before its first status.
	kubeletCrashes bool
	// replaces is the destroyed machine that had the name before.
	replaces string
	// TaintedAt is when an administrator gave the Node ForeignTaint. NoNetworkPlugin: the kubelet reports that, and is not Ready.
	TaintedAt       time.Duration
	NoNetworkPlugin bool
	// runtimeNoticedAt is when the kubelet notices that its runtime hangs. nodeSeenAt is when its Node last existed.
	runtimeNoticedAt, nodeSeenAt time.Duration
	// statusLoopAt is when the kubelet last compared its status. statusOwed is true while it has one that it could not post.
	statusLoopAt time.Duration
	statusOwed   bool
	// commandedUntil is when the session of the last Off command ends.
	commandedUntil time.Duration
	// Interruptions counts the commands of Holdfast that have cut the host's power or reset it.
	Interruptions int
	// BootTime is how long the host needs until its kubelet reports.
	BootTime time.Duration
	// SwitchedOff is true while the host is off because of Holdfast's command.
	// OffUnnoticed is true as well if the host was switched on while that command was under way, and OffHitNextBoot if another boot had
	// reported by then.
	SwitchedOff, OffUnnoticed, OffHitNextBoot bool
}

// startHost starts the host with everything on it.
func (w *World) startHost() {
	h := &w.Host
	h.Powered, h.Kernel, h.Userspace, h.Kubelet, h.Agent, h.RuntimeDown = true, true, true, true, true, false
	h.LastRenewal = w.Now - RenewEvery
	w.postStatus()
}

// KubeletReports reports whether the kubelet runs and reaches the API.
func (w *World) KubeletReports() bool {
	h := w.Host
	return h.Powered && h.Kernel && h.Userspace && h.Kubelet && !h.kubeletFrozen && h.reachesAPI && !h.apiConnectionHangs && !h.isRenamed()
}

// statusEvery is the kubelet's nodeStatusUpdateFrequency.
const statusEvery = 10 * time.Second

// runStatusLoop posts the status if the Node shows another. The loop keeps its own time beside that of the Lease.
func (w *World) runStatusLoop() {
	h := &w.Host
	if w.Now-h.statusLoopAt < statusEvery {
		return
	}
	h.statusLoopAt = w.Now
	if h.statusOwed || h.Node.Ready == evidence.ReadyUnknown || h.Node.RuntimeDown != w.knowsRuntimeDown() {
		w.postStatus()
	}
}

// postStatus posts the Node's status as the kubelet does, if the kubelet can.
func (w *World) postStatus() {
	h := &w.Host
	h.statusOwed = !w.KubeletReports()
	if h.statusOwed {
		return
	}
	h.Statuses++
	h.Node.BootID, h.Node.SystemUUID = h.Boot, h.Machine
	h.Node.RuntimeDown, h.Node.ShuttingDown = w.knowsRuntimeDown(), h.ShuttingDown && !h.kubeletSilentOnShutdown
	h.Node.Ready, h.Node.ReadyReason = evidence.ReadyTrue, "KubeletReady"
	if h.Node.RuntimeDown || h.Node.ShuttingDown || h.NoNetworkPlugin {
		h.Node.Ready, h.Node.ReadyReason = evidence.ReadyFalse, "KubeletNotReady"
	}
}

func (w *World) losePower() {
	h := &w.Host
	h.Powered, h.Kernel, h.Userspace, h.Kubelet, h.Agent = false, false, false, false, false
	for _, p := range w.AllPods() {
		p.stopListening()
		p.startsAt = 0
	}
	h.kubeletFrozen, h.asleep = false, awake
}

// shutDown shuts the host down in order. Kubelet and agent announce it, the pods end, and ten seconds later nothing
// runs. The power stays on, as in a reboot. With untold, the kubelet does not announce it.
func (w *World) shutDown(untold bool) {
	h := &w.Host
	h.ShuttingDown, h.kubeletSilentOnShutdown = true, untold
	w.announceShutdown(true)
	w.postStatus()
	for _, p := range w.AllPods() {
		p.Serves = false
	}
	boot := h.Boot
	w.Schedule(10*time.Second, func() {
		if h.ShuttingDown && h.Boot == boot {
			h.Kernel, h.Userspace, h.Kubelet, h.Agent, h.halted = false, false, false, false, !h.hangsInShutdown
			w.unmountUnreported()
		}
	})
}

// bootAs boots the host. The kubelet reports after the host's boot time. The kernel answers 2 s before that, and the
// agent 2 s after.
func (w *World) bootAs(boot string) {
	h := &w.Host
	if h.Destroyed && w.Cloud.ProviderID != "" {
		return
	}
	w.losePower()
	h.Powered, h.halted, h.RuntimeDown, h.ShuttingDown, h.kubeletSilentOnShutdown, h.Boot = true, false, false, false, false, boot
	h.Watchdog.armed, h.Watchdog.feeder = false, feeder{}
	h.reachesAPI, h.Reachable, h.SwitchedOff, h.Dark = true, true, false, false
	w.network.heir, w.network.routeWithdrawn = noHeir, false // it announces its address again
	clear(w.cutBy)                                           // a host that is switched on gets its volumes back
	inThisBoot := func(after time.Duration, do func()) {
		w.Schedule(h.BootTime+after, func() {
			if h.Powered && h.Boot == boot {
				do()
			}
		})
	}
	inThisBoot(-2*time.Second, func() { h.Kernel, h.Userspace = true, true })
	inThisBoot(0, func() {
		if h.bootWithoutKubelet == boot || h.kubeletCrashes {
			return
		}
		h.Kubelet, h.apiConnectionHangs = true, false
		h.LastRenewal = w.Now - RenewEvery
		w.postStatus()
	})
	inThisBoot(2*time.Second, func() { h.Agent = !h.isRenamed() && h.bootWithoutKubelet != boot && !h.kubeletCrashes })
}

// Reboot boots the host without a human, so that its network stays as it is.
func (w *World) Reboot() {
	h := &w.Host
	toAPI, toUs := h.reachesAPI, h.Reachable
	w.bootAs(h.Boot + "-again")
	h.reachesAPI, h.Reachable = toAPI, toUs
}

// pause stops the whole machine for a while, as a hypervisor does for a snapshot.
func (w *World) pause(span time.Duration) {
	h := &w.Host
	if !h.Kernel {
		return
	}
	boot := h.Boot
	h.Kernel = false
	w.Schedule(span, func() {
		if h.canRun() && h.Boot == boot {
			w.Logf("the pause of the node ends")
			h.Kernel = true
		}
	})
}

// canRun reports whether the host can go on without a boot.
func (h *Host) canRun() bool { return h.Powered && !h.halted }

// Heartbeat returns the time in the Node's Ready condition. Nobody compares it with a clock, so it only counts the statuses.
func (h *Host) Heartbeat() time.Time { return Epoch.Add(time.Duration(h.Statuses) * time.Second) }

// replaceMachine destroys the machine, and has a new one create a Node of the same name.
func (w *World) replaceMachine(machine string) {
	w.destroy()
	old, cloud := w.Host, w.Cloud
	w.Host = Host{Name: old.Name, Machine: machine, Boot: "b1-of-" + machine, BootTime: old.BootTime, reachesAPI: true, Reachable: true,
		Renewed: old.Renewed, renewals: old.renewals, Statuses: old.Statuses, leaseEntry: old.leaseEntry, replaces: old.Machine,
		Node: evidence.Node{Read: true, UID: "node-uid-of-" + machine}}
	w.Cloud = Cloud{ProviderID: strings.Replace(cloud.ProviderID, "i-1", "i-2", 1),
		NodeAge: -w.Now, Owner: cloud.Owner, repairAfter: cloud.repairAfter}
	w.startHost()
}

// sleepState says how a machine sleeps. Its device reads Off only if it hibernates.
type sleepState uint8

const (
	awake sleepState = iota
	suspended
	hibernated
)

// sleep keeps the processes of the boot. The agent announces that and its end, if it can.
func (w *World) sleep(how sleepState) {
	h := &w.Host
	if !h.canRun() {
		return
	}
	h.asleep, h.Kernel = how, true
	w.announceShutdown(false)
	h.Kernel = how == awake
}
