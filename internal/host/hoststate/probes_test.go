// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// newProbingReader returns a reader whose prober runs. It is for a bubble of synctest.
func newProbingReader(t *testing.T, node *corev1.Node, dial func(address string) (net.Conn, error)) (*Reader, *observation.Prober) {
	t.Helper()
	api, own := fakeapi.New(t, append(fixtures.GuardedPod(), node, fixtures.FreshLease("h"))...),
		monotonic.NewClock(clock.RealClock{})
	prober := observation.NewProber(own, func(string) {})
	prober.Dial = func(_ context.Context, _, address string) (net.Conn, error) { return dial(address) }
	go func() { _ = prober.Start(t.Context()) }() // it never fails
	synctest.Wait()
	return NewReader(Sources{Cache: api, Live: api, Clock: own, Leases: observation.NewLeases(own), Prober: prober}), prober
}

// TestChangedProbeIsNoFailure checks that a probe whose port was changed must pass once before its failure counts.
func TestChangedProbeIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, prober := newProbingReader(t, fixtures.ReadyNode("h"), func(address string) (net.Conn, error) {
			if strings.HasSuffix(address, ":5432") {
				return onlyAccepts()
			}
			return drops()
		})
		ask := func(port int32, serving evidence.Serving) evidence.Snapshot {
			probe := v1alpha1.Probe{Name: "port", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(port)}}
			prober.SetTargets("shop/db", []observation.Target{{App: "shop/db", Pod: "shop/db-0", UID: "p1", Host: "h",
				IP: "198.51.100.1", Health: v1alpha1.Health{Probes: []v1alpha1.Probe{probe}}}})
			<-r.Clock.After(time.Minute)
			if app, _ := prober.App("p1"); app.Serving != serving {
				t.Fatalf("the probe of port %d gives %v, want %v", port, app.Serving, serving)
			}
			return r.Cached(t.Context(), "h").Seen
		}
		ask(5432, evidence.ServingYes)
		if s := ask(5433, evidence.ServingNo); len(s.Apps) != 1 || s.AppFails(s.Apps[0], false) {
			t.Errorf("the application counts as failed: %+v", s.Apps)
		}
		if h, _ := prober.Health("p1"); len(h.NeverPassed) != 1 || h.NeverPassed[0].Port != 5433 {
			t.Errorf("probes that never passed are %+v", h.NeverPassed)
		}
	})
}

// TestKubeletProbeUsesPortFromNode checks a kubelet port other than 10250.
func TestKubeletProbeUsesPortFromNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node, dialled := fixtures.ReadyNode("h"), make(chan string, 1000)
		node.Status.DaemonEndpoints.KubeletEndpoint.Port = 10350
		r, _ := newProbingReader(t, node, func(address string) (net.Conn, error) {
			dialled <- address
			return drops()
		})
		r.Suspect(t.Context(), r.Cached(t.Context(), "h"))
		if address := <-dialled; address != "192.0.2.1:10350" {
			t.Errorf("%s is probed", address)
		}
	})
}
