// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package fakeapi has fake clients with the indexes of the manager's cache, and a webhook that refuses their writes.
package fakeapi

import (
	"errors"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	clientfake "sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexers"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// New returns a fake client with these objects and the indexes of the manager's cache.
func New(t *testing.T, objects ...client.Object) client.Client {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	return WithIndexes(NewClientBuilder(scheme).WithObjects(objects...)).Build()
}

// NewClientBuilder begins a fake client without managed fields and server-side apply. For those, the default client
// builds a REST mapper of the whole scheme at every write, which takes most of the time of a test.
func NewClientBuilder(scheme *runtime.Scheme) *clientfake.ClientBuilder {
	return clientfake.NewClientBuilder().WithScheme(scheme).
		WithObjectTracker(clienttesting.NewObjectTracker(scheme, serializer.NewCodecFactory(scheme).UniversalDecoder()))
}

// WithIndexes adds the indexes of the manager's cache to a fake client.
func WithIndexes(b *clientfake.ClientBuilder) *clientfake.ClientBuilder {
	for _, i := range append(indexers.All(), power.MachineIndex) {
		b = b.WithIndex(i.Object, i.Name, i.Values)
	}
	return b
}
