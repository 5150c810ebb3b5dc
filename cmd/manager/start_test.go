// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/holdfast-dev/holdfast/test/lab/ports"
)

func getStatus(ctx context.Context, url string) (int, error) {
	ask, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	answer, err := http.DefaultClient.Do(ask)
	if err != nil {
		return 0, err
	}
	return answer.StatusCode, answer.Body.Close()
}

// TestAwaitAPI checks that a replica waits for the API server, healthy but not ready, and continues after any answer,
// even a refusal.
func TestAwaitAPI(t *testing.T) {
	for _, answer := range []int{http.StatusOK, http.StatusForbidden} {
		health := ports.Reserve(t).String()
		var asked, healthy, ready atomic.Int32
		api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			if asked.Add(1) == 1 {
				w.WriteHeader(http.StatusServiceUnavailable)
				return
			}
			for path, to := range map[string]*atomic.Int32{"/healthz": &healthy, "/readyz": &ready} {
				code, err := getStatus(r.Context(), "http://"+health+path)
				if err != nil {
					t.Error(err)
				}
				to.Store(int32(code))
			}
			w.WriteHeader(answer)
			fmt.Fprintf(w, `{"kind":"Status","apiVersion":"v1","status":"Failure","code":%d}`, answer)
		}))
		err := awaitAPI(t.Context(), &rest.Config{Host: api.URL}, health)
		api.Close()
		if err != nil || asked.Load() != 2 || healthy.Load() != http.StatusOK || ready.Load() != http.StatusServiceUnavailable {
			t.Errorf("returned %v after %d requests; meanwhile /healthz was %d and /readyz %d", err, asked.Load(), healthy.Load(), ready.Load())
		}
		if l, err := net.Listen("tcp", health); err != nil {
			t.Errorf("the address of the health probes is still in use: %v", err)
		} else if err := l.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestAwaitAPICanceled(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
		stop()
	}))
	defer api.Close()
	if err := awaitAPI(ctx, &rest.Config{Host: api.URL}, "0"); !errors.Is(err, context.Canceled) {
		t.Errorf("returned %v", err)
	}
}
