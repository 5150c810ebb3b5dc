// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"context"
	"strings"

	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
)

// gatherDetaching checks the methods that detach volumes. They are the same for all hosts. Whether an app's volumes are
// covered is for that app's status to say.
func (r *Reconciler) gatherDetaching(ctx context.Context, s *state) error {
	for _, l := range s.profile.Spec.Levels {
		for _, m := range l.Methods {
			if m.Detach == nil {
				continue
			}
			h, err := r.checkDetaching(ctx, s.profile.Spec.MinimumProof, fenceprofile.DetachDrivers(m.Detach))
			if err != nil {
				return err
			}
			h.Method = m.Name
			s.detaching = append(s.detaching, h)
		}
	}
	return nil
}

// checkDetaching finds a method ready if it can detach the volumes of one of its drivers. The message names the others.
func (r *Reconciler) checkDetaching(ctx context.Context, accepts v1alpha1.MinimumProof, drivers []string) (v1alpha1.HostReadiness, error) {
	h := v1alpha1.HostReadiness{Ready: "False"}
	if accepts != v1alpha1.MinimumProofDetached {
		h.Reason, h.Message = v1alpha1.ReasonProofNotAccepted, "the profile does not accept a detach as proof: set its spec.minimumProof to Detached"
		return h, nil
	}
	var problems []string
	for _, name := range drivers {
		var driver storagev1.CSIDriver
		switch err := r.Client.Get(ctx, client.ObjectKey{Name: name}, &driver); {
		case apierrors.IsNotFound(err):
			h.Reason = v1alpha1.ReasonDriverMissing
			problems = append(problems, "the cluster has no CSIDriver "+name+": install it, or correct detach.drivers by kubectl get csidrivers")
		case err != nil:
			return h, err
		case !ptr.Deref(driver.Spec.AttachRequired, true):
			h.Reason = v1alpha1.ReasonDriverNotAttaching
			problems = append(problems, "CSIDriver "+name+" has attachRequired false, so there is nothing to detach: remove it from detach.drivers, and use a fence device for its volumes")
		}
	}
	h.Message = strings.Join(problems, "; ")
	if len(problems) < len(drivers) {
		h.Ready, h.Reason = "True", v1alpha1.ReasonDetachReady
	}
	return h, nil
}

// rankOf returns the place of a method in the order in which they are tried.
func (s *state) rankOf(method string) (rank int) {
	for _, l := range s.profile.Spec.Levels {
		for _, m := range l.Methods {
			if m.Name == method {
				return rank
			}
			rank++
		}
	}
	return rank
}
