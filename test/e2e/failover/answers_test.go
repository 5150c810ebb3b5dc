// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package failover

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// TestNetworkAnswersForHost has networks that answer in a host's place. A dead host fails over all the same, and one that has only
// lost its kubelet keeps its power. The table of times has a silent host to compare with.
func TestNetworkAnswersForHost(t *testing.T) {
	loseRoute := func(s *scenario) { s.Must(s.host.LoseRoute()) }
	loseAddress := func(s *scenario) { s.Must(s.host.LoseAddressTo(s.heir())) }
	nothing := func(*scenario) {}
	t.Run("dead and silent", func(t *testing.T) { startAnswered(t).checkDeadHostMoves(nothing) })
	t.Run("dead without a route", func(t *testing.T) { startAnswered(t).checkDeadHostMoves(loseRoute) })
	t.Run("alive without a route", func(t *testing.T) { startAnswered(t).checkLivingHostStays(loseRoute, (*scenario).endAnswers) })
	t.Run("dead with an heir", func(t *testing.T) { startAnswered(t).checkDeadHostMoves(loseAddress) })
	t.Run("dead with an heir that has answered before", func(t *testing.T) {
		s := startAnswered(t)
		loseAddress(s)
		s.sleep(2 * learnsHostsWithin)
		s.endAnswers()
		s.sleep(learnsHostsWithin)
		s.checkDeadHostMoves(loseAddress)
	})
	t.Run("alive with an heir", func(t *testing.T) { startAnswered(t).checkLivingHostStays(loseAddress, (*scenario).endAnswers) })
	t.Run("dead behind a firewall that rejects the agents", func(t *testing.T) { startWithRejectedAgents(t).checkDeadHostMoves(nothing) })
	t.Run("alive behind a firewall that rejects the agents", func(t *testing.T) { startWithRejectedAgents(t).checkLivingHostStays(nothing, nothing) })
}

// learnsHostsWithin is how long an observer needs to have probed every healthy host twice, with a report of its kubelet between.
const learnsHostsWithin = 25 * time.Second

func startAnswered(t *testing.T) *scenario {
	s := startScenario(t, freeHost)
	s.Cleanup(s.endAnswers)
	s.sleep(learnsHostsWithin)
	return s
}

func startWithRejectedAgents(t *testing.T) *scenario {
	s := startScenario(t, freeHost)
	s.Cleanup(s.endAnswers)
	for _, h := range s.Lab.Hosts() {
		s.Must(h.RejectAgentPort())
	}
	s.enableAgents()
	s.sleep(learnsHostsWithin)
	return s
}

func (s *scenario) endAnswers() {
	for _, h := range s.Lab.Hosts() {
		s.Must(h.EndAnswers())
	}
}

// heir returns the host that gets the address.
func (s *scenario) heir() *lab.Host {
	s.Helper()
	h, err := s.Lab.Host(s.otherHost())
	s.Must(err)
	return h
}

// checkDeadHostMoves hangs the host, whose power stays on, and then changes the network. mends undo that before the host boots.
func (s *scenario) checkDeadHostMoves(change func(*scenario), mends ...func(*scenario)) {
	s.Helper()
	s.markFault()
	s.Must(s.host.Hang(s.ctx, lab.HangDead))
	change(s)
	s.checkFailoverWith(func(offs int) bool { return offs >= 1 })
	s.Must(s.host.EndHang(s.ctx))
	s.endAnswers()
	for _, mend := range mends {
		mend(s)
	}
	s.powerOnAndAwaitReturn()
}

// checkLivingHostStays kills the kubelet, and changes the network for several times as long as the loss of a host takes to confirm.
func (s *scenario) checkLivingHostStays(change, mend func(*scenario)) {
	s.Helper()
	s.markFault()
	s.Must(s.host.KillKubelet(s.ctx))
	change(s)
	hi := s.awaitIncident("an incident", func(*v1alpha1.HostIncident) bool { return true })
	s.markTime("detected")
	s.awaitHold(s.apps[0], hi)
	s.sleep(45 * time.Second)
	s.markTime("held")
	hi = s.awaitIncident("its verdict", func(*v1alpha1.HostIncident) bool { return true })
	s.Logf("the verdict is %s: %s", hi.Status.Verdict, hi.Status.Next)
	s.checkNothingFenced()
	s.checkPodsUnchanged("a while in which the network answered for the host")
	s.Must(connect(s.ctx, s.Lab.NetNS("client"), s.pod.Status.PodIP))
	mend(s)
	s.Must(s.host.StartKubelet(s.ctx))
	s.awaitIncidentsClosed()
	s.checkSameContainers()
	s.checkLedgers()
}

// connect opens and closes a connection from a network namespace to the port of a ledger.
func connect(ctx context.Context, from, address string) error {
	ctx, done := context.WithTimeout(ctx, 5*time.Second)
	defer done()
	conn, err := netns.Dialer(from)(ctx, "tcp", net.JoinHostPort(address, "8080"))
	if err != nil {
		return err
	}
	return conn.Close()
}

// TestHeldPodLosesNoRequest lets a kubelet fail five times, while a client on another host opens a connection to the Service every
// 20 ms. The node controller tries to withdraw the endpoint each time, and never succeeds.
func TestHeldPodLosesNoRequest(t *testing.T) {
	t.Run("killed", func(t *testing.T) {
		s := startScenario(t, freeHost)
		s.checkNoRequestLost(s.host.KillKubelet, s.host.StartKubelet)
	})
	t.Run("without the API server", func(t *testing.T) { // its Lease may return before its status
		s := startScenario(t, freeHost)
		s.checkNoRequestLost(
			func(ctx context.Context) error { return s.host.Cut(ctx, fault.HostAPI, fault.Both) },
			func(ctx context.Context) error { return s.host.Heal(ctx, fault.HostAPI, fault.Both) })
	})
}

func (s *scenario) checkNoRequestLost(fail, mend func(context.Context) error) {
	var service corev1.Service
	s.Must(s.Client.Get(s.ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: s.App.Name + "-front"}, &service))
	from, began := s.heir().NetNS(), mono.Nanoseconds()
	s.poll("the proxy to know the Service", func() (bool, error) { return connect(s.ctx, from, service.Spec.ClusterIP) == nil, nil })
	stop := s.connectSteadily(from, service.Spec.ClusterIP)
	for round := range time.Duration(5) {
		s.markFault()
		s.Must(fail(s.ctx))
		s.firstRequest("the refusal of the node controller", refusedUnready(s.pod.Name))
		s.sleep((7 + 2*round) * time.Second) // it tries again every five seconds, and the kubelet's loops take ten
		s.Must(mend(s.ctx))
		s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
		s.awaitHostsReady()
	}
	tries, failures := stop()
	s.Logf("%d of %d connections were lost", len(failures), tries)
	if len(failures) > 0 {
		s.Errorf("%d connections were lost, the first with: %v", len(failures), failures[0])
	}
	if s.times["gap"] = s.Endpoints.NotReadyFor(began, mono.Nanoseconds()); s.times["gap"] > 0 {
		s.Errorf("the endpoint was withdrawn: %+v", s.Endpoints.Changes())
	}
	s.checkSameContainers()
}

// TestPinLeavesNeighbourReady lets a kubelet return without its network plugin, so that its Node stays not Ready. Kubernetes alone
// then leaves a pod ready that has no readiness probe.
func TestPinLeavesNeighbourReady(t *testing.T) {
	s := startScenario(t, freeHost)
	spec := fmt.Sprintf(`{"spec":{"nodeName":%q,"tolerations":[{"operator":"Exists"}]}}`, s.host.Name())
	s.Stage.Run("run", "neighbour", "--image="+lab.PauseImage, "--overrides="+spec)
	defer s.Stage.Run("delete", "pod/neighbour", "--wait=false")
	s.Stage.Run("wait", "pod/neighbour", "--for=condition=Ready", "--timeout=1m")
	s.markFault()
	s.Must(s.host.KillKubelet(s.ctx))
	s.firstRequest("the refusal of the node controller", refusedUnready(s.pod.Name))
	config := filepath.Join(s.Lab.StateDir(), "hosts", s.host.Name(), "etc/net.d/10-lab.conflist")
	s.Must(os.Rename(config, config+".away"))
	defer func() { s.Must(os.Rename(config+".away", config)) }()
	s.Must(s.host.StartKubelet(s.ctx))
	s.Stage.Run("wait", "node/"+s.host.Name(), "--for=condition=Ready=False", "--timeout=1m")
	s.sleep(35 * time.Second)
	// Every write changes the version, so a withdrawal shows even if the kubelet undoes it at once.
	state := func() string {
		return s.Stage.Run("get", "pod/neighbour", `-o=jsonpath={.status.conditions[?(@.type=="Ready")].status} in version {.metadata.resourceVersion}`)
	}
	before := state()
	s.sleep(25 * time.Second)
	if after := state(); after != before || !strings.HasPrefix(after, "True") {
		s.Errorf("the neighbour's readiness was %s, and is %s", before, after)
	}
}

// connectSteadily opens a connection every 20 ms until stop is called.
func (s *scenario) connectSteadily(from, address string) (stop func() (tries int, failures []error)) {
	var (
		all      sync.WaitGroup
		mu       sync.Mutex
		tries    int
		failures []error
	)
	ctx, cancel := context.WithCancel(s.ctx)
	all.Go(func() {
		tick := time.NewTicker(20 * time.Millisecond)
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			tries++
			all.Go(func() {
				if err := connect(s.ctx, from, address); err != nil {
					mu.Lock()
					defer mu.Unlock()
					failures = append(failures, err)
				}
			})
		}
	})
	return func() (int, []error) {
		cancel()
		all.Wait()
		return tries, failures
	}
}
