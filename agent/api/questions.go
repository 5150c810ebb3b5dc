// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package api

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// decodeStrict reads one JSON request and refuses unknown fields.
func decodeStrict(body io.Reader, into any) error {
	decoder := json.NewDecoder(body)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return fmt.Errorf("the body is not a valid request: %w; send only the fields that docs/contributing/witness-agent.md names", err)
	}
	if err := decoder.Decode(&struct{}{}); !errors.Is(err, io.EOF) {
		return errors.New("the body goes on after the request; send one request and nothing more")
	}
	return nil
}

// checkAll validates the questions. Its error names the question, the field and the values that are allowed.
func checkAll(questions []wire.Question) error {
	if n := len(questions); n < 1 || n > wire.MaxQuestions {
		return fmt.Errorf("questions: there are %d; ask 1 to %d at a time", n, wire.MaxQuestions)
	}
	for n, q := range questions {
		if err := check(q); err != nil {
			return fmt.Errorf("questions[%d].%w", n, err)
		}
	}
	return nil
}

// check validates one question. Its error begins with the field.
func check(q wire.Question) error {
	if err := checkUnicast(q.Address); err != nil {
		return fmt.Errorf("address: %w", err)
	}
	if err := q.CheckSize(); err != nil {
		return err
	}
	if q.Agent != "" {
		if q.Port != 0 || q.HTTP != nil || q.GRPC != nil || q.TLS {
			return errors.New("agent: an agent is asked by gossip; leave out port, http, grpc and tls, or ask two questions")
		}
		return nil
	}
	if q.Port < 1 || q.Port > 65535 {
		return fmt.Errorf("port: %d is not a TCP port; give 1 to 65535, or an agent", q.Port)
	}
	return probe.Check(q)
}

// checkUnicast refuses anything but the unicast address of a host or pod. So the agent cannot be made to connect to
// loopback services of its own host or to a cloud's metadata service.
func checkUnicast(address string) error {
	ip, err := netip.ParseAddr(address)
	if err != nil {
		return fmt.Errorf("%q is not an IP address; host names are not resolved", address)
	}
	kind := ""
	switch ip = ip.Unmap(); {
	case ip.Zone() != "":
		kind = "an address with a zone"
	case ip.IsLoopback():
		kind = "a loopback address"
	case ip.IsUnspecified(), ip.Is4() && ip.As4()[0] == 0:
		kind = "an unspecified address"
	case ip.IsLinkLocalUnicast():
		kind = "a link-local address"
	case ip.IsMulticast(), ip == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		kind = "a multicast or broadcast address"
	default:
		return nil
	}
	return fmt.Errorf("%s is %s; give the unicast address of a host or pod", address, kind)
}

// probeAll tries all questions concurrently and returns their answers in order.
func (s *Server) probeAll(ctx context.Context, questions []wire.Question) []wire.Answer {
	ctx, done := context.WithTimeout(ctx, wire.ProbeTimeoutMillis*time.Millisecond)
	defer done()
	answers, sent := make([]wire.Answer, len(questions)), make([]time.Time, len(questions))
	var all sync.WaitGroup
	for n, q := range questions {
		all.Go(func() {
			sent[n] = s.now()
			answers[n] = s.probeOne(ctx, q)
		})
	}
	all.Wait()
	for n := range answers {
		answers[n].Age = wire.Millis(s.now().Sub(sent[n]))
	}
	return answers
}

func (s *Server) probeOne(ctx context.Context, q wire.Question) wire.Answer {
	answer := wire.Answer{Name: q.Name}
	var err error
	switch {
	case q.Agent == "" && s.isLost(q.Address):
		answer.Outcome, err = wire.NotAsked, errors.New("connections to this address are being reset here: what answered would be this host")
	case q.Agent != "":
		soon, done := withOpenTimeout(ctx)
		answer.BootID, err = s.view.Ping(soon, q.Agent, q.Address)
		done()
		answer.Outcome = probe.Outcome(err)
	default:
		answer, err = probe.Ask(ctx, s.dialWithTimeout, q)
	}
	if err != nil {
		answer.BootID, answer.Why = "", foreign.Text(err.Error())
	}
	return answer
}

// dialWithTimeout opens a connection within wire.OpenTimeoutMillis, so that a lost host does not delay the other
// answers.
func (s *Server) dialWithTimeout(ctx context.Context, network, address string) (net.Conn, error) {
	soon, done := withOpenTimeout(ctx)
	defer done()
	return s.Dial(soon, network, address)
}

func withOpenTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, wire.OpenTimeoutMillis*time.Millisecond)
}

func (s *Server) isLost(address string) bool {
	ip, err := netip.ParseAddr(address)
	return err == nil && s.actions.Connections != nil && s.actions.Connections.IsLost(ip.Unmap())
}
