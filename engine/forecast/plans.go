// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"reflect"
	"slices"
	"sync"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Plans remembers the latest plans for dead hosts. The forecasts of all pods on a host rest on the same few plans, and each
// of those takes time for every pod. A plan is used again only for equal input, so none is ever stale.
type Plans struct {
	mu     sync.Mutex
	latest []rememberedPlan
}

const (
	// keptPlans are enough for two hosts, each with its three deaths and the steps that are tried for the dark.
	keptPlans = 16
	// fewestSharingPods keeps hosts that gain little from pushing out the plans of full ones.
	fewestSharingPods = 4
)

type planInput struct {
	seen   evidence.Snapshot
	policy verdict.Policy
	budget plan.Budget
}

func (in *planInput) makePlan() *plan.Decision {
	found := verdict.Decide(in.seen, in.policy)
	return &plan.Decision{Seen: in.seen, Policy: in.policy, Budget: in.budget, Found: found, Plan: plan.Make(found, in.seen, in.budget)}
}

type rememberedPlan struct {
	input *planInput
	plan  *plan.Decision
}

// planFor returns a plan that nobody may change. A nil pointer remembers nothing.
func (p *Plans) planFor(in *planInput) *plan.Decision {
	if p == nil || len(in.seen.Writers) < fewestSharingPods {
		return in.makePlan()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, known := range p.latest {
		if reflect.DeepEqual(known.input, in) {
			return known.plan
		}
	}
	made := in.makePlan()
	p.latest = slices.Insert(p.latest[:min(len(p.latest), keptPlans-1)], 0, rememberedPlan{input: in, plan: made})
	return made
}
