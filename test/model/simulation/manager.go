// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/agent/api"
	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/call"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// These values follow internal/host/agentclient, as described in docs/contributing/witness-agent.md#reports-as-evidence.
const (
	// askedAgents is how many agents the manager asks. minPollDelay is the least time between two requests for a view.
	// probePeriod is the period of probes of a suspected host.
	askedAgents  = 5
	minPollDelay = 250 * time.Millisecond
	probePeriod  = time.Second
	// kubeletPort is probed on suspected hosts.
	kubeletPort = 10250
	apiPort     = 7949
)

// manager asks the first agents of the cluster for their views. While hosts are suspected, it also asks every second
// for another view and for probes of those hosts.
type manager struct {
	cluster   *cluster
	authority *authority.Authority
	identity  *identity.Identity

	suspected                atomic.Pointer[[]*agent]
	requests, bytes, refused atomic.Int64

	end   context.CancelFunc
	tasks sync.WaitGroup
}

// startManager starts the API of the first agents, and asks them until it is closed.
func (c *cluster) startManager() (*manager, error) {
	ca, err := authority.New(time.Now())
	if err != nil {
		return nil, err
	}
	m := &manager{cluster: c, authority: ca}
	if m.identity, err = m.newIdentity(wire.ManagerName); err != nil {
		return nil, err
	}
	ctx, end := context.WithCancel(context.Background())
	m.end = end
	for _, a := range c.agents[:min(askedAgents, len(c.agents))] {
		if err := m.startAgent(ctx, a); err != nil {
			return nil, errors.Join(err, m.close())
		}
	}
	return m, nil
}

func (m *manager) newIdentity(name string) (*identity.Identity, error) {
	certificate, key, err := m.authority.IssueKeyPair(name, time.Now())
	if err != nil {
		return nil, err
	}
	root, _, err := m.authority.PEM()
	if err != nil {
		return nil, err
	}
	return identity.Parse(certificate, key, root)
}

func (m *manager) startAgent(ctx context.Context, a *agent) error {
	own, err := m.newIdentity(wire.AgentName(a.node))
	if err != nil {
		return err
	}
	l := &listener{at: a.link.ip, calls: make(chan net.Conn), closed: make(chan struct{})}
	server := api.New(a, own, logr.Discard())
	server.Dial = m.cluster.dial
	m.tasks.Go(func() { _ = server.Serve(ctx, l) })
	client := call.New(a.node, m.identity)
	client.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) { return m.dial(ctx, l) }
	address := net.JoinHostPort(a.link.ip.String(), strconv.Itoa(apiPort))
	m.tasks.Go(func() {
		defer client.Close()
		m.pollViews(ctx, client, address)
	})
	m.tasks.Go(func() { m.probeSuspected(ctx, client, address) })
	return nil
}

// record counts a request, and reports whether it succeeded.
func (m *manager) record(err error) bool {
	m.requests.Add(1)
	if err != nil {
		m.refused.Add(1)
	}
	return err == nil
}

// pollViews waits for one view after the other.
func (m *manager) pollViews(ctx context.Context, client *call.Client, address string) {
	view, err := client.View(ctx, address)
	for ctx.Err() == nil && m.record(err) {
		pause(ctx, minPollDelay)
		index := view.Index
		view, err = client.Await(ctx, address, index)
	}
}

// probeSuspected has an agent probe the suspected hosts.
func (m *manager) probeSuspected(ctx context.Context, client *call.Client, address string) {
	for ctx.Err() == nil {
		pause(ctx, probePeriod)
		suspected := m.suspected.Load()
		if ctx.Err() != nil || suspected == nil {
			continue
		}
		var questions []wire.Question
		for _, a := range *suspected {
			if len(questions)+2 > wire.MaxQuestions {
				break // the others follow in the next round
			}
			to := a.link.ip.String()
			questions = append(questions, wire.Question{Name: strconv.Itoa(len(questions)), Agent: a.node, Address: to},
				wire.Question{Name: strconv.Itoa(len(questions) + 1), Address: to, Port: kubeletPort, TLS: true})
		}
		m.tasks.Go(func() { _, err := client.View(ctx, address); m.record(err) })
		m.tasks.Go(func() { _, err := client.Probe(ctx, address, questions); m.record(err) })
	}
}

func pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

func (m *manager) close() error {
	m.end()
	m.tasks.Wait()
	if n := m.refused.Load(); n > int64(askedAgents) { // requests that were open at the end
		return fmt.Errorf("%d of the manager's %d requests were answered by an error", n, m.requests.Load())
	}
	return nil
}

// dial replaces an agent's connection to a port of a host. No host answers.
func (c *cluster) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// dial connects the manager to an agent. It counts the encrypted bytes.
func (m *manager) dial(ctx context.Context, l *listener) (net.Conn, error) {
	here, far := pipe()
	select {
	case l.calls <- connFrom{far, net.IPv4(10, 255, 0, 1)}:
		return &countedConn{Conn: here, bytes: &m.bytes}, nil
	case <-l.closed:
	case <-ctx.Done():
	}
	return nil, errors.Join(net.ErrClosed, here.Close(), far.Close())
}

// listener is the listener of an agent's API.
type listener struct {
	at     net.IP
	calls  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.calls:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return &net.TCPAddr{IP: l.at, Port: apiPort} }
