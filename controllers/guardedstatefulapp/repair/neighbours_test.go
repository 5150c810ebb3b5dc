// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package repair_test

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// moveFromHost returns the journal of a move from node-1 because of that host.
func moveFromHost(state string, ago time.Duration) []v1alpha1.AppRepair {
	return []v1alpha1.AppRepair{{Number: 1, Action: "Migrate", State: state, Pod: "theirs-0", PodUID: "gone", Host: "node-1",
		Claims: []string{"data"}, HostFault: "its storage hangs", By: "manager", BeganAt: metav1.NewTime(time.Now().Add(-ago))}}
}

func TestMoveOfAnotherTenant(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		move               []v1alpha1.AppRepair
		successorOn, waits string
	}{
		"one that is under way goes first":              {move: moveFromHost("Evicted", 0), waits: "is moved first"},
		"one that never ends does not":                  {move: moveFromHost("Evicted", 30*24*time.Hour)},
		"one that did not help suggests a shared cause": {move: moveFromHost("Failed", 0), successorOn: "node-2", waits: "did not help"},
		"one whose successor got no host does not":      {move: moveFromHost("Failed", 0)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test := newSilenceTest(t, "Migrate", func(s *apptest.Cluster) {
				restartedBefore(s)
				s.AddNeighbour("other", v1alpha1.ModeEnforce)
				s.Others[0].Status.Repairs = c.move
				s.Others[0].Status.Members = []v1alpha1.Member{{Pod: "theirs-0", Host: c.successorOn, Claims: []string{"data"}}}
			})
			test.await("the app to be healthy", healthy)
			test.hung.Store(true)
			message := ""
			test.await("a repair, or the other move as a reason against it", func(s *v1alpha1.GuardedStatefulAppStatus) bool {
				message = apptest.MessageOf(s, v1alpha1.ConditionApplicationHealthy)
				return len(s.Repairs) > 1 || strings.Contains(message, "theirs-0")
			})
			if moves := len(test.App.Status.Repairs) > 1; moves != (c.waits == "") || !strings.Contains(message, c.waits) {
				t.Errorf("the pod is moved: %t; %s", moves, message)
			}
		})
	}
}

func TestMoveEndsWithItsWorkload(t *testing.T) {
	for state, want := range map[string]string{"Intended": "Withdrawn", "Evicted": "Failed", "Verified": "Verified"} {
		s := apptest.NewCluster()
		s.Workload, s.App.Finalizers, s.App.Status.Repairs = nil, []string{v1alpha1.FinalizerApp}, moveFromHost(state, 0)
		if got := s.Reconcile(t).App.Status.Repairs[0]; got.State != want {
			t.Errorf("a move that was %s is now %+v", state, got)
		}
	}
}
