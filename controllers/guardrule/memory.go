// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardrule

import (
	"maps"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// remembered is what a reconcile leaves behind. Its loss only delays a deletion.
type remembered struct {
	// abandonedSince has the apps without a workload, by UID.
	abandonedSince map[types.UID]evidence.Instant
	// unguarded counts workloads by reason.
	unguarded map[string]int32
}

// memory has that for each namespace. The zero value is ready to use.
type memory struct{ byNamespace sync.Map }

func (m *memory) keep(namespace string, what remembered) { m.byNamespace.Store(namespace, what) }

func (m *memory) forget(namespace string) { m.byNamespace.Delete(namespace) }

func (m *memory) of(namespace string) remembered {
	kept, _ := m.byNamespace.Load(namespace)
	what, _ := kept.(remembered)
	return what
}

// unguarded returns the counts of the whole cluster.
func (m *memory) unguarded() (all []v1alpha1.Unguarded) {
	sums := map[string]int32{}
	for _, kept := range m.byNamespace.Range {
		for reason, n := range kept.(remembered).unguarded {
			sums[reason] += n
		}
	}
	for _, reason := range slices.Sorted(maps.Keys(sums)) {
		all = append(all, v1alpha1.Unguarded{Reason: reason, Workloads: sums[reason]})
	}
	return all
}
