// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// TestStandbyThatAnswersIsNotDown has the real prober ask a server by the probe that is derived from its readiness probe.
func TestStandbyThatAnswersIsNotDown(t *testing.T) {
	t.Parallel()
	var status atomic.Int32
	status.Store(http.StatusOK)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(status.Load())) }))
	defer server.Close()
	app := &guardedapp.App{Pods: make([]corev1.Pod, 1)}
	pod, port := &app.Pods[0], intstr.FromInt(server.Listener.Addr().(*net.TCPAddr).Port)
	pod.UID, pod.Spec.NodeName, pod.Status.PodIP = "u", "a", "127.0.0.1"
	pod.Spec.Containers = []corev1.Container{{Name: "db",
		ReadinessProbe: &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: port, Path: "/primary"}}}}}

	own := monotonic.NewClock(clock.RealClock{})
	prober := observation.NewProber(own, func(string) {})
	go func() { _ = prober.Start(t.Context()) }() // it never fails
	report := func(ready bool) {
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "db", Ready: ready}}
		prober.SetTargets(app.Key(), Targets(t.Context(), fake.NewFakeClient(), app, own))
	}
	await := func(reached func(evidence.App) bool) (a evidence.App) {
		if wait.PollUntilContextTimeout(t.Context(), 50*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
			a, _ = prober.App("u")
			return reached(a), nil
		}) != nil {
			t.Fatalf("the probes stay at %+v", a)
		}
		return a
	}
	report(true)
	await(func(a evidence.App) bool { return a.Serving == evidence.ServingYes })
	status.Store(http.StatusServiceUnavailable)
	await(func(a evidence.App) bool { return a.UnexpectedAnswer })
	report(false)
	reported := own.Instant()
	a := await(func(a evidence.App) bool { return a.LastUnexpectedAnswer > reported })

	aWeekLater := reported + evidence.Instant(7*24*time.Hour)
	seen := evidence.Snapshot{At: aWeekLater, Lease: evidence.Lease{Read: true, Moved: true, At: aWeekLater, Age: 30 * time.Second}}
	if a.Signs.UnreadyAt == 0 || seen.FailureCounts(a.Passed, a.Signs) {
		t.Errorf("the standby was not seen to turn unready, or counts as down when its kubelet fails a week later: %+v", a.Signs)
	}
}
