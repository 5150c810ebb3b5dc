// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package inventorytest has helpers that tests of several controllers share.
package inventorytest

import (
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/controllers/power"
)

// WithIndexes adds the indexes of the manager's cache to a fake client.
func WithIndexes(b *clientfake.ClientBuilder) *clientfake.ClientBuilder {
	for _, i := range append(inventory.Indexes(), power.MachineIndex) {
		b = b.WithIndex(i.Object, i.Name, i.Values)
	}
	return b
}
