// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"encoding/json"
	"errors"
	"hash/maphash"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// The cache has only a trimmed copy of an app that is large; see [trim.IsTrimmed]. This file has what such an app needs to be
// guarded like any other.

// selections has a selection for each app whose selector the cache lacks, by key.
type selections struct{ sync.Map }

// selection is what a selector has made of the pods of its namespace. A selector is immutable, so the result counts until a pod
// comes, goes or changes its labels.
type selection struct {
	app  types.UID
	pods uint64
	// members has only the UIDs of the selected pods.
	members []v1alpha1.Member
	invalid error
}

// gatherSelection returns the members by which [guardedapp.Resolve] finds the pods of an app without its selector, and notes
// an error of the selector.
func (r *Reconciler) gatherSelection(ctx context.Context, s *state) ([]v1alpha1.Member, error) {
	if !trim.LacksSelector(&s.App) {
		s.invalidSelector = selectors.Check(s.App.Spec.PodSelector)
		return s.App.Status.Members, nil
	}
	var pods corev1.PodList
	if err := r.Client.List(ctx, &pods, client.InNamespace(s.App.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return nil, err
	}
	now := selection{app: s.App.UID, pods: hashOfLabels(pods.Items)}
	entry, _ := r.selections.Load(appstate.Key(&s.App))
	if known, _ := entry.(selection); known.app == now.app && (known.pods == now.pods || known.invalid != nil) {
		s.invalidSelector = known.invalid
		return known.members, nil
	}
	whole, err := r.readWhole(ctx, &s.App)
	if err != nil {
		logf.FromContext(ctx).Error(err, "Cannot read the app's podSelector; its pods are those of its status")
		return s.App.Status.Members, nil
	}
	now.invalid = selectors.Check(whole.Spec.PodSelector)
	for i := range pods.Items {
		if p := &pods.Items[i]; now.invalid == nil && selectors.Selects(whole.Spec.PodSelector, p.Labels) {
			now.members = append(now.members, v1alpha1.Member{PodUID: string(p.UID)})
		}
	}
	r.selections.Store(appstate.Key(&s.App), now)
	s.invalidSelector = now.invalid
	return now.members, nil
}

var labelsSeed = maphash.MakeSeed()

// hashOfLabels does not depend on the order of the pods or of their labels.
func hashOfLabels(pods []corev1.Pod) (sum uint64) {
	for i := range pods {
		uid := string(pods[i].UID)
		sum += maphash.String(labelsSeed, uid)
		for key, value := range pods[i].Labels {
			sum += maphash.Comparable(labelsSeed, [3]string{uid, key, value})
		}
	}
	return sum
}

// readWhole reads an app from the API server.
func (r *Reconciler) readWhole(ctx context.Context, app *v1alpha1.GuardedStatefulApp) (*v1alpha1.GuardedStatefulApp, error) {
	whole := &v1alpha1.GuardedStatefulApp{}
	if err := r.Live.Get(ctx, client.ObjectKeyFromObject(app), whole); err != nil {
		return nil, err
	}
	if whole.UID != app.UID {
		return nil, errors.New("another app has taken its name")
	}
	return whole, nil
}

// addFinalizer patches only the finalizers, which a trimmed app has to read first.
func (r *Reconciler) addFinalizer(ctx context.Context, s *state) error {
	if hasFinalizer(&s.App) {
		return nil
	}
	base := s.App.DeepCopy()
	if trim.IsTrimmed(base) {
		whole, err := r.readWhole(ctx, base)
		if err != nil {
			return err
		}
		base.Finalizers = whole.Finalizers // if they are newer than base, the lock fails
	}
	app := base.DeepCopy()
	controllerutil.AddFinalizer(app, v1alpha1.FinalizerApp)
	if err := r.Client.Patch(ctx, app, client.MergeFromWithOptions(base, client.MergeFromWithOptimisticLock{})); err != nil {
		return err
	}
	trim.ForCache(app)
	s.App = *app
	return nil
}

// sendStatus replaces the status, unless the app has changed since it was read. It sends nothing else of a trimmed app.
func (r *Reconciler) sendStatus(ctx context.Context, app *v1alpha1.GuardedStatefulApp) error {
	if !trim.IsTrimmed(app) {
		return r.Client.Status().Update(ctx, app)
	}
	patch, err := json.Marshal([]map[string]any{
		{"op": "replace", "path": "/metadata/resourceVersion", "value": app.ResourceVersion},
		{"op": "add", "path": "/status", "value": app.Status},
	})
	if err != nil {
		return err
	}
	written := app.DeepCopy()
	if err := r.Client.Status().Patch(ctx, written, client.RawPatch(types.JSONPatchType, patch)); err != nil {
		return err
	}
	app.ResourceVersion, app.Status = written.ResourceVersion, written.Status
	return nil
}

// sizeFindings returns the limits that the app exceeds.
func (s *state) sizeFindings() (out []v1alpha1.Finding) {
	for _, excess := range trim.ExcessesOf(&s.App) {
		out = append(out, v1alpha1.Finding{Reason: v1alpha1.ReasonTooLarge, Message: excess})
	}
	return out
}
