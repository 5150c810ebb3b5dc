// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/chaos/draw"
)

const (
	// recoveryTimeout is how long the ledger may take to serve again. The second law allows two minutes beyond a boot.
	recoveryTimeout = 2 * time.Minute
	// glance is how long a case waits for a ledger that may stay down, and for endpoints to follow their Node.
	glance = 5 * time.Second
)

// checkRecovery checks, while the faults last, that the ledger's client is served unless there is an excuse.
func (p *runner) checkRecovery(ctx context.Context, r *row, f draw.Faults) error {
	if err := p.setWhenNotServing(ctx, r.routine.WhenNotServing); err != nil {
		return err
	}
	verdict := r.last().verdict
	kubeletSilent := f.Kubelet || f.API != 0
	if f.Unharmed() && kubeletSilent && verdict != "Lost" {
		if err := p.awaitKubeletMissed(ctx, r.host); err != nil {
			return err
		}
	}
	excuse, limit := f.Excuse(verdict, r.routine.WhenNotServing), recoveryTimeout
	if excuse != draw.NoExcuse {
		limit = glance
	}
	wait, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	switch err := p.cluster.AwaitServed(wait); {
	case err == nil:
		r.recovery = "serves"
	case wait.Err() == nil || ctx.Err() != nil:
		return err
	case excuse != draw.NoExcuse:
		r.recovery = "down: " + string(excuse)
	default:
		r.recovery = "down"
		r.fail("the ledger is still down after %s, although the settings let it come back", limit)
		campaign.Logf("%s", p.cluster.Diagnose(ctx))
	}
	return nil
}

// awaitKubeletMissed waits until Kubernetes has taken the host's pods out of their Services. Until then, an unharmed
// ledger serves without Holdfast's help.
func (p *runner) awaitKubeletMissed(ctx context.Context, host string) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	if _, err := p.cluster.AwaitNode(ctx, host, "Kubernetes to miss "+host, func(n *corev1.Node) bool { return !cluster.NodeReady(n) }); err != nil {
		return err
	}
	return await.Pause(ctx, glance)
}

func (p *runner) setWhenNotServing(ctx context.Context, setting v1alpha1.WhenNotServing) error {
	return p.cluster.PatchGuard(ctx, fmt.Sprintf(`{"spec":{"onKubeletFailure":{"whenNotServing":%q},"onIsolation":{"whenNotServing":%[1]q}}}`, setting))
}
