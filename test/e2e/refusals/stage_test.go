// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package refusals

import (
	"context"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// stage is the shared cluster with the ledger on a host that has no manager.
type stage struct {
	*cluster.Stage
	host *lab.Host
}

// newStage moves the ledger and the further apps to one host. After the test, that host is in service again, the further
// apps are gone, and no ledger has had two writers or lost a line.
func newStage(t *testing.T, further ...cluster.AppSpec) (*stage, []*cluster.App) {
	t.Helper()
	s := &stage{Stage: shared.Stage(t, 15*time.Minute, setUp)}
	ctx := s.Ctx
	name, err := s.FreeHost(ctx)
	s.Must(err)
	s.host, err = s.Lab.Host(name)
	s.Must(err)
	apps := []*cluster.App{s.App}
	for _, spec := range further {
		app, err := s.StartApp(ctx, spec)
		s.Must(err)
		apps = append(apps, app)
	}
	_, err = s.MoveApps(ctx, name, apps...)
	s.Must(err)
	for _, app := range apps {
		s.Must(app.AwaitReady(ctx))
	}
	t.Cleanup(func() {
		if !s.host.Powered() {
			s.Must(s.BringBack(ctx, s.host))
		}
		for _, app := range apps {
			s.WantOneWriter(app)
			if app != s.App {
				s.Must(app.Remove(ctx))
			}
		}
	})
	return s, apps[1:]
}

// apply creates objects, and deletes those with these names at the end of the test.
func (s *stage) apply(manifest string, names ...string) {
	s.T.Helper()
	s.T.Cleanup(func() {
		_, err := s.Kubectl(s.Ctx, append([]string{"delete", "--ignore-not-found", "--wait=false"}, names...)...)
		s.Must(err)
	})
	s.Must(s.Apply(s.Ctx, []byte(manifest)))
}

// cutPower returns the moment at which the host has lost its power.
func (s *stage) cutPower() int64 {
	s.T.Helper()
	lost := mono.Nanoseconds()
	s.Must(s.host.PowerOff(s.Ctx))
	return lost
}

// awaitMove waits until an app serves on another host, at most for a time from a moment.
func (s *stage) awaitMove(app *cluster.App, since int64, within time.Duration) {
	s.T.Helper()
	ctx, over := context.WithTimeout(s.Ctx, within-elapsed(since))
	defer over()
	ack, err := app.AwaitAckElsewhere(ctx, s.host.Name(), since)
	s.Must(err)
	s.T.Logf("%s serves elsewhere after %s", app.Name, time.Duration(ack.Mono-since).Round(100*time.Millisecond))
}

func elapsed(since int64) time.Duration { return time.Duration(mono.Nanoseconds() - since) }
