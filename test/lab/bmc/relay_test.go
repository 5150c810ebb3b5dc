// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package bmc

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

var anyPort = net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0"))

// startRelay returns a client of a relay whose device echoes every datagram.
func startRelay(t *testing.T, delay, gap time.Duration) func() *net.UDPConn {
	t.Helper()
	device := listenUDP(t)
	go func() {
		buffer := make([]byte, 2048)
		for {
			n, from, err := device.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			_, _ = device.WriteToUDPAddrPort(buffer[:n], from) // the client may be gone
		}
	}()
	front := listenUDP(t)
	relay := &Relay{Device: addressOf(device), Delay: delay, Gap: gap}
	go func() {
		if err := relay.Serve(front); !errors.Is(err, net.ErrClosed) {
			t.Errorf("the relay ended by %v", err)
		}
	}()
	return func() *net.UDPConn {
		t.Helper()
		client, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(addressOf(front)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		return client
	}
}

func listenUDP(t *testing.T) *net.UDPConn {
	t.Helper()
	socket, err := net.ListenUDP("udp", anyPort)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })
	return socket
}

func addressOf(socket *net.UDPConn) netip.AddrPort {
	return socket.LocalAddr().(*net.UDPAddr).AddrPort() //nolint:forcetypeassert // of a UDP socket
}

// exchange sends a datagram, and returns the next answer with its delay.
func exchange(t *testing.T, client *net.UDPConn, data []byte) ([]byte, time.Duration) {
	t.Helper()
	begin := time.Now()
	if _, err := client.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := client.SetReadDeadline(begin.Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	buffer := make([]byte, 2048)
	n, err := client.Read(buffer)
	if err != nil {
		t.Fatal(err)
	}
	return buffer[:n], time.Since(begin)
}

// openSession returns an Open Session request with a tag and the client's session number.
func openSession(tag, number byte) []byte {
	return append([]byte{6, 0, 0xFF, 7, 6, openRequest, 0, 0, 0, 0, 0, 0, 0, 0, 32, 0, tag, 0, 0, 0, number, 0, 0, 0xA0}, make([]byte, 24)...)
}

func TestRelayDelaysEveryAnswer(t *testing.T) {
	const delay = 100 * time.Millisecond
	connect := startRelay(t, delay, time.Hour)
	one, other := connect(), connect()
	for _, c := range []struct {
		client *net.UDPConn
		data   string
	}{{one, "first"}, {other, "second"}, {one, "third"}} {
		got, took := exchange(t, c.client, []byte(c.data))
		if string(got) != c.data || took < delay {
			t.Errorf("%q came back as %q after %v, want the same after %v", c.data, got, took, delay)
		}
	}
}

func TestRelayRefusesSessionsWithinTheGap(t *testing.T) {
	connect := startRelay(t, 0, time.Hour)
	one, other := connect(), connect()
	first := openSession(1, 7)
	for _, what := range []string{"the first request", "its repetition"} {
		if got, _ := exchange(t, one, first); !bytes.Equal(got, first) {
			t.Errorf("%s was not forwarded: % x", what, got)
		}
	}
	want := []byte{6, 0, 0xFF, 7, 6, openResponse, 0, 0, 0, 0, 0, 0, 0, 0, 8, 0, 5, 1, 0, 0, 9, 0, 0, 0xA0}
	for _, client := range []*net.UDPConn{one, other} {
		if got, _ := exchange(t, client, openSession(5, 9)); !bytes.Equal(got, want) {
			t.Errorf("another session: % x, want the refusal % x", got, want)
		}
	}
	if got, _ := exchange(t, one, []byte("in the session")); string(got) != "in the session" {
		t.Errorf("the open session got %q", got)
	}
}

func TestRelayAllowsASessionAfterTheGap(t *testing.T) {
	begin := time.Now()
	relay := &Relay{Gap: SessionGap}
	for i, c := range []struct {
		after time.Duration
		early bool
	}{{0, false}, {SessionGap - 1, true}, {SessionGap, false}, {SessionGap + 1, true}, {2 * SessionGap, false}} {
		if got := relay.tooEarly(datagram{data: openSession(1, byte(i)), at: begin.Add(c.after)}); got != c.early {
			t.Errorf("a session %v after the first is refused: %v, want %v", c.after, got, c.early)
		}
	}
}

// TestRelayWithIPMISim uses a real ipmi_sim with ipmitool.
func TestRelayWithIPMISim(t *testing.T) {
	t.Parallel()
	b := newTestBMC(t)
	var front *net.UDPConn
	b.must(netns.Do(b.NetNS, func() (err error) {
		front, err = net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.2:623")))
		return err
	}))
	t.Cleanup(func() { _ = front.Close() })
	relay := &Relay{Device: b.Address, Delay: 10 * time.Millisecond, Gap: time.Hour}
	go func() { _ = netns.Do(b.NetNS, func() error { return relay.Serve(front) }) }()
	if got, err := b.ipmi(10*time.Second, "-H 127.0.0.2 chassis power status"); err != nil || !strings.Contains(got, "Chassis Power is on") {
		t.Errorf("the first session: %q, %v; want the power", got, err)
	}
	if got, err := b.ipmi(10*time.Second, "-H 127.0.0.2 chassis power status"); err == nil || !strings.Contains(got, "insufficient resources") {
		t.Errorf("the second session: %q, %v; want insufficient resources", got, err)
	}
}
