// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/agent/gossip"
	"github.com/holdfast-dev/holdfast/agent/lease"
	"github.com/holdfast-dev/holdfast/agent/watchdog"
)

// slowLeaseAPI delays each request by what its number says. It also notes how old the watchdog's last contact gets.
type slowLeaseAPI struct {
	api   *fakeLeaseAPI
	delay func(number int) time.Duration

	mu          sync.Mutex
	requests    int
	lastContact time.Time
	oldest      time.Duration
}

func (s *slowLeaseAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	s.mu.Lock()
	s.requests++
	delay := s.delay(s.requests)
	s.mu.Unlock()
	select {
	case <-time.After(delay):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	answer := httptest.NewRecorder()
	s.api.ServeHTTP(answer, r)
	return answer.Result(), nil
}

func (s *slowLeaseAPI) beginRenewal() (time.Duration, func(bool)) {
	began := time.Now()
	return time.Minute, func(taken bool) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if taken {
			s.oldest, s.lastContact = max(s.oldest, time.Since(s.lastContact)), began
		}
	}
}

// TestSlowAPIResetsNoHost runs the heartbeat of an agent with a watchdog. Its contact must never get as old as allowed.
func TestSlowAPIResetsNoHost(t *testing.T) {
	const slowest = 5100 * time.Millisecond
	for how, c := range map[string]struct {
		contact time.Duration
		delay   func(number int) time.Duration
	}{
		"all writes are slow":      {20 * time.Second, func(int) time.Duration { return slowest }},
		"they get slower":          {20 * time.Second, func(n int) time.Duration { return min(slowest, time.Duration(n)*time.Second/4) }},
		"they overtake each other": {20 * time.Second, func(n int) time.Duration { return slowest / time.Duration(1+n%4) }},
		"three of four never end":  {minContactTimeout, func(n int) time.Duration { return time.Duration(n%4) * time.Hour }},
	} {
		t.Run(how, func(t *testing.T) {
			api, client := newFakeLeaseAPI(t)
			synctest.Test(t, func(t *testing.T) {
				slow := &slowLeaseAPI{api: api, delay: c.delay, lastContact: time.Now()}
				client.client, client.outdated = &http.Client{Transport: slow}, make(chan struct{}, 1)
				ctx, done := context.WithTimeout(t.Context(), 5*time.Minute)
				defer done()
				lease.Run(ctx, lease.Config{BootID: "b1", Write: client.Write, Clock: clock.RealClock{}, Log: logr.Discard(),
					Reachability: func() gossip.Reachability { return gossip.Reachability{} },
					Heartbeat:    lease.Heartbeat{Interval: c.contact / watchdog.RenewalsPerTimeout, Begin: slow.beginRenewal, Outdated: client.outdated}})
				slow.oldest = max(slow.oldest, time.Since(slow.lastContact))
				if slow.oldest >= c.contact || api.selfFence() != "60" {
					t.Errorf("the last contact got %s old, and the Lease announces a reset within %q s", slow.oldest, api.selfFence())
				}
				t.Logf("%d requests; the last contact got %s old", slow.requests, slow.oldest)
			})
		})
	}
}
