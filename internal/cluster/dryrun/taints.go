// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package dryrun

import (
	"context"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

const (
	// sampledNodes is how many Nodes stand for all in one check. The next check takes others.
	sampledNodes = 10
	// taintWithin is how long a new app waits for the answer about one Node.
	taintWithin = 6 * time.Second
)

// taintCheck is the last answer to whether any Node accepts Holdfast's taint. All new apps share it.
type taintCheck struct {
	sync.Mutex
	validUntil evidence.Instant
	checks     int
	// accepting is the last Node that has accepted the taint.
	accepting string
	last      answer
}

// TaintRefusedEverywhere returns a refusal if the Nodes definitely refuse the taint without which no pod is released. known is false
// if none accepts it and some give no definite answer. It may wait for the API server.
func (t *Tester) TaintRefusedEverywhere(ctx context.Context) (refusal *forecast.Refusal, known bool) {
	if t == nil {
		return nil, true
	}
	check := &t.taints
	check.Lock()
	defer check.Unlock()
	if t.clock.Instant() >= check.validUntil {
		sample := t.sampleNodes(ctx)
		first := min(1, len(sample)) // in most clusters, one is enough
		answers := t.tryTaints(ctx, sample[:first])
		if !slices.ContainsFunc(answers, answer.accepts) {
			answers = append(answers, t.tryTaints(ctx, sample[first:])...)
		}
		validFor := retryAfter
		switch i := slices.IndexFunc(answers, answer.accepts); {
		case i >= 0:
			check.accepting, check.last, validFor = sample[i], answer{}, settleTime
		case len(answers) == 0, slices.ContainsFunc(answers, answer.mayPass):
			check.last = answer{unclear: true}
		default:
			check.last = answers[0]
			check.last.log(ctx, target{name: sample[0]})
		}
		check.checks, check.validUntil = check.checks+1, t.clock.Instant()+evidence.Instant(validFor)
	}
	return check.last.refusal, !check.last.unclear
}

func (a answer) accepts() bool { return a.refusal == nil && a.err == nil && !a.unclear }

// mayPass reports whether a write has failed for another reason than that somebody does not want it.
func (a answer) mayPass() bool { return a.refusal == nil || a.refusal.Cause == forecast.WebhookFails }

// sampleNodes returns the Node that has last accepted the taint, and others that are spread over all names, and so over node pools.
func (t *Tester) sampleNodes(ctx context.Context) (sample []string) {
	var list corev1.NodeList
	if t.cache.List(ctx, &list, client.UnsafeDisableDeepCopy) != nil {
		return nil
	}
	var others []string
	for i := range list.Items {
		if name := list.Items[i].Name; name == t.taints.accepting {
			sample = append(sample, name)
		} else {
			others = append(others, name)
		}
	}
	slices.Sort(others)
	for i, wanted := 0, min(len(others), sampledNodes-len(sample)); i < wanted; i++ {
		sample = append(sample, others[(t.taints.checks+i*len(others)/wanted)%len(others)])
	}
	return sample
}

func (t *Tester) tryTaints(ctx context.Context, hosts []string) []answer {
	answers := slices.Repeat([]answer{{unclear: true}}, len(hosts))
	workqueue.ParallelizeUntil(ctx, len(hosts), len(hosts), func(i int) {
		answers[i] = t.try(ctx, target{write: forecast.TaintFenced, name: hosts[i]}, taintWithin)
	})
	return answers
}
