// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// maxAbsent limits the entries that are kept for Nodes which the profile does not select at present. A Node may be created again
// in the middle of an incident.
const maxAbsent = 64

// setContradicted notes the result of a host's check.
func (s *state) setContradicted(node string, devices []v1alpha1.ContradictedDevice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.contradicted[node] = devices
}

// allContradicted returns the field of the status. A host that has not been checked keeps its entries.
func (s *state) allContradicted() (all []v1alpha1.ContradictedDevice) {
	s.mu.Lock()
	defer s.mu.Unlock()
	absent := 0
	for _, c := range s.profile.Status.Contradicted {
		_, checked := s.contradicted[c.NodeName]
		_, selected := slices.BinarySearchFunc(s.nodes, c.NodeName, func(n corev1.Node, name string) int { return cmp.Compare(n.Name, name) })
		if !selected {
			absent++
		}
		if !checked && (selected || c.LastOffAt == nil && absent <= maxAbsent) {
			all = append(all, c)
		}
	}
	for _, devices := range s.contradicted {
		all = append(all, devices...)
	}
	slices.SortFunc(all, func(a, b v1alpha1.ContradictedDevice) int {
		return cmp.Or(cmp.Compare(a.NodeName, b.NodeName), cmp.Compare(a.Device, b.Device))
	})
	return all
}
