// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package fault

import (
	"errors"
	"maps"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

func (w testNetwork) cut(plane NetworkPath, d Direction) {
	w.Helper()
	w.must(w.network.Cut(w.Context(), plane, d))
}

func (w testNetwork) heal(plane NetworkPath, d Direction) {
	w.Helper()
	w.must(w.network.Heal(w.Context(), plane, d))
}

func (w testNetwork) wantCuts(want map[NetworkPath]Direction) {
	w.Helper()
	got, err := w.network.Cuts(w.Context())
	if err != nil || !maps.Equal(got, want) {
		w.Errorf("cuts %v, %v; want %v", got, err, want)
	}
}

func TestCutEachPath(t *testing.T) {
	for plane, silent := range map[NetworkPath][]string{
		API: {"api", "api2"}, Peers: {"peers", "peer's pod"}, Storage: {"storage"}, BMC: {"bmc"},
		All: slices.Collect(maps.Keys(remoteAddresses)),
	} {
		t.Run(string(plane), func(t *testing.T) {
			w := newTestNetwork(t)
			w.cut(plane, Both)
			w.wantCut(silent...)
			w.wantReach(w.host, podAddress, "the host to its own pod")
			w.heal(plane, Both)
			w.wantCut()
		})
	}
}

func TestCutIPv6(t *testing.T) {
	for plane, silent := range map[NetworkPath]string{API: "api", HostAPI: "api", Peers: "peers"} {
		t.Run(string(plane), func(t *testing.T) {
			w := newTestNetwork(t)
			w.cut(plane, Both)
			for name, a := range remoteAddresses6 {
				if name == silent {
					w.wantSilence(w.host, a, "the host to "+name)
				} else {
					w.wantReach(w.host, a, "the host to "+name)
				}
			}
			w.heal(plane, Both)
			w.wantReach(w.host, remoteAddresses6[silent], "the host to "+silent+" again")
		})
	}
}

func TestCutOfOneFamilySparesTheOther(t *testing.T) {
	peer := map[NetworkPath]string{IPv4: remoteAddresses["peers"], IPv6: remoteAddresses6["peers"]}
	for cut, other := range map[NetworkPath]NetworkPath{IPv4: IPv6, IPv6: IPv4} {
		t.Run(string(cut), func(t *testing.T) {
			w := newTestNetwork(t)
			w.cut(cut, Both)
			w.wantSilence(w.host, peer[cut], "the host by "+string(cut))
			w.wantReach(w.host, peer[other], "the host by "+string(other))
		})
	}
}

func TestCutHostAPISparesPods(t *testing.T) {
	w := newTestNetwork(t)
	w.cut(HostAPI, Both)
	for _, name := range []string{"api", "api2"} {
		w.wantSilence(w.host, remoteAddresses[name], "the host to "+name)
		w.wantReach(w.pod, remoteAddresses[name], "its pod to "+name)
	}
	w.wantReach(w.host, remoteAddresses["storage"], "the host to the array")
	w.heal(HostAPI, Both)
	w.wantCut()
}

func TestCutAndHealSeveralPaths(t *testing.T) {
	w := newTestNetwork(t)
	w.heal(API, Both) // nothing is cut, so this does nothing
	w.cut(API, Both)
	w.cut(API, Both)
	w.cut(Storage, Out)
	w.cut(Storage, In)
	w.wantCuts(map[NetworkPath]Direction{API: Both, Storage: Both})
	w.wantCut("api", "api2", "storage")
	w.heal(API, Both)
	w.heal(API, Both)
	w.wantCut("storage")
	w.heal(Storage, In)
	w.wantCuts(map[NetworkPath]Direction{Storage: Out})
	w.cut(Peers, Both)
	w.heal(All, Both)
	w.wantCuts(map[NetworkPath]Direction{})
	w.wantCut()
	if out, err := w.network.nft(t.Context(), "", "list", "tables"); err != nil || len(out) != 0 {
		t.Errorf("after the last heal: tables %q, %v; want none", out, err)
	}
}

func TestConcurrentCuts(t *testing.T) {
	w := newTestNetwork(t)
	var cuts sync.WaitGroup
	for _, plane := range NetworkPaths {
		for _, d := range []Direction{In, Out} {
			cuts.Go(func() {
				if err := w.network.Cut(t.Context(), plane, d); err != nil {
					t.Error(err)
				}
			})
		}
	}
	cuts.Wait()
	w.wantCuts(map[NetworkPath]Direction{API: Both, HostAPI: Both, Peers: Both, Storage: Both, BMC: Both, IPv4: Both, IPv6: Both, All: Both})
}

func TestCutStallsEstablishedConnections(t *testing.T) {
	w := newTestNetwork(t)
	for from, ns := range map[string]string{"host": w.host, "pod": w.pod} {
		conn, err := w.dial(ns, remoteAddresses["api"], answerTimeout)
		w.must(err)
		w.cut(API, Both)
		if err := exchange(conn, silenceTimeout); !isTimeout(err) {
			t.Errorf("%s: established connection under a cut: %v, want a timeout", from, err)
		}
		w.heal(API, Both)
		if err := exchange(conn, answerTimeout); err != nil {
			t.Errorf("%s: established connection after the heal: %v, want it to go on", from, err)
		}
	}
}

// TestCutOneDirection sends datagrams in each direction, because they need no answer.
func TestCutOneDirection(t *testing.T) {
	w := newTestNetwork(t)
	arrives := func(fromNS, toNS, to string) bool {
		t.Helper()
		var receiver net.PacketConn
		w.must(netns.Do(toNS, func() (err error) {
			receiver, err = net.ListenPacket("udp4", net.JoinHostPort(to, "0")) // a forked process may hold the port a moment longer
			return err
		}))
		defer receiver.Close()
		sender, err := netns.Dialer(fromNS)(t.Context(), "udp4", receiver.LocalAddr().String())
		w.must(err)
		defer sender.Close()
		if _, err := sender.Write([]byte("x")); err != nil {
			t.Errorf("sending into a cut fails with %v; want no error, as in a real cut", err)
		}
		w.must(receiver.SetReadDeadline(time.Now().Add(silenceTimeout)))
		_, _, err = receiver.ReadFrom(make([]byte, 1))
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Fatal(err)
		}
		return err == nil
	}
	for _, c := range []struct {
		cut     Direction
		out, in bool
	}{{0, true, true}, {Out, false, true}, {In, true, false}, {Both, false, false}} {
		w.heal(Storage, Both)
		w.cut(Storage, c.cut)
		far := remoteAddresses["storage"]
		if got := arrives(w.host, w.remote, far); got != c.out {
			t.Errorf("cut %v: host to storage arrives %v, want %v", c.cut, got, c.out)
		}
		if got := arrives(w.pod, w.remote, far); got != c.out {
			t.Errorf("cut %v: pod to storage arrives %v, want %v", c.cut, got, c.out)
		}
		// The kernel would use the first address of the far side, an API server's, so the storage address is set.
		if got := w.answersFrom(far, podAddress); got != (c.cut == 0) {
			t.Errorf("cut %v: storage reaches a pod and back: %v, want %v", c.cut, got, c.cut == 0)
		}
	}
	for _, d := range []Direction{In, Out} {
		w.heal(All, Both)
		w.cut(API, d)
		w.wantCut("api", "api2")
	}
}

// answersFrom reports whether a connection from that far address is answered.
func (w testNetwork) answersFrom(from, to string) bool {
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: silenceTimeout}
	var conn net.Conn
	err := netns.Do(w.remote, func() (err error) {
		conn, err = dialer.DialContext(w.Context(), "tcp4", net.JoinHostPort(to, echoPort))
		return err
	})
	if err != nil {
		return false
	}
	defer conn.Close()
	return exchange(conn, silenceTimeout) == nil
}

func TestHangConnectionsOfOneProcess(t *testing.T) {
	w := newTestNetwork(t)
	server := netip.AddrPortFrom(netip.MustParseAddr(remoteAddresses["api"]), 7007)
	dial := func(name string) net.Conn {
		conn, err := w.dial(w.host, remoteAddresses[name], answerTimeout)
		w.must(err)
		return conn
	}
	kubelet, storage, bystander := dial("api"), dial("storage"), dial("api")
	pid := w.holdConnections(kubelet, storage)
	local := kubelet.LocalAddr().(*net.TCPAddr).AddrPort()
	want := []Connection{{Local: local, Remote: server}}
	found, err := Established(pid, []netip.AddrPort{server, netip.MustParseAddrPort("10.90.0.3:7007")})
	if err != nil || !slices.Equal(found, want) {
		t.Fatalf("established by the process to the API servers: %v, %v; want %v", found, err, want)
	}
	for range 2 {
		w.must(w.network.HangConnections(t.Context(), want))
	}
	if err := exchange(kubelet, silenceTimeout); !isTimeout(err) {
		t.Errorf("hung connection: %v, want a timeout", err)
	}
	if err := exchange(storage, answerTimeout); err != nil {
		t.Errorf("another connection of the same process: %v, want it untouched", err)
	}
	if err := exchange(bystander, answerTimeout); err != nil {
		t.Errorf("another process's connection to the same server: %v, want it untouched", err)
	}
	w.wantReach(w.host, remoteAddresses["api"], "a new connection to the same server")
	w.cut(Storage, Both)
	if got, err := w.network.HungConnections(t.Context()); err != nil || !slices.Equal(got, want) {
		t.Errorf("hung connections after another fault: %v, %v; want %v", got, err, want)
	}
	for range 2 {
		w.must(w.network.ResumeConnections(t.Context()))
	}
	w.wantCuts(map[NetworkPath]Direction{Storage: Both})
	if err := exchange(kubelet, answerTimeout); err != nil {
		t.Errorf("resumed connection: %v, want it to go on", err)
	}
}

// holdConnections starts a process in the host's namespace that keeps the connections open, as a kubelet does, and
// returns its PID.
func (w testNetwork) holdConnections(connections ...net.Conn) int {
	w.Helper()
	cmd := exec.Command("sleep", "600")
	for _, conn := range connections {
		file, err := conn.(*net.TCPConn).File()
		w.must(err)
		defer file.Close()
		cmd.ExtraFiles = append(cmd.ExtraFiles, file)
	}
	w.must(netns.Do(w.host, cmd.Start))
	for _, conn := range connections { // passing a socket to a process makes it blocking, also for this process
		raw, err := conn.(*net.TCPConn).SyscallConn()
		w.must(err)
		var nonblock error
		w.must(raw.Control(func(fd uintptr) { nonblock = unix.SetNonblock(int(fd), true) }))
		w.must(nonblock)
	}
	w.Cleanup(func() {
		w.must(cmd.Process.Kill())
		_ = cmd.Wait() // the exit status of a killed process is an error
	})
	return cmd.Process.Pid
}

func TestEstablishedWithoutProcess(t *testing.T) {
	if _, err := Established(1<<30, nil); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("connections of a process that is not there: %v, want not exist", err)
	}
}

func TestUnknownNamesAreRefused(t *testing.T) {
	if _, err := ParseNetworkPath("lan"); err == nil || !strings.Contains(err.Error(), "storage") {
		t.Errorf("ParsePlane: %v, want the list of planes", err)
	}
	if _, err := ParseDirection("up"); err == nil || !strings.Contains(err.Error(), "both") {
		t.Errorf("ParseDirection: %v, want the list of directions", err)
	}
	nowhere := Network{NetNS: "/run/netns/holdfast-absent", Uplink: "eth0"}
	if err := nowhere.Cut(t.Context(), API, Both); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("cut of a host that is not there: %v, want not exist", err)
	}
	if err := nowhere.Cut(t.Context(), "lan", Both); err == nil || !strings.Contains(err.Error(), `"lan"`) {
		t.Errorf("cut of an unknown plane: %v, want it named", err)
	}
}
