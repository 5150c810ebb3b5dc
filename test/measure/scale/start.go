// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// measureStart restarts the manager when all apps are guarded, and waits until it has reconciled every host with a
// guarded pod. That is when the number of reconciles reaches the number of hosts and the queue is empty.
func (s *session) measureStart(ctx context.Context) error {
	s.stopManager()
	if err := s.startManager(); err != nil {
		return err
	}
	hosts := map[string]bool{}
	for i := range s.Apps {
		_, _, on := s.App(i)
		hosts[on.Name] = true
	}
	err := s.await(ctx, "every host to be reconciled", func() (bool, error) {
		looks, queued, err := s.reconciles(ctx)
		return err == nil && looks >= len(hosts) && queued == 0, nil // the manager may not listen yet
	})
	if err != nil {
		return err
	}
	return s.record(startTime, time.Since(s.manager.Began).Seconds())
}

// reconciles returns from the manager's metrics how often it has reconciled a host since its start, and how many hosts
// are queued.
func (s *session) reconciles(ctx context.Context) (looks, queued int, err error) {
	ask, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.manager.Metrics+"/metrics", nil)
	if err != nil {
		return 0, 0, err
	}
	answer, err := http.DefaultClient.Do(ask)
	if err != nil {
		return 0, 0, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, 0, err
	}
	return total(string(text), "controller_runtime_reconcile_total"), total(string(text), "workqueue_depth"), nil
}

// hostController is the controller that reconciles hosts, one per request.
const hostController = "hostincident"

// total sums a metric of that controller.
func total(metrics, name string) (sum int) {
	for line := range strings.Lines(metrics) {
		if !strings.HasPrefix(line, name+"{") || !strings.Contains(line, fmt.Sprintf("controller=%q", hostController)) {
			continue
		}
		value, err := strconv.ParseFloat(strings.TrimSpace(line[strings.LastIndexByte(line, ' '):]), 64)
		if err == nil {
			sum += int(value)
		}
	}
	return sum
}
