// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bmc

import (
	"bytes"
	"errors"
	"net"
	"net/netip"
	"os"
	"time"
)

const (
	// AnswerDelay is the additional delay of the answers of a hardened site's BMCs.
	AnswerDelay = 500 * time.Millisecond
	// SessionGap is the time after the start of a session in which they refuse another one.
	SessionGap = 5 * time.Second
)

// clientIdle is how long after its last answer a client's socket is closed. The device ends a session after 60 s
// without a request.
const clientIdle = 90 * time.Second

// Relay gives a BMC two common weaknesses: slow answers and few sessions. It forwards datagrams between clients and the
// device. It only answers itself if a session is requested too early.
type Relay struct {
	// Device is the address of the BMC.
	Device netip.AddrPort
	// Delay is the delay of every answer.
	Delay time.Duration
	// Gap is the minimum time between the starts of two sessions.
	Gap time.Duration

	front   *net.UDPConn
	answers chan datagram
	// last is the last forwarded Open Session request.
	last datagram
}

// datagram is a client's datagram with its time of arrival, or an answer with the time at which it is due.
type datagram struct {
	client netip.AddrPort
	data   []byte
	at     time.Time
}

// Serve forwards the datagrams that clients send to front, until front is closed.
func (r *Relay) Serve(front *net.UDPConn) error {
	r.front, r.answers = front, make(chan datagram, 1024)
	go r.deliver()
	sockets := map[netip.AddrPort]*net.UDPConn{}
	buffer := make([]byte, 2048)
	for {
		n, client, err := front.ReadFromUDPAddrPort(buffer)
		if err != nil {
			return err
		}
		asked := datagram{client, bytes.Clone(buffer[:n]), time.Now()}
		if r.tooEarly(asked) {
			r.answer(client, refuseSession(asked.data))
			continue
		}
		if socket := sockets[client]; socket != nil {
			// An error means that the device did not listen. The client gets no answer and repeats its request.
			if _, err := socket.Write(asked.data); !errors.Is(err, net.ErrClosed) {
				continue
			}
		}
		if sockets[client], err = r.connect(asked); err != nil {
			return err
		}
	}
}

// connect opens a socket for a client without one, and forwards its datagram.
func (r *Relay) connect(asked datagram) (*net.UDPConn, error) {
	socket, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(r.Device))
	if err != nil {
		return nil, err
	}
	go r.listen(socket, asked.client)
	_, err = socket.Write(asked.data)
	return socket, err
}

// listen receives the device's answers to one client until there are none for clientIdle.
func (r *Relay) listen(socket *net.UDPConn, client netip.AddrPort) {
	defer socket.Close()
	buffer := make([]byte, 2048)
	for {
		if err := socket.SetReadDeadline(time.Now().Add(clientIdle)); err != nil {
			return
		}
		n, err := socket.Read(buffer)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		if err == nil {
			r.answer(client, bytes.Clone(buffer[:n]))
		}
	}
}

func (r *Relay) answer(client netip.AddrPort, data []byte) {
	r.answers <- datagram{client, data, time.Now().Add(r.Delay)}
}

// deliver sends each answer when it is due. All have the same delay, so they are due in the order of arrival.
func (r *Relay) deliver() {
	for a := range r.answers {
		<-time.After(time.Until(a.at))
		if _, err := r.front.WriteToUDPAddrPort(a.data, a.client); errors.Is(err, net.ErrClosed) {
			return
		}
	}
}

// Fields of an RMCP+ datagram, IPMI 2.0 §13.6: the offset of the payload, after 4 bytes of RMCP and 12 of session
// header, and the payload types that open a session.
const (
	payloadAt    = 16
	openRequest  = 0x10
	openResponse = 0x11
)

// tooEarly reports whether the datagram requests another session before the gap is over. A repetition of the last
// request belongs to the same session.
func (r *Relay) tooEarly(asked datagram) bool {
	d := asked.data
	if len(d) < payloadAt+8 || d[0] != 6 || d[3] != 7 || d[4] != 6 || d[5] != openRequest {
		return false
	}
	if asked.client == r.last.client && bytes.Equal(d, r.last.data) {
		return false
	}
	if asked.at.Sub(r.last.at) < r.Gap {
		return true
	}
	r.last = asked
	return false
}

// refuseSession returns the refusal of an Open Session request: insufficient resources to create a session (IPMI 2.0,
// table 13-15). It contains the request's tag and the client's session number.
func refuseSession(request []byte) []byte {
	const insufficientResources = 1
	asked := request[payloadAt:]
	header := []byte{6, 0, 0xFF, 7, 6, openResponse, 0, 0, 0, 0, 0, 0, 0, 0, 8, 0}
	return append(header, asked[0], insufficientResources, 0, 0, asked[4], asked[5], asked[6], asked[7])
}
