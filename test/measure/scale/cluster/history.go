// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// AddHistory stores n copies of an incident, numbered from first, and ten for each of some Nodes that no longer exist. Only the
// manager's identity may do that, so no manager should run meanwhile.
func (c *Cluster) AddHistory(ctx context.Context, like *v1alpha1.HostIncident, first, n int) error {
	manager, err := c.ClientAs(managerUser, managerGroups...)
	if err != nil {
		return err
	}
	return forEach(ctx, n, func(ctx context.Context, i int) error {
		h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("past-", first+i), Labels: maps.Clone(like.Labels)}, Spec: *like.Spec.DeepCopy()}
		h.Spec.NodeName, h.Spec.BootID = fmt.Sprint("former-", (first+i)/10), uuid(6, first+i)
		if err := manager.Create(ctx, h); err != nil {
			return err
		}
		h.Status = *like.Status.DeepCopy()
		return manager.Status().Update(ctx, h)
	})
}

// CostOfAttachment returns the API server's CPU time for the dry run of a new VolumeAttachment that no app guards.
func (c *Cluster) CostOfAttachment(ctx context.Context) (time.Duration, error) {
	const tries = 1000
	before, err := c.serverCPU(ctx)
	_, pv := volume(team(0), "unguarded", attachedDriver, corev1.ReadWriteOnce)
	for i := 0; i < tries && err == nil; i++ {
		err = c.detacher.Create(ctx, attachment(pv, 0), client.DryRunAll)
	}
	if err != nil {
		return 0, err
	}
	after, err := c.serverCPU(ctx)
	return (after - before) / tries, err
}

func (c *Cluster) serverCPU(ctx context.Context) (time.Duration, error) {
	server, err := discovery.NewDiscoveryClientForConfig(c.env.Config)
	if err != nil {
		return 0, err
	}
	text, err := server.RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "\nprocess_cpu_seconds_total ")
	seconds, _, _ := strings.Cut(rest, "\n")
	return time.ParseDuration(seconds + "s")
}
