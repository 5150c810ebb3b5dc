// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package clusterdns

import (
	"errors"
	"log/slog"
	"net"

	"golang.org/x/net/dns/dnsmessage"
)

// Serve answers queries until the socket is closed. It asks no other server.
func (r Records) Serve(socket net.PacketConn) error {
	query := make([]byte, 1500)
	for {
		n, from, err := socket.ReadFrom(query)
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			return err
		}
		answer, err := r.answer(query[:n])
		if err == nil {
			_, err = socket.WriteTo(answer, from)
		}
		if err != nil {
			slog.Warn("query not answered", "from", from, "err", err)
		}
	}
}

func (r Records) answer(query []byte) ([]byte, error) {
	var parser dnsmessage.Parser
	header, err := parser.Start(query)
	if err != nil {
		return nil, err
	}
	question, err := parser.Question()
	if err != nil {
		return nil, err
	}
	answer := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: header.ID, Response: true, Authoritative: true, RecursionDesired: header.RecursionDesired},
		Questions: []dnsmessage.Question{question},
	}
	addresses := r.lookup(question.Name.String())
	if len(addresses) == 0 {
		answer.RCode = dnsmessage.RCodeNameError
	}
	if question.Type == dnsmessage.TypeA {
		for _, a := range addresses {
			answer.Answers = append(answer.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: question.Name, Class: dnsmessage.ClassINET},
				Body:   &dnsmessage.AResource{A: a.As4()},
			})
		}
	}
	return answer.Pack()
}
