// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command fence-agents runs fence agents for the manager. It is the only process of its container, beside the agents,
// and has no permissions in the cluster: the manager's calls bring a token for the Secret of a device.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/fencing/agents/runner"
)

func main() {
	socket := flag.String("socket", "/run/fence-agents/socket", "where to listen for the manager")
	agents := flag.String("agents", "/usr/sbin", "directory of the fence agents")
	authority := flag.String("authority", "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt", "certificate authority of the API server")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if err := serve(ctx, *socket, &runner.Runner{Dir: *agents, Secrets: secretsOf(*authority, os.Getenv("POD_NAMESPACE"))}); err != nil {
		slog.Error("Cannot run fence agents", "error", err)
		os.Exit(1)
	}
}

func serve(ctx context.Context, socket string, agents *runner.Runner) error {
	if err := os.Remove(socket); err != nil && !errors.Is(err, os.ErrNotExist) { // left by an earlier start
		return err
	}
	updateAuthorities()
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	server := &http.Server{ReadHeaderTimeout: 10 * time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, call *http.Request) {
		updateAuthorities() // the kubelet changes them while the container runs
		agents.ServeHTTP(w, call)
	})}
	go func() {
		<-ctx.Done()
		_ = server.Close() // the agents are killed with their calls
	}()
	slog.Info("Waiting for calls", "socket", socket)
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}
