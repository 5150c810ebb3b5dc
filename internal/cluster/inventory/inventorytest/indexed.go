// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package inventorytest has helpers that tests of several controllers share.
package inventorytest

import (
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	clienttesting "k8s.io/client-go/testing"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// NewClientBuilder begins a fake client without managed fields and server-side apply. For those, the default client
// builds a REST mapper of the whole scheme at every write, which takes most of the time of a test.
func NewClientBuilder(scheme *runtime.Scheme) *clientfake.ClientBuilder {
	return clientfake.NewClientBuilder().WithScheme(scheme).
		WithObjectTracker(clienttesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder()))
}

// WithIndexes adds the indexes of the manager's cache to a fake client.
func WithIndexes(b *clientfake.ClientBuilder) *clientfake.ClientBuilder {
	for _, i := range append(inventory.Indexes(), power.MachineIndex) {
		b = b.WithIndex(i.Object, i.Name, i.Values)
	}
	return b
}
