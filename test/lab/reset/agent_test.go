// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package reset

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/agent/api"
	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/call"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/reset"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// hostTable is the host's table for a server whose threads are not on the host.
type hostTable struct{ *testNetwork }

func (h hostTable) LocalAddresses(context.Context) (own []netip.Addr, err error) {
	err = netns.Do(h.host, func() error {
		own, err = reset.HostAddresses()
		return err
	})
	return own, err
}

func (h hostTable) ResetConnections(ctx context.Context, addresses []netip.Addr, span time.Duration) (found int, err error) {
	err = netns.Do(h.host, func() error {
		found, err = h.table.ResetConnections(ctx, addresses, span)
		return err
	})
	return found, err
}

func (h hostTable) IsLost(a netip.Addr) bool { return h.table.IsLost(a) }

func (h hostTable) Restore(a netip.Addr) error {
	return netns.Do(h.host, func() error { return h.table.Restore(a) })
}

// noGossip is the view of an agent that hears no other agent.
type noGossip struct{}

func (noGossip) View() wire.View { return wire.View{Node: "host", BootID: "boot"} }

func (noGossip) Await(context.Context, uint64) wire.View { return noGossip{}.View() }

func (noGossip) Ping(context.Context, string, string) (string, error) {
	return "", errors.New("this agent has no gossip")
}

// startAgent serves the host's table as the agent does, and returns a client like the manager's.
func (w *testNetwork) startAgent(t *testing.T) (*call.Client, string) {
	t.Helper()
	return w.startAgentWith(t, api.Actions{Connections: hostTable{w}})
}

func (w *testNetwork) startAgentWith(t *testing.T, actions api.Actions) (*call.Client, string) {
	t.Helper()
	ca, err := authority.New(time.Now())
	must(t, err)
	named := func(name string) *identity.Identity {
		certificate, key, err := ca.IssueKeyPair(name, time.Now())
		must(t, err)
		authorities, _, err := ca.PEM()
		must(t, err)
		who, err := identity.Parse(certificate, key, authorities)
		must(t, err)
		return who
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	server := api.New(noGossip{}, named(wire.AgentName("host")), logr.Discard())
	server.SetActions(actions)
	ctx, stop := context.WithCancel(context.Background())
	over := make(chan error)
	go func() { over <- server.Serve(ctx, l) }()
	t.Cleanup(func() {
		stop()
		must(t, <-over)
	})
	client := call.New("host", named(wire.ManagerName))
	t.Cleanup(client.Close)
	return client, l.Addr().String()
}

func TestManagerResetsConnections(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		manager, agent := w.startAgent(t)
		direct := netip.AddrPortFrom(w.lost, port)
		clients := []net.Conn{dial(t, w.pod, w.service), dial(t, w.host, direct)}
		got, err := manager.Reset(t.Context(), agent, wire.ResetRequest{Lost: []string{w.lost.String()}, ForMillis: wire.MaxLostMillis})
		if err != nil || got.Found != len(clients) {
			t.Errorf("%+v, %v", got, err)
		}
		for _, c := range clients {
			awaitReset(t, c)
		}
		if _, err := manager.Reset(t.Context(), agent, wire.ResetRequest{Back: []string{w.lost.String()}}); err != nil {
			t.Error(err)
		}
		w.awaitReachable(t)
	})
}

func TestResetRefusesHostAddresses(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		manager, agent := w.startAgent(t)
		own, err := hostTable{w}.LocalAddresses(t.Context())
		must(t, err)
		tried := 0
		for _, a := range own {
			if a.IsLoopback() || a.IsLinkLocalUnicast() {
				continue
			}
			tried++
			_, err := manager.Reset(t.Context(), agent, wire.ResetRequest{Lost: []string{w.lost.String(), a.String()}, ForMillis: 1000})
			var refused *call.RefusedError
			if !errors.As(err, &refused) || refused.Status != http.StatusConflict || !strings.Contains(refused.Why, a.String()) {
				t.Errorf("%s: %v", a, err)
			}
		}
		if tried < 2 || w.table.IsLost(w.lost) {
			t.Errorf("%d addresses of the host were accepted; lost: %v", tried, w.table.IsLost(w.lost))
		}
	})
}

func TestLoseLimit(t *testing.T) {
	w := newTestNetwork(t, families[0])
	lose := func(from, n int, span time.Duration) (err error) {
		var addresses []netip.Addr
		for i := range n {
			addresses = append(addresses, netip.MustParseAddr(fmt.Sprintf("10.3.%d.%d", (from+i)/250, 1+(from+i)%250)))
		}
		must(t, netns.Do(w.host, func() error {
			_, err = w.table.ResetConnections(t.Context(), addresses, span)
			return nil
		}))
		return err
	}
	must(t, lose(0, reset.MaxAddresses, time.Minute))
	must(t, lose(0, reset.MaxAddresses, time.Minute)) // addresses that are already lost need no room
	if err := lose(reset.MaxAddresses, 1, time.Minute); !errors.Is(err, reset.ErrTooManyAddresses) {
		t.Errorf("one address more: %v", err)
	}
	client := dial(t, w.pod, w.service)
	if _, err := (hostTable{w}).ResetConnections(t.Context(), []netip.Addr{w.lost}, time.Minute); !errors.Is(err, reset.ErrTooManyAddresses) {
		t.Errorf("the address of a Service's pod: %v", err)
	}
	echo(t, client) // a refused request cuts nothing
	w.inHost(t, func() error { return w.table.Restore(netip.MustParseAddr("10.3.0.1")) })
	must(t, lose(reset.MaxAddresses, 1, time.Minute))
}

// TestBackDuringLose: if an address comes back during the reset, its new connections are left alone.
func TestBackDuringLose(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		first := dial(t, w.host, netip.AddrPortFrom(w.lost, port))
		over := make(chan error)
		go func() {
			over <- netns.Do(w.host, func() error {
				_, err := w.table.ResetConnections(t.Context(), []netip.Addr{w.lost}, time.Minute)
				return err
			})
		}()
		awaitReset(t, first)
		w.inHost(t, func() error { return w.table.Restore(w.lost) })
		second := dial(t, w.host, netip.AddrPortFrom(w.lost, port))
		must(t, <-over)
		echo(t, second)
	})
}
