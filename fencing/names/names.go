// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package names resolves the names of fence devices, and remembers their addresses for when the DNS server is lost.
package names

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"
)

const (
	// lookupTimeout bounds a lookup. It goes on when the call that wanted it is over, so that a second DNS server has
	// its turn and the next call finds the answer.
	lookupTimeout = 15 * time.Second
	// lookupWait is how long a call waits for a name that has resolved before. For another it waits half of its time.
	lookupWait = 250 * time.Millisecond
	// keptFor is how long the addresses of a name are kept that nobody asks for.
	keptFor = 24 * time.Hour
)

// Resolver resolves names, and keeps the addresses that each resolved to last. They are used while the name does not
// resolve, because the DNS server may have died with the host. The machine's identity tells whether it is the right one.
type Resolver struct {
	lookupHost func(ctx context.Context, name string) ([]string, error)

	mu      sync.Mutex
	last    map[string]resolved
	running map[string]*lookup
}

// resolved has the addresses of a name, and when they were last asked for.
type resolved struct {
	addresses []string
	used      time.Time
}

// lookup is one question to the DNS; done is closed when it is answered or has failed.
type lookup struct {
	done      chan struct{}
	addresses []string
	err       error
}

// Default is shared by all drivers of the process.
var Default = New(net.DefaultResolver.LookupHost)

// Resolve looks up a name with Default, so that its addresses are known when the DNS server is lost. It does nothing
// for an address.
func Resolve(ctx context.Context, name string) error {
	ctx, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	_, err := Default.Addresses(ctx, name)
	return err
}

// New returns a Resolver that asks lookupHost.
func New(lookupHost func(ctx context.Context, name string) ([]string, error)) *Resolver {
	return &Resolver{lookupHost: lookupHost, last: map[string]resolved{}, running: map[string]*lookup{}}
}

// Addresses returns the addresses of host, which may be an address itself. It leaves at least half of the time until
// ctx's deadline.
func (n *Resolver) Addresses(ctx context.Context, host string) ([]string, error) {
	if _, err := netip.ParseAddr(host); err == nil {
		return []string{host}, nil
	}
	question, last := n.ask(host)
	limit := lookupTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = time.Until(deadline) / 2
	}
	if last != nil {
		limit = min(limit, lookupWait)
	}
	wait, stop := context.WithTimeout(ctx, limit)
	defer stop()
	err := fmt.Errorf("no answer within %s", limit.Round(time.Millisecond))
	select {
	case <-question.done:
		if err = question.err; err == nil {
			return question.addresses, nil
		}
	case <-wait.Done():
	}
	if last != nil {
		return last, nil
	}
	return nil, fmt.Errorf("%s does not resolve: %w; give the address as an IP address, or repair the DNS of the manager's node", host, err)
}

// ask returns the lookup of a name that is under way, or begins one, and the addresses of the last one that succeeded.
func (n *Resolver) ask(name string) (question *lookup, last []string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if question = n.running[name]; question == nil {
		question = &lookup{done: make(chan struct{})}
		n.running[name] = question
		go n.answer(name, question)
	}
	known, has := n.last[name]
	if has {
		n.last[name] = resolved{known.addresses, time.Now()}
	}
	return question, known.addresses
}

func (n *Resolver) answer(name string, question *lookup) {
	ctx, stop := context.WithTimeout(context.Background(), lookupTimeout)
	defer stop()
	question.addresses, question.err = n.lookupHost(ctx, name)
	if question.err == nil && len(question.addresses) == 0 {
		question.err = errors.New("it has no address")
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if question.err == nil {
		if _, has := n.last[name]; !has {
			maps.DeleteFunc(n.last, func(_ string, r resolved) bool { return time.Since(r.used) > keptFor })
		}
		n.last[name] = resolved{question.addresses, time.Now()}
	}
	delete(n.running, name)
	close(question.done)
}
