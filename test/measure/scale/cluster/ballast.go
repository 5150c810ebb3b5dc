// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AddAttachments stores VolumeAttachments of volumes that no app guards, numbered from first to before last, on the first half of the hosts.
func (c *Cluster) AddAttachments(ctx context.Context, first, last int) error {
	return forEach(ctx, last-first, func(ctx context.Context, i int) error {
		_, pv := volume(team(0), fmt.Sprint("disk-", first+i), attachedDriver, corev1.ReadWriteOnce)
		return c.create(ctx, controllerManager, attachment(pv, i%(c.Size.Hosts/2)))
	})
}

// AddEvents stores n Events of kubelets.
func (c *Cluster) AddEvents(ctx context.Context, n int) error {
	return forEach(ctx, n, func(ctx context.Context, i int) error {
		pod := corev1.ObjectReference{APIVersion: "v1", Kind: "Pod", Namespace: team(i % c.teams()), Name: fmt.Sprint("service-", i)}
		return c.create(ctx, "kubelet", &corev1.Event{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name}, InvolvedObject: pod,
			Type: corev1.EventTypeNormal, Reason: "Pulled", Message: "The image registry.example.com/team/service-01:v1.2.3 is already present",
			Source: corev1.EventSource{Component: "kubelet", Host: HostName(i % c.Size.Hosts)}, FirstTimestamp: metav1.Now(), LastTimestamp: metav1.Now()})
	})
}
