// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/manager/rush"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// With witness agents, a pod is held before its probe has reached the failure threshold.
func TestStatusShowsTheFailureOfAHeldPodOnAFullNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := apptest.NewCluster()
		s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
		s.StartPod()
		saw := s.Reconcile(t)
		apptest.Must(t, saw.Create(t.Context(), &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "lost"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-1"}}))
		apptest.Must(t, saw.Get(t.Context(), client.ObjectKeyFromObject(s.Pod), s.Pod))
		s.Pod.Labels[v1alpha1.LabelHold] = "lost"
		apptest.Must(t, saw.Update(t.Context(), s.Pod))

		var dead atomic.Bool
		dial := func(context.Context, string, string) (net.Conn, error) {
			if dead.Load() {
				return nil, os.ErrDeadlineExceeded
			}
			ours, theirs := net.Pipe()
			return ours, theirs.Close()
		}
		saw.Reconciler.Rush = rush.New(saw.Reconciler.Clock)
		full := evidence.Snapshot{Host: evidence.Host{Node: "node-1"}, Journal: evidence.Journal{Step: evidence.StepFencing, Pods: plan.MaxReleases + 1}}
		saw.ProbeUntil(t, dial, func() bool {
			if saw.App.Status.Healthy == "1/1" {
				dead.Store(true)
				saw.Reconciler.Rush.Note(&plan.Decision{Seen: full})
			}
			health, _ := saw.Reconciler.Prober.Health(string(s.Pod.UID))
			return health.Serving == evidence.ServingNo
		})
		saw.Reconcile()
		if got := saw.App.Status.Healthy; got != "0/1" || !saw.Reconciler.Rush.Has("node-1") {
			t.Errorf("the probes fail, and the column HEALTHY shows %s", got)
		}
	})
}
