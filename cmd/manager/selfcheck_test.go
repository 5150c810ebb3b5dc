// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
)

// twoReplicas is a cluster with two replicas on two hosts. The first one leads.
type twoReplicas struct {
	nodes         map[string]corev1.NodeCondition
	standby       corev1.Pod
	incident      *v1alpha1.HostIncident
	ownHostReport agentclient.OwnHostReport
	leadingFor    time.Duration
	isolated      string // a host whose Node is Ready, with an incident of verdict Isolated
}

func healthyReplicas() *twoReplicas {
	ready := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue}
	return &twoReplicas{nodes: map[string]corev1.NodeCondition{"host-1": ready, "host-2": ready}, leadingFor: minLeadership, ownHostReport: agentclient.OwnHostReport{On: true, AnsweredLately: 4, Expected: 4, Answering: 4},
		standby: replica("second", "host-2")}
}

func replica(name, host string) corev1.Pod {
	return corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "ours", Name: name, Labels: map[string]string{"app.kubernetes.io/name": "holdfast", "app.kubernetes.io/component": "manager"}},
		Spec:   corev1.PodSpec{NodeName: host},
		Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
}

// selfCheck returns the check of the first replica, with a fake clock.
func (p *twoReplicas) selfCheck(t *testing.T) (*leaderSelfCheck, *clocktesting.FakeClock) {
	t.Helper()
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, v1alpha1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	first := replica("first", "host-1")
	var objects []client.Object
	for name, condition := range p.nodes {
		conditions := []corev1.NodeCondition{condition}
		if name == p.isolated {
			conditions = append(conditions, corev1.NodeCondition{Type: v1alpha1.NodeConditionVerdict, Status: corev1.ConditionTrue, Reason: "Isolated"})
		}
		objects = append(objects, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Status: corev1.NodeStatus{Conditions: conditions}})
	}
	if p.incident != nil {
		objects = append(objects, p.incident)
	}
	at := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
	live := fake.NewClientBuilder().WithScheme(scheme).WithObjects(&first, &p.standby).Build()
	return &leaderSelfCheck{cache: fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).Build(), live: live, namespace: "ours", pod: "first", host: "host-1", clock: at,
		ownHostReport: func() agentclient.OwnHostReport { return p.ownHostReport }, leadingFor: func() time.Duration { return p.leadingFor }, stepDown: func() {}}, at
}

func fencingIncident(host string) *v1alpha1.HostIncident {
	return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "hi"}, Spec: v1alpha1.HostIncidentSpec{NodeName: host}, Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepFencing}}
}

func TestLeaderSelfCheck(t *testing.T) {
	unready := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}
	verdict := corev1.NodeCondition{Type: v1alpha1.NodeConditionVerdict, Status: corev1.ConditionTrue, Reason: "KubeletDown"}
	for name, c := range map[string]struct {
		change func(*twoReplicas)
		stays  bool
	}{
		"no problem":                                     {func(*twoReplicas) {}, true},
		"its Node is not ready":                          {func(p *twoReplicas) { p.nodes["host-1"] = unready }, false},
		"an incident of its host is open":                {func(p *twoReplicas) { p.nodes["host-1"] = verdict }, false},
		"most agents get no answer from its host":        {func(p *twoReplicas) { p.ownHostReport.Suspecting = 3 }, false},
		"half of the agents get no answer from its host": {func(p *twoReplicas) { p.ownHostReport.Suspecting = 2 }, true},
		"no agent answers it":                            {func(p *twoReplicas) { p.ownHostReport.Answering = 0 }, false},
		"one agent answers it":                           {func(p *twoReplicas) { p.ownHostReport.Answering = 1 }, true},
		"the only agent gets no answer from its host": {func(p *twoReplicas) {
			p.ownHostReport = agentclient.OwnHostReport{On: true, Expected: 1, Answering: 1, Suspecting: 1}
		}, true},
		"the only agent does not answer": {func(p *twoReplicas) {
			p.ownHostReport = agentclient.OwnHostReport{On: true, AnsweredLately: 1, Expected: 1}
		}, true},
		"two agents do not answer, one of them on a lost host": {func(p *twoReplicas) {
			p.ownHostReport = agentclient.OwnHostReport{On: true, AnsweredLately: 2, Expected: 1}
		}, false},
		"it has led for less than two minutes":                                 {func(p *twoReplicas) { p.ownHostReport.Answering, p.leadingFor = 0, minLeadership-1 }, true},
		"the other is not ready":                                               {func(p *twoReplicas) { p.ownHostReport.Answering, p.standby.Status.Conditions = 0, nil }, true},
		"the other is on the same host":                                        {func(p *twoReplicas) { p.ownHostReport.Answering, p.standby.Spec.NodeName = 0, "host-1" }, true},
		"the other is on an unknown host":                                      {func(p *twoReplicas) { p.ownHostReport.Answering, p.standby.Spec.NodeName = 0, "host-3" }, true},
		"the other's Node is not ready":                                        {func(p *twoReplicas) { p.ownHostReport.Answering, p.nodes["host-2"] = 0, unready }, true},
		"an incident of the other's host is open":                              {func(p *twoReplicas) { p.ownHostReport.Answering, p.nodes["host-2"] = 0, verdict }, true},
		"another host is being fenced":                                         {func(p *twoReplicas) { p.ownHostReport.Answering, p.incident = 0, fencingIncident("host-2") }, true},
		"its own host is being fenced":                                         {func(p *twoReplicas) { p.nodes["host-1"], p.incident = verdict, fencingIncident("host-1") }, false},
		"no agent answers it, and it finds the other's host Isolated":          {func(p *twoReplicas) { p.ownHostReport.Answering, p.isolated = 0, "host-2" }, false},
		"most agents get no answer from its host, and the other's is Isolated": {func(p *twoReplicas) { p.ownHostReport.Suspecting, p.isolated = 3, "host-2" }, true},
		"the other pod is not a manager":                                       {func(p *twoReplicas) { p.ownHostReport.Answering, p.standby.Labels = 0, nil }, true},
	} {
		t.Run(name, func(t *testing.T) {
			p := healthyReplicas()
			c.change(p)
			d, at := p.selfCheck(t)
			for passed := time.Duration(0); passed < stepDownAfter; passed += selfCheckEvery {
				if _, to, err := d.check(t.Context()); err != nil || to != "" {
					t.Fatalf("after %s: steps down for %q, %v", passed, to, err)
				}
				at.Step(selfCheckEvery)
			}
			why, to, err := d.check(t.Context())
			if err != nil || (to == "") != c.stays || to != "" && (to != "second" || why == "") {
				t.Errorf("steps down for %q because %q, %v", to, why, err)
			}
		})
	}
}

func TestLeaderSelfCheckRestartsCount(t *testing.T) {
	p := healthyReplicas()
	d, at := p.selfCheck(t)
	for _, answering := range []int{0, 0, 0, 4, 0, 0, 0} {
		p.ownHostReport.Answering = answering
		if why, to, err := d.check(t.Context()); err != nil || to != "" {
			t.Fatalf("steps down because %q, %v", why, err)
		}
		at.Step(selfCheckEvery)
	}
	if _, to, err := d.check(t.Context()); err != nil || to != "second" {
		t.Errorf("does not step down, %v", err)
	}
}

// TestLeaderSelfCheckWithoutAgentAnswers covers a leader that cannot step down until no agent is expected to answer any
// more.
func TestLeaderSelfCheckWithoutAgentAnswers(t *testing.T) {
	silent, noneExpected := agentclient.OwnHostReport{On: true, AnsweredLately: 2, Expected: 2}, agentclient.OwnHostReport{On: true}
	for name, c := range map[string]struct {
		last  agentclient.OwnHostReport
		stays bool
	}{
		"no agent is expected any more": {noneExpected, false},
		"one agent is expected":         {agentclient.OwnHostReport{On: true, Expected: 1}, false},
		"one agent answers":             {agentclient.OwnHostReport{On: true, Expected: 1, Answering: 1}, true},
		"agents were disabled":          {agentclient.OwnHostReport{}, true},
	} {
		t.Run(name, func(t *testing.T) {
			p := healthyReplicas()
			p.leadingFor = minLeadership - 1
			d, at := p.selfCheck(t)
			for range 5 {
				p.ownHostReport = silent
				if why, to, err := d.check(t.Context()); err != nil || to != "" || why == "" {
					t.Fatalf("steps down for %q because %q, %v", to, why, err)
				}
				at.Step(selfCheckEvery)
			}
			p.leadingFor, p.ownHostReport = minLeadership, c.last
			if why, to, err := d.check(t.Context()); err != nil || (to == "") != c.stays || (why == "") != c.stays {
				t.Errorf("steps down for %q because %q, %v", to, why, err)
			}
		})
	}
	if d, _ := healthyReplicas().selfCheck(t); d.problemByAgents(noneExpected) != "" {
		t.Error("steps down although no agent ever answered")
	}
}

func TestLeaderSelfCheckStepsDownOnce(t *testing.T) {
	p := healthyReplicas()
	p.ownHostReport.Answering = 0
	d, at := p.selfCheck(t)
	downs, over := make(chan struct{}, 9), make(chan error, 1)
	d.stepDown = func() { downs <- struct{}{} }
	go func() { over <- d.Start(t.Context()) }()
	for done := false; !done; {
		select {
		case <-downs:
			done = true
		default:
			if at.HasWaiters() {
				at.Step(selfCheckEvery)
			}
		}
	}
	if err := <-over; err != nil || len(downs) > 0 {
		t.Errorf("error %v, stepped down %d more times", err, len(downs))
	}
	ctx, stop := context.WithCancel(t.Context())
	stop()
	if err := d.Start(ctx); err != nil {
		t.Error(err)
	}
}

// TestAProcessBeginsAnew checks that restartAsStandby keeps the process ID, so that the kubelet sees no exit.
func TestAProcessBeginsAnew(t *testing.T) {
	const life = "HOLDFAST_TEST_LIFE"
	switch os.Getenv(life) {
	case "first":
		fmt.Println("first", os.Getpid())
		if err := os.Setenv(life, "second"); err != nil {
			t.Fatal(err)
		}
		t.Fatal(restartAsStandby())
	case "second":
		fmt.Println("second", os.Getpid())
		return
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run", "^TestAProcessBeginsAnew$")
	child.Env = append(os.Environ(), life+"=first")
	said, err := child.CombinedOutput()
	if pid := strconv.Itoa(child.ProcessState.Pid()); err != nil || !strings.Contains(string(said), "first "+pid) || !strings.Contains(string(said), "second "+pid) {
		t.Errorf("%v: %s", err, said)
	}
}
