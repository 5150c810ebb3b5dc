// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/chaos/draw"
)

// handover is how long a standby may need to take over. It then measures a node's silence anew.
const handover = 15 * time.Second

// armLeaderLoss has the leader lost as soon as the host's next incident reaches the step. The returned function waits until that has
// happened and another manager leads.
func (p *runner) armLeaderLoss(ctx context.Context, host string, loss draw.LeaderLoss) (wait func() error, err error) {
	var earlier v1alpha1.HostIncidentList
	if err := p.cluster.Client.List(ctx, &earlier); err != nil {
		return nil, err
	}
	leader, err := p.cluster.Leader(ctx)
	if err != nil {
		return nil, err
	}
	isDue := func(h *v1alpha1.HostIncident) bool {
		isNew := !slices.ContainsFunc(earlier.Items, func(old v1alpha1.HostIncident) bool { return old.UID == h.UID })
		return isNew && loss.IsDue(h.Status.Step)
	}
	done := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(ctx, waitTimeout)
		defer cancel()
		incident, err := p.cluster.AwaitIncident(ctx, host, "the step "+string(loss.At), isDue)
		if err == nil {
			err = p.loseLeader(ctx, leader, loss.Fault)
			campaign.Logf("%s was %s when incident %s had the step %q", leader.Name, loss.Fault, incident.Name, incident.Status.Step)
		}
		done <- err
	}()
	return func() error { return <-done }, nil
}

func (p *runner) loseLeader(ctx context.Context, leader *corev1.Pod, how draw.LeaderFault) error {
	process, err := p.cluster.ProcessOf(leader, "manager")
	if err != nil {
		return err
	}
	host, err := p.cluster.Lab.Host(leader.Spec.NodeName)
	if err != nil {
		return err
	}
	awaitNext := func() error {
		_, err := p.cluster.AwaitLeader(ctx, leader.Name)
		return err
	}
	switch how {
	case draw.Killed:
		return process.Signal(unix.SIGKILL) // its next process may win the Lease again, under the same name
	case draw.Frozen:
		return errors.Join(process.Stop(ctx), awaitNext(), process.Signal(unix.SIGCONT))
	case draw.CutOff:
		return errors.Join(host.Cut(ctx, fault.API, fault.Both), awaitNext(), host.Heal(context.WithoutCancel(ctx), fault.API, fault.Both))
	}
	return fmt.Errorf("unknown fault %q of the leader", how)
}

// awaitManagers waits until all managers are ready again. It replaces one that the kubelet delays because of its many restarts.
func (p *runner) awaitManagers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	return await.Every(ctx, time.Second, "the managers to be ready", func() (bool, error) {
		var pods corev1.PodList
		err := errors.Join(p.cluster.ReplaceCrashLooping(ctx),
			p.cluster.Client.List(ctx, &pods, client.InNamespace(cluster.HoldfastNamespace), client.MatchingLabels(admission.ManagerLabels())))
		unready := func(pod corev1.Pod) bool { return pod.DeletionTimestamp != nil || !cluster.PodReady(&pod) }
		return len(pods.Items) == len(p.managers.replicas) && !slices.ContainsFunc(pods.Items, unready), err
	})
}
