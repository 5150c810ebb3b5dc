// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
)

// whyForbidden returns why the host must not be switched off now, or nil.
func (r *Reconciler) whyForbidden(ctx context.Context, p *v1alpha1.FencingProfile, node *corev1.Node) (forbidden, err error) {
	one, err := inventory.ProfileOf(ctx, r.Live, node)
	switch {
	case errors.Is(err, inventory.ErrNoProfile), errors.Is(err, inventory.ErrConflicted), err == nil && one.Name != p.Name:
		return fmt.Errorf("this profile does not select host %s, or not alone", node.Name), nil
	case err != nil:
		return nil, err
	}
	var incidents v1alpha1.HostIncidentList
	if err := r.Live.List(ctx, &incidents); err != nil {
		return nil, err
	}
	for i := range incidents.Items {
		if h := &incidents.Items[i]; !h.Status.Step.Over() {
			return fmt.Errorf("incident %s of host %s is open: wait until it is over", h.Name, h.Spec.NodeName), nil
		}
	}
	var config v1alpha1.GuardConfig
	if err := r.Live.Get(ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &config); err != nil {
		return nil, err
	}
	if used, allowed := inventory.Budget(config.Spec.FenceBudget, incidents.Items, r.Clock.Now()); used >= allowed {
		return fmt.Errorf("the fence budget is used up: %d of %d", used, allowed), nil
	}
	if other, err := r.otherDrill(ctx, p); err != nil {
		return nil, err
	} else if other != "" {
		return fmt.Errorf("the drill of host %s is not over", other), nil
	}
	return r.endangersControlPlane(ctx, node)
}

// otherDrill returns the host that another profile's drill tests now.
func (r *Reconciler) otherDrill(ctx context.Context, p *v1alpha1.FencingProfile) (string, error) {
	var all v1alpha1.FencingProfileList
	if err := r.Live.List(ctx, &all); err != nil {
		return "", err
	}
	for i := range all.Items {
		if d := all.Items[i].Status.Drill; all.Items[i].Name != p.Name && d != nil && d.FinishedAt == nil {
			return d.NodeName, nil
		}
	}
	return "", nil
}

// endangersControlPlane refuses if etcd would lose its quorum without the host.
func (r *Reconciler) endangersControlPlane(ctx context.Context, node *corev1.Node) (forbidden, err error) {
	if !inventory.MayRunEtcd(node) {
		return nil, nil
	}
	var all corev1.NodeList
	if err := r.Live.List(ctx, &all); err != nil {
		return nil, err
	}
	if inventory.ControlPlaneOf(node, all.Items, func(string) bool { return false }).NeedsHost() { // no incident is open
		return errors.New("the control plane would lose its quorum without this host"), nil
	}
	return nil, nil
}
