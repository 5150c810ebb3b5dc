// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package fenceprofile finds the FencingProfile of a host, and says what its methods can do for that host.
package fenceprofile

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
)

// Errors of [Of]. Each is a reason of the condition FencingReady.
var (
	ErrNoProfile  = errors.New("no FencingProfile selects this node")
	ErrConflicted = errors.New("two FencingProfiles select this node")
)

// Of returns the one profile that selects the node. The caller must not change it. The error wraps ErrNoProfile or
// ErrConflicted.
func Of(ctx context.Context, from client.Reader, node *corev1.Node) (*v1alpha1.FencingProfile, error) {
	var list v1alpha1.FencingProfileList
	if err := from.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
		return nil, fmt.Errorf("list fencing profiles: %w", err)
	}
	var found *v1alpha1.FencingProfile
	for i := range list.Items {
		if !Selects(&list.Items[i], node) {
			continue
		}
		if found != nil {
			return nil, fmt.Errorf("%w: %s and %s; narrow the nodeSelector of one", ErrConflicted, found.Name, list.Items[i].Name)
		}
		found = &list.Items[i]
	}
	if found == nil {
		return nil, ErrNoProfile
	}
	return found, nil
}

// Selects reports whether the profile's selector matches the node. An empty or malformed selector matches none.
func Selects(p *v1alpha1.FencingProfile, node *corev1.Node) bool {
	s := &p.Spec.NodeSelector
	return len(s.MatchLabels)+len(s.MatchExpressions) > 0 && selectors.Selects(s, node.Labels) && selectors.Check(s) == nil
}

// Selector returns [Selects] for many nodes. It checks the selector once, which may name thousands of nodes.
func Selector(p *v1alpha1.FencingProfile) func(*corev1.Node) bool {
	s := p.Spec.NodeSelector
	valid := len(s.MatchLabels)+len(s.MatchExpressions) > 0 && selectors.Check(&s) == nil
	return func(node *corev1.Node) bool { return valid && selectors.Selects(&s, node.Labels) }
}

// maxProfile is the size in bytes that a profile may reach. It is etcd's default limit, less room for conditions and a drill's
// journal. The API server itself drops the managedFields of an object that would be too large with them.
const maxProfile = 1536<<10 - 96<<10

// RoomForReadiness returns the bytes that a profile has left for status.readiness and status.otherMethods.
func RoomForReadiness(p *v1alpha1.FencingProfile) int {
	rest := *p
	rest.ManagedFields, rest.Status = nil, v1alpha1.FencingProfileStatus{Verified: p.Status.Verified, Refuted: p.Status.Refuted, Contradicted: p.Status.Contradicted}
	return maxProfile - admission.JSONSize(&rest)
}

// DetachDrivers returns the CSI drivers that a method lists, without the spaces that pasting leaves around a name.
func DetachDrivers(m *v1alpha1.DetachMethod) (out []string) {
	for _, name := range m.Drivers {
		out = append(out, strings.TrimSpace(name))
	}
	return out
}
