// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"sync/atomic"

	appsv1 "k8s.io/api/apps/v1"
	certificatesv1 "k8s.io/api/certificates/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// cacheReadiness is a readiness check: a replica is ready once its caches are filled. It implements manager.Runnable.
type cacheReadiness struct {
	cache  cache.Cache
	synced atomic.Bool
}

// cachedKinds returns all kinds that the leader watches or reads from its cache.
func cachedKinds() []client.Object {
	replicaSet := &metav1.PartialObjectMetadata{}
	replicaSet.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
	return []client.Object{
		&corev1.Namespace{}, &corev1.Node{}, &corev1.Pod{}, &corev1.Service{}, &corev1.PersistentVolume{}, &corev1.PersistentVolumeClaim{},
		&appsv1.Deployment{}, &appsv1.StatefulSet{}, replicaSet, &policyv1.PodDisruptionBudget{},
		&storagev1.CSIDriver{}, &storagev1.VolumeAttachment{}, &coordinationv1.Lease{}, &certificatesv1.CertificateSigningRequest{},
		&v1alpha1.GuardConfig{}, &v1alpha1.GuardedStatefulApp{}, &v1alpha1.FencingProfile{},
		&v1alpha1.HostIncident{}, &v1alpha1.HostAttestation{}, &v1alpha1.HostRemediation{},
	}
}

// setupReadiness adds the readiness checks. It also starts all informers, so that a new leader need not wait for them. The
// controllers' own warm-up would fill queues that a standby never drains.
func setupReadiness(ctx context.Context, mgr ctrl.Manager) error {
	w := &cacheReadiness{cache: mgr.GetCache()}
	for _, kind := range cachedKinds() {
		if _, err := w.cache.GetInformer(ctx, kind); err != nil {
			return fmt.Errorf("watch %T: %w", kind, err)
		}
	}
	pass := &firstPass{elected: mgr.Elected(), done: map[string]bool{}}
	return errors.Join(mgr.Add(w), mgr.AddReadyzCheck("readyz", w.check), mgr.AddReadyzCheck("first-pass", pass.check))
}

// NeedLeaderElection implements manager.LeaderElectionRunnable: standbys fill their caches too.
func (w *cacheReadiness) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable.
func (w *cacheReadiness) Start(ctx context.Context) error {
	w.synced.Store(w.cache.WaitForCacheSync(ctx))
	debug.FreeOSMemory() // the first lists needed much more memory than the trimmed cache
	<-ctx.Done()
	return nil
}

func (w *cacheReadiness) check(*http.Request) error {
	if !w.synced.Load() {
		return errors.New("the caches are not filled yet")
	}
	return nil
}
