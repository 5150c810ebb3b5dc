// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// TestCase12Modes has apps in other modes than Enforce. They must cost their neighbours nothing.
func TestCase12Modes(t *testing.T) {
	runCase(t, 12,
		variant{"power is lost beside an app in Shadow", false, powerLostBesideShadow},
		variant{"Observe refuses nothing", false, observeRefusesNothing},
	)
}

// trialApp is the app of another team. Each variant has its own, because one ends with two writers.
func trialApp(name string) cluster.AppSpec {
	return cluster.AppSpec{Name: name, Kind: "StatefulSet", Class: "enforcing", Interval: "50ms"}
}

// powerLostBesideShadow: the ledger moves. The pod in Shadow stays, and is replaced after the next boot.
func powerLostBesideShadow(t *testing.T) {
	s := startScenario(t, freeHost, trialApp("shadowed"))
	trial := s.apps[1]
	s.Must(trial.PatchGuard(s.ctx, `{"spec":{"mode":"Shadow"}}`))
	_, err := s.AwaitGuard(s.waitContext(), "the ledger to name its neighbour", func(g *v1alpha1.GuardedStatefulApp) bool {
		return g.Status.IfHostDies != nil && g.Status.IfHostDies.Reason == v1alpha1.ReasonNeighbour
	})
	s.Must(err)
	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.awaitServedElsewhere(s.apps[0])
	if s.markTime("recovered"); *timed && s.times["recovered"] > 30*time.Second {
		t.Errorf("the ledger serves again after %v, want at most 30 s", s.times["recovered"])
	}
	s.Must(s.AwaitReady(s.waitContext()))
	if p, err := trial.CurrentPod(s.ctx); err != nil || p.UID != trial.pod.UID || p.Labels[v1alpha1.LabelHold] == "" {
		t.Fatalf("the pod in Shadow is not held any more: %+v (%v)", p, err)
	}
	s.Must(s.host.PowerOn(s.ctx))
	s.awaitIncidentsClosed()
	_, err = trial.AwaitPod(s.waitContext(), "the pod in Shadow to be replaced", func(p *corev1.Pod) bool { return p.UID != trial.pod.UID && cluster.PodReady(p) })
	s.Must(err)
	s.Must(trial.AwaitServed(s.waitContext()))
	s.checkLedgers()
}

// observeRefusesNothing: while the kubelet is dead, everything passes that Kubernetes alone allows.
func observeRefusesNothing(t *testing.T) {
	s := startScenario(t, leaderHost, trialApp("observed"))
	trial, host := s.apps[1], freeHost(*s)
	s.Must(trial.PatchGuard(s.ctx, `{"spec":{"mode":"Observe"}}`))
	_, err := trial.AwaitGuard(s.waitContext(), "the app to take its keys back", func(g *v1alpha1.GuardedStatefulApp) bool { return len(g.Finalizers) == 0 })
	s.Must(err)
	placed, err := s.MoveApps(s.waitContext(), host, trial.App)
	s.Must(err)
	_, err = trial.AwaitGuard(s.waitContext(), "the app to be Ready on its new host", func(g *v1alpha1.GuardedStatefulApp) bool {
		return cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionReady) && g.Status.Host == host
	})
	s.Must(err)
	s.host, err = s.Lab.Host(host)
	s.Must(err)
	s.boot, err = s.host.BootID()
	s.Must(err)

	s.markFault()
	s.Must(s.host.KillKubelet(s.ctx))
	h := s.awaitIncident("a record of what Enforce would have saved", func(h *v1alpha1.HostIncident) bool {
		return slices.ContainsFunc(h.Status.Pods, func(p v1alpha1.IncidentPod) bool { return p.SavedSeconds > 0 })
	})
	s.markTime("detected")
	pod := cluster.Namespace + "/" + placed[0].Name
	for _, action := range []string{v1alpha1.WouldHold, v1alpha1.WouldKeepTraffic} {
		if !slices.ContainsFunc(h.Status.InEnforce, func(a v1alpha1.EnforceAction) bool { return a.Action == action && a.Target == pod }) {
			s.Errorf("status.inEnforce lacks %s of %s: %+v", action, pod, h.Status.InEnforce)
		}
	}
	for _, command := range [][]string{
		{"drain", host, "--ignore-daemonsets", "--delete-emptydir-data", "--skip-wait-for-delete-timeout=1", "--timeout=80s"},
		{"delete", "pod", "-n", cluster.Namespace, placed[0].Name, "--force", "--grace-period=0"},
		{"delete", "node", host},
	} {
		_, err := s.Kubectl(s.ctx, command...)
		s.Must(err)
	}
	s.awaitIncident("the end of the record", func(h *v1alpha1.HostIncident) bool { return h.Spec.ObserveOnly && h.Status.Step.Over() })
	s.checkNothingFenced()
	s.Must(s.host.PowerOff(s.ctx)) // the pod that was deleted by force still runs
	s.Must(s.host.PowerOn(s.ctx))
	s.awaitHostsReady()
}
