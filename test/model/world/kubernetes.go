// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// What Kubernetes does by itself, with and without Holdfast. test/model/laws compares it with what the lab has recorded.
const (
	// EvictAfter is how long a pod tolerates a Node that is not Ready, by default.
	EvictAfter = 5 * time.Minute
	// CollectEvery is the period of the pod garbage collector.
	CollectEvery = 20 * time.Second
	// orphanedAfter is how long it leaves the pods of a missing Node.
	orphanedAfter = 40 * time.Second
	// monitorPeriod is the time between two rounds of the node controller, and newLeaderGrace how long the rule HostSilence
	// refuses its writes after a manager has become the leader.
	monitorPeriod  = 5 * time.Second
	newLeaderGrace = 15 * time.Second
	// defaultGrace is the default of terminationGracePeriodSeconds, and endTime what a pod needs of it.
	defaultGrace = 30 * time.Second
	endTime      = 2 * time.Second
	// StartTime is how long a kubelet needs to start a pod, DetachTime how long a driver needs to detach a volume, and
	// successorTime how long a pod on another host needs until it serves.
	StartTime     = 5 * time.Second
	DetachTime    = time.Second
	successorTime = 3 * time.Second
)

// runKubernetes lets the controllers of Kubernetes and the host's kubelet work.
func (w *World) runKubernetes() {
	w.watchNode()
	for _, p := range slices.Clone(w.AllPods()) {
		w.evictByTaint(p)
		w.runPod(p)
		w.runController(p)
	}
	w.collectPods()
	w.moveWebhook()
	w.runAttacher()
	w.runCopies()
	w.Replacements = slices.DeleteFunc(w.Replacements, w.replace)
}

// watchNode is the node lifecycle controller: it marks a silent Node and its pods as not ready.
func (w *World) watchNode() {
	h, c := &w.Host, &w.Cluster
	switch {
	case w.Now-h.LastRenewal > MonitorGrace && h.Node.Ready != evidence.ReadyUnknown:
		wasReady := h.Node.Ready == evidence.ReadyTrue
		if w.markNode("NodeStatusUnknown"); wasReady { // it leaves the pods of a Node that was not Ready before
			w.markPods()
		}
	case h.Node.Ready == evidence.ReadyTrue:
		c.marksPodsAt = 0
		c.markedPods = false
	case c.marksPodsAt > 0 && w.Now >= c.marksPodsAt:
		w.markPods()
	}
	if !h.Node.Missing {
		h.nodeSeenAt = w.Now
	}
	if h.Node.Ready == evidence.ReadyTrue || c.othersSilent || c.down { // nothing is evicted while no Node is Ready
		c.TolerantSince = w.Now
	}
}

// MarkNotReady marks the Node and its pods as not ready.
func (w *World) MarkNotReady(reason string) {
	w.markNode(reason)
	for _, p := range w.AllPods() {
		p.Ready = false
	}
}

func (w *World) markNode(reason string) {
	n := &w.Host.Node
	n.Ready, n.ReadyReason, n.ShuttingDown = evidence.ReadyUnknown, reason, false
	w.Changed = true
}

// markPods is the node controller's write to each pod. If the admission policies refuse one, it writes to all of them again in
// its next round.
func (w *World) markPods() {
	w.Cluster.marksPodsAt = 0
	w.Cluster.markedPods = true
	leaderIsNew := w.Leader.Since > 0 && w.Now-w.Leader.Since < newLeaderGrace
	for _, p := range w.AllPods() {
		switch {
		case !p.Ready:
		case p.PinnedBy == w.Leader.Name(), p.PinnedBy != "" && leaderIsNew:
			w.Cluster.marksPodsAt = w.Now + monitorPeriod
		default:
			p.Ready, w.Changed = false, true
		}
	}
}

// taint gives the Node somebody else's NoExecute taint. The manager and the taint eviction controller both watch for that.
func (w *World) taint() {
	w.Host.TaintedAt, w.Changed = w.Now, true
	if w.Alone {
		for _, p := range slices.Clone(w.AllPods()) {
			w.evictByTaint(p)
		}
	}
}

// evictByTaint is the taint eviction controller. Holdfast's admission policies refuse it for a guarded pod that is not
// evictable, unless it has ended and is not held.
func (w *World) evictByTaint(p *Pod) {
	admitted := w.Alone || !p.Protected() || p.Evictable && !p.HasEnded() || p.HasEnded() && p.HeldBy == ""
	overdue := w.EvictionDue() && !p.ToleratesNotReady
	expelled := w.Host.TaintedAt > 0 && w.Now-w.Host.TaintedAt >= p.ToleratesFor
	due := w.fenceExpels(p) || overdue || expelled
	if p.KeptOutByTaint && due && admitted && w.mayDelete(p) {
		w.DeleteGracefully(p)
	}
}

// fenceExpels reports whether the Node has one of the taints of a fence, and the pod has no toleration for just that one.
func (w *World) fenceExpels(p *Pod) bool {
	n := &w.Host.Node
	return n.FencedTaint && !p.ToleratesFence || n.OutOfService && !p.ToleratesOutOfService
}

// DeleteGracefully makes a pod terminating. The API server gives no grace period to one that has ended.
func (w *World) DeleteGracefully(p *Pod) {
	if !p.Terminating && p.HasEnded() {
		w.deletePod(p)
	}
	if !p.Terminating {
		p.Terminating, p.DeletedAt = true, w.Now
		p.setReady(false)
		if p.HeldBy != "" && !p.Running {
			w.checkCannotWrite(p, "it is terminating without a running container, so Kubernetes detaches its volumes")
		}
		if p.OfOperator {
			w.Logf("the operator of %s fails over to another instance", p.Name)
			w.Successors = append(w.Successors,
				evidence.Successor{App: p.App, Pod: p.Name + "-standby", Host: "another", Serving: evidence.ServingYes})
		}
	}
}

// collectPods is the pod garbage collector: it removes the terminating pods of a Node that is out of service and not
// Ready, and all pods of a Node that is gone.
func (w *World) collectPods() {
	c, n := &w.Cluster, w.Host.Node
	if w.Now-c.collectedAt < CollectEvery {
		return
	}
	c.collectedAt = w.Now
	for _, p := range slices.Clone(w.AllPods()) {
		orphaned, outOfService := w.Now-w.Host.nodeSeenAt >= orphanedAfter, n.OutOfService && n.Ready != evidence.ReadyTrue && p.Terminating
		if (orphaned || outOfService) && w.mayCollect(p) {
			w.MovedOnTimeout = w.MovedOnTimeout || orphaned && w.Cloud.MissingSince == 0
			w.never(!w.Alone && !p.Unguarded && !p.HasEnded() && !p.waitsHere() && n.OwnOutOfService() && !w.SettingsOf(p.App).Moves(),
				"Kubernetes removes pod "+p.Name+", whose app does not want to move")
			w.collect(p)
		}
	}
}

// mayCollect reports whether the pod garbage collector has anything left to do for a pod, and the API server lets it.
func (w *World) mayCollect(p *Pod) bool {
	admitted := w.Alone || !p.Protected() || p.HasEnded() && p.HeldBy == ""
	return admitted && (!p.Forced || !p.HasEnded()) && w.mayDelete(p)
}

// collect gives a pod the phase Failed, and deletes it.
func (w *World) collect(p *Pod) {
	p.Failed = !p.Finished
	w.deletePod(p)
	w.failOver(p)
}

// Fail is the manager's patch that gives a pod the phase Failed.
func (w *World) Fail(p *Pod) {
	if !p.HasEnded() {
		w.never(!p.Forced, "pod "+p.Name+" gets the phase Failed before it is released")
		p.Failed = true
		p.setReady(false)
		w.failOver(p)
	}
}

// deletePod removes a pod's object, unless a finalizer keeps it.
func (w *World) deletePod(p *Pod) {
	w.checkCannotWrite(p, "its object was removed")
	p.Terminating, p.Forced = true, true
	w.removePod(p)
}

func (w *World) removePod(p *Pod) {
	if p.Removed = !p.HoldFinalizer; p.HasForeignFinalizer() || p.HoldFinalizer {
		return
	}
	if !w.exists(p) {
		return
	}
	w.forget(p)
	if !p.Unguarded && w.Journal.Open() {
		for _, ip := range p.Addresses {
			w.Addresses = append(w.Addresses, &Address{IP: ip, User: p.User, pod: p.Name, releasedAt: w.Now})
		}
	}
	w.failOver(p)
}

// SuccessorObstacle returns what the API says about a guarded pod that does not start.
func (w *World) SuccessorObstacle() string {
	for _, r := range w.Replacements {
		if r.volumeFree && !r.Unguarded && !w.awaitsOldPod(r) {
			if failure := r.StartFailure(); failure != "" {
				return "the successor of pod " + r.Name + " does not start: " + failure
			}
			return "the scheduler finds no node for pod " + r.Name
		}
	}
	return ""
}

// Serves reports the truth: clients of the app's Service get answers, from this host or from another.
func (w *World) Serves(app string) bool {
	here := slices.ContainsFunc(w.AllPods(), func(p *Pod) bool {
		return p.App == app && p.Ready && w.answers(p) && !p.detached && len(w.bannedDrivers(p)) == 0
	})
	if here && w.Host.Reachable && !w.Host.NoStorage && len(w.cutBy) == 0 {
		return true
	}
	return !w.Cluster.down && slices.ContainsFunc(w.Successors, func(s evidence.Successor) bool {
		return s.App == app && s.Serving == evidence.ServingYes
	})
}

// Endpoint reports the truth: whether the app's Service sends clients to a pod on the host, and whether that pod is dead.
func (w *World) Endpoint(app string) (ready, dead bool) {
	for _, p := range w.AllPods() {
		if p.App == app && p.InServices() {
			return true, !w.answers(p)
		}
	}
	return false, false
}

// answers reports whether a client that reaches the host gets an answer from the pod's application.
func (w *World) answers(p *Pod) bool {
	h := &w.Host
	return h.Powered && h.Kernel && h.Userspace && p.Serves && p.Boot == h.Boot
}

// EvictionDue reports whether the Node has not been Ready for as long as pods tolerate that.
func (w *World) EvictionDue() bool { return w.Now-w.Cluster.TolerantSince >= EvictAfter }

// mayDelete reports whether the cluster's own policies let a controller delete the pod.
func (w *World) mayDelete(p *Pod) bool {
	return !w.Fails("delete", "Pod", p.Name)
}

// drain cordons the Node, and evicts the pods that may be evicted now. It does not wait for them.
func (w *World) drain() {
	w.Host.Cordoned = true
	for _, p := range slices.Clone(w.AllPods()) {
		if w.mayEvict(p) {
			w.DeleteGracefully(p)
		} else {
			w.DrainRefused = true
		}
	}
}
