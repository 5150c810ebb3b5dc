// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

// state is what one reconcile has read.
type state struct {
	config     v1alpha1.GuardConfig
	capability capability
	proven     bool // the policies were proven recently, in the installed version
	installed  admission.Installed
	proof      *admission.Proof
	err        error
}

func (s *state) effective() bool {
	return s.proven || (s.err == nil && s.proof != nil && s.proof.Complete())
}

// gather reads the GuardConfig, creates it if it is missing, and gives it the settings of a restored backup.
func (r *Reconciler) gather(ctx context.Context) (*state, error) {
	s := &state{}
	name := types.NamespacedName{Name: v1alpha1.GuardConfigName}
	err := r.Direct.Get(ctx, name, &s.config)
	if apierrors.IsNotFound(err) {
		if err := r.createConfig(ctx); err != nil {
			return nil, err
		}
		err = r.Direct.Get(ctx, name, &s.config)
	}
	if err != nil {
		return nil, err
	}
	if err := r.syncSettings(ctx, &s.config); err != nil {
		logf.FromContext(ctx).Error(err, "Cannot read or write the copy of the GuardConfig for backups, retrying")
	}
	r.lastSpec = s.config.Spec.DeepCopy()
	st := s.config.Status
	s.capability = r.gatherCapability(ctx, st)
	// A new leader proves the policies again, because they may have changed while no manager led.
	s.proven = meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionPoliciesEffective) && st.Leader == r.Self &&
		st.PoliciesProvenAt != nil && r.Clock.Since(st.PoliciesProvenAt.Time) < proveEvery && st.PolicyVersion == admission.Current().String() &&
		slices.Equal(r.accounts, providerAccounts(s.config.Spec)) && r.capable == s.capability.capabilities()
	return s, nil
}

// createConfig creates the GuardConfig. A deleted one is restored with its last spec, so that deleting it does not
// loosen its limits. If this leader never read it and the cluster has guarded apps, its spec is unknown: the new one
// has a fence budget of 0, so no host is switched off.
func (r *Reconciler) createConfig(ctx context.Context) error {
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	if r.lastSpec != nil {
		config.Spec = *r.lastSpec.DeepCopy()
	} else {
		used, err := r.inUse(ctx)
		if err != nil {
			return err
		}
		if used {
			config.Annotations = map[string]string{admission.AnnotationRecreated: "budget 0"}
			config.Spec.FenceBudget = v1alpha1.FenceBudget{Count: 0, WindowSeconds: 3600}
		}
	}
	err := r.Direct.Create(ctx, config)
	if apierrors.IsAlreadyExists(err) {
		return nil
	}
	return err
}

// inUse reports whether any app was ever accepted or any incident opened. In that case a GuardConfig has existed.
func (r *Reconciler) inUse(ctx context.Context) (bool, error) {
	apps, err := trim.ListApps(ctx, r.Direct)
	if err != nil {
		return false, err
	}
	for i := range apps.Items {
		if controllerutil.ContainsFinalizer(&apps.Items[i], v1alpha1.FinalizerApp) {
			return true, nil
		}
	}
	var incidents v1alpha1.HostIncidentList
	if err := r.Direct.List(ctx, &incidents); err != nil {
		return false, err
	}
	return len(incidents.Items) > 0, nil
}
