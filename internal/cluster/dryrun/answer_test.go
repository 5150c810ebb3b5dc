// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package dryrun

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// The refusals are tested with a real API server, in test/integration/refusals.
func TestPassingFaultsAreNoRefusals(t *testing.T) {
	for _, err := range []error{
		context.DeadlineExceeded,
		apierrors.NewTimeoutError("request did not complete", 0),
		apierrors.NewInternalError(errors.New("etcdserver: leader changed")),
		apierrors.NewTooManyRequests("try again", 1),
		apierrors.NewUnauthorized("the token has expired"),
		apierrors.NewConflict(corev1.Resource("nodes"), "a", errors.New("modified")),
		apierrors.NewForbidden(corev1.Resource("nodes"), "a", errors.New("not yet ready to handle request")),
		apierrors.NewBadRequest(`admission webhook "old.example.org" does not support dry run`),
	} {
		if got := classify(err); got.refusal != nil || !got.unclear {
			t.Errorf("%v: %+v", err, got)
		}
	}
}
