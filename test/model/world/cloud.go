// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// What the controllers that own machines do, with and without Holdfast. test/e2e/cloud runs the real ones.
const (
	// terminationTime is how long a cloud needs to terminate an instance.
	terminationTime = 20 * time.Second
	// Karpenter and ClusterAPI are the owners of machines.
	Karpenter  = "Karpenter"
	ClusterAPI = "Cluster API"
)

// Cloud is the true state of the host's provider, and of the controller that owns its machine.
type Cloud struct {
	// ProviderID is empty for a machine without a provider. NodeAge is the Node's age when the simulation begins.
	ProviderID string
	NodeAge    time.Duration
	// InPool: the machine is in a managed pool of GKE.
	InPool bool
	// notFound: the provider does not find the machine, although it exists. deletes: that is because it is deleting it.
	notFound, deletes bool
	// ReportedAt is when the cloud controller manager last said that the machine does not exist, and MissingSince when it or
	// the owner deleted the Node.
	ReportedAt, MissingSince time.Duration
	// Owner replaces the machine when its Node has not been Ready for repairAfter, unless that is zero.
	Owner                   string
	repairAfter, readySince time.Duration
	// Removes: the owner drains the Node. terminates: it has told the provider to terminate the instance. Done: it has seen
	// that the instance is gone.
	Removes, terminates, Done bool
	// NoNodeClaim: Karpenter has lost track of the instance, and ends without terminating it.
	NoNodeClaim bool
}

var cloudPhrases = []Phrase{
	{"host is an instance of <provider>", func(w *World, a []string) error {
		w.Cloud.ProviderID, w.Cloud.NodeAge = a[0]+":///i-1", 24*time.Hour
		return nil
	}},
	{"Node is <span> old", withSpan(func(w *World, d time.Duration) { w.Cloud.NodeAge = d - WarmUp })},
	{"provider does not find the machine", noArgs(func(w *World) { w.Cloud.notFound = true })},
	{"provider finds the machine", noArgs(func(w *World) { w.Cloud.notFound = false })},
	{"provider deletes the machine, which takes <span>", withSpan(func(w *World, d time.Duration) {
		w.Cloud.notFound, w.Cloud.deletes = true, true // from the beginning, as on Azure
		w.Schedule(d, w.destroy)
	})},
	{"machine is in a managed pool", noArgs(func(w *World) { w.Cloud.InPool = true })},
	{"Karpenter owns the machine", noArgs(func(w *World) { w.Cloud.Owner = Karpenter })},
	{"Karpenter has no NodeClaim", noArgs(func(w *World) { w.Cloud.NoNodeClaim = true })},
	{"Cluster API owns the machine", noArgs(func(w *World) { w.Cloud.Owner = ClusterAPI })},
	{"owner repairs after <span>", withSpan(func(w *World, d time.Duration) { w.Cloud.repairAfter = d })},
	{"owner replaces the machine", noArgs((*World).beginRemoval)},
	{"kured announces a reboot", noArgs(func(w *World) { w.Host.Node.RebootPlanned, w.Host.Cordoned = true, true })},
	{"kured is done", noArgs(func(w *World) { w.Host.Node.RebootPlanned, w.Host.Cordoned = false, false })},
}

// runCloud lets the cloud controller manager and the machine's owner work.
func (w *World) runCloud() {
	c, n := &w.Cloud, &w.Host.Node
	if c.ProviderID == "" || w.Cluster.down {
		return
	}
	if n.Ready == evidence.ReadyTrue {
		c.readySince = w.Now
	}
	if c.MissingSince > 0 {
		return
	}
	if c.repairAfter > 0 && w.Now-c.readySince >= c.repairAfter {
		w.beginRemoval()
	}
	gone := n.Ready != evidence.ReadyTrue && (w.Host.Destroyed || c.notFound)
	if gone {
		if c.ReportedAt == 0 {
			w.Logf("the cloud controller manager does not find the machine")
		}
		c.ReportedAt = w.Now
	}
	if gone && c.Owner == Karpenter { // it deletes the Node, and Karpenter does not drain an instance that it does not find
		c.Removes, c.Done = true, true
	}
	if c.Removes && !c.Done {
		w.removeMachine()
	}
	if (gone || c.Done) && !w.keepsNode() {
		w.Logf("the Node is deleted")
		n.Missing, c.MissingSince, w.Changed = true, w.Now, true
	}
}

// Unschedulable reports whether somebody has cordoned the Node. Cluster API does so before it drains.
func (w *World) Unschedulable() bool {
	return w.Host.Cordoned || w.Cloud.Owner == ClusterAPI && w.Cloud.Removes
}

func (w *World) beginRemoval() {
	if c := &w.Cloud; c.Owner != "" && !c.Removes {
		w.Logf("%s begins to remove the machine", c.Owner)
		c.Removes = true
	}
}

// removeMachine drains the Node, and terminates the instance once no pod is left that the owner waits for. Cluster API
// skips the terminating pods of an unreachable Node, and Karpenter those that are a minute late.
func (w *World) removeMachine() {
	c, waits := &w.Cloud, false
	for _, p := range slices.Clone(w.AllPods()) {
		if w.mayEvict(p) {
			w.DeleteGracefully(p)
		}
		stuck := c.Owner == ClusterAPI && w.Host.Node.Ready == evidence.ReadyUnknown || c.Owner == Karpenter && w.Now-p.DeletedAt > time.Minute
		waits = waits || !p.Finished && !(p.Terminating && stuck)
	}
	switch {
	case waits:
	case c.NoNodeClaim || w.Host.Destroyed:
		c.Done = true
	case !c.terminates:
		c.terminates = true
		w.Schedule(terminationTime, func() {
			w.Logf("the instance is terminated")
			w.destroy()
		})
	}
}

func (w *World) destroy() {
	w.losePower()
	w.Host.Destroyed, w.Host.SwitchedOff = true, false
}

// mayEvict is what Holdfast's admission policies say to an eviction.
func (w *World) mayEvict(p *Pod) bool { return p.HeldBy == "" || p.Evictable }

// keepsNode reports whether Holdfast's admission policies or its finalizer keep the Node.
func (w *World) keepsNode() bool {
	j := w.Journal
	j.StepFor = w.Now - w.StepSince
	carries := slices.ContainsFunc(w.Pods, func(p *Pod) bool { return !p.Finished || p.HeldBy != "" }) ||
		slices.ContainsFunc(w.Attached, func(a evidence.Attachment) bool { return a.Held })
	return !w.Alone && (carries || j.AwaitsDetach() || w.Cloud.Owner == Karpenter && len(w.Attached) > 0)
}
