// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Command record causes incidents on a lab while Prometheus scrapes the managers, and prints what it scraped as the
// series of a promtool test. It needs root, and takes five minutes:
//
//	go run ./test/packaging/dashboard/record > test/packaging/dashboard/recording.yaml
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// timeout includes the builds of the lab's components with empty caches.
const timeout = 45 * time.Minute

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	err := run(ctx)
	cancel()
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "record:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) (err error) {
	const name = "record"
	c, err := cluster.SetUp(ctx, cluster.Options{Lab: name, Progress: progress})
	defer func() { err = errors.Join(err, cluster.TearDown(context.WithoutCancel(ctx), c, name)) }()
	if err != nil {
		return err
	}
	server, err := c.StartPrometheus(ctx)
	if err != nil {
		return err
	}
	if err := causeIncidents(ctx, c); err != nil {
		return err
	}
	if err := server.Stop(ctx); err != nil {
		return err
	}
	return printSeries(ctx, server, os.Stdout)
}

func progress(line string) { fmt.Fprintln(os.Stderr, line) }
