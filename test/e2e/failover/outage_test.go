// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// TestCase5AllKubeletsCut: every kubelet loses the API at once. Holdfast must conclude that its own view is limited: it
// does not fence, evict or remove endpoints. All incidents are closed afterwards.
func TestCase5AllKubeletsCut(t *testing.T) {
	runCase(t, 5,
		variant{"the managers keep the API", true, func(t *testing.T) { allHostsCut(t, fault.HostAPI) }},
		variant{"the managers lose it too", false, func(t *testing.T) { allHostsCut(t, fault.API) }},
	)
}

// outageTime is the duration of the cut. The fast one lasts longer than NotReady and eviction take with its timings.
func outageTime() time.Duration { return byTimings(45*time.Second, 3*time.Minute) }

func allHostsCut(t *testing.T, plane fault.NetworkPath) {
	s := startScenario(t, freeHost, secondApp...)
	inside := s.startHostClients()
	s.markFault()
	for _, h := range s.Lab.Hosts() {
		s.Must(h.Cut(s.ctx, plane, fault.Both))
	}
	for _, h := range s.Lab.Hosts() {
		_, err := s.AwaitNode(s.waitContext(), h.Name(), "NotReady", func(n *corev1.Node) bool { return !cluster.NodeReady(n) })
		s.Must(err)
	}
	s.markTime("detected")
	var pods []*corev1.Pod
	for _, p := range s.guardedApps() {
		pods = append(pods, p.pod)
	}
	if gone, err := s.AwaitAnyGone(s.withTimeout(outageTime()-time.Duration(mono.Nanoseconds()-s.faultAt)), pods...); !errors.Is(err, context.DeadlineExceeded) {
		t.Fatalf("%s was released: %v", gone, err)
	}
	s.markTime("held")
	for _, h := range s.Lab.Hosts() {
		s.Must(h.Heal(s.ctx, plane, fault.Both))
	}
	s.awaitHostsReady()
	s.awaitIncidentsClosed()
	for _, p := range s.guardedApps() {
		_, err := p.AwaitPod(s.waitContext(), p.Name+" to be Ready", cluster.PodReady)
		s.Must(err)
		s.Must(inside[p.Name].AwaitServed(s.waitContext()))
	}
	s.markTime("recovered")
	s.checkSameContainers()
	until := mono.Nanoseconds()
	s.checkWroteThroughout(until)
	s.checkNothingFenced()
	s.checkNothingEvicted()
	s.checkServedThroughout(inside, until)
	s.checkLedgers()
}

// awaitIncidentsClosed waits until no incident is open.
func (s *scenario) awaitIncidentsClosed() {
	s.Helper()
	s.Must(s.AwaitNoOpenIncident(s.waitContext()))
}

// checkNothingFenced checks that no device was commanded and that Holdfast tainted no Node.
func (s *scenario) checkNothingFenced() {
	s.Helper()
	for _, h := range s.Lab.Hosts() {
		calls, err := s.BMCCalls(h.Name(), s.faultAt)
		s.Must(err)
		if offs := cluster.OffCommands(calls); len(offs) > 0 {
			s.Errorf("%s was commanded off: %+v", h.Name(), offs)
		}
		tainted, err := s.Requests(s.faultAt, events.Query{Verbs: []string{"patch", "update"}, Resource: "nodes", Name: h.Name(), Match: func(r events.Request) bool {
			return r.Code == 200 && cluster.ByHoldfast(r) && strings.Contains(string(r.Sent), v1alpha1.TaintFenced)
		}})
		s.Must(err)
		if len(tainted) > 0 {
			s.Errorf("%s was tainted: %s", h.Name(), tainted[0])
		}
	}
}

// checkNothingEvicted checks that no request to delete or evict a guarded pod succeeded.
func (s *scenario) checkNothingEvicted() {
	s.Helper()
	for _, p := range s.guardedApps() {
		q := events.ToPod(cluster.Namespace, p.pod.Name)
		found, err := s.Requests(s.faultAt, q)
		s.Must(err)
		for _, r := range found {
			if r.Code/100 == 2 && (r.Verb == "delete" || r.Subresource == "eviction") {
				s.Errorf("%s was deleted or evicted: %s", p.Name, r)
			}
		}
	}
}

// checkServedThroughout checks that clients on hosts are served during the cut and the return. No Service may be
// without endpoints in the API's lists either, except for the time that a manager with access to the API needs to
// restore one.
func (s *scenario) checkServedThroughout(insiders map[string]*cluster.HostClient, until int64) {
	s.Helper()
	s.checkEndpointGaps(until)
	for _, p := range s.guardedApps() {
		pause, err := insiders[p.Name].LongestPause(s.faultAt, until)
		s.Must(err)
		s.times["gap"] = max(s.times["gap"], pause)
		if most := allowedPause(maxEndpointGap); pause > most && s.CanProbeApps() {
			s.Errorf("a client of %s on a host was not served for %v, want at most %v", p.Name, pause, most)
		}
		s.Logf("%s: a client on a host was served with pauses of at most %v; in the API's lists its Service had no endpoint for %v", p.Name, pause,
			p.Endpoints.NotReadyFor(s.faultAt, until))
	}
}

// startHostClients starts a client of every guarded app on another host.
func (s *scenario) startHostClients() map[string]*cluster.HostClient {
	s.Helper()
	clients := map[string]*cluster.HostClient{}
	for _, p := range s.guardedApps() {
		c, err := p.StartHostClient(s.ctx, cluster.ClientSpec{Host: s.otherHost(), InPod: !s.CanProbeApps()})
		s.Must(err)
		s.Cleanup(func() {
			if err := c.Stop(context.Background()); err != nil {
				s.Error(err)
			}
		})
		clients[p.Name] = c
	}
	return clients
}
