// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/holdfast-dev/holdfast/controllers/liveread"
)

// read runs do with liveread.Timeout, and reports whether an API server answered.
func (r *Reconciler) read(ctx context.Context, do func(context.Context) error) (answered bool, err error) {
	call, done := context.WithTimeout(ctx, liveread.Timeout)
	defer done()
	err = do(call)
	return apiAnswered(err), err
}

// apiAnswered reports whether the result comes from an API server itself. A response of a proxy or load balancer does
// not count, whatever its code: its 404 does not mean that a Node is gone.
func apiAnswered(err error) bool {
	var status apierrors.APIStatus
	if err == nil {
		return true
	}
	if !errors.As(err, &status) || apierrors.IsUnexpectedServerError(err) {
		return false
	}
	code := status.Status().Code
	return code < http.StatusInternalServerError && code != http.StatusTooManyRequests
}
