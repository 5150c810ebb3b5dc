// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"bytes"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

// maxDatagram fits the loopback interface of Linux and of macOS.
const maxDatagram = 8 << 10

func (r *relay) serveUDP(b *bench, device string) {
	junk := []byte(r.junk)[:min(len(r.junk), maxDatagram)]
	r.lost = noise{name: "nothing", datagram: func([]byte) [][]byte { return nil }}
	r.noises = []noise{
		{name: "the honest answer with junk", datagram: func(honest []byte) [][]byte {
			return [][]byte{slices.Concat(honest, bytes.Repeat([]byte{0xFF}, maxDatagram))[:maxDatagram]}
		}},
		{name: "every beginning of the honest answer that lacks its second half", datagram: func(honest []byte) (all [][]byte) {
			for n := range len(honest) / 2 {
				all = append(all, honest[:n])
			}
			return all
		}},
		{name: "a flood of junk", datagram: func([]byte) [][]byte { return slices.Repeat([][]byte{junk}, 200) }},
	}
	front, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = front.Close() })
	back, err := net.Dial("udp", device)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = back.Close() })
	b.host.Target.Port = front.LocalAddr().(*net.UDPAddr).Port

	var driver atomic.Pointer[net.UDPAddr]
	go func() {
		for request := make([]byte, maxDatagram); ; {
			n, from, err := front.ReadFromUDP(request)
			if err != nil {
				return
			}
			driver.Store(from)
			_, _ = back.Write(request[:n]) // datagrams get lost
		}
	}()
	go func() {
		for honest := make([]byte, maxDatagram); ; {
			n, err := back.Read(honest)
			if err != nil {
				return
			}
			datagrams := [][]byte{honest[:n]}
			if with, endCall := r.next(string(honest[:n])); with.datagram != nil {
				datagrams = with.datagram(honest[:n])
				time.AfterFunc(b.waitLimit/slackFactor, endCall) // a driver may drop them, and wait for a better one
			}
			for _, d := range datagrams {
				_, _ = front.WriteToUDP(d, driver.Load())
			}
		}
	}()
}
