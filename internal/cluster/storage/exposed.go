// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage

import (
	"context"

	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// IsExposed reports whether Kubernetes lets pods on several nodes use a claim for one node. It returns otherwise if that cannot be
// told: the claim has no volume, or the CSIDriver is missing, as it is while an installer replaces it.
func (c *ClaimIndex) IsExposed(ctx context.Context, cache client.Reader, claim client.ObjectKey, otherwise bool) bool {
	if c.ManyHosts(claim.String()) || c.OnePod(claim.String()) {
		return false
	}
	pv, err := VolumeOf(ctx, cache, claim.Namespace, claim.Name)
	if err != nil {
		return otherwise
	}
	if forOneHost(pv) && NeedsAttach(ctx, cache, pv) { // Kubernetes reads the access modes of the volume, not those of the claim
		driver := IDOf(pv).Driver
		return otherwise && driver != "" && cache.Get(ctx, client.ObjectKey{Name: driver}, &storagev1.CSIDriver{}, client.UnsafeDisableDeepCopy) != nil
	}
	return HasSeveralNodes(ctx, cache) && !OnOneNode(ctx, cache, pv)
}
