// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/sweep"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// release removes the keys of an app that is deleted or in mode Observe, and then its finalizer. It goes on guarding as
// long as an incident concerns it.
func (r *Reconciler) release(ctx context.Context, s *state) error {
	name := client.ObjectKeyFromObject(&s.App)
	if !hasFinalizer(&s.App) {
		return r.unlist(ctx, name)
	}
	if concerned, err := r.hasOpenIncident(ctx, s); concerned || err != nil {
		return errors.Join(err, r.guard(ctx, s)) // the end of the incident or of the hold triggers the next reconcile
	}
	var now v1alpha1.GuardedStatefulApp
	if err := r.Live.Get(ctx, name, &now); err != nil {
		return client.IgnoreNotFound(err)
	}
	if now.ResourceVersion != s.App.ResourceVersion { // it may be in another mode again
		return apierrors.NewConflict(v1alpha1.GroupVersion.WithResource("guardedstatefulapps").GroupResource(), name.Name, errors.New("the cache does not show its last change yet"))
	}
	if err := r.removeEntries(ctx, name); err != nil {
		return err
	}
	if err := (sweep.Sweeper{Client: r.Client, Live: r.Live}).TakeBack(ctx, &s.App, s.AllPods(), s.volumes()); err != nil {
		return err
	}
	base := now.DeepCopy()
	controllerutil.RemoveFinalizer(&now, v1alpha1.FinalizerApp)
	if err := r.Client.Patch(ctx, &now, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); client.IgnoreNotFound(err) != nil {
		return err
	}
	trim.ForCache(&now)
	s.App = now
	return nil
}

// hasOpenIncident reports whether a pod of the app is held, or a pod or held volume is on the host of an open incident.
// It reads from the API server, because the cache may not show a new hold yet.
func (r *Reconciler) hasOpenIncident(ctx context.Context, s *state) (bool, error) {
	mine, namespaces := map[types.UID]bool{}, map[string]bool{s.App.Namespace: true}
	for _, p := range s.AllPods() {
		mine[p.UID], namespaces[p.Namespace] = true, true
	}
	var pods []corev1.Pod
	for namespace := range namespaces {
		var list corev1.PodList
		if err := r.Live.List(ctx, &list, client.InNamespace(namespace), client.HasLabels{v1alpha1.LabelApp}); err != nil {
			return false, err
		}
		pods = append(pods, list.Items...)
	}
	incidents, err := history.List(ctx, r.Live)
	if err != nil {
		return false, err
	}
	ofApp := func(v v1alpha1.HeldVolume) bool { return slices.Contains(s.Guarded.ClaimKeys(), v.Claim) }
	on := map[string]bool{}
	for _, p := range pods {
		if !mine[p.UID] && (p.Namespace != s.App.Namespace || p.Labels[v1alpha1.LabelApp] != s.App.Name) {
			continue
		}
		if p.Labels[v1alpha1.LabelHold] != "" {
			return true, nil
		}
		on[p.Spec.NodeName] = true
	}
	for _, h := range incidents {
		if !h.InForce() {
			continue
		}
		if on[h.Spec.NodeName] || slices.ContainsFunc(h.Status.HeldVolumes, ofApp) {
			return true, nil
		}
		for _, p := range h.Status.Pods {
			if p.Namespace == s.App.Namespace && p.App == s.App.Name && p.ReleasedAt == nil {
				return true, nil
			}
		}
	}
	return false, nil
}
