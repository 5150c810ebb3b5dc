// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package blocklist

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

func app(mode v1alpha1.Mode) *v1alpha1.GuardedStatefulApp {
	return &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}, Spec: v1alpha1.GuardedStatefulAppSpec{Mode: mode}}
}

// answer plays csi-addons for the test of the class ceph.
func (c *cluster) answer(result, message string) {
	c.t.Helper()
	o := c.fence(LiftTestName("ceph"))
	o.Object["status"] = map[string]any{"result": result, "message": message}
	c.must(c.Client.Update(c.t.Context(), o))
}

// runAddons plays csi-addons for some rounds of the recorder, with a driver that fails to reach one state, or none.
func (c *cluster) runAddons(failsFor string) {
	c.t.Helper()
	for range 4 {
		c.must(c.Record(c.t.Context()))
		if state := field(c.fence(LiftTestName("ceph")), "spec", "fenceState"); state == failsFor {
			c.answer("Failed", "invalid command")
		} else {
			c.answer("Succeeded", confirmations[state])
		}
	}
	c.must(c.Record(c.t.Context()))
}

func (c *cluster) expectLift(want Lift) {
	c.t.Helper()
	withResult := own
	withResult.Lift = want
	c.expectRecord("b1", withResult)
}

func TestClassIsTestedForARuleThatWaitsToEnforce(t *testing.T) {
	g := app(v1alpha1.ModeObserve)
	g.Name += guardedapp.RuleSuffix
	g.Annotations = map[string]string{v1alpha1.AnnotationRuleSettings: "{}", v1alpha1.AnnotationRuleAwaits: "Enforce"}
	c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32"), g)
	c.expectLift("")
	if c.fence(LiftTestName("ceph")) == nil {
		t.Error("the class is not tested, so the app would stay in mode Observe")
	}
}

func TestClassIsTestedWhileAnAppIsEnforced(t *testing.T) {
	g := app(v1alpha1.ModeShadow)
	c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32"), g)
	if c.expectLift(""); c.fence(LiftTestName("ceph")) != nil {
		t.Fatal("the class is tested although no app is enforced")
	}
	g.Spec.Mode = v1alpha1.ModeEnforce
	c.must(c.Client.Update(t.Context(), g))
	c.expectLift("")
	c.answer("Failed", "rados: ret=-13, Permission denied")
	c.expectLift(LiftFails)
	c.runAddons("")
	c.Recorder = Recorder{Client: c.Client, Live: c.Live, Clock: c.clock} // the next leader
	c.expectLift(LiftWorks)

	before := cidrsOf(c.fence(LiftTestName("ceph")))
	c.clock.Step(repeatPassedAfter)
	if c.expectLift(LiftWorks); slices.Equal(cidrsOf(c.fence(LiftTestName("ceph"))), before) {
		t.Errorf("the test is not repeated: it still has %v", before)
	}
	c.answer("Succeeded", confirmations[fenced])
	c.must(c.Client.Delete(t.Context(), g))
	for range 2 {
		if c.must(c.Record(t.Context())); field(c.fence(LiftTestName("ceph")), "spec", "fenceState") != unfenced {
			t.Fatal("the test ends without lifting its ban")
		}
	}
	c.answer("Succeeded", confirmations[unfenced])
	if c.must(c.Record(t.Context())); c.fence(LiftTestName("ceph")) != nil {
		t.Error("the test outlasts the last app")
	}
}

func TestLiftTestLiftsNobodysBan(t *testing.T) {
	ban := networkFence("foreign")
	ban.Object["spec"] = map[string]any{"fenceState": fenced, "cidrs": []any{"192.0.2.0/24"}}
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "b"}, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Address: "198.51.100.1"}}}}
	c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32"), app(v1alpha1.ModeEnforce), ban, node)
	for range 3 {
		c.must(c.Record(t.Context()))
		test := c.fence(LiftTestName("ceph"))
		if got := cidrsOf(test); field(test, "spec", "fenceState") != unfenced || len(got) != 1 || got[0] != "203.0.113.1/32" && got[0] != "203.0.113.2/32" {
			t.Fatalf("the test is %v", test.Object["spec"])
		}
		c.clock.Step(repeatOtherAfter)
	}
}

func TestPassedTestIsRepeatedOnceIncidentsAreResolved(t *testing.T) {
	incident := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "b-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "b"}}
	for step, repeated := range map[v1alpha1.IncidentStep]bool{v1alpha1.StepFencing: false, v1alpha1.StepResolved: true} {
		incident.Status.Step = step
		c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32"), app(v1alpha1.ModeEnforce), incident.DeepCopy())
		c.runAddons("")
		before := cidrsOf(c.fence(LiftTestName("ceph")))
		c.clock.Step(repeatPassedAfter)
		if c.expectLift(LiftWorks); slices.Equal(cidrsOf(c.fence(LiftTestName("ceph"))), before) == repeated {
			t.Errorf("beside an incident at %s, the test must be repeated: %t", step, repeated)
		}
	}
}

func TestClassCountsOnlyIfItsBansAreSetAndLifted(t *testing.T) {
	c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32"), app(v1alpha1.ModeEnforce))
	for _, step := range []struct {
		failsFor string
		want     Lift
	}{{fenced, LiftCannotBan}, {"", LiftWorks}, {unfenced, LiftFails}, {"", LiftWorks}, {fenced, LiftCannotBan}} {
		for range 2 { // the address of a test that has failed changes with another period
			c.clock.Step(repeatPassedAfter + repeatOtherAfter)
			c.runAddons(step.failsFor)
		}
		c.expectLift(step.want)
	}
}

func TestLiftingAloneCountsOnlyFromAnEarlierVersion(t *testing.T) {
	c := newCluster(t, reportOf("DaemonSet", "10.0.0.1/32"), app(v1alpha1.ModeEnforce))
	c.expectLift("")
	c.answer("Succeeded", confirmations[unfenced])
	c.expectLift("")

	earlier := c.fence(LiftTestName("ceph"))
	earlier.SetAnnotations(nil)
	earlier.Object["spec"].(map[string]any)["fenceState"] = unfenced
	c.must(c.Client.Update(t.Context(), earlier))
	c.expectLift(LiftWorks)
	c.expectLift(LiftWorks) // its first ban is under way
	c.runAddons(fenced)
	c.expectLift(LiftCannotBan)
}

func TestUnansweredTestDoesNotStayPassed(t *testing.T) {
	open := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "b-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "b"}}
	open.Status.Step = v1alpha1.StepFencing
	for name, test := range map[string]struct {
		incidents []client.Object
		// lastAnswer is that to the repeated ban. Without it, csi-addons is silent from the repetition on.
		lastAnswer string
	}{
		"at the ban":              {},
		"at its end":              {lastAnswer: confirmations[fenced]},
		"beside an open incident": {incidents: []client.Object{open}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, append(test.incidents, reportOf("DaemonSet", "10.0.0.1/32"), app(v1alpha1.ModeEnforce))...)
			c.runAddons("")
			c.clock.Step(repeatBesideIncidentAfter + repeatPassedAfter)
			c.expectLift(LiftWorks)
			if test.lastAnswer != "" {
				c.answer("Succeeded", test.lastAnswer)
				c.expectLift(LiftWorks)
			}
			c.clock.Step(answerWithin - time.Second)
			c.expectLift(LiftWorks)
			for range 3 {
				c.clock.Step(repeatOtherAfter)
				c.expectLift(LiftUnanswered)
			}
			c.runAddons("")
			c.expectLift(LiftWorks)
		})
	}
}
