// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package envtest

import (
	"context"
	"fmt"
	"strings"
	"time"

	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
)

// InstallPolicies installs the admission policies with the manager's client, and waits until all are in force. The API
// server may obey the validating policies a second before the mutating ones, and refuses guarded pods meanwhile.
func (c *Cluster) InstallPolicies(ctx context.Context, manager client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	if _, err := admission.Install(ctx, manager, admission.Identity{}, admission.Capabilities{MutatingPolicies: true}); err != nil {
		return err
	}
	return c.AwaitPolicies(ctx, manager)
}

// AwaitPolicies waits until the API server passes all checks of the admission policies.
func (c *Cluster) AwaitPolicies(ctx context.Context, manager client.Client) error {
	config := rest.CopyConfig(c.Config)
	config.Impersonate.UserName = "system:serviceaccount:" + admission.DefaultNamespace + ":holdfast-canary"
	probe, err := client.New(config, client.Options{Scheme: Scheme()})
	if err != nil {
		return err
	}
	proof, err := admission.Prove(ctx, admission.Canary{Holdfast: manager, Servers: []admission.Server{{Name: "the only one", Probe: probe}},
		Capabilities: admission.Capabilities{MutatingPolicies: true}, Timeout: 30 * time.Second})
	if err == nil && !proof.Complete() {
		err = fmt.Errorf("the policies are not in force:\n%s", strings.Join(proof.Failures(), "\n"))
	}
	return err
}
