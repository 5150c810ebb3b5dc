// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package neighbours

import (
	"context"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// A primary that loses the API becomes read-only, but cannot give up the label by which the Service selects it.
// Kubernetes takes it out when its Node is not Ready. Holdfast must not put it back, although it passes its probe.
func TestPatroniPrimaryLosesTheAPI(t *testing.T) {
	const (
		settled = 60 * time.Second
		// watched is the number of connections after that: a minute of them.
		watched = 600
	)
	s := newStage(t, "patroni")
	s.startPatroni("guarded", "unguarded")
	s.guard("guarded", `{workloadRef: {apiVersion: apps/v1, kind: StatefulSet, name: guarded}, mode: Enforce, `+
		`health: {probes: [{name: sql, postgresql: {port: 5432}}]}}`, 2)
	guarded, unguarded := s.startWriter("guarded", "guarded"), s.startWriter("unguarded", "unguarded")

	h := s.host(databaseHosts[0])
	began, _ := s.breakHost(h,
		func(ctx context.Context) error { return h.Cut(ctx, fault.API, fault.Both) },
		func(ctx context.Context) error { return h.Heal(ctx, fault.API, fault.Both) })
	s.Poll("a minute of connections after the first", func(context.Context) (bool, error) {
		return len(guarded.since(began.Add(settled))) >= watched, nil
	})

	s.expectHeld(h, began)
	deposed := s.pod("guarded-0")
	if _, err := s.serverAt(deposed.Status.PodIP).query(t.Context(), "insert into guarded values (0)"); !isReadOnly(err) || deposed.Labels["role"] != "master" {
		t.Errorf("the old primary has the role %q and answers a write with %v; the case needs a read-only server with the role master", deposed.Labels["role"], err)
	}
	c := comparison{"Patroni's primary loses the API",
		guarded.finish(began, s.serverAt(s.pod("guarded-1").Status.PodIP)),
		unguarded.finish(began, s.serverAt(s.pod("unguarded-1").Status.PodIP))}
	comparisons = append(comparisons, c)
	late := c.guarded.attempts.since(began.Add(settled))
	if n := late.count(attempt.readOnly); n > 0 {
		t.Errorf("after %s, %d of %d connections reached a read-only server", settled, n, len(late))
	}
	if n := late.count(attempt.acknowledged); n < len(late)*9/10 {
		t.Errorf("after %s, only %d of %d connections committed their row", settled, n, len(late))
	}
}

// startPatroni starts clusters of two members, each with its primary on the first host and its replica on the second.
func (s *stage) startPatroni(names ...string) {
	s.T.Helper()
	for _, name := range names {
		s.Must(s.host(databaseHosts[0]).CreateLocalVolume(s.T.Context(), s.namespace, "data-"+name+"-0"))
		s.Must(s.host(databaseHosts[1]).CreateLocalVolume(s.T.Context(), s.namespace, "data-"+name+"-1"))
		s.apply("patroni.yaml.tmpl", map[string]any{"Name": name, "Image": postgresImage})
	}
	for _, name := range names {
		s.Poll("a primary of "+name, func(context.Context) (bool, error) {
			return len(s.pods(client.MatchingLabels{"cluster-name": name, "role": "master"})) == 1, nil
		})
		s.kubectl("scale", "statefulset", name, "--replicas=2")
	}
	for _, name := range names {
		s.awaitStandbys(name, 1)
	}
}
