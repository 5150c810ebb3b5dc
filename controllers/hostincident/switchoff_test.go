// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"slices"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// TestSwitchOffTaintsFirstAfterConflict checks that another writer of the Node does not prevent the taint, and that a Node in
// another boot is not tainted.
func TestSwitchOffTaintsFirstAfterConflict(t *testing.T) {
	for boot, want := range map[string]bool{"b1": true, "b2": false} {
		api := fakeapi.New(t, fixtures.ReadyNode("h"))
		r := newIdleReconciler(api, api, clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)))
		state := r.Hosts.Cached(t.Context(), "h")
		r.Hosts.Opened(state, &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "h-1"}})
		state.Seen.Journal.ProofRecorded = true // the shortest way to a permit
		other := state.Node.DeepCopy()
		other.Status.NodeInfo.BootID = boot
		if err := api.Status().Update(t.Context(), other); err != nil {
			t.Fatal(err)
		}
		err := r.roundFor(state).taintBeforeOff(t.Context(), plan.ByVerdict)
		var now corev1.Node
		if getErr := api.Get(t.Context(), types.NamespacedName{Name: "h"}, &now); getErr != nil {
			t.Fatal(getErr)
		}
		tainted := slices.ContainsFunc(now.Spec.Taints, func(taint corev1.Taint) bool { return taint.Key == v1alpha1.TaintFenced })
		if tainted != want || (err == nil) != want {
			t.Errorf("Node in boot %s: tainted %t, error %v; want tainted %t", boot, tainted, err, want)
		}
	}
}
