// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package webhooks_test

import (
	"context"
	"errors"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun/webhooks"
)

func TestReadOnAServerWithoutMutatingPolicies(t *testing.T) {
	for says, c := range map[string]struct {
		answer error
		fails  bool
	}{
		"it has never had the kind": {&meta.NoKindMatchError{}, false},
		"it has stepped back":       {apierrors.NewNotFound(schema.GroupResource{}, ""), false},
		"it does not answer":        {errors.New("timeout"), true},
	} {
		api := fake.NewClientBuilder().WithInterceptorFuncs(interceptor.Funcs{
			List: func(ctx context.Context, api client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
				if _, ok := list.(*admissionv1.MutatingAdmissionPolicyList); ok {
					return c.answer
				}
				return api.List(ctx, list, opts...)
			}}).Build()
		if _, err := (webhooks.Reader{Cache: api, Live: api}).Read(t.Context()); (err != nil) != c.fails {
			t.Errorf("%s: %v", says, err)
		}
	}
}
