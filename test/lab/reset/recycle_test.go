// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package reset

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/api"
	"github.com/holdfast-dev/holdfast/agent/reset"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// serverEnds records how the servers' connections ended, by the client's address and port as the server saw them.
type serverEnds struct {
	mu      sync.Mutex
	errors  map[string]error
	changed chan struct{}
}

// serveRecorded runs an echo server on an address and port, and records how each connection ends.
func (w *testNetwork) serveRecorded(t testing.TB, on netip.AddrPort) *serverEnds {
	t.Helper()
	e := &serverEnds{errors: map[string]error{}, changed: make(chan struct{}, 1000)}
	l, err := netns.Listen(w.remote, "tcp", on.String())
	must(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				defer c.Close()
				disableKeepAlive(t, c)
				for b := make([]byte, 1); err == nil; {
					if _, err = c.Read(b); err == nil {
						_, err = c.Write(b)
					}
				}
				e.mu.Lock()
				e.errors[c.RemoteAddr().String()] = err
				e.mu.Unlock()
				e.changed <- struct{}{}
			}()
		}
	}()
	return e
}

// disableKeepAlive prevents a side from detecting the end of the connection itself.
func disableKeepAlive(t testing.TB, c net.Conn) net.Conn {
	t.Helper()
	if err := c.(*net.TCPConn).SetKeepAlive(false); err != nil && !errors.Is(err, net.ErrClosed) {
		t.Error(err)
	}
	return c
}

// awaitResets waits until the server has seen this number of connections end, and returns how many of them were reset.
func (e *serverEnds) awaitResets(t testing.TB, want int) {
	t.Helper()
	over := time.After(waitTimeout)
	for {
		e.mu.Lock()
		n := 0
		for _, err := range e.errors {
			if errors.Is(err, syscall.ECONNRESET) {
				n++
			}
		}
		all := len(e.errors)
		e.mu.Unlock()
		if n == want && all == want {
			return
		}
		select {
		case <-e.changed:
		case <-over:
			t.Fatalf("servers saw %d connections end, %d of them by a reset; want %d", all, n, want)
		}
	}
}

// dropInvalidPackets makes the servers' host track connections and drop packets without a connection, as kube-proxy
// does.
func (w *testNetwork) dropInvalidPackets(t testing.TB) {
	t.Helper()
	filter(t, w.remote, "ct state invalid drop")
}

// filter adds a rule for incoming packets.
func filter(t testing.TB, path, rule string) {
	t.Helper()
	must(t, netns.Do(path, func() error {
		command := exec.CommandContext(t.Context(), "nft", "-f", "-")
		command.Stdin = strings.NewReader("table inet test {\n chain in { type filter hook input priority 0\n " + rule + "\n}\n}\n")
		out, err := command.CombinedOutput()
		if err != nil {
			t.Log(string(out))
		}
		return err
	}))
}

// localAddresses returns the addresses of the host and its pod.
func (w *testNetwork) localAddresses(t testing.TB) (out []netip.Addr) {
	t.Helper()
	for _, path := range []string{w.host, w.pod} {
		must(t, netns.Do(path, func() error {
			own, err := reset.HostAddresses()
			out = append(out, own...)
			return err
		}))
	}
	return out
}

func (w *testNetwork) look(t testing.TB, round string, servers ...netip.AddrPort) (found int) {
	t.Helper()
	here := w.localAddresses(t)
	w.inHost(t, func() (err error) {
		found, err = w.table.StartRound(round, reset.Selection{Servers: servers, LocalAddresses: here})
		return err
	})
	return found
}

func (w *testNetwork) recycle(t testing.TB, round string, most, perSecond int) (begun, left int) {
	t.Helper()
	w.inHost(t, func() (err error) {
		begun, left, err = w.table.Recycle(t.Context(), round, most, perSecond)
		return err
	})
	return begun, left
}

// echoes reports whether a connection still works in both directions.
func echoes(t testing.TB, c net.Conn) bool {
	t.Helper()
	must(t, c.SetDeadline(time.Now().Add(waitTimeout)))
	if _, err := c.Write([]byte("x")); err != nil {
		return false
	}
	_, err := c.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("%s to %s: no data, and no end of the connection", c.LocalAddr(), c.RemoteAddr())
	}
	return err == nil
}

// countAlive counts the connections that still work.
func countAlive(t testing.TB, all []net.Conn) (n int) {
	t.Helper()
	for _, c := range all {
		if echoes(t, c) {
			n++
		}
	}
	return n
}

const recordedPort = 9090

func TestRecycleEndsBothSides(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		server := netip.AddrPortFrom(w.lost, recordedPort)
		servers := w.serveRecorded(t, server)
		w.dropInvalidPackets(t)
		clients := []net.Conn{dial(t, w.pod, server), dial(t, w.pod, server), dial(t, w.host, server), dial(t, w.host, server)}
		for _, c := range clients {
			disableKeepAlive(t, c)
		}
		if found := w.look(t, "1", server); found != len(clients) {
			t.Fatalf("found %d connections, want %d", found, len(clients))
		}
		young := dial(t, w.pod, server)
		if begun, left := w.recycle(t, "1", 100, reset.MaxRate); begun != len(clients) || left != 0 {
			t.Errorf("%d connections ended, %d left", begun, left)
		}
		for _, c := range clients { // these clients only read
			awaitReset(t, c)
		}
		servers.awaitResets(t, len(clients))
		echo(t, young)
		dial(t, w.pod, server)
	})
}

// TestOneSideLearnsAlsoWhereTheOtherOneLearntFirst: a client that only reads would wait forever after its server has
// forgotten the connection.
func TestOneSideLearnsAlsoWhereTheOtherOneLearntFirst(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		server := netip.AddrPortFrom(w.lost, recordedPort)
		servers := w.serveRecorded(t, server)
		first := disableKeepAlive(t, dial(t, w.pod, server))
		const aPacketIsLost = "tcp flags & (syn | ack) == syn limit rate 1/hour burst 1 packets drop"
		filter(t, w.pod, aPacketIsLost)
		w.look(t, "1", server)
		w.recycle(t, "1", 1, 1)
		awaitReset(t, first)
		servers.awaitResets(t, 1)

		second := disableKeepAlive(t, dial(t, w.pod, server))
		filter(t, w.remote, aPacketIsLost)
		w.look(t, "2", server)
		w.recycle(t, "2", 1, 1)
		awaitReset(t, second)
		servers.awaitResets(t, 2)
	})
}

func TestRecycleEndsBothSidesBehindAPolicy(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		server := netip.AddrPortFrom(w.lost, recordedPort)
		servers := w.serveRecorded(t, server)
		client := disableKeepAlive(t, dial(t, w.pod, server))
		w.admitOnlyKnownConnections(t)
		w.look(t, "1", server)
		w.recycle(t, "1", 1, 1)
		awaitReset(t, client)
		servers.awaitResets(t, 1)
	})
}

func TestRecycleServiceClients(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		server := netip.AddrPortFrom(w.lost, port)
		w.dropInvalidPackets(t)
		clients := []net.Conn{dial(t, w.pod, w.service), dial(t, w.host, w.service)}
		if found := w.look(t, "1", server); found != len(clients) {
			t.Fatalf("found %d connections", found)
		}
		w.recycle(t, "1", 100, reset.MaxRate)
		for _, c := range clients {
			awaitReset(t, c)
		}
	})
}

func TestOnlyThoseThatAreChosenEndAndAllServersAndClientsAlike(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		servers := []netip.AddrPort{netip.AddrPortFrom(w.lost, port), netip.AddrPortFrom(w.other, port)}
		apart := dial(t, w.pod, netip.AddrPortFrom(w.other, port)) // excepted by its server, so not part of a round
		var clients [][]net.Conn
		for _, s := range servers {
			var of []net.Conn
			for range 4 {
				of = append(of, dial(t, w.pod, s), dial(t, w.host, s))
			}
			clients = append(clients, of)
		}
		if found := w.look(t, "lost only", servers[0]); found != 8 {
			t.Fatalf("found %d connections to one server", found)
		}
		if begun, left := w.recycle(t, "lost only", 4, reset.MaxRate); begun != 4 || left != 4 {
			t.Errorf("%d connections ended, %d left", begun, left)
		}
		ofPod, ofHost := 0, 0
		for i, c := range clients[0] {
			if echoes(t, c) {
				continue
			}
			if i%2 == 0 {
				ofPod++
			} else {
				ofHost++
			}
		}
		if ofPod != 2 || ofHost != 2 {
			t.Errorf("%d connections of the pod and %d of the host ended; want 2 and 2", ofPod, ofHost)
		}
		for _, c := range append(clients[1], apart) {
			if !echoes(t, c) {
				t.Errorf("the connection %s to %s ended, although it was not selected", c.LocalAddr(), c.RemoteAddr())
			}
		}
		if begun, left := w.recycle(t, "lost only", 100, reset.MaxRate); begun != 4 || left != 0 {
			t.Errorf("then %d connections ended, %d left", begun, left)
		}
		if begun, _ := w.recycle(t, "lost only", 100, reset.MaxRate); begun != 0 {
			t.Errorf("no connection was left, and %d ended", begun)
		}
	})
}

func TestTheRateIsHeldAlsoFromOneRequestToTheNext(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		server := netip.AddrPortFrom(w.lost, port)
		for range 6 {
			dial(t, w.host, server) // the later cases do not have to wait
		}
		w.look(t, "1", server)
		began := time.Now()
		for range 3 {
			w.recycle(t, "1", 2, 2)
		}
		if took := time.Since(began); took < 2500*time.Millisecond {
			t.Errorf("six connections ended within %s, which is more than two per second", took)
		}
	})
}

func TestRecycleSkipsClientsOfOtherHosts(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		server := netip.AddrPortFrom(w.lost, port)
		c := dial(t, w.pod, server)
		here := w.localAddresses(t)
		client := c.LocalAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		w.inHost(t, func() error {
			if found, err := w.table.StartRound("nobody lives here", reset.Selection{Servers: []netip.AddrPort{server}}); found != 0 || err != nil {
				t.Errorf("without a client on this host it found %d connections, %v", found, err)
			}
			if found, err := w.table.StartRound("excepted", reset.Selection{Servers: []netip.AddrPort{server}, LocalAddresses: here, Except: []netip.Addr{client}}); found != 0 || err != nil {
				t.Errorf("with exceptions only it found %d connections, %v", found, err)
			}
			own, err := reset.HostAddresses()
			must(t, err)
			for _, a := range own {
				if _, err := w.table.StartRound("own", reset.Selection{Servers: []netip.AddrPort{netip.AddrPortFrom(a, port)}, LocalAddresses: here}); err == nil {
					t.Errorf("%s is the host's own address, and was accepted", a)
				}
			}
			return nil
		})
		w.recycle(t, "excepted", 1, 1)
		echo(t, c)
	})
}

func TestRecycleUnknownRound(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		c := dial(t, w.pod, netip.AddrPortFrom(w.lost, port))
		w.look(t, "1", netip.AddrPortFrom(w.lost, port))
		w.inHost(t, func() error { // a restarted agent
			var err error
			w.table, err = reset.Open()
			must(t, err)
			if _, _, err := w.table.Recycle(t.Context(), "1", 1, 1); !errors.Is(err, reset.ErrUnknownRound) {
				t.Errorf("a round that was not started: %v", err)
			}
			return nil
		})
		echo(t, c)
	})
}

func TestRecycleStopsWithContext(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		server := netip.AddrPortFrom(w.lost, recordedPort)
		servers := w.serveRecorded(t, server)
		var clients []net.Conn
		for range 5 {
			clients = append(clients, dial(t, w.pod, server))
		}
		w.look(t, "1", server)
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go func() {
			<-servers.changed
			stop()
		}()
		w.inHost(t, func() error {
			begun, left, err := w.table.Recycle(ctx, "1", 5, 1)
			if begun != 1 || left != 4 || !errors.Is(err, context.Canceled) {
				t.Errorf("%d connections ended, %d left, %v", begun, left, err)
			}
			return nil
		})
		if lives := countAlive(t, clients); lives != 4 {
			t.Errorf("%d of 5 connections are alive, want 4", lives)
		}
	})
}

func TestRecycleRoundLimit(t *testing.T) {
	w := newTestNetwork(t, families[0])
	server := netip.AddrPortFrom(w.lost, port)
	for i := range reset.MaxRounds + 1 {
		w.look(t, string(rune('a'+i)), server)
	}
	w.inHost(t, func() error {
		if _, _, err := w.table.Recycle(t.Context(), "a", 1, 1); !errors.Is(err, reset.ErrUnknownRound) {
			t.Errorf("the oldest round after one too many: %v", err)
		}
		for i := range reset.MaxRounds {
			if _, _, err := w.table.Recycle(t.Context(), string(rune('b'+i)), 1, 1); err != nil {
				t.Errorf("a known round: %v", err)
			}
		}
		for _, wrong := range [][2]int{{0, 1}, {1, 0}, {1, reset.MaxRate + 1}} {
			if _, _, err := w.table.Recycle(t.Context(), "b", wrong[0], wrong[1]); err == nil {
				t.Errorf("%v was accepted", wrong)
			}
		}
		return nil
	})
}

// TestLookAddsNoRules: an app without recycling causes no rules, so that no packet is looked up for it.
func TestLookAddsNoRules(t *testing.T) {
	w := newTestNetwork(t, families[0])
	server := netip.AddrPortFrom(w.lost, port)
	dial(t, w.pod, server)
	w.look(t, "1", server)
	const list = "list table inet holdfast_witness"
	if rules := w.nft(t, list); strings.Contains(rules, "cut") || strings.Contains(rules, "chain recycle") {
		t.Errorf("no recycling was requested, and the table is\n%s", rules)
	}
	w.recycle(t, "1", 1, 1)
	if rules := w.nft(t, list); strings.Count(rules, "@cut4")+strings.Count(rules, "@cut6") != 6 { // in each family: both directions, and once before translation
		t.Errorf("there is\n%s", rules)
	}
}

func (h hostTable) StartRound(name string, l reset.Selection) (found int, err error) {
	err = netns.Do(h.host, func() error {
		found, err = h.table.StartRound(name, l)
		return err
	})
	return found, err
}

func (h hostTable) Recycle(ctx context.Context, name string, most, perSecond int) (begun, left int, err error) {
	err = netns.Do(h.host, func() error {
		begun, left, err = h.table.Recycle(ctx, name, most, perSecond)
		return err
	})
	return begun, left, err
}

// hostTableWithPods is the table of a host that knows its pod.
type hostTableWithPods struct {
	hostTable
	addresses []netip.Addr
}

func (h hostTableWithPods) LocalAddresses(context.Context) ([]netip.Addr, error) {
	return h.addresses, nil
}

func TestManagerRecyclesConnections(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		server := netip.AddrPortFrom(w.lost, port)
		manager, agent := w.startAgentWith(t, api.Actions{Recycling: hostTableWithPods{hostTable{w}, w.localAddresses(t)}})
		clients := []net.Conn{dial(t, w.pod, w.service), dial(t, w.pod, w.service), dial(t, w.host, server), dial(t, w.host, server)}
		found, err := manager.Recycle(t.Context(), agent, wire.RecycleRequest{Round: "1", Servers: []string{server.String()}})
		if err != nil || found.Found != len(clients) {
			t.Fatalf("%+v, %v", found, err)
		}
		got, err := manager.Recycle(t.Context(), agent, wire.RecycleRequest{Round: "1", Most: 2, PerSecond: 4})
		if err != nil || got.Begun != 2 || got.Left != 2 {
			t.Fatalf("%+v, %v", got, err)
		}
		if lives := countAlive(t, clients); lives != 2 {
			t.Errorf("%d connections are alive, want 2", lives)
		}
		own := netip.AddrPortFrom(w.localAddresses(t)[0], port)
		for _, a := range w.localAddresses(t) {
			if a.IsGlobalUnicast() {
				own = netip.AddrPortFrom(a, port)
				break
			}
		}
		if _, err := manager.Recycle(t.Context(), agent, wire.RecycleRequest{Round: "2", Servers: []string{own.String()}}); !errors.Is(err, wire.ErrFailedPrecondition) {
			t.Errorf("the host itself as server: %v", err)
		}
		if _, err := manager.Recycle(t.Context(), agent, wire.RecycleRequest{Round: "3", Most: 1, PerSecond: 1}); !errors.Is(err, wire.ErrFailedPrecondition) {
			t.Errorf("a round that was not started: %v", err)
		}
	})
}

// BenchmarkRecycle measures the time from the request to end a connection until client and server, which both only
// read, have noticed it.
func BenchmarkRecycle(b *testing.B) {
	for _, f := range families {
		for from, path := range map[string]func(*testNetwork) string{"pod": func(w *testNetwork) string { return w.pod }, "host": func(w *testNetwork) string { return w.host }} {
			b.Run(f.name+"/"+from, func(b *testing.B) {
				w := newTestNetwork(b, f)
				server := netip.AddrPortFrom(w.lost, recordedPort)
				servers := w.serveRecorded(b, server)
				w.dropInvalidPackets(b)
				here := w.localAddresses(b)
				took := map[string][]time.Duration{}
				for b.Loop() {
					c, learnt := disableKeepAlive(b, dial(b, path(w), server)), make(chan time.Time, 1)
					round := c.LocalAddr().String()
					w.inHost(b, func() error { // like a restarted agent, because the number of rounds is limited
						var err error
						if w.table, err = reset.Open(); err != nil {
							return err
						}
						_, err = w.table.StartRound(round, reset.Selection{Servers: []netip.AddrPort{server}, LocalAddresses: here})
						return err
					})
					began := time.Now()
					go func() {
						_, _ = c.Read(make([]byte, 1)) // the tests check the result
						learnt <- time.Now()
					}()
					over := make(chan error, 1)
					go func() {
						over <- netns.Do(w.host, func() error {
							_, _, err := w.table.Recycle(b.Context(), round, 1, reset.MaxRate)
							return err
						})
					}()
					<-servers.changed
					took["server"] = append(took["server"], time.Since(began))
					took["client"] = append(took["client"], (<-learnt).Sub(began))
					must(b, <-over)
				}
				for side, times := range took {
					slices.Sort(times)
					for name, share := range map[string]float64{"p50": 0.5, "max": 1} {
						at := times[min(len(times)-1, int(share*float64(len(times))))]
						b.ReportMetric(float64(at.Microseconds())/1000, side+"-"+name+"-ms")
					}
				}
			})
		}
	}
}
