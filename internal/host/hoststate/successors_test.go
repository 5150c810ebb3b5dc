// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"net"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// A firewall between the manager and the applications does not prevent that an incident is resolved.
func TestSuccessorServesWhenReadyButUnreachable(t *testing.T) {
	asked := &corev1.Probe{}
	for says, c := range map[string]struct {
		startup   int32
		readiness *corev1.Probe
		want      evidence.Serving
	}{
		"Ready, with a readiness probe":                    {startup: 3600, readiness: asked, want: evidence.ServingYes},
		"Ready, without a readiness probe, during startup": {startup: 3600, want: evidence.ServingUnread},
		"Ready, without a readiness probe, after startup":  {want: evidence.ServingYes},
	} {
		t.Run(says, func(t *testing.T) {
			own := monotonic.NewClock(clock.RealClock{})
			prober := observation.NewProber(own, func(string) {})
			prober.Dial = func(context.Context, string, string) (net.Conn, error) {
				return nil, &net.OpError{Op: "dial", Err: syscall.ETIMEDOUT}
			}
			ctx, stop := context.WithCancel(t.Context())
			over := make(chan error)
			go func() { over <- prober.Start(ctx) }()
			defer func() { stop(); <-over }()
			prober.SetTargets("shop/db", []observation.Target{{App: "shop/db", Pod: "shop/db-0", UID: "u", Host: "b",
				IP: "192.0.2.9", Health: v1alpha1.Health{StartupSeconds: c.startup,
					Probes: []v1alpha1.Probe{{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(5432)},
						PeriodSeconds: 1, TimeoutSeconds: 1, FailureThreshold: 1}}}}})
			err := wait.PollUntilContextTimeout(ctx, 10*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
				h, _ := prober.Health("u")
				return len(h.NeverPassed) > 0, nil
			})
			if err != nil {
				t.Fatal(err)
			}
			p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{UID: "u"},
				Spec: corev1.PodSpec{Containers: []corev1.Container{{ReadinessProbe: c.readiness}}}}
			p.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
			if got := (&Reader{Sources: Sources{Prober: prober}}).successorServes(p); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}
