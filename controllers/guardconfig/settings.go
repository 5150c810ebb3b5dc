// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// A backup tool overwrites no object, and the manager of a new cluster has created the GuardConfig before any restore. So
// the manager keeps a copy of the spec in a ConfigMap whose name no other cluster has. The GuardConfig owns it. A restore
// removes owners, so a copy without one comes from a backup.

// settingsKey is the key of the spec in such a ConfigMap.
const settingsKey = "spec.json"

var settingsLabels = client.MatchingLabels{"app.kubernetes.io/name": "holdfast", "app.kubernetes.io/component": "settings"}

// budgetUnknown reports whether the GuardConfig was created again without its earlier spec, and not edited since. A
// restored one is in its first generation even if its budget was set.
func budgetUnknown(config *v1alpha1.GuardConfig) bool {
	return config.Annotations[admission.AnnotationRecreated] != "" && config.Generation == 1 && config.Spec.FenceBudget.Count == 0
}

// syncSettings takes over the spec of the newest restored copy, deletes the restored copies, and updates the GuardConfig's
// own.
func (r *Reconciler) syncSettings(ctx context.Context, config *v1alpha1.GuardConfig) error {
	own := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{
		Namespace: r.namespace(), Name: "holdfast-settings-" + string(config.UID), Labels: settingsLabels,
		OwnerReferences: []metav1.OwnerReference{{APIVersion: v1alpha1.GroupVersion.String(), Kind: "GuardConfig", Name: config.Name, UID: config.UID}}}}
	var copies corev1.ConfigMapList
	if err := r.Direct.List(ctx, &copies, client.InNamespace(own.Namespace), settingsLabels); err != nil {
		return err
	}
	slices.SortFunc(copies.Items, func(a, b corev1.ConfigMap) int { return b.CreationTimestamp.Compare(a.CreationTimestamp.Time) })
	var stored *corev1.ConfigMap
	var failed []error
	for i := range copies.Items {
		switch c := &copies.Items[i]; {
		case c.Name == own.Name:
			stored = c
		case len(c.OwnerReferences) == 0:
			failed = append(failed, r.takeOver(ctx, config, c))
		}
	}
	if !budgetUnknown(config) {
		failed = append(failed, r.save(ctx, config, own, stored))
	}
	return errors.Join(failed...)
}

// save writes the GuardConfig's own copy. stored is nil if there is none yet.
func (r *Reconciler) save(ctx context.Context, config *v1alpha1.GuardConfig, own, stored *corev1.ConfigMap) error {
	spec, err := json.Marshal(config.Spec)
	own.Data = map[string]string{settingsKey: string(spec)}
	switch {
	case err != nil:
		return err
	case stored == nil:
		return r.Direct.Create(ctx, own)
	case stored.Data[settingsKey] == string(spec) && len(stored.OwnerReferences) > 0:
		return nil
	}
	stored.Data, stored.OwnerReferences = own.Data, own.OwnerReferences
	return r.Direct.Update(ctx, stored)
}

// takeOver gives the GuardConfig the spec of a restored copy, unless somebody has set its spec. It then deletes the copy.
func (r *Reconciler) takeOver(ctx context.Context, config *v1alpha1.GuardConfig, restored *corev1.ConfigMap) error {
	unset, err := r.unset(ctx, config)
	if err != nil {
		return err
	}
	if unset {
		changed := config.DeepCopy()
		changed.Spec = v1alpha1.GuardConfigSpec{}
		if err := json.Unmarshal([]byte(restored.Data[settingsKey]), &changed.Spec); err != nil {
			return fmt.Errorf("%s of ConfigMap %s is no spec of a GuardConfig; delete it, and apply your GuardConfig: %w", settingsKey, restored.Name, err)
		}
		if err := r.Direct.Patch(ctx, changed, client.MergeFromWithOptions(config, client.MergeFromWithOptimisticLock{})); err != nil {
			return fmt.Errorf("take over the settings in ConfigMap %s: %w", restored.Name, err)
		}
		changed.DeepCopyInto(config)
	}
	logf.FromContext(ctx).Info("Found restored settings of a GuardConfig", "configMap", restored.Name, "takenOver", unset, "spec", restored.Data[settingsKey])
	return client.IgnoreNotFound(r.Direct.Delete(ctx, restored))
}

// unset reports whether nobody has set the spec of the GuardConfig. A dry run tells the defaults.
func (r *Reconciler) unset(ctx context.Context, config *v1alpha1.GuardConfig) (bool, error) {
	if config.Generation > 1 || budgetUnknown(config) {
		return budgetUnknown(config), nil
	}
	defaults := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: config.Name}}
	err := r.Direct.Patch(ctx, defaults, client.RawPatch(types.MergePatchType, []byte(`{"spec":null}`)), client.DryRunAll)
	return err == nil && equality.Semantic.DeepEqual(defaults.Spec, config.Spec), err
}
