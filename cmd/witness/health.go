// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"time"
)

// healthTimeout bounds one request of the kubelet.
const healthTimeout = 5 * time.Second

// serveHealth answers the kubelet's probes until ctx ends. /healthz answers as long as the agent's view can be read,
// /readyz once the manager can ask the agent.
func (a *agent) serveHealth(ctx context.Context) error {
	if a.health == "" {
		return nil
	}
	listener, err := (&net.ListenConfig{}).Listen(ctx, "tcp", a.health)
	if err != nil {
		return fmt.Errorf("--health: %w", err)
	}
	server := &http.Server{Handler: a.healthHandler(), ReadHeaderTimeout: healthTimeout, WriteTimeout: healthTimeout}
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("--health: %w", err)
	}
	return nil
}

func (a *agent) healthHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/healthz", func(w http.ResponseWriter, _ *http.Request) {
		a.member.View() // blocks if the agent is stuck
		w.WriteHeader(http.StatusOK)
	})
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, _ *http.Request) {
		if !a.ready.Load() {
			http.Error(w, "the agent has no certificate yet", http.StatusServiceUnavailable)
		}
	})
	return mux
}
