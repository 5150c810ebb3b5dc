// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"
	"maps"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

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
