// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package reset

import (
	"fmt"
	"net"
	"net/netip"
	"runtime"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/agent/reset"
)

// trackedConnections is the number of other connections that a busy host tracks, from two clients alternately.
const trackedConnections = 100_000

// fillConntrack makes the host track connections to an address and port that is neither lost nor recycled.
func (w *testNetwork) fillConntrack(t testing.TB, family netlink.InetFamily) {
	t.Helper()
	client := netip.MustParseAddr(map[netlink.InetFamily]string{unix.AF_INET: "192.0.2.1", unix.AF_INET6: "2001:db8::1"}[family])
	w.inHost(t, func() error {
		h, err := netlink.NewHandle(unix.NETLINK_NETFILTER)
		if err != nil {
			return err
		}
		defer h.Close()
		for i := range trackedConnections {
			there := netlink.IPTuple{SrcIP: client.AsSlice(), DstIP: w.other.AsSlice(), SrcPort: uint16(1024 + i/2), DstPort: port, Protocol: unix.IPPROTO_TCP}
			if i%2 != 0 {
				there.SrcIP = client.Next().AsSlice()
			}
			back := netlink.IPTuple{SrcIP: there.DstIP, DstIP: there.SrcIP, SrcPort: there.DstPort, DstPort: there.SrcPort, Protocol: unix.IPPROTO_TCP}
			f := &netlink.ConntrackFlow{FamilyType: uint8(family), Forward: there, Reverse: back, TimeOut: 3600, ProtoInfo: &netlink.ProtoInfoTCP{State: 3}}
			if err := h.ConntrackCreate(netlink.ConntrackTable, family, f); err != nil {
				return fmt.Errorf("connection %d of %d (is net.netfilter.nf_conntrack_max large enough?): %w", i, trackedConnections, err)
			}
		}
		return nil
	})
}

// conntrackSize returns the number of entries in the host's table, and their size in bytes as netlink sends them.
func (w *testNetwork) conntrackSize(t testing.TB, family netlink.InetFamily) (entries, bytes int) {
	t.Helper()
	w.inHost(t, func() error {
		request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)
		request.AddData(&nl.Nfgenmsg{NfgenFamily: uint8(family), Version: nl.NFNETLINK_V0})
		return request.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(message []byte) bool {
			entries++
			bytes += len(message)
			return true
		})
	})
	return entries, bytes
}

// watchLiveHeap returns a function that says by how much the live heap has grown at most. The live heap is what a
// garbage collection leaves, so it depends neither on GOGC nor on what earlier tests have reserved.
func watchLiveHeap() (stop func() (grown int)) {
	live := func() int {
		runtime.GC()
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return int(sample[0].Value.Uint64())
	}
	before, stopped, most := live(), make(chan struct{}), make(chan int)
	go func() {
		for peak := before; ; peak = max(peak, live()) {
			select {
			case <-stopped:
				most <- peak
				return
			default:
			}
		}
	}()
	return func() int {
		close(stopped)
		return <-most - before
	}
}

// TestLargeTableIsStreamed checks that the table is never in memory as a whole, where it would take 95 MiB.
func TestLargeTableIsStreamed(t *testing.T) {
	forEachFamily(t, func(t *testing.T, w *testNetwork) {
		family := netlink.InetFamily(unix.AF_INET)
		if w.lost.Is6() {
			family = unix.AF_INET6
		}
		w.fillConntrack(t, family)
		entries, bytes := w.conntrackSize(t, family)
		if entries < trackedConnections {
			t.Fatalf("the host tracks %d connections, want %d and more", entries, trackedConnections)
		}
		client := dial(t, w.pod, w.service)
		stopWatching := watchLiveHeap()
		w.inHost(t, func() error {
			found, err := w.table.StartRound("round", reset.Selection{Servers: []netip.AddrPort{netip.AddrPortFrom(w.lost, port)}, LocalAddresses: []netip.Addr{client.LocalAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()}})
			if found != 1 {
				t.Errorf("found %d connections for recycling, want 1", found)
			}
			return err
		})
		if found := w.lose(t, time.Minute); found != 1 {
			t.Errorf("found %d connections to the lost address, want 1", found)
		}
		grown := stopWatching()
		awaitReset(t, client)
		if grown > bytes {
			t.Errorf("the live heap grew by %d KiB for a table of %d KiB; want less than the table", grown>>10, bytes>>10)
		}
	})
}
