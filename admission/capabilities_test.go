// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"errors"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// A cluster that was born with MutatingAdmissionPolicy has no policies for older servers. Such a server refuses guarded pods
// until they are there.
func TestStepBackNeverLeavesAServerWithoutRules(t *testing.T) {
	refused := true
	c := fake.NewClientBuilder().WithScheme(envtest.Scheme()).WithInterceptorFuncs(interceptor.Funcs{
		Create: func(ctx context.Context, c client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if refused && o.GetName() == "holdfast-used-claims" {
				return errors.New("no way")
			}
			return c.Create(ctx, o, opts...)
		}}).Build()
	_, err := admission.Install(t.Context(), c, admission.Identity{}, allCapabilities)
	must(t, err)
	for _, refused = range []bool{true, false} {
		if _, err := admission.Install(t.Context(), c, admission.Identity{}, admission.Capabilities{}); (err != nil) != refused {
			t.Fatalf("a policy is refused: %t, and Install returns %v", refused, err)
		}
		if installed, err := admission.InstalledCapabilities(t.Context(), c); err != nil || installed.MutatingPolicies != refused {
			t.Errorf("a policy is refused: %t, and the policies are for %+v: %v", refused, installed, err)
		}
	}
}
