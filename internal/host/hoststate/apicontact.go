// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"errors"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/manager/liveread"
)

// request runs do with liveread.Timeout, and reports whether an API server answered.
func request(ctx context.Context, do func(context.Context) error) (answered bool, err error) {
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

// Ping calls the API server, so that its silence is noticed even if nothing else is read.
func (r *Reader) Ping(ctx context.Context) {
	answered, _ := request(ctx, func(c context.Context) error {
		return r.Live.Get(c, types.NamespacedName{Name: v1alpha1.GuardConfigName}, &v1alpha1.GuardConfig{})
	})
	if answered {
		r.api.Answered()
	}
}
