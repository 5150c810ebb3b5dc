// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Only Linux has loopback addresses other than 127.0.0.1.
//go:build linux

package agentclient

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/agent/api"
	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/call"
	"github.com/holdfast-dev/holdfast/agent/gossip"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// realHost is a host with a real agent, gossip and server, on a loopback address that stands for the host's address.
type realHost struct {
	node, address string
	member        *gossip.Member
	kubelet       *httptest.Server
	serves        string
	stop          func()
}

// realAgents is a group of real agents.
type realAgents struct {
	*testing.T
	ca *authority.Authority

	mu    sync.Mutex
	hosts map[string]*realHost // by address, without dead hosts
}

func (n *realAgents) at(address string) *realHost {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.hosts[address]
}

func (n *realAgents) kill(address string) {
	n.mu.Lock()
	h := n.hosts[address]
	delete(n.hosts, address)
	n.mu.Unlock()
	h.stop()
}

// dial connects to the listener that stands for a host's address. A dead host never answers.
func (n *realAgents) dial(ctx context.Context, network, to string) (net.Conn, error) {
	ip, port, err := net.SplitHostPort(to)
	if err != nil {
		return nil, err
	}
	h := n.at(ip)
	if h == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if port == "10250" {
		to = h.kubelet.Listener.Addr().String()
	} else {
		to = h.serves
	}
	return (&net.Dialer{}).DialContext(ctx, network, to)
}

// routedMember is a gossip member whose pings are routed to the listeners of this test.
type routedMember struct {
	*gossip.Member
	agents *realAgents
}

func (e routedMember) Ping(ctx context.Context, node, address string) (string, error) {
	if h := e.agents.at(address); h != nil {
		return e.Member.Ping(ctx, node, h.member.Address())
	}
	<-ctx.Done()
	return "", ctx.Err()
}

func (n *realAgents) identityOf(name string) *identity.Identity {
	n.Helper()
	certificate, key, err := n.ca.IssueKeyPair(name, time.Now())
	must(n.T, err)
	ca, _, err := n.ca.PEM()
	must(n.T, err)
	who, err := identity.Parse(certificate, key, ca)
	must(n.T, err)
	return who
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func newRealAgents(t *testing.T, nodes ...string) *realAgents {
	t.Helper()
	n := &realAgents{T: t, hosts: map[string]*realHost{}}
	var err error
	n.ca, err = authority.New(time.Now())
	must(t, err)
	dir := t.TempDir()
	key := make([]byte, 32)
	_, _ = rand.Read(key)
	must(t, os.Mkdir(filepath.Join(dir, "keys"), 0o700))
	must(t, os.WriteFile(filepath.Join(dir, "keys", gossip.Primary), []byte(base64.StdEncoding.EncodeToString(key)), 0o600))
	seeds := filepath.Join(dir, "seeds")
	var first string
	for i, node := range nodes {
		must(t, os.WriteFile(seeds, []byte(first+"\n"), 0o600))
		h := &realHost{node: node, address: "192.0.2." + string(rune('1'+i)), kubelet: httptest.NewTLSServer(nil)}
		t.Cleanup(h.kubelet.Close)
		h.member, err = gossip.Start(gossip.Config{Facts: wire.Facts{Node: node, BootID: "boot-" + node, Kubelet: wire.Alive, Runtime: wire.Alive, API: wire.Alive,
			Storage: wire.Dead, Memory: wire.Alive, IO: wire.Dead}, BindAddress: "127.0.0." + string(rune('1'+i)), KeyDir: filepath.Join(dir, "keys"), SeedsFile: seeds, Log: logr.Discard()})
		must(t, err)
		if first == "" {
			first = h.member.Address()
		}
		n.serve(h)
		n.hosts[h.address] = h
	}
	return n
}

func (n *realAgents) serve(h *realHost) {
	n.Helper()
	l, err := (&net.ListenConfig{}).Listen(n.Context(), "tcp", "127.0.0.1:0")
	must(n.T, err)
	h.serves = l.Addr().String()
	server := api.New(routedMember{h.member, n}, n.identityOf(wire.AgentName(h.node)), logr.Discard())
	server.Dial = n.dial
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error, 1)
	go func() { over <- server.Serve(ctx, l) }()
	closed := false
	h.stop = func() {
		if closed {
			return
		}
		closed = true
		stop()
		if err := <-over; err != nil {
			n.Error(err)
		}
		if err := h.member.Close(); err != nil {
			n.Error(err)
		}
	}
	n.Cleanup(h.stop)
}

// TestAgentsWithRealAgents uses the same gossip, certificates, servers and clients as a cluster.
func TestAgentsWithRealAgents(t *testing.T) {
	n := newRealAgents(t, "h", "x", "y")
	changed := make(chan string, 10000)
	w := NewAgents(monotonic.NewClock(clock.RealClock{}), func(host string) { changed <- host })
	manager := n.identityOf(wire.ManagerName)
	w.NewClient = func(node string) Agent {
		c := call.New(node, manager)
		c.Dial = n.dial
		return c
	}
	w.Targets = func(string) []observation.Target { return nil }
	w.ListHosts = func(context.Context) (HostList, error) {
		list := HostList{On: true, Port: wire.Port}
		for address, h := range map[string]string{"192.0.2.1": "h", "192.0.2.2": "x", "192.0.2.3": "y"} {
			list.Hosts = append(list.Hosts, Host{Node: h, Address: address, Ready: true})
		}
		return list, nil
	}
	ctx, stop := context.WithCancel(t.Context())
	over := make(chan error, 1)
	go func() { over <- w.Start(ctx) }()
	t.Cleanup(func() { stop(); <-over })
	of := func() evidence.Snapshot {
		s := evidence.Snapshot{Host: evidence.Host{Node: "h", BootID: "boot-h"}, AgentReports: w.Reports("h"), At: w.clock.Instant()}
		s.Cluster.ObservedFor = time.Duration(s.At)
		return s
	}
	waitUntil(t, "x and y to hear h", func() bool {
		s := of()
		return s.AgentReports.Expected == 2 && peerViewOf(s, "x").State == evidence.GossipAlive && peerViewOf(s, "y").State == evidence.GossipAlive
	})
	w.Suspect(t.Context(), "h")
	waitUntil(t, "x and y to report h alive", func() bool {
		s := of()
		rank, _ := s.PeerLife()
		report, ok := s.CurrentReport()
		x, y := peerViewOf(s, "x"), peerViewOf(s, "y")
		said := "kubelet alive, runtime alive, API alive, a volume's device completes nothing, its processes wait for storage"
		return rank == evidence.RankUserspace && ok && report.String() == said && x.Port == evidence.AnswerSpoke && y.Port == evidence.AnswerSpoke &&
			x.AgentBoot == "boot-h" && y.AgentBoot == "boot-h"
	})
	before := w.clock.Instant()
	if s := of(); s.LastLife() > before || s.PeersReportDead() {
		t.Errorf("%+v", s.AgentReports)
	}
	n.kill("192.0.2.1")
	died := w.clock.Instant()
	waitUntil(t, "x and y to report h dead", func() bool { s := of(); return s.PeersReportDead() })
	waitUntil(t, "x and y to have probed h in vain", func() bool { s := of(); return s.PeerProbesUnanswered() == 2 && s.PeerQuorum() })
	s := of()
	if last := s.LastLife(); last > died+evidence.Instant(time.Second) {
		t.Errorf("last sign of life at %s, but h died at %s", time.Duration(last), time.Duration(died))
	}
	if _, spoke := s.AgentHeardSince(before - evidence.Instant(10*time.Second)); !spoke {
		t.Error("the answers of h's agent were lost")
	}
	var reported []string
	for len(changed) > 0 {
		reported = append(reported, <-changed)
	}
	if !strings.Contains(strings.Join(reported, " "), "h") {
		t.Errorf("changes reported for %v, want h among them", reported)
	}
	t.Logf("reported dead after %s", time.Duration(w.clock.Instant()-died))
}

// TestAgentsRejectInvalidView: real clients reject invalid views from an agent with a valid certificate.
func TestAgentsRejectInvalidView(t *testing.T) {
	future := int64(-1)
	for what, view := range map[string]wire.View{
		"name of another agent": {Node: "b", BootID: "x", Hosts: []wire.Host{{Facts: wire.Facts{Node: "h", BootID: "b1"}, State: wire.StateDead}}},
		"answer in the future":  {Node: "a", BootID: "x", Hosts: []wire.Host{{Facts: wire.Facts{Node: "h", BootID: "b1"}, State: wire.StateDead, HeardAge: &future}}},
		"no boot ID":            {Node: "a", Hosts: []wire.Host{{Facts: wire.Facts{Node: "h", BootID: "b1"}, State: wire.StateDead}}},
		"state in the future":   {Node: "a", BootID: "x", Hosts: []wire.Host{{Facts: wire.Facts{Node: "h", BootID: "b1"}, State: wire.StateDead, StateAge: -1}}},
	} {
		t.Run(what, func(t *testing.T) {
			n := newRealAgents(t)
			rogue := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				if err := json.NewEncoder(w).Encode(view); err != nil {
					t.Error(err)
				}
			}))
			rogue.TLS = &tls.Config{Certificates: []tls.Certificate{*n.identityOf(wire.AgentName("a")).Certificate()}, MinVersion: tls.VersionTLS13}
			rogue.StartTLS()
			t.Cleanup(rogue.Close)
			w := NewAgents(monotonic.NewClock(clock.RealClock{}), func(string) { t.Error("an invalid view was reported as a change") })
			manager := n.identityOf(wire.ManagerName)
			w.NewClient = func(node string) Agent {
				c := call.New(node, manager)
				c.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
					return (&net.Dialer{}).DialContext(ctx, network, rogue.Listener.Addr().String())
				}
				return c
			}
			w.Targets = func(string) []observation.Target { return nil }
			w.ListHosts = func(context.Context) (HostList, error) {
				return HostList{On: true, Port: wire.Port, Hosts: []Host{{Node: "a", Address: "192.0.2.2", Ready: true}, {Node: "h", Ready: true}}}, nil
			}
			ctx, stop := context.WithCancel(t.Context())
			over := make(chan error, 1)
			go func() { over <- w.Start(ctx) }()
			t.Cleanup(func() { stop(); <-over })
			waitUntil(t, "the view to be rejected", func() bool { return w.ErrorCounts()[InvalidAnswer] > 0 })
			if of := w.Reports("h"); of.Expected != 0 || len(of.Peers) != 0 || of.OwnReport.Heard || w.SuspectedByGossip("h") {
				t.Errorf("the invalid view was used: %+v", of)
			}
		})
	}
}

// TestLongProbesSilenceNoOtherPod: a derived probe is not bound by the CRD, and allowed ones can be too long together.
func TestLongProbesSilenceNoOtherPod(t *testing.T) {
	n := newRealAgents(t, "h", "x")
	poller := &agentPoller{Agents: NewAgents(monotonic.NewClock(clock.RealClock{}), func(string) {}), node: "x"}
	allowed := slices.Repeat([]string{"/?" + strings.Repeat("&", wire.MaxPathBytes-2)}, wire.MaxQuestions)
	var groups [][]probeTask
	for _, path := range append([]string{"/", "/?" + strings.Repeat("q", wire.MaxPathBytes)}, allowed...) {
		get := &v1alpha1.HTTPProbe{Port: intstr.FromInt32(10250), Path: path, Scheme: "HTTPS"}
		health := v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "derived", HTTPGet: get}}}
		groups = append(groups, poller.podTasks("h", observation.Target{Host: "h", IP: "192.0.2.1", Health: health}))
	}
	agent := call.New("x", n.identityOf(wire.ManagerName))
	defer agent.Close()
	agent.Dial = n.dial
	answers := 0
	for _, request := range packRequests(groups) {
		var questions []wire.Question
		for _, task := range request {
			questions = append(questions, task.question)
		}
		got, err := agent.Probe(t.Context(), address(Host{Address: "192.0.2.2"}, wire.Port), questions)
		must(t, err)
		answers += len(got.Answers)
	}
	if answers != len(groups)-1 {
		t.Errorf("%d of %d pods are probed, want all but one", answers, len(groups))
	}
}
