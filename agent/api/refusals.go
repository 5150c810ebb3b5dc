// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package api

import (
	"maps"
	"sync"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// RefusalKind is a kind of refused request or failure that the server counts.
type RefusalKind string

// Values of RefusalKind.
const (
	// Handshake: the caller does not speak TLS 1.3, or has no valid certificate of the authorities.
	Handshake RefusalKind = "Handshake"
	// TooManyConnections: the limit of connections, from one address or in all, is reached.
	TooManyConnections RefusalKind = "Crowd"
	// UnknownCaller: the certificate has expired on an open connection, or its name is neither the manager's nor an
	// agent's.
	UnknownCaller RefusalKind = "UnknownCaller"
	// Forbidden: the caller's name does not permit this request.
	Forbidden RefusalKind = "Forbidden"
	// NoSuchPath and NoSuchMethod: the API has no such path or method.
	NoSuchPath   RefusalKind = "NoSuchPath"
	NoSuchMethod RefusalKind = "NoSuchMethod"
	// Malformed: a parameter or the body is invalid.
	Malformed RefusalKind = "Malformed"
	// TooLarge: the body exceeds the limit.
	TooLarge RefusalKind = "TooLarge"
	// TooManyRequests: the limit of concurrent requests is reached.
	TooManyRequests RefusalKind = "Flood"
	// NotConfigured: this agent is not configured for the action.
	NotConfigured RefusalKind = "Unequipped"
	// FailedPrecondition: the host is not in the state that the request assumes. It is in another boot, the address is
	// its own, or its kubelet was restarted a moment ago.
	FailedPrecondition RefusalKind = "Unfit"
	// Failed: the action was tried and failed.
	Failed RefusalKind = "Failed"
	// IdentityUnreadable: the server's certificate, key or authorities cannot be read again. The server keeps the
	// previous ones.
	IdentityUnreadable RefusalKind = "Unread"
)

// refusalLog counts refusals, and logs the first of each kind in a minute.
type refusalLog struct {
	log logr.Logger
	now func() time.Time

	mu     sync.Mutex
	counts map[RefusalKind]uint64
	logged map[RefusalKind]time.Time
}

const logEvery = time.Minute

func (r *refusalLog) record(kind RefusalKind, from, why string) {
	r.mu.Lock()
	r.counts[kind]++
	count, now := r.counts[kind], r.now()
	last, before := r.logged[kind]
	loud := !before || now.Sub(last) >= logEvery
	if loud {
		r.logged[kind] = now
	}
	r.mu.Unlock()
	if loud {
		r.log.Info("Refused a request", "kind", kind, "from", from, "why", foreign.Text(why), "countOfThisKind", count)
	}
}

// RefusalCounts returns how often each kind of refusal occurred since the server was created.
func (s *Server) RefusalCounts() map[RefusalKind]uint64 {
	s.refusals.mu.Lock()
	defer s.refusals.mu.Unlock()
	return maps.Clone(s.refusals.counts)
}
