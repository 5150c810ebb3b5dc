// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"
	crenvtest "sigs.k8s.io/controller-runtime/pkg/envtest"
)

// installCRDs installs the kinds of another project, and backdates them. Just after a kind is established,
// the API server delays each create by two seconds, which is longer than the manager waits for such a request.
func installCRDs(options crenvtest.CRDInstallOptions) error {
	installed, err := crenvtest.InstallCRDs(apiServer.Config, options)
	if err != nil {
		return err
	}
	ctx := context.Background()
	for _, crd := range installed {
		if err := retry.RetryOnConflict(retry.DefaultBackoff, func() error {
			if err := apiServer.Client.Get(ctx, client.ObjectKeyFromObject(crd), crd); err != nil {
				return err
			}
			for i := range crd.Status.Conditions {
				crd.Status.Conditions[i].LastTransitionTime = metav1.NewTime(time.Now().Add(-time.Minute))
			}
			return apiServer.Client.Status().Update(ctx, crd)
		}); err != nil {
			return err
		}
	}
	return nil
}
