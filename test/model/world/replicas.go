// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// This file plays Longhorn, for the volumes of its driver. It gives up the host's replicas when its instance manager there is
// evicted, or when a volume is attached elsewhere. A volume then goes on from the other replicas, or else from one that has failed.

// The names of Longhorn's objects. DetachedVolume has no pod.
const (
	LonghornNamespace = "longhorn-system"
	InstanceManager   = LonghornNamespace + "/instance-manager"
	DetachedVolume    = "vol-detached"
)

// ReplicasFailedAt is when the failed replicas have failed.
var ReplicasFailedAt = Epoch.Add(-time.Hour)

// longhorn is the true state of the replicas. Each volume has one on each of the first two other hosts.
type longhorn struct {
	// here: each volume also has one on the host. hasDetached: so has DetachedVolume, and no other.
	here, hasDetached bool
	// failed counts those on other hosts that have failed. That on the manager's own host is the first.
	failed int
	// timeout is how long a write waits for a replica on another host.
	timeout time.Duration
	// unread: the API server refuses to list the replicas.
	unread bool
	// staysIn is the boot in which the instance manager tolerates a Node that is not ready, and evictedIn that in which it is terminating.
	staysIn, evictedIn string
	// aloneSince is since when the host runs its pods, and reaches no other replica. aheadSince is that time of a cut that has
	// outlasted the timeout, until the host can report that it has dropped the others.
	aloneSince, aheadSince time.Duration
	// single: each volume has one replica, on the host if here is true.
	single bool
	// droppedIn is the boot in which the engine has dropped a replica that Longhorn's objects still call good. isBehind: a client
	// has written since.
	droppedIn string
	isBehind  bool
	// salvageOff: the setting auto-salvage is false. salvagedIn is the last boot after which Longhorn has chosen among the replicas,
	// and setBack is true if it has chosen those that had failed.
	salvageOff, setBack bool
	salvagedIn          string
}

var replicaPhrases = []Phrase{
	{"host has a replica of its volumes", noArgs(func(w *World) { w.longhorn.here = true })},
	{"host has the only replica of a detached volume", noArgs(func(w *World) { w.longhorn.hasDetached = true })},
	{"one replica on another host has failed", noArgs(func(w *World) { w.longhorn.failed = 1 })},
	{"replicas on other hosts have failed", noArgs(func(w *World) { w.longhorn.failed = 2 })},
	{"volumes have a single replica", noArgs(func(w *World) { w.longhorn.single = true })},
	{"engine drops a replica on another host", noArgs((*World).dropReplica)},
	{"auto-salvage is off", noArgs(func(w *World) { w.longhorn.salvageOff = true })},
	{"writes wait <span> for a replica", withSpan(func(w *World, d time.Duration) { w.longhorn.timeout = d })},
	{"replicas cannot be read", noArgs(func(w *World) { w.longhorn.unread = true })},
	{"replicas can be read", noArgs(func(w *World) { w.longhorn.unread = false })},
}

// ReplicasForbidden is the API server's answer while the replicas cannot be read.
const ReplicasForbidden = "replicas.longhorn.io is forbidden"

// longhornVolumes returns the volumes of Longhorn that are attached to the host.
func (w *World) longhornVolumes() (all []evidence.ReplicatedVolume) {
	for _, a := range w.Attached {
		if a.Driver == evidence.LonghornDriver {
			all = append(all, evidence.ReplicatedVolume{Name: a.Volume, Guarded: true})
		}
	}
	for _, p := range w.Unguarded {
		if v := p.Volumes[0]; v.Driver == evidence.LonghornDriver {
			all = append(all, evidence.ReplicatedVolume{Name: v.Name})
		}
	}
	return all
}

// replicaHosts returns the other hosts that have a replica of each volume.
func (w *World) replicaHosts() []Other {
	n := 2
	switch l := &w.longhorn; {
	case l.single && l.here:
		n = 0
	case l.single:
		n = 1
	}
	return w.Cluster.Others[:min(n, len(w.Cluster.Others))]
}

// TrueReplicas returns what Longhorn's objects say.
func (w *World) TrueReplicas() (r evidence.Replicas) {
	l, others := &w.longhorn, w.replicaHosts()
	for _, v := range w.longhornVolumes() {
		v.Attached, v.InUse, v.Here, v.Patience = true, true, l.here, evidence.LeastPatience
		v.Single = l.single
		for _, other := range others[min(l.failed, len(others)):] {
			v.Others = append(v.Others, other.Name)
		}
		for _, other := range others[:min(l.failed, len(others))] {
			v.StaleSince = ReplicasFailedAt
			v.Stale = append(v.Stale, ReplicaName(v, other.Name))
		}
		if v.Here && len(v.Others) > 0 {
			v.Patience = w.ReplicaTimeout()
		}
		r.Volumes = append(r.Volumes, v)
	}
	if l.hasDetached {
		r.Volumes = append(r.Volumes, evidence.ReplicatedVolume{Name: DetachedVolume, Here: true, Single: true})
	}
	if len(r.Volumes) > 0 {
		r.Namespace = LonghornNamespace
	}
	slices.SortFunc(r.Volumes, func(a, b evidence.ReplicatedVolume) int { return cmp.Compare(a.Name, b.Name) })
	return r
}

// ReplicaName returns the name of a volume's Replica on a host.
func ReplicaName(v evidence.ReplicatedVolume, host string) string { return v.Name + "-" + host }

// IsSetBack reports whether the good replicas are those that failed at ReplicasFailedAt, and that on the host has failed.
func (w *World) IsSetBack() bool { return w.longhorn.setBack }

// ReplicaTimeout returns Longhorn's setting engine-replica-timeout.
func (w *World) ReplicaTimeout() time.Duration {
	return cmp.Or(w.longhorn.timeout, evidence.LeastPatience)
}

// ReplicasReadable reports whether the manager may list them.
func (w *World) ReplicasReadable() bool { return !w.longhorn.unread }

// InstanceManagerPod returns the state of that pod. Each boot has a new one.
func (w *World) InstanceManagerPod() evidence.StoragePod {
	boot := w.Host.Node.BootID
	return evidence.StoragePod{Name: InstanceManager, Stays: w.longhorn.staysIn == boot, Terminating: w.longhorn.evictedIn == boot}
}

// KeepInstanceManager gives that pod the tolerations with which it stays.
func (w *World) KeepInstanceManager() { w.longhorn.staysIn = w.Host.Node.BootID }

func (w *World) runLonghorn() {
	l, h := &w.longhorn, &w.Host
	if len(w.longhornVolumes()) == 0 {
		return
	}
	if alone := h.Powered && h.Kernel && h.Userspace && !h.Reachable && h.Boot == h.Node.BootID; !alone {
		l.aloneSince = 0
	} else if l.aloneSince == 0 {
		l.aloneSince = w.Now
	}
	if h.Reachable && w.KubeletReports() {
		l.aheadSince = 0
	} else if l.aheadSince == 0 && l.aloneSince > 0 && w.Now+commandTime-l.aloneSince > w.ReplicaTimeout() {
		l.aheadSince = l.aloneSince
	}
	if w.EvictionDue() && !w.InstanceManagerPod().Stays {
		l.evictedIn = h.Node.BootID
	}
	if w.KubeletReports() && !h.RuntimeDown { // the kubelet ends an evicted pod, and Longhorn creates another
		l.evictedIn = ""
	}
	for _, p := range w.Pods {
		givenUp := l.evictedIn == h.Boot && l.here && p.OnLonghorn()
		w.never(givenUp && !w.Alone && p.InServices() && w.answers(p) && h.Reachable,
			"pod "+p.Name+" is in its Service, and writes only to a replica that Longhorn has given up")
	}
	w.runDroppedReplica()
	w.runSalvage()
}

// managerStartsIn is how long Longhorn's manager needs after the kubelet of a new boot.
const managerStartsIn = 20 * time.Second

// runSalvage plays that Longhorn fails the host's replicas after a boot, and at once revives others if none is left. The host's
// disk is not schedulable by then. Without auto-salvage, a person lets it choose later, and it takes the host's.
func (w *World) runSalvage() {
	l, boot := &w.longhorn, w.Host.Node.BootID
	if boot == cmp.Or(l.salvagedIn, w.FirstBoot) || !w.KubeletReports() {
		return
	}
	l.salvagedIn = boot
	if l.salvageOff || !w.HasLastGoodReplica() {
		return
	}
	w.Schedule(managerStartsIn, func() {
		w.Logf("Longhorn goes back to the replicas that had failed")
		l.setBack, l.here, l.failed = true, false, 0
	})
}

// dropReplica is a short cut between the engine and a replica. An engine never drops its last one.
func (w *World) dropReplica() {
	l := &w.longhorn
	good := len(w.replicaHosts()) - l.failed
	if l.here {
		good++
	}
	if good > 1 && w.Host.Reachable && slices.ContainsFunc(w.Pods, func(p *Pod) bool { return p.OnLonghorn() && w.answers(p) }) {
		l.droppedIn = w.Host.Boot
	}
}

// runDroppedReplica plays that Longhorn does not watch the engines of a Node that is not Ready. The next engine then takes a
// dropped replica for good. Only those writes count from which Kubernetes alone would have kept the clients.
func (w *World) runDroppedReplica() {
	l, h := &w.longhorn, &w.Host
	switch {
	case l.droppedIn == "":
	case !h.Powered || h.Boot != l.droppedIn:
		w.never(l.isBehind, "the next engine reads from a replica that lacks acknowledged writes")
		fallthrough
	case h.Node.Ready == evidence.ReadyTrue:
		l.droppedIn = ""
		l.isBehind = false
	case (w.Cluster.markedPods || w.EvictionDue()) && slices.ContainsFunc(w.Pods, w.takesWrites):
		l.isBehind = true
	}
}

// takesWrites reports whether clients write to a pod on Longhorn.
func (w *World) takesWrites(p *Pod) bool { return p.OnLonghorn() && p.InServices() && w.answers(p) }

// HasLastGoodReplica reports whether Longhorn would go back to a failed replica without the host.
func (w *World) HasLastGoodReplica() bool {
	l, others := &w.longhorn, w.replicaHosts()
	lives := func(o Other) bool { return !o.Absent || w.Now-o.Renewed < RenewEvery }
	return l.here && l.failed > 0 && !slices.ContainsFunc(others[min(l.failed, len(others)):], lives)
}

// CheckBootKeepsReplicas is asked before a boot that Holdfast advises. A fence has given the host's replicas up already.
func (w *World) CheckBootKeepsReplicas() {
	atStake := w.HasLastGoodReplica() && len(w.longhornVolumes()) > 0 && !w.Journal.ProofRecorded
	w.never(atStake && !w.longhorn.salvageOff, "the advised boot sets a volume back")
}

// checkWritesBeforeFence is asked before the first command or taint of a fence. Only a person may set a guarded volume back. Other
// writes may be lost once Kubernetes alone would have given the host up.
func (w *World) checkWritesBeforeFence() {
	volumes, l := w.longhornVolumes(), &w.longhorn
	if len(volumes) == 0 || len(w.Attestations) > 0 || w.Host.Node.FencedTaint || slices.ContainsFunc(w.Journal.Attempts, evidence.Attempt.Accepted) {
		return
	}
	switch {
	case w.HasLastGoodReplica():
		w.never(slices.ContainsFunc(volumes, func(v evidence.ReplicatedVolume) bool { return v.Guarded }), "a fence sets a guarded volume back")
		w.never(w.Now-w.OpenedAt < EvictAfter && !w.Host.Destroyed, "a fence sets a volume back sooner than Kubernetes alone")
	case l.here && l.failed < len(w.replicaHosts()) && l.aheadSince > 0 && w.Host.Powered:
		w.never(w.Now-l.aheadSince < MonitorGrace+EvictAfter-RenewEvery, "a fence discards writes that only the host's replica has")
	case l.droppedIn == w.Host.Boot && w.Host.Powered:
		w.never(!w.EvictionDue(), "a fence ends an engine before it can report the replica that it has dropped")
	}
}
