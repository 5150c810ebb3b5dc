// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package secondnode tests that a cluster of four nodes survives the loss of a second one while the first is off.
package secondnode

import (
	"context"
	"os"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

var shared cluster.Shared

func TestMain(m *testing.M) { os.Exit(shared.Run("second", m.Run)) }

func setUp(ctx context.Context) (err error) {
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Hosts: 4, FenceBudget: 20, Timings: lab.DefaultTimings, WithoutLedger: true})
	return err
}

// TestSecondNodeIsFenced hangs a node about when the first is proven off, after its pod has moved, and when it has been away for long.
func TestSecondNodeIsFenced(t *testing.T) {
	for _, later := range []time.Duration{20 * time.Second, time.Minute, 5 * time.Minute} {
		t.Run(later.String(), func(t *testing.T) {
			s := shared.Stage(t, later+10*time.Minute, setUp)
			managers, free, err := s.SplitHosts(s.Ctx)
			s.Must(err)
			first := start(s, "first", free[0], managers)
			second := start(s, "second", free[1], managers)

			s.Must(first.home.PowerOff(s.Ctx))
			hangAt := time.Now().Add(later)
			s.Poll("the time of the second failure", func(context.Context) (bool, error) { return time.Now().After(hangAt), nil })
			s.Must(second.home.Hang(s.Ctx, lab.HangDead))

			s.WaitLimit = 3 * time.Minute
			first.awaitMove(s)
			second.awaitMove(s)
			t.Logf("the second app served again %s after the hang", time.Since(hangAt).Round(time.Second))
			for _, v := range []victim{first, second} {
				if v.home.Powered() {
					t.Errorf("%s has power", v.home.Name())
				}
			}
			s.Must(first.home.PowerOn(s.Ctx))
			s.Must(s.BringBack(s.Wait(), second.home))
			s.Must(s.BringBack(s.Wait(), first.home))
			s.Must(first.Remove(s.Wait()))
			s.Must(second.Remove(s.Wait()))
		})
	}
}

// victim is an app, with the host that is to fail and its pod there.
type victim struct {
	*cluster.App
	home *lab.Host
	pod  *corev1.Pod
}

// start returns once the forecast says that the app would move from its home.
func start(s *cluster.Stage, name string, home *lab.Host, refuges []*lab.Host) victim {
	s.T.Helper()
	app, err := s.StartApp(s.Wait(), cluster.AppSpec{Name: name, Kind: "StatefulSet", Class: "enforcing", Interval: "100ms", Placement: cluster.Prefer(home, refuges)})
	s.Must(err)
	pod, err := app.SendHome(s.Wait(), home)
	s.Must(err)
	_, err = app.AwaitGuard(s.Wait(), "the forecast that "+name+" moves", func(g *v1alpha1.GuardedStatefulApp) bool {
		f := g.Status.IfHostDies
		moves := f != nil && f.Host == home.Name() && f.Outcome == v1alpha1.OutcomeMoves
		return moves && cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionObservable)
	})
	s.Must(err)
	return victim{App: app, home: home, pod: pod}
}

// awaitMove expects that the app serves from a new pod, and has had one writer.
func (v victim) awaitMove(s *cluster.Stage) {
	s.T.Helper()
	_, err := v.AwaitPod(s.Wait(), "the successor of "+v.pod.Name, func(p *corev1.Pod) bool { return p.UID != v.pod.UID && cluster.PodReady(p) })
	s.Must(err)
	s.Must(v.AwaitServed(s.Wait()))
	s.WantOneWriter(v.App)
}
