// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// appHangs: the application hangs, and its host is well. It is restarted, moved when it hangs again, and then left alone.
func appHangs(t *testing.T) {
	startScenario(t, freeHost, hangingApp("menu")).checkRepairs(func() {})
}

// hangingApp returns an app of its own for each scenario, because repairs are limited per app.
func hangingApp(name string) cluster.AppSpec {
	return cluster.AppSpec{Name: name, Kind: "StatefulSet", Class: "enforcing", Interval: "50ms"}
}

// appHangsLeadersDie: the same, and the leader dies after every step that it has journalled.
func appHangsLeadersDie(t *testing.T) {
	s := startScenario(t, freeHost, hangingApp("wares"))
	s.checkRepairs(s.killLeaderProcess)
}

func (s *scenario) killLeaderProcess() {
	s.Helper()
	leader, err := s.Leader(s.waitContext())
	s.Must(err)
	id, err := s.ProcessOf(leader, "manager")
	s.Must(err)
	s.Must(id.Kill(s.ctx))
}

// checkRepairs calls after for each step of a repair that the journal shows.
func (s *scenario) checkRepairs(after func()) {
	s.Helper()
	p := s.guardedApps()[1]
	s.Must(p.PatchGuard(s.ctx, `{"spec":{"onApplicationFailure":{"action":"Migrate","afterSeconds":10}}}`))
	s.Cleanup(func() {
		if err := p.PatchGuard(context.Background(), `{"spec":{"onApplicationFailure":{"action":"None"}}}`); err != nil {
			s.Error(err)
		}
	})
	s.markFault()
	for n, action := range []string{"Restart", "Migrate"} {
		before := s.hangApp(p)
		for _, state := range []string{"Intended", "Evicted"} {
			_, err := p.AwaitGuard(s.waitContext(), action+" to be "+state, func(g *v1alpha1.GuardedStatefulApp) bool {
				r := g.Status.Repairs
				return len(r) == n+1 && (r[n].State == state || r[n].EndedAt != nil)
			})
			s.Must(err)
			after()
		}
		g, err := p.AwaitGuard(s.waitContext(), action+" to be verified", func(g *v1alpha1.GuardedStatefulApp) bool {
			r := g.Status.Repairs
			return len(r) == n+1 && r[n].EndedAt != nil && g.Status.Healthy == "1/1"
		})
		s.Must(err)
		if r := g.Status.Repairs[n]; r.Action != action || r.State != "Verified" || r.PodUID != string(before.UID) {
			s.Fatalf("repair %+v, want a verified %s of pod %s", r, action, before.UID)
		}
		now, err := p.AwaitPod(s.waitContext(), "its successor", cluster.PodReady)
		s.Must(err)
		if action == "Migrate" && now.Spec.NodeName == before.Spec.NodeName {
			s.Errorf("pod %s runs on %s again", now.Name, now.Spec.NodeName)
		}
		s.Must(p.AwaitServed(s.waitContext()))
		s.markTime(map[int]string{0: "recovered", 1: "released"}[n])
	}
	last := s.hangApp(p)
	_, err := p.AwaitGuard(s.waitContext(), "the limit to be named", stoppedAtLimit)
	s.Must(err)
	now, err := p.AwaitPod(s.waitContext(), "the pod", func(*corev1.Pod) bool { return true })
	s.Must(err)
	if now.UID != last.UID || now.DeletionTimestamp != nil {
		s.Errorf("pod %s was replaced once more", last.UID)
	}
	created, err := s.Requests(s.faultAt, events.Query{Verbs: []string{"create"}, Resource: "pods", Namespace: cluster.Namespace, Match: func(r events.Request) bool {
		return r.Subresource == "" && r.Code/100 == 2
	}})
	s.Must(err)
	if len(created) != 2 {
		s.Errorf("%d pods were created, want one for the restart and one for the move: %v", len(created), created)
	}
	s.checkNothingFenced()
	s.checkLedgers()
}

// stoppedAtLimit reports whether the app says, after a restart and a move, that nothing more is tried.
func stoppedAtLimit(g *v1alpha1.GuardedStatefulApp) bool {
	return len(g.Status.Repairs) == 2 && healthSays(g, "spec.onApplicationFailure.limit")
}

func healthSays(g *v1alpha1.GuardedStatefulApp, words string) bool {
	c := meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionApplicationHealthy)
	return c != nil && strings.Contains(c.Message, words)
}

// hangApp stops the application's process until its pod or the scenario ends.
func (s *scenario) hangApp(p testApp) *corev1.Pod {
	s.Helper()
	pod, err := p.AwaitPod(s.waitContext(), "the pod to be ready", cluster.PodReady)
	s.Must(err)
	id, err := s.ProcessOf(pod, "ledger")
	s.Must(err)
	s.stopProcess(id)
	return pod
}

// databasesHang: all processes of a real database under load are stopped. It is restarted, moved the second time, and
// left alone the third time. It has every row whose insertion it had acknowledged.
func databasesHang(t *testing.T) {
	s := startScenario(t, freeHost)
	s.markFault()
	s.extraWait = 2 * time.Minute // a new server writes its system tables first
	for _, d := range cluster.Databases {
		t.Run(d.Name, func(t *testing.T) { s.databaseHangs(t, d) })
	}
	s.checkNothingFenced()
}

func (s *scenario) databaseHangs(t *testing.T, d cluster.Database) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%v\n%s", err, s.Diagnose(context.Background()))
		}
	}
	app := d.App(s.Cluster)
	t.Cleanup(func() {
		if err := app.Remove(context.Background()); err != nil {
			t.Error(err)
		}
	})
	must(s.StartDatabase(s.waitContext(), d))
	for n, action := range []string{"Restart", "Migrate"} {
		pod, err := app.AwaitPod(s.waitContext(), "the pod to be ready", cluster.PodReady)
		must(err)
		before, err := s.Rows(s.ctx, d, pod)
		if err != nil {
			before = 0 // there is no table yet
		}
		acknowledged, err := s.Load(s.ctx, d, pod)
		must(err)
		s.sleep(5 * time.Second)
		must(s.stopDatabase(d, pod))
		g, err := app.AwaitGuard(s.waitContext(), d.Name+" to answer after a "+action, func(g *v1alpha1.GuardedStatefulApp) bool {
			return len(g.Status.Repairs) > n && g.Status.Repairs[n].EndedAt != nil
		})
		must(err)
		now, err := app.AwaitPod(s.waitContext(), "its successor", cluster.PodReady)
		must(err)
		if r := g.Status.Repairs[n]; r.Action != action || r.State != "Verified" || r.PodUID != string(pod.UID) || action == "Migrate" && now.Spec.NodeName == pod.Spec.NodeName {
			t.Errorf("repair %+v, and the pod is on %s", r, now.Spec.NodeName)
		}
		has, err := s.Rows(s.ctx, d, now)
		must(err)
		last := acknowledged()
		t.Logf("%s has %d new rows after a %s, and had acknowledged %d", d.Name, has-before, action, last)
		if last == 0 || has-before < last {
			t.Error("acknowledged rows are lost, or there were none")
		}
	}
	pod, err := app.CurrentPod(s.ctx)
	must(err)
	must(s.stopDatabase(d, pod))
	_, err = app.AwaitGuard(s.waitContext(), "the limit to be named", stoppedAtLimit)
	must(err)
}

// stopDatabase stops all processes of the server in a pod.
func (s *scenario) stopDatabase(d cluster.Database, pod *corev1.Pod) error {
	processes, err := s.ProcessesOf(pod, d.Process)
	for _, p := range processes {
		if failed := p.Stop(s.ctx); !errors.Is(failed, process.ErrGone) { // PostgreSQL has a process for each client
			err = errors.Join(err, failed)
		}
	}
	return err
}

// startDatabase starts a server until the end of the scenario.
func (s *scenario) startDatabase(d cluster.Database) *cluster.App {
	s.Helper()
	s.extraWait = 2 * time.Minute
	app := d.App(s.Cluster)
	s.Cleanup(func() {
		if err := app.Remove(context.Background()); err != nil {
			s.Error(err)
		}
	})
	s.Must(s.StartDatabase(s.waitContext(), d))
	return app
}

func databaseHostsHang(t *testing.T) {
	for _, d := range cluster.Databases {
		t.Run(d.Name, func(t *testing.T) { databaseHostHangs(t, d) })
	}
}

// databaseHostHangs: the host of a database hangs, and its kernel goes on accepting connections. Only the probe of the
// database shows that it does not serve, so the host is fenced and the database moves.
func databaseHostHangs(t *testing.T, d cluster.Database) {
	s := startScenario(t, freeHost)
	s.setWhenNotServing(v1alpha1.NotServingFence)
	app := s.startDatabase(d)
	s.Must(app.PatchGuard(s.ctx, `{"spec":{"onKubeletFailure":{"whenNotServing":"Fence"}}}`))
	pod, err := app.AwaitPod(s.waitContext(), "the pod to be ready", cluster.PodReady)
	s.Must(err)
	s.host, err = s.Lab.Host(pod.Spec.NodeName)
	s.Must(err)
	s.boot, err = s.host.BootID()
	s.Must(err)
	s.sleep(30 * time.Second) // the leader may be on this host, and the next one probes the app every 10 s
	s.markFault()
	s.Must(s.host.Hang(s.ctx, lab.HangUserspace))
	_, err = app.AwaitPod(s.waitContext(), "the database to serve on another host", func(p *corev1.Pod) bool {
		return p.Spec.NodeName != s.host.Name() && cluster.PodReady(p)
	})
	s.Must(err)
	s.markTime("recovered")
	s.checkOnePowerLoss()
	s.powerOnAndAwaitReturn()
}
