// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/probes"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// annotationHeard lists, in the Lease heard-from-HOST, which sources have answered the manager on that host: see
// docs/concepts/overview.md#when-silence-counts.
const annotationHeard = "guard.holdfast.dev/heard"

// setupProber configures and starts the prober, on standbys too, and keeps records of the answers in a Lease.
func setupProber(mgr ctrl.Manager, o options, direct client.Client, clock *monotonic.Clock, leases *observation.Leases, prober *observation.Prober) error {
	prober.Leases, prober.Elected, prober.OwnHost = leases, mgr.Elected(), o.host
	prober.StandbyTargets = probes.StandbyTargets(mgr.GetClient(), clock)
	prober.ListKubelets = func(ctx context.Context) ([]observation.Kubelet, error) {
		var nodes corev1.NodeList
		if err := mgr.GetClient().List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
			return nil, err
		}
		out := make([]observation.Kubelet, 0, len(nodes.Items))
		for i := range nodes.Items {
			out = append(out, observation.KubeletOf(&nodes.Items[i]))
		}
		return out, nil
	}
	if o.host != "" { // outside the cluster, no other manager shares this one's view
		store := leaseStore{direct, types.NamespacedName{Namespace: o.namespace, Name: observation.RecordsLeasePrefix + o.host}}
		prober.Records = observation.NewRecords(clock, leases, prober)
		prober.Records.Load, prober.Records.Save, prober.Records.Log = store.load, store.save, ctrl.Log.WithName("records")
		if err := mgr.Add(prober.Records); err != nil {
			return err
		}
	}
	return mgr.Add(prober)
}

// leaseStore stores a text in an annotation of a Lease. The managers may write Leases in their own namespace.
type leaseStore struct {
	client.Client
	name types.NamespacedName
}

func (s leaseStore) load(ctx context.Context) (observation.StoredRecords, error) {
	var lease coordinationv1.Lease
	err := s.Get(ctx, s.name, &lease)
	return observation.StoredRecords{Text: lease.Annotations[annotationHeard], Since: lease.CreationTimestamp.Time}, client.IgnoreNotFound(err)
}

func (s leaseStore) save(ctx context.Context, text string) error {
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": map[string]string{annotationHeard: text}}})
	if err != nil {
		return err
	}
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: s.name.Namespace, Name: s.name.Name}}
	if err = s.Patch(ctx, lease, client.RawPatch(types.MergePatchType, patch)); !apierrors.IsNotFound(err) {
		return err
	}
	lease.Annotations = map[string]string{annotationHeard: text}
	return s.Create(ctx, lease)
}
