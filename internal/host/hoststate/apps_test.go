// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/engine/plan"
)

// TestReleaseRestsOnAnAppThatMayHaveBegunToGuard has two apps that the cache does not show as guards of the released pod.
func TestReleaseRestsOnAnAppThatMayHaveBegunToGuard(t *testing.T) {
	neighbour, newcomer := types.NamespacedName{Name: "neighbour"}, types.NamespacedName{Name: "newcomer"}
	for kind, want := range map[plan.Kind][]types.NamespacedName{plan.DeletePod: {newcomer}, plan.ArmHold: nil} {
		s := &State{appsRead: map[types.NamespacedName]appVersion{neighbour: {guards: true}, newcomer: {}}}
		s.Plan.Actions = []plan.Action{{Kind: kind, Target: "pod"}}
		if got := s.planRestsOn(); !slices.Equal(got, want) {
			t.Errorf("%s rests on %v, want %v", kind, got, want)
		}
	}
}
