// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cloud

import (
	"context"
	"strconv"
	"strings"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// ledger is an app on an instance that the case will break.
type ledger struct {
	*cluster.App
	s *stage
	// host and pod are its first ones.
	host *lab.Host
	pod  *corev1.Pod
	// since is when it first served, on the monotonic clock.
	since int64
}

// startLedger starts a guarded ledger on a new instance of the owner.
func (s *stage) startLedger(owner lab.Owner) *ledger {
	s.T.Helper()
	if owner != lab.Karpenter {
		return s.startOn(s.launch(owner), cluster.AppSpec{Class: "enforcing"})
	}
	s.T.Cleanup(func() { s.Run("delete", "nodeclaims", "--all") })
	return s.start(cluster.AppSpec{Class: "enforcing", Placement: "nodeSelector: {karpenter.sh/nodepool: lab}"})
}

// startOn starts a ledger that prefers a host.
func (s *stage) startOn(h *lab.Host, spec cluster.AppSpec) *ledger {
	s.T.Helper()
	spec.Placement = "affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, preference: " +
		"{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [" + h.Name() + "]}]}}]}}"
	l := s.start(spec)
	if l.host.Name() != h.Name() {
		s.T.Fatalf("%s runs on %s, want %s", l.Name, l.host.Name(), h.Name())
	}
	return l
}

// start starts a ledger, and removes it and its first instance when the case ends. Its name is new, so that a lab that
// stays has no data of an earlier run for it.
func (s *stage) start(spec cluster.AppSpec) *ledger {
	s.T.Helper()
	spec.Name, spec.Kind, spec.Interval = "ledger-"+strconv.FormatInt(time.Now().UnixMilli(), 36), "StatefulSet", "100ms"
	app, err := s.StartApp(s.Wait(), spec)
	s.Must(err)
	l := &ledger{App: app, s: s}
	l.pod, err = app.CurrentPod(s.Wait())
	s.Must(err)
	l.host, err = s.Lab.Host(l.pod.Spec.NodeName)
	s.Must(err)
	s.T.Cleanup(func() {
		s.retire(l.host)
		s.Must(app.Remove(s.Wait()))
		client, err := s.Lab.Process("client-" + app.Name)
		s.Must(err)
		s.Must(client.Signal(syscall.SIGTERM))
	})
	s.Must(s.AwaitAgents(s.Wait()))
	l.since = mono.Nanoseconds()
	l.awaitLines(50) // so that the fault has something to lose
	return l
}

// awaitLines waits until the client has got that many acknowledgements from now on.
func (l *ledger) awaitLines(n int) {
	l.s.T.Helper()
	since := mono.Nanoseconds()
	l.s.Poll(strconv.Itoa(n)+" acknowledged lines", func(context.Context) (bool, error) {
		acks, err := l.Acks(since)
		return len(acks) >= n, err
	})
}

// awaitSuccessor waits until the condition is true for a new pod on another host.
func (l *ledger) awaitSuccessor(what string, reached func(*corev1.Pod) bool) {
	l.s.T.Helper()
	_, err := l.AwaitPod(l.s.Wait(), "a successor that is "+what, func(p *corev1.Pod) bool {
		return p.UID != l.pod.UID && p.Spec.NodeName != "" && p.Spec.NodeName != l.host.Name() && reached(p)
	})
	l.s.Must(err)
}

// expectMoved waits until the ledger serves elsewhere, checks its data, and returns the gap.
func (l *ledger) expectMoved() time.Duration {
	l.s.T.Helper()
	l.awaitSuccessor("ready", cluster.PodReady)
	r := l.measure()
	l.s.Must(r.report.Violation())
	return r.gap
}

// expectReplaced is expectMoved, after which the owner has to terminate the instance and remove its Node.
func (l *ledger) expectReplaced() {
	l.s.T.Helper()
	l.expectMoved()
	l.s.awaitNoNode(l.host)
	if i := l.s.instance(l.host); i.State != lab.Terminated {
		l.s.T.Errorf("the Node is gone, and its instance is %s", i.State)
	}
}

// expectHeld checks that Holdfast has noticed the host's fault and released nothing, and that the ledger serves.
func (l *ledger) expectHeld() {
	s := l.s
	s.T.Helper()
	pod, err := l.CurrentPod(s.Wait())
	s.Must(err)
	if pod.UID != l.pod.UID || pod.DeletionTimestamp != nil || !l.host.Powered() || len(s.incidents(l.host)) == 0 || s.proof(l.host) != nil {
		s.T.Fatalf("want the first pod on a running %s, and an incident without a proof:\n%s", l.host.Name(), s.Diagnose(s.Wait()))
	}
	r := l.measure()
	s.Must(r.report.Violation())
	if len(r.report.Writers) != 1 {
		s.T.Errorf("the volume had these writers, want one: %+v", r.report.Writers)
	}
}

// measure waits until the client is served, and adds the case to the results.
func (l *ledger) measure() result {
	s := l.s
	s.T.Helper()
	s.Must(l.AwaitServed(s.Wait()))
	acks, err := l.Acks(l.since)
	s.Must(err)
	r := result{name: strings.TrimPrefix(s.T.Name(), "Test") + ", " + l.Class + " volume", load: loadAverage()}
	if l.Unguarded {
		r.name += ", no guard"
	}
	for i := 1; i < len(acks); i++ {
		r.gap = max(r.gap, time.Duration(acks[i].Mono-acks[i-1].Mono))
	}
	r.report, err = l.CheckLedger(s.Wait())
	s.Must(err)
	results = append(results, r)
	return r
}
