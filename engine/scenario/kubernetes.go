// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// What Kubernetes does by itself, with and without Holdfast. TestModelMatchesLab compares it with the lab's baselines.
const (
	// evictAfter is how long a pod tolerates a Node that is not Ready, by default.
	evictAfter = 5 * time.Minute
	// collectEvery is the period of the pod garbage collector.
	collectEvery = 20 * time.Second
	// gracePeriod is the default of terminationGracePeriodSeconds, and endTime what a pod needs of it.
	gracePeriod = 30 * time.Second
	endTime     = 2 * time.Second
	// startTime is how long a kubelet needs to start a pod, detachTime how long a driver needs to detach a volume, and
	// successorTime how long a pod on another host needs until it serves.
	startTime     = 5 * time.Second
	detachTime    = time.Second
	successorTime = 3 * time.Second
)

// replacement is a pod that has left the host, and whose successor has no host yet.
type replacement struct {
	*pod
	// detachAt is when the driver can have detached its volume.
	detachAt time.Duration
	detached bool
}

// runKubernetes lets the controllers of Kubernetes and the host's kubelet work.
func (w *Simulation) runKubernetes() {
	w.watchNode()
	for _, p := range slices.Clone(w.allPods()) {
		w.evictByTaint(p)
		w.runPod(p)
	}
	w.collectPods()
	w.runAttacher()
	if w.host.node.OutOfService || w.kubeletReports() && !w.host.shuttingDown && !w.host.noStorage {
		for _, p := range w.endedPods {
			w.failOver(p)
		}
		w.endedPods = nil
	}
	w.replacements = slices.DeleteFunc(w.replacements, w.replace)
}

// watchNode is the node lifecycle controller: it marks a silent Node and its pods as not ready.
func (w *Simulation) watchNode() {
	h, c := &w.host, &w.cluster
	if w.now-h.lastRenewal > monitorGrace && h.node.Ready != evidence.ReadyUnknown {
		w.markNotReady("NodeStatusUnknown")
	}
	if h.node.Ready == evidence.ReadyTrue || c.othersSilent || c.down { // nothing is evicted while no Node is Ready
		c.tolerantSince = w.now
	}
}

func (w *Simulation) markNotReady(reason string) {
	n := &w.host.node
	n.Ready, n.ReadyReason, n.ShuttingDown = evidence.ReadyUnknown, reason, false
	for _, p := range w.allPods() {
		p.ready = false
	}
	w.observer.changed = true
}

// evictByTaint is the taint eviction controller. Holdfast's admission policies refuse it for a guarded pod that is not
// evictable.
func (w *Simulation) evictByTaint(p *pod) {
	n := w.host.node
	if (w.alone || p.unguarded || p.Evictable) && (n.FencedTaint || n.OutOfService || w.now-w.cluster.tolerantSince >= evictAfter) {
		w.deleteGracefully(p)
	}
}

func (w *Simulation) deleteGracefully(p *pod) {
	if !p.Terminating {
		p.Terminating, p.deletedAt = true, w.now
		p.setReady(false)
		if p.HeldBy != "" && !p.Running {
			w.checkCannotWrite(p, "it is terminating without a running container, so Kubernetes detaches its volumes")
		}
		if p.OfOperator {
			w.logf("the operator of %s fails over to another instance", p.Name)
			w.successors = append(w.successors, evidence.Successor{App: p.App, Pod: p.Name + "-standby", Host: "another", Serving: evidence.ServingYes})
		}
	}
}

// runPod is the kubelet: it ends a terminating pod, and starts the others after a boot unless the fenced taint prevents
// that. A process that waits for lost storage cannot be ended.
func (w *Simulation) runPod(p *pod) {
	h := w.host
	switch {
	case !w.kubeletReports() || h.runtimeDown || h.shuttingDown || p.Finished || p.Removed:
	case p.Terminating:
		if p.serves = false; w.now-p.deletedAt >= endTime && (!h.noStorage || p.boot != h.boot) {
			p.boot = ""
			w.deletePod(p)
		}
	case p.boot == h.boot || h.node.FencedTaint:
	case p.startsAt == 0:
		p.startsAt = w.now + startTime
	case w.now >= p.startsAt:
		p.serves, p.boot, p.startsAt = true, h.boot, 0
	}
}

// collectPods is the pod garbage collector: it removes the terminating pods of a Node that is out of service and not
// Ready.
func (w *Simulation) collectPods() {
	c, n := &w.cluster, w.host.node
	if w.now-c.collectedAt < collectEvery {
		return
	}
	c.collectedAt = w.now
	for _, p := range slices.Clone(w.allPods()) {
		if n.OutOfService && n.Ready != evidence.ReadyTrue && p.Terminating && (w.alone || p.unguarded) {
			w.deletePod(p)
		}
	}
}

// deletePod removes a pod's object, unless a finalizer keeps it.
func (w *Simulation) deletePod(p *pod) {
	w.checkCannotWrite(p, "its object was removed")
	if p.finalizer {
		p.Terminating, p.Removed, p.HeldBy = true, true, ""
		return
	}
	w.pods = slices.DeleteFunc(w.pods, func(x *pod) bool { return x == p })
	w.unguarded = slices.DeleteFunc(w.unguarded, func(x *pod) bool { return x == p })
	if !p.unguarded && w.journal.ProofRecorded {
		for _, ip := range p.Addresses {
			w.addresses = append(w.addresses, &address{Address: evidence.Address{IP: ip, Gone: true, User: p.user}, pod: p.Name, releasedAt: w.now})
		}
	}
	w.failOver(p)
}

// failOver has the volume of a pod that is gone detached, and a successor started.
func (w *Simulation) failOver(p *pod) {
	w.replacements = append(w.replacements, &replacement{pod: p, detachAt: w.now + detachTime})
}

// replace is the attach/detach controller, the workload's controller and the scheduler. It reports whether the successor
// has got a host.
func (w *Simulation) replace(r *replacement) bool {
	if !r.detached && (w.stuckVolumes || w.now < r.detachAt || w.keepsAttachment(r.pod)) {
		return false
	}
	if !r.detached {
		r.detached = true
		w.removeAttachment(r.pod)
	}
	n := w.host.node
	switch {
	case w.cluster.down:
		return false
	case !w.noSuccessors && r.NoOtherHost == "":
		w.startElsewhere(r.pod)
	case w.kubeletReports() && n.Ready == evidence.ReadyTrue && !n.FencedTaint && !n.OutOfService && !n.Missing && !w.drill.isOpen() && !w.cloud.removes:
		w.logf("%s starts on this host again", r.Name)
		next := *r.pod
		next.Evictable, next.detached = false, false
		next.UID, next.boot, next.serves, next.HeldBy, next.Terminating, next.Removed = r.UID+"+", "", false, "", false, false
		next.setReady(false)
		w.placePod(&next)
	default:
		return false
	}
	return true
}

func (w *Simulation) startElsewhere(p *pod) {
	w.logf("%s starts on another host", p.Name)
	w.successors = append(w.successors, evidence.Successor{App: p.App, Pod: p.Name, Host: "another"})
	n := len(w.successors) - 1
	w.schedule(successorTime, func() {
		w.logf("%s serves on another host", p.Name)
		w.successors[n].Serving = evidence.ServingYes
	})
}

// removeAttachment detaches the pod's volume from the host.
func (w *Simulation) removeAttachment(p *pod) {
	w.attached = slices.DeleteFunc(w.attached, func(a evidence.Attachment) bool { return a.Name == "att-"+p.Name })
}

// successorObstacle returns what the API says about a guarded pod that the scheduler cannot place.
func (w *Simulation) successorObstacle() string {
	for _, r := range w.replacements {
		if r.detached && !r.unguarded {
			return "the scheduler finds no host for pod " + r.Name
		}
	}
	return ""
}

// serves reports the truth: clients of the app's Service get answers, from this host or from another.
func (w *Simulation) serves(app string) bool {
	h := &w.host
	if h.powered && h.kernel && h.userspace && h.reachable && !h.noStorage && len(w.cutBy) == 0 {
		for _, p := range w.allPods() {
			if p.App == app && p.serves && p.ready && !p.detached && p.boot == h.boot {
				return true
			}
		}
	}
	return !w.cluster.down && slices.ContainsFunc(w.successors, func(s evidence.Successor) bool { return s.App == app && s.Serving == evidence.ServingYes })
}
