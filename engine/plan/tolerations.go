// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"
	"time"
)

// This file keeps Holdfast's taints from evicting the pods that are better off where they are.

// beforeEviction refuses a step of a fence while a pod cannot be given its tolerations.
var beforeEviction = checks[*Facts]{
	// The API server refuses to let a pod tolerate Holdfast's taints. That pod would then be replaced sooner than Kubernetes
	// replaces it, and its replacement would write beside it.
	//
	// What ends it: The write succeeds, or Kubernetes' own eviction is due, about six minutes after the node fell silent. See
	// docs/guides/policy-engines.md.
	{name: CheckPodNotKept, when: func(f *Facts) bool { return f.EvictionLeft() > 0 }},
}

// EvictionLeft returns for how much longer Kubernetes alone leaves the pods on the host.
func (f *Facts) EvictionLeft() time.Duration {
	return KeptByKubernetes - max(f.seen.Journal.OpenFor, f.seen.Journal.Age)
}

// keepPodsBefore adds the tolerations that a step of a fence needs, and reports whether that step may follow.
func (p *planner) keepPodsBefore(step Action) (done bool) {
	var keeps []Action
	if step.Detach && !p.seen.Node.FencedTaint {
		for _, pod := range p.seen.UncutPods {
			keeps = append(keeps, Action{Kind: KeepUncutPod, Target: pod})
		}
	}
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

// mayYetSucceed reports whether the API server has not refused a write so far.
func (f *Facts) mayYetSucceed(a Action) bool {
	write, _ := f.seen.WriteOf(a.Key())
	return write.Message == "" || f.seen.PassingConflict(write)
}
