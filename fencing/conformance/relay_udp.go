// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"bytes"
	"net"
	"slices"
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

	// A driver need not wait for the answer to its last request, and that answer must not count as the first of the next call.
	// So the relay takes one request at a time, and an empty datagram that follows a call finds it done with that call.
	settled := make(chan struct{}, 1)
	r.settle = func() {
		_, _ = front.WriteTo(nil, front.LocalAddr())
		select {
		case <-settled:
		case <-b.context().Done():
			b.Fatal("the relay does not catch up with the driver's requests")
		}
	}
	go func() {
		for request := make([]byte, maxDatagram); ; {
			n, driver, err := front.ReadFrom(request)
			switch {
			case err != nil:
				return
			case n == 0:
				settled <- struct{}{}
			default:
				for _, d := range r.answerDatagram(back, request[:n], b.waitLimit) {
					_, _ = front.WriteTo(d, driver) // datagrams get lost
				}
			}
		}
	}()
}

// answerDatagram asks the device, and returns its answer or the noise in its place.
func (r *relay) answerDatagram(device net.Conn, request []byte, waitLimit time.Duration) [][]byte {
	honest := make([]byte, maxDatagram)
	_ = device.SetDeadline(time.Now().Add(slackFactor * waitLimit))
	_, _ = device.Write(request) // the read then fails too
	n, err := device.Read(honest)
	if err != nil {
		return nil
	}
	with, endCall := r.next(string(honest[:n]))
	if with.datagram == nil {
		return [][]byte{honest[:n]}
	}
	time.AfterFunc(waitLimit/slackFactor, endCall) // a driver may drop the noise, and wait for a better answer
	return with.datagram(honest[:n])
}
