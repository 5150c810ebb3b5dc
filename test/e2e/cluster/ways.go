// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"fmt"

	"golang.org/x/sys/unix"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Impersonate returns a client with the identity of another user.
func (s *Cluster) Impersonate(user string, groups ...string) (client.Client, error) {
	config := rest.CopyConfig(s.config)
	config.Impersonate = rest.ImpersonationConfig{UserName: user, Groups: append([]string{"system:authenticated"}, groups...)}
	return client.New(config, client.Options{Scheme: s.Client.Scheme()})
}

// AwaitAnyGone waits until one of the pods is gone or being deleted, and returns its name.
func (s *Cluster) AwaitAnyGone(ctx context.Context, pods ...*corev1.Pod) (string, error) {
	gone := ""
	err := watchUntil(ctx, s.Client, &corev1.PodList{}, []client.ListOption{client.InNamespace(Namespace)}, func(now map[string]*corev1.Pod) bool {
		for _, p := range pods {
			is, ok := now[client.ObjectKeyFromObject(p).String()]
			if !ok || is.UID != p.UID || is.DeletionTimestamp != nil {
				gone = p.Name
			}
		}
		return gone != ""
	})
	return gone, err
}

// KillHoldfast kills every process of Holdfast with SIGKILL and prevents new ones until Scale. It returns once every
// pod of Holdfast is gone.
func (s *Cluster) KillHoldfast(ctx context.Context) error {
	var pods corev1.PodList
	if err := s.Client.List(ctx, &pods, client.InNamespace(HoldfastNamespace), managers); err != nil {
		return err
	}
	for _, p := range pods.Items {
		if p.Status.Phase != corev1.PodRunning {
			continue
		}
		id, err := s.ProcessOf(&p, "manager")
		if err != nil {
			return err
		}
		if err := id.Signal(unix.SIGKILL); err != nil {
			return err
		}
	}
	deployment := &appsv1.Deployment{}
	deployment.Namespace, deployment.Name = HoldfastNamespace, "holdfast-manager"
	if err := s.Client.Patch(ctx, deployment, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":0}}`))); err != nil {
		return err
	}
	return s.Scale(ctx, 0)
}

// removeOtherApps removes the workloads that an earlier run left on this lab, with their GuardedStatefulApps. The
// ledger stays.
func (s *Cluster) removeOtherApps(ctx context.Context) error {
	for _, kinds := range []string{"gsa", "statefulsets,deployments"} {
		if _, err := s.Kubectl(ctx, "delete", "-n", Namespace, kinds, "--field-selector=metadata.name!="+LedgerName, "--wait=true", "--timeout=60s"); err != nil {
			return fmt.Errorf("removing apps of an earlier run: %w", err)
		}
	}
	return nil
}
