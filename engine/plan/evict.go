// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// evictForOperator makes a held pod terminating when Kubernetes would have, if Holdfast does not keep its traffic. Some
// operators fail over only then. The pod stays held. Its last status must show a running container: Kubernetes takes a
// terminating pod without one for ended, and detaches its volumes by force.
func (p *planner) evictForOperator() {
	if !p.seen.Journal.Open() || !p.seen.Listed || p.found.Class == verdict.Healthy || p.out.LastAction().Kind.Irreversible() || p.out.ClosesIncident() {
		return
	}
	due := slices.DeleteFunc(p.seen.Unreleased(), func(w evidence.Writer) bool {
		own := p.policy.Of(w.App)
		keepsTraffic := own.Enforced() && own.KeepTraffic
		if own.Paused || keepsTraffic {
			return true
		}
		return !w.OfOperator || !w.EvictionDue || !w.Running || !w.Held || w.Terminating
	})
	p.wantsEach(EvictPod, due)
	if next, found := nextOf(&p.seen, EvictPod, due); found {
		p.add(Action{Kind: EvictPod, Target: next.UID,
			Why: OperatorWaits})
	}
}

// evictByTaint does for a guarded pod what the admission policies keep Kubernetes from doing: it deletes the pod gracefully when
// its toleration of somebody else's NoExecute taint has run out. The kubelet must work, because only it can end the pod.
func (p *planner) evictByTaint() {
	// An incident that only waits to end the hold of another pod is no reason to wait.
	if p.out.leavesOpen(p.seen.Journal) {
		return
	}
	var due []evidence.Writer
	for _, w := range p.seen.Writers {
		switch in := w.Expulsion.In; {
		case w.Expulsion.Taint == "" || w.Terminating || w.HeldBy != "" || p.policy.Of(w.App).Paused:
		case in > 0 || !p.kubeletEndsPods():
			p.lookWithin(max(in, nextSuspect))
		default:
			due = append(due, w)
		}
	}
	p.wantsEach(EvictPod, due)
	if next, found := nextOf(&p.seen, EvictPod, due); found {
		p.add(Action{Kind: EvictPod, Target: next.UID, Why: TaintNotTolerated})
		p.lookWithin(nextSuspect) // a refused eviction changes nothing that would wake the manager for the next pod
	}
}

// staysNotReady reports whether the kubelet of a host that was only held is back, and has called its Node not Ready for as long
// as a pod tolerates that. The incident then ends, so that the pod can leave.
func (f *Facts) staysNotReady() bool {
	j := f.seen.Journal
	return len(j.Attempts) == 0 && !j.ProofRecorded && !f.seen.Node.FencedTaint && f.kubeletEndsPods() &&
		slices.ContainsFunc(f.seen.Writers, func(w evidence.Writer) bool { return w.Expulsion.Over() })
}

// kubeletEndsPods reports whether this observer has seen the kubelet work, whether or not it calls its Node Ready.
func (f *Facts) kubeletEndsPods() bool {
	well := f.found.Class == verdict.Healthy || f.found.Class == verdict.AppDown
	reported := f.seen.Node.Ready == evidence.ReadyTrue || f.seen.Node.Ready == evidence.ReadyFalse
	return well && f.seen.Node.Read && reported && f.seen.Lease.Read && f.seen.Lease.Moved && !f.LeaseLate()
}
