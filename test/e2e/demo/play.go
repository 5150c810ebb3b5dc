// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

const (
	// waitTimeout bounds every wait for a promised action of Holdfast.
	waitTimeout = time.Minute
	// pollInterval is the time between two reads of a log.
	pollInterval = 500 * time.Millisecond
)

// demo has the state of one run.
type demo struct {
	*printer
	cluster *cluster.Cluster
	o       options
	// host is the host of both faults. It has no pod of Holdfast, so that only the ledger is affected.
	host string
	// kubeletKilledAt and powerLostAt are the times of the two faults, CLOCK_MONOTONIC in nanoseconds.
	kubeletKilledAt, powerLostAt int64
}

func (d *demo) run(ctx context.Context) error {
	if err := d.chooseHost(ctx); err != nil {
		return err
	}
	d.title("The ledger", "The guarded application")
	d.say("ledger-0, a StatefulSet with one volume, appends a line every 10 ms. A client outside the hosts appends every 20 ms, one call at a time, and " +
		"keeps every acknowledgement it gets: those lines must never be lost.")
	if !d.o.withoutHoldfast {
		if err := d.show(ctx, "get", "gsa", "-n", cluster.Namespace); err != nil {
			return err
		}
	}
	if err := d.showLedger(ctx); err != nil {
		return err
	}
	if err := d.killKubelet(ctx); err != nil {
		return fmt.Errorf("the first promise does not hold: %w", err)
	}
	if err := d.cluster.AwaitReady(ctx); err != nil {
		return fmt.Errorf("between the two parts: %w", err)
	}
	if err := d.cutPower(ctx); err != nil {
		return fmt.Errorf("the second promise does not hold: %w", err)
	}
	return d.showTimeline()
}

// chooseHost moves the ledger to a host without a pod of Holdfast.
func (d *demo) chooseHost(ctx context.Context) (err error) {
	if d.host, err = d.cluster.FreeHost(ctx); err != nil {
		return err
	}
	if _, err := d.cluster.MoveApps(ctx, d.host, d.cluster.App); err != nil {
		return fmt.Errorf("moving the ledger to %s: %w", d.host, err)
	}
	return nil
}

// show runs kubectl and prints its output.
func (d *demo) show(ctx context.Context, args ...string) error {
	d.command("kubectl " + strings.Join(args, " "))
	out, err := d.cluster.Kubectl(ctx, args...)
	d.output(out)
	return err
}

// showStatus shows the GuardedStatefulApps and the HostIncidents.
func (d *demo) showStatus(ctx context.Context) error {
	if err := d.show(ctx, "get", "gsa", "-n", cluster.Namespace); err != nil {
		return err
	}
	return d.show(ctx, "get", "hi")
}

// runLab runs a command of the lab, as a user would, and returns its start, CLOCK_MONOTONIC in nanoseconds.
func (d *demo) runLab(ctx context.Context, args ...string) (int64, error) {
	args = append(args, "--lab", d.cluster.Lab.Name())
	d.command("bin/lab " + strings.Join(args, " "))
	began := mono.Nanoseconds()
	out, err := exec.CommandContext(ctx, filepath.Join(d.cluster.Lab.StateDir(), "bin", "lab"), args...).CombinedOutput()
	d.output(string(out))
	if err != nil {
		return began, fmt.Errorf("lab %s: %w", strings.Join(args, " "), err)
	}
	return began, nil
}

// showLedger prints the ledger's own status: its host and its last sequence number.
func (d *demo) showLedger(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	runs := func(p *corev1.Pod) bool {
		return p.Status.Phase == corev1.PodRunning && (cluster.PodReady(p) || !d.cluster.CanProbeHosts())
	}
	pod, err := d.cluster.AwaitPod(ctx, "the ledger to be ready", runs)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+pod.Status.PodIP+":8080/status", nil)
	if err != nil {
		return err
	}
	outside := &http.Client{Transport: &http.Transport{DialContext: d.cluster.Lab.Dialer("client"), DisableKeepAlives: true}, Timeout: 10 * time.Second}
	response, err := outside.Do(request)
	if err != nil {
		return fmt.Errorf("asking the ledger for its status: %w", err)
	}
	defer response.Body.Close()
	var is struct {
		Ready bool
		Host  string
		Boot  string
		Seq   uint64
	}
	if err := json.NewDecoder(response.Body).Decode(&is); err != nil {
		return fmt.Errorf("reading the ledger's status: %w", err)
	}
	d.line("", "")
	d.line("", fmt.Sprintf("  ledger: last sequence %d, written on %s (boot %.8s), serving %v", is.Seq, is.Host, is.Boot, is.Ready))
	return nil
}

// poll repeats a check until it succeeds.
func poll(ctx context.Context, what string, reached func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for {
		if ok, err := reached(); ok || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("waited %s for %s", waitTimeout, what)
		}
	}
}

// since returns the time since an instant of CLOCK_MONOTONIC in nanoseconds.
func since(instant int64) time.Duration { return time.Duration(mono.Nanoseconds() - instant) }
