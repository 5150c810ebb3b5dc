// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file keeps Holdfast's taints from evicting the pods that are better off where they are.

// beforeEviction refuses a step of a fence while a pod cannot be given its tolerations.
var beforeEviction = checks[*Facts]{
	// The API server refuses to let a pod tolerate Holdfast's taints. That pod would then be replaced sooner than Kubernetes
	// replaces it, and its replacement would write beside it, or start on an empty directory.
	//
	// What ends it: The write succeeds, or Kubernetes' own eviction is due, about six minutes after the node fell silent. See
	// docs/guides/policy-engines.md.
	{name: CheckPodNotKept, when: func(f *Facts) bool { return f.EvictionLeft() > 0 }},
}

// byFiles refuses to release a pod whose files are on the host.
var byFiles = checks[writerFacts]{
	// The pod has a claim on a `hostPath` volume without a `nodeAffinity`, so it would start on other files elsewhere.
	//
	// What ends it: The node boots and starts the pod, its machine is gone, or a person attests its loss. See
	// docs/concepts/fencing.md#pods-on-hostpath-volumes.
	{name: CheckFilesOnNode, when: func(f writerFacts) bool {
		return f.seen.StaysBound(f.writer)
	}, next: nextHeld, obstacleOf: func(f writerFacts) ObstacleKind { return onlyIf(f.ProvenHostMayRun(), BoundPodAwaitsBoot) }},
}

func (f *Facts) staysBound(w evidence.Writer) bool {
	return w.LooseClaim != "" && byFiles.ask(f.ofWriter(w)) != nil
}

// LostWithHost reports whether the pod counts as down because its host does. A fence by the storage spares a bound pod, so a
// kubelet that is back says whether that pod is ready.
func (f *Facts) LostWithHost(w evidence.Writer) bool {
	spared := f.ProvenHostMayRun() && f.seen.StaysBound(w)
	return f.found.Class == verdict.Lost && (!spared || !f.KubeletHealthy())
}

// EvictionLeft returns for how much longer Kubernetes alone leaves the pods on the host.
func (f *Facts) EvictionLeft() time.Duration {
	return KeptByKubernetes - max(f.seen.Journal.OpenFor, f.seen.Journal.Age)
}

// keepPodsBefore adds the tolerations that a step of a fence needs, and reports whether that step may follow.
func (p *planner) keepPodsBefore(step Action) (done bool) {
	keeps := p.tolerationsBefore(step)
	p.out.Actions = append(p.out.Actions, keeps...)
	if len(keeps) == 0 || slices.ContainsFunc(keeps, p.mayYetSucceed) {
		return len(keeps) == 0
	}
	no := beforeEviction.ask(p.Facts)
	if no != nil {
		p.refuse(IntentFence, no)
	}
	return no == nil
}

// tolerationsBefore has at most one action for each pod.
func (f *Facts) tolerationsBefore(step Action) (keeps []Action) {
	if step.Kind != Reboot && f.taintWouldMoveBoundPods() {
		for _, pod := range f.seen.BoundPods {
			if !pod.OutlastsFence || !pod.OutlastsNotReady {
				keeps = append(keeps, Action{Kind: KeepBoundPod, Target: pod.Name, Why: TaintFollows})
			}
		}
	}
	if step.Detach && !f.seen.Node.FencedTaint {
		for _, pod := range f.seen.UncutPods {
			if !slices.ContainsFunc(keeps, func(a Action) bool { return a.Target == pod }) {
				keeps = append(keeps, Action{Kind: KeepUncutPod, Target: pod})
			}
		}
	}
	return keeps
}

func (f *Facts) taintWouldMoveBoundPods() bool {
	return !f.seen.Node.FencedTaint && !f.found.ProofRefuted && !f.seen.GivenUp()
}

// planBoundPods keeps Kubernetes from evicting a bound pod, which a later fence would then have deleted. Once the host is given up,
// it lets the unguarded ones go. These actions come first, because an irreversible action must be the last one of a plan.
func (p *planner) planBoundPods() {
	inForce := p.seen.Journal.Open() && p.policy.Any(verdict.Settings.Enforced)
	if !inForce || p.out.ClosesIncident() || len(p.out.Only(KeepBoundPod)) > 0 {
		return
	}
	unheard := p.seen.Node.Ready == evidence.ReadyUnknown && p.taintWouldMoveBoundPods()
	lost := p.seen.Node.OutOfService && p.seen.SameBoot() && p.seen.GivenUp()
	var steps []Action
	for _, pod := range p.seen.BoundPods {
		switch {
		case unheard && !pod.OutlastsNotReady:
			steps = append(steps, Action{Kind: KeepBoundPod, Target: pod.Name})
		case lost && pod.KeptByHoldfast:
			steps = append(steps, Action{Kind: FreeBoundPod, Target: pod.Name})
		}
	}
	p.out.Actions = append(steps, p.out.Actions...)
}

// mayYetSucceed reports whether the API server has not refused a write so far.
func (f *Facts) mayYetSucceed(a Action) bool {
	write, _ := f.seen.WriteOf(a.Key())
	return write.Message == "" || f.seen.PassingConflict(write)
}
