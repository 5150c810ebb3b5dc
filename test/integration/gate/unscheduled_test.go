// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package gate

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// TestBindingAndDeletionExcludeEachOther checks what the deletion of an unscheduled pod relies on in the API server.
func TestBindingAndDeletionExcludeEachOther(t *testing.T) {
	s := newTestNamespace(t)
	bound, deleted := s.pod("bound", nil), s.pod("deleted", nil)
	deleted.Finalizers = []string{"example.com/stays"}
	s.create(bound, deleted)
	s.schedule(bound.Name, s.node("one"))
	asRead := client.Preconditions{ResourceVersion: &bound.ResourceVersion}
	if err := cluster.Client.Delete(t.Context(), bound, asRead); !apierrors.IsConflict(err) {
		t.Errorf("the deletion after the binding: %v", err)
	}
	s.must(cluster.Client.Delete(t.Context(), deleted, client.Preconditions{ResourceVersion: &deleted.ResourceVersion}))
	binding := &corev1.Binding{Target: corev1.ObjectReference{Kind: "Node", Name: s.node("one")}}
	if err := cluster.Client.SubResource("binding").Create(t.Context(), s.get(deleted.Name), binding); !apierrors.IsConflict(err) {
		t.Errorf("the binding after the deletion: %v", err)
	}
}
