// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package rule

import (
	"context"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// wantScreen runs a command whose output has to fit on a screen, and to have some words.
func wantScreen(s *cluster.Stage, command string, lines int, words string) {
	s.T.Helper()
	out := shell(s, command)
	s.T.Logf("%s\n%s", command, out)
	if n := strings.Count(out, "\n"); n > lines || !strings.Contains(out, words) {
		s.T.Errorf("%s has %d lines, and should have at most %d, with %q", command, n, lines, words)
	}
	for line := range strings.Lines(out) {
		if utf8.RuneCountInString(line) > 160 {
			s.T.Errorf("%s has a line of more than 160 characters: %s", command, line)
		}
	}
}

// loseKubelet reads the overviews and the alerts while the kubelet of a node with 12 guarded pods is dead.
func loseKubelet(s *cluster.Stage, host *lab.Host) {
	const healthy = "30 guarded, 0 observed, 0 unguarded. 30 would fail over. 0 down."
	prometheus, err := s.StartPrometheus(s.Ctx)
	s.Must(err)
	awaitSample := func(expression string) {
		s.Poll(expression, func(ctx context.Context) (bool, error) {
			found, err := prometheus.Query(ctx, expression)
			return len(found) > 0, err
		})
	}
	const isQuiet = "min(holdfast_workloads_would_fail_over) == 30 unless on () ALERTS"
	awaitSample(isQuiet)
	_, err = s.AwaitConfig(s.Wait(), "its counts", func(c *v1alpha1.GuardConfig) bool {
		return ptr.Deref(c.Status.Workloads, v1alpha1.WorkloadCounts{}) == v1alpha1.WorkloadCounts{Guarded: 30, WouldFailOver: 30}
	})
	s.Must(err)
	wantScreen(s, "kubectl guard status", 15, healthy)
	wantScreen(s, "kubectl guard maintenance "+host.Name()+" --dry-run", 1, "Nothing stands against")

	diedAt := time.Now()
	s.KillKubeletAndHold(host)
	s.AwaitNotReady(host)
	awaitSample("max(holdfast_workloads_would_fail_over) < 30 and max(holdfast_held_pods offset 90s) > 0")
	wantScreen(s, "kubectl guard status", 40, "Held: 12 pods")
	wantScreen(s, "kubectl guard explain "+host.Name(), 40, "Restart the node's kubelet")
	wantScreen(s, "kubectl guard explain team-8/db", 40, "App team-8/db.auto")
	wantScreen(s, "kubectl guard maintenance "+host.Name()+" --dry-run || echo exit code $?", 15, "exit code 10")

	s.Must(host.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
	awaitSample(isQuiet)
	alerts, err := prometheus.Query(s.Ctx, fmt.Sprintf("count_over_time(ALERTS[%.0fs])", time.Since(diedAt).Seconds()))
	s.Must(err)
	s.T.Logf("these alerts were pending or firing: %v", alerts)
	if len(alerts) == 0 || len(alerts) > 2 {
		s.T.Error("there should have been one or two")
	}
	wantScreen(s, "kubectl guard timeline --since 12h", 3, "The kubelet of "+host.Name()+" was down for")
	s.Must(prometheus.Stop(s.Ctx))
}
