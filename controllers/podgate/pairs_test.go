// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"math/rand/v2"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// newPair returns two guarded workloads on one claim.
func newPair() (web, celery *workload) {
	web = newWorkload("web", "data")
	celery = newWorkload("celery", "data")
	web.guarded = true
	celery.guarded = true
	return web, celery
}

func playing(t *testing.T, workloads ...*workload) *group {
	t.Helper()
	return newGroup(t, rand.New(rand.NewPCG(1, 1)), newScheduler(), workloads...)
}

func (g *group) play(rounds int) {
	end := g.rounds + rounds
	g.playUntil("time passes", func() bool { return g.rounds == end })
}

func (g *group) expectCreated(w *workload, pods int) {
	g.t.Helper()
	if w.created != pods {
		g.t.Errorf("%s has created %d pods, want %d:\n%s", w.template.Name, w.created, pods, g)
	}
}

func TestGuardedWorkerWaitsForItsWebServer(t *testing.T) {
	web, celery := newPair()
	celery.requires(termFor("app", "web", corev1.LabelHostname))
	web.arrives = 1
	g := playing(t, web, celery)
	g.play(1)
	g.expectWaiting("celery-1", "for a pod with the labels app=web, which its podAffinity requires")
	g.playUntil("both run", g.allRun)
	g.expectCreated(celery, 1)
}

func TestWorkerPastTheGateMakesWayOnce(t *testing.T) {
	for kind, byName := range map[string]bool{"Deployment": false, "StatefulSet": true} {
		t.Run(kind, func(t *testing.T) {
			web, celery := newPair()
			celery.requires(termFor("app", "web", corev1.LabelHostname))
			celery.byName = byName
			web.guarded = false
			web.arrives = 1
			g := playing(t, web, celery)
			g.play(12)
			if !g.allRun() {
				t.Errorf("after a minute:\n%s", g)
			}
			g.expectCreated(celery, 2)
		})
	}
}

func TestGuardedWorkloadsTakeTurns(t *testing.T) {
	web, celery := newPair()
	celery.template.Spec.PriorityClassName = hugeClass
	web.arrives = 1
	g := playing(t, web, celery)
	g.play(12)
	g.expectWaiting("web-1", "it is on no node yet")
	g.playUntil("web runs", func() bool { return g.runs(web) })
	g.play(10)
	g.expectCreated(celery, 2)
}

func TestGuardedPodIsNotDeletedForABackup(t *testing.T) {
	web, _ := newPair()
	web.template.Spec.PriorityClassName = hugeClass
	g := playing(t, web, newWorkload("backup", "data"))
	g.play(20)
	g.expectCreated(web, 1)
}

func TestMisfitMakesWayForThePodThatTheWorkloadNeeds(t *testing.T) {
	web, celery := newPair()
	celery.requires(termFor("app", "web", corev1.LabelHostname))
	web.guarded = false
	web.arrives = 1
	backup := newWorkload("backup", "data")
	backup.template.Spec.PriorityClassName = hugeClass
	g := playing(t, web, celery, backup)
	g.playUntil("celery runs", func() bool { return g.runs(celery) })
}

func TestPreferenceIsDroppedOnAFullCluster(t *testing.T) {
	web, celery := newPair()
	web.template.Spec.PriorityClassName = hugeClass
	celery.guarded = false
	celery.template.Spec.NodeSelector = map[string]string{corev1.LabelTopologyZone: "b"}
	g := playing(t, web, celery)
	g.play(10)
	g.expectCreated(web, 2)
	if rules := g.pod("web-2").Spec.Affinity.NodeAffinity; rules.Size() > 0 {
		t.Errorf("the second pod has the node affinity %v", rules)
	}
}

func TestPodDoesNotStayWithOneThatCannotBeScheduled(t *testing.T) {
	web, celery := newPair()
	celery.template.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "host-3.example.com"} // neither tolerates its taint
	web.arrives = 1
	g := playing(t, web, celery)
	g.playUntil("web runs", func() bool { return g.runs(web) })
}
