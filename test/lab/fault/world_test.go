// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package fault

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	vnetns "github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

const (
	hostAddress = "10.90.0.101"
	podAddress  = "10.91.1.2"
	echoPort    = "7007"
	// silenceTimeout is how long no answer must arrive for a path to count as cut.
	silenceTimeout = 400 * time.Millisecond
	answerTimeout  = 10 * time.Second
)

// remoteAddresses has one address of each path, and that of a client.
var remoteAddresses = map[string]string{
	"api": "10.90.0.2", "api2": "10.90.0.3", "storage": "10.90.0.10", "client": "10.90.0.20",
	"peers": "10.90.0.102", "peer's pod": "10.91.2.2", "bmc": "10.90.0.201",
}

// remoteAddresses6 has the IPv6 addresses of a hardened site.
var remoteAddresses6 = map[string]string{"api": "fd00:90::2", "peers": "fd00:90::102"}

// testNetwork is a host, a pod routed behind it, and one namespace for everything else, with an echo server at every
// address.
type testNetwork struct {
	*testing.T
	host, pod, remote string
	network           Network
}

func newTestNetwork(t *testing.T) testNetwork {
	t.Parallel()
	if os.Getuid() != 0 {
		t.Fatal("these tests make network namespaces: run them as root")
	}
	w := testNetwork{T: t}
	for _, ns := range []*string{&w.host, &w.pod, &w.remote} {
		*ns = netns.Path("faulttest-" + rand.Text()[:10])
		w.must(netns.Make(*ns))
		t.Cleanup(func() {
			if err := netns.Remove(*ns); err != nil {
				t.Error(err)
			}
		})
	}
	w.network = Network{NetNS: w.host, Uplink: "eth0"}
	w.addVeth(w.host, "eth0", w.remote, "eth0")
	w.addVeth(w.host, "pod", w.pod, "eth0")
	w.address(w.host, "eth0", hostAddress+"/24")
	w.address(w.host, "eth0", "fd00:90::101/64")
	for _, a := range remoteAddresses6 {
		w.address(w.remote, "eth0", a+"/64")
	}
	w.address(w.host, "pod", "10.91.1.1/24")
	w.address(w.pod, "eth0", podAddress+"/24")
	for _, a := range remoteAddresses {
		w.address(w.remote, "eth0", a+"/24")
	}
	w.route(w.pod, "0.0.0.0/0", "10.91.1.1")
	w.route(w.remote, "10.91.1.0/24", hostAddress)
	w.route(w.host, "10.91.2.0/24", remoteAddresses["peers"])
	w.must(netns.Do(w.host, func() error { return os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0) }))
	for _, ns := range []string{w.host, w.pod, w.remote} {
		w.echo(ns)
	}
	for name, a := range remoteAddresses { // also fills the neighbour tables
		w.wantReach(w.host, a, "host to "+name)
		w.wantReach(w.pod, a, "pod to "+name)
	}
	return w
}

func (w testNetwork) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

// withLinks calls f with the links of a namespace.
func (w testNetwork) withLinks(ns string, f func(*netlink.Handle) error) {
	w.Helper()
	space, err := vnetns.GetFromPath(ns)
	w.must(err)
	handle, err := netlink.NewHandleAt(space)
	w.must(errors.Join(err, space.Close()))
	defer handle.Close()
	w.must(f(handle))
}

func (w testNetwork) addVeth(nsA, a, nsB, b string) {
	w.Helper()
	far, err := vnetns.GetFromPath(nsB)
	w.must(err)
	w.withLinks(nsA, func(h *netlink.Handle) error {
		return h.LinkAdd(&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: a}, PeerName: b, PeerNamespace: netlink.NsFd(far)})
	})
	w.must(far.Close())
	for ns, name := range map[string]string{nsA: a, nsB: b} {
		w.withLinks(ns, func(h *netlink.Handle) error {
			link, err := h.LinkByName(name)
			if err != nil {
				return err
			}
			return h.LinkSetUp(link)
		})
	}
}

func (w testNetwork) address(ns, name, cidr string) {
	w.Helper()
	w.withLinks(ns, func(h *netlink.Handle) error {
		link, err := h.LinkByName(name)
		if err != nil {
			return err
		}
		address, err := netlink.ParseAddr(cidr)
		if err != nil {
			return err
		}
		if address.IP.To4() == nil {
			address.Flags = unix.IFA_F_NODAD // usable at once, without duplicate address detection
		}
		return h.AddrAdd(link, address)
	})
}

func (w testNetwork) route(ns, cidr, via string) {
	w.Helper()
	w.withLinks(ns, func(h *netlink.Handle) error {
		_, to, err := net.ParseCIDR(cidr)
		if err != nil {
			return err
		}
		return h.RouteAdd(&netlink.Route{Dst: to, Gw: net.ParseIP(via)})
	})
}

// echo answers on every address of the namespace until the test ends.
func (w testNetwork) echo(ns string) {
	w.Helper()
	for network, address := range map[string]string{"tcp4": "0.0.0.0", "tcp6": "::"} {
		listener, err := netns.Listen(ns, network, net.JoinHostPort(address, echoPort))
		w.must(err)
		w.echoOn(listener)
	}
}

func (w testNetwork) echoOn(listener net.Listener) {
	w.Cleanup(func() { _ = listener.Close() }) // ends Accept below
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(conn, conn) // ends with the client
			}()
		}
	}()
}

// dial connects, and checks that an echo returns.
func (w testNetwork) dial(ns, to string, limit time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(w.Context(), limit)
	defer cancel()
	conn, err := netns.Dialer(ns)(ctx, "tcp", net.JoinHostPort(to, echoPort))
	if err != nil {
		return nil, err
	}
	w.Cleanup(func() { _ = conn.Close() })
	return conn, exchange(conn, limit)
}

// exchange sends 16 random bytes and waits for their echo. It skips late echoes of earlier ones.
func exchange(conn net.Conn, limit time.Duration) error {
	if err := conn.SetDeadline(time.Now().Add(limit)); err != nil {
		return err
	}
	sent := rand.Text()[:16]
	if _, err := io.WriteString(conn, sent); err != nil {
		return err
	}
	for got := make([]byte, 16); string(got) != sent; {
		if _, err := io.ReadFull(conn, got); err != nil {
			return err
		}
	}
	return nil
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

func (w testNetwork) wantReach(ns, to, what string) {
	w.Helper()
	if _, err := w.dial(ns, to, answerTimeout); err != nil {
		w.Errorf("%s: %v, want an answer", what, err)
	}
}

func (w testNetwork) wantSilence(ns, to, what string) {
	w.Helper()
	if _, err := w.dial(ns, to, silenceTimeout); !isTimeout(err) {
		w.Errorf("%s: %v, want a timeout", what, err)
	}
}

// wantCut checks which of the far addresses are cut off from the host and its pod. All others must be reachable.
func (w testNetwork) wantCut(cut ...string) {
	w.Helper()
	want := map[string]bool{}
	for _, name := range cut {
		want[name] = true
	}
	for name, a := range remoteAddresses {
		for from, ns := range map[string]string{"host": w.host, "pod": w.pod} {
			what := fmt.Sprintf("%s to %s with %v cut", from, name, cut)
			if want[name] {
				w.wantSilence(ns, a, what)
			} else {
				w.wantReach(ns, a, what)
			}
		}
	}
}
