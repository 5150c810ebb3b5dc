// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe_test

import (
	"context"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// A sign of life that is dated more than a second after a reading of Off makes Holdfast distrust the fence device. Each probe here
// lasts a second, so only the first one after the host's death may still show life.
func TestWaitingLoginShowsLifeOnlyWhileItsHostLives(t *testing.T) {
	for name, c := range map[string]struct {
		greeting string
		living   wire.Outcome
	}{
		"the server is frozen": {"", wire.Failed},
		"the login is delayed": {"\x07\x00\x00\x00\x0a9.6.0\x00", wire.Answered},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dial, losePower := stalledServer(t, c.greeting)
			question := wire.Question{Address: "127.0.0.1", Port: playedPorts.Add(1), Database: wire.MySQL}
			ask := func() wire.Outcome {
				ctx, done := context.WithTimeout(t.Context(), time.Second)
				defer done()
				answer, _ := probe.Ask(ctx, dial, question)
				<-ctx.Done()
				return answer.Outcome
			}
			ask()
			for n := range 3 {
				if got := ask(); got != c.living {
					t.Errorf("probe %d of the living host is %s, want %s", n, got, c.living)
				}
			}
			losePower()
			ask()
			for n := range 3 {
				if got := ask(); got != wire.Silent {
					t.Errorf("probe %d of the dead host is %s", n, got)
				}
			}
		})
	}
}

// stalledServer accepts connections on real sockets, and says nothing but its greeting. Without power, they drop every packet.
func stalledServer(t *testing.T, greeting string) (dial probe.Dial, losePower func()) {
	t.Helper()
	must := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false) // such a socket takes no filter
	listener, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	must(err)
	t.Cleanup(func() { _ = listener.Close() })
	sockets := []syscall.Conn{listener.(*net.TCPListener)}
	dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		ours, err := new(net.Dialer).DialContext(ctx, network, listener.Addr().String())
		if err != nil {
			return nil, err
		}
		theirs, err := listener.Accept()
		must(err)
		t.Cleanup(func() { _ = theirs.Close() })
		sockets = append(sockets, theirs.(*net.TCPConn))
		_, err = io.WriteString(theirs, greeting)
		return ours, err
	}
	return dial, func() {
		dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
		for _, socket := range sockets {
			raw, err := socket.SyscallConn()
			must(err)
			must(raw.Control(func(fd uintptr) {
				err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll)
			}))
			must(err)
		}
	}
}
