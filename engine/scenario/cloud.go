// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// What the controllers that own machines do, with and without Holdfast. test/cloud runs the real ones.
const (
	// orphanedAfter is how long the pod garbage collector leaves the pods of a missing Node, and forceDetachAfter how long
	// the attach/detach controller then waits for their volumes to be unmounted.
	orphanedAfter    = 40 * time.Second
	forceDetachAfter = 6 * time.Minute
	// terminationTime is how long a cloud needs to terminate an instance.
	terminationTime = 20 * time.Second
	// keepNodeFor is how long the manager protects a Node after its pods were released, unless they serve elsewhere before.
	keepNodeFor = time.Minute
	karpenter   = "Karpenter"
	clusterAPI  = "Cluster API"
)

// cloud is the true state of the host's provider, and of the controller that owns its machine.
type cloud struct {
	// providerID is empty for a machine without a provider. nodeAge is the Node's age when the simulation begins.
	providerID string
	nodeAge    time.Duration
	// notFound: the provider does not find the machine, although it exists.
	notFound bool
	// reportedAt is when the cloud controller manager last said that the machine does not exist, and missingSince when it or
	// the owner deleted the Node.
	reportedAt, missingSince time.Duration
	// owner replaces the machine when its Node has not been Ready for repairAfter, unless that is zero.
	owner                   string
	repairAfter, readySince time.Duration
	// removes: the owner drains the Node. terminates: it has told the provider to terminate the instance. done: it has seen
	// that the instance is gone.
	removes, terminates, done bool
	// noNodeClaim: Karpenter has lost track of the instance, and ends without terminating it.
	noNodeClaim bool
}

var cloudPhrases = []phrase{
	{"host is an instance of <provider>", func(w *Simulation, a []string) error {
		w.cloud.providerID, w.cloud.nodeAge = a[0]+":///i-1", 24*time.Hour
		return nil
	}},
	{"Node is <span> old", withSpan(func(w *Simulation, d time.Duration) { w.cloud.nodeAge = d - warmUp })},
	{"provider does not find the machine", noArgs(func(w *Simulation) { w.cloud.notFound = true })},
	{"provider finds the machine", noArgs(func(w *Simulation) { w.cloud.notFound = false })},
	{"Karpenter owns the machine", noArgs(func(w *Simulation) { w.cloud.owner = karpenter })},
	{"Karpenter has no NodeClaim", noArgs(func(w *Simulation) { w.cloud.noNodeClaim = true })},
	{"Cluster API owns the machine", noArgs(func(w *Simulation) { w.cloud.owner = clusterAPI })},
	{"owner repairs after <span>", withSpan(func(w *Simulation, d time.Duration) { w.cloud.repairAfter = d })},
	{"owner replaces the machine", noArgs((*Simulation).beginRemoval)},
	{"kured announces a reboot", noArgs(func(w *Simulation) { w.host.node.RebootPlanned = true })},
	{"kured is done", noArgs(func(w *Simulation) { w.host.node.RebootPlanned = false })},
}

// runCloud lets the cloud controller manager and the machine's owner work.
func (w *Simulation) runCloud() {
	c, n := &w.cloud, &w.host.node
	if c.providerID == "" || w.cluster.down {
		return
	}
	if n.Ready == evidence.ReadyTrue {
		c.readySince = w.now
	}
	if c.missingSince > 0 {
		w.collectOrphans()
		return
	}
	if c.repairAfter > 0 && w.now-c.readySince >= c.repairAfter {
		w.beginRemoval()
	}
	gone := n.Ready != evidence.ReadyTrue && (w.host.destroyed || c.notFound)
	if gone {
		if c.reportedAt == 0 {
			w.logf("the cloud controller manager does not find the machine")
		}
		c.reportedAt = w.now
	}
	if gone && c.owner == karpenter { // it deletes the Node, and Karpenter does not drain an instance that it does not find
		c.removes, c.done = true, true
	}
	if c.removes && !c.done {
		w.removeMachine()
	}
	if (gone || c.done) && !w.keepsNode() {
		w.logf("the Node is deleted")
		n.Missing, c.missingSince, w.observer.changed = true, w.now, true
	}
}

func (w *Simulation) beginRemoval() {
	if c := &w.cloud; c.owner != "" && !c.removes {
		w.logf("%s begins to remove the machine", c.owner)
		c.removes = true
	}
}

// removeMachine drains the Node, and terminates the instance once no pod is left that the owner waits for. Cluster API
// skips the terminating pods of an unreachable Node, and Karpenter those that are a minute late.
func (w *Simulation) removeMachine() {
	c, waits := &w.cloud, false
	for _, p := range w.allPods() {
		if w.mayEvict(p) {
			w.deleteGracefully(p)
		}
		stuck := c.owner == clusterAPI && w.host.node.Ready == evidence.ReadyUnknown || c.owner == karpenter && w.now-p.deletedAt > time.Minute
		waits = waits || !p.Finished && !(p.Terminating && stuck)
	}
	switch {
	case waits:
	case c.noNodeClaim || w.host.destroyed:
		c.done = true
	case !c.terminates:
		c.terminates = true
		w.schedule(terminationTime, func() {
			w.logf("the instance is terminated")
			w.destroy()
		})
	}
}

func (w *Simulation) destroy() {
	w.losePower()
	w.host.destroyed, w.host.switchedOff = true, false
}

// mayEvict is what Holdfast's admission policies say to an eviction.
func (w *Simulation) mayEvict(p *pod) bool { return p.HeldBy == "" || p.Evictable }

// keepsNode reports whether Holdfast's admission policies or its finalizer keep the Node.
func (w *Simulation) keepsNode() bool {
	j := w.journal
	detaching := j.MachineGone && (j.Step == evidence.StepReleasing || j.Step == evidence.StepRecovering) && w.now-w.stepSince < keepNodeFor
	return !w.alone && (len(w.pods) > 0 || detaching || w.cloud.owner == karpenter && len(w.attached) > 0)
}

// collectOrphans is the pod garbage collector for a missing Node.
func (w *Simulation) collectOrphans() {
	for _, p := range slices.Clone(w.allPods()) {
		if w.now-w.cloud.missingSince >= orphanedAfter && (w.alone || p.unguarded) && !p.Removed {
			w.deletePod(p)
			if n := len(w.replacements); n > 0 && w.replacements[n-1].pod == p {
				w.replacements[n-1].detachAt += forceDetachAfter
			}
		}
	}
}

// machineNow returns what the observer reads about the machine during an incident.
func (w *Simulation) machineNow() evidence.Machine {
	c, e := w.cloud, &w.observer
	m := evidence.Machine{Owner: evidence.Owner{Name: c.owner, Removes: c.removes}}
	if m.Owner.Name == "" && w.Policy.Trusts(w.observedHost()) {
		m.Owner.Name = "its scaling group"
	}
	switch {
	case len(w.pods)+len(w.attached) == 0:
		return m
	case c.owner == karpenter && c.done && !c.noNodeClaim:
		m.Gone.By, m.Gone.NodeAge = karpenter, c.nodeAge+w.now
	case c.reportedAt >= w.openedAt && w.host.node.Ready != evidence.ReadyTrue:
		m.Gone.By, m.Gone.NodeAge = "the cloud controller manager", c.nodeAge+c.reportedAt
	default:
		return m
	}
	if e.reportSeen <= w.openedAt {
		e.reportSeen = w.now
	}
	m.Gone.NodeUID, m.Gone.FirstSeen = w.host.node.UID, evidence.Instant(e.reportSeen)
	return m
}
