// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
)

func stepIs(w *testCluster, s v1alpha1.IncidentStep) func() bool {
	return func() bool { return w.incident().Status.Step == s }
}

// checkInvariants checks the invariants at every operation.
func (w *testCluster) checkInvariants(o operation) {
	w.t.Helper()
	h, p := w.incident(), w.originalPod()
	proof := h.Status.Proof != nil
	w.mu.Lock()
	w.wasHeld = (w.wasHeld || isHeld(p)) && (p != nil || !proof) // a proof is no longer needed once its incident has disappeared
	bound := w.wasHeld && !proof && !w.kubeletRuns["a"]
	w.mu.Unlock()
	if bound && p == nil {
		w.t.Errorf("%s: the held pod was deleted without proof", o)
	}
	if bound && p != nil && !isHeld(p) {
		w.t.Errorf("%s: the pod is no longer held, without proof and without a working kubelet", o)
	}
	if o.done {
		return
	}
	switch o.what {
	case "Off":
		w.checkOffIntended(o, h)
		if !isHeld(p) && p != nil {
			w.t.Errorf("Off is commanded before the pod is held")
		}
	case "On":
		back, _ := findTaint(w.node("a"), v1alpha1.TaintFenced)
		if b := h.Status.PowerBack; b == nil || b.State != v1alpha1.PowerBackIntended || b.By != o.manager.self || back.Value != h.Name || p != nil {
			w.t.Errorf("%s commands On with the journal at %+v, the taint %q and the pod %v", o.manager.self, b, back.Value, p)
		}
	case "delete Pod", "delete VolumeAttachment":
		// The attachment is deleted in the same reconcile as the taint is added. A host that is switched on in between
		// has a new boot.
		if !proof || o.what == "delete Pod" && w.bmc.Power() != fencing.PowerOff {
			w.t.Errorf("%s with proof %v and power %s", o, h.Status.Proof, w.bmc.Power())
		}
		for _, key := range []string{v1alpha1.TaintFenced, v1alpha1.TaintOutOfService} {
			if _, tainted := findTaint(w.node("a"), key); !tainted {
				w.t.Errorf("%s before its Node has the taint %s", o, key)
			}
		}
	}
}

// checkOffIntended checks that the API server has the command and its author before the call (invariant I2).
func (w *testCluster) checkOffIntended(o operation, h *v1alpha1.HostIncident) {
	w.t.Helper()
	var intended []v1alpha1.Attempt
	for _, a := range h.Status.Attempts {
		if a.State == v1alpha1.AttemptIntended {
			intended = append(intended, a)
		}
	}
	if len(intended) != 1 || intended[0].By != o.manager.self {
		w.t.Errorf("%s commands Off, and the journal has these intended attempts: %+v", o.manager.self, intended)
	}
}

// newCheckedCluster returns a cluster in which every operation is checked against the invariants.
func newCheckedCluster(t *testing.T, change ...func(*v1alpha1.GuardedStatefulApp)) *testCluster {
	t.Helper()
	w := newTestCluster(t, change...)
	w.observe(w.checkInvariants)
	return w
}

// expectOrder fails unless the trace has these lines in this order. Other lines may stand between them.
func (w *testCluster) expectOrder(lines ...string) {
	w.t.Helper()
	w.mu.Lock()
	trace := slices.Clone(w.trace)
	w.mu.Unlock()
	at := 0
	for _, line := range lines {
		found := slices.IndexFunc(trace[at:], func(s string) bool { return strings.HasSuffix(s, line) })
		if found < 0 {
			w.t.Fatalf("%q is missing after line %d of\n%s", line, at, strings.Join(trace, "\n"))
		}
		at += found + 1
	}
}

func (w *testCluster) countTrace(line string) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := 0
	for _, s := range w.trace {
		if strings.HasSuffix(s, line) {
			n++
		}
	}
	return n
}

func TestPowerLossIsFencedAndReleased(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.cutPower()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	if h := w.incident(); w.originalPod().Labels[v1alpha1.LabelHold] != h.Name || w.heldList() != "db-0="+h.Name {
		t.Errorf("held by %s as %s, listed as %q", h.Name, w.originalPod().Labels[v1alpha1.LabelHold], w.heldList())
	}
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	l.waitFor("every volume is detached", stepIs(w, v1alpha1.StepRecovering))
	w.expectOrder("create HostIncident", "patch Pod", "update status of HostIncident done", "Observe", "patch Node", "Off", "Off done", "Observe",
		"patch Node", "delete VolumeAttachment", "Observe", "delete Pod", "delete Pod done", "patch Pod", "patch Node")
	w.checkReleased(t)
	if w.offsWhileOn != 0 || w.countTrace("Off done") != 1 {
		t.Errorf("%d Off commands, %d of them to a host that was on; want one, to a host that was already off", w.countTrace("Off done"), w.offsWhileOn)
	}

	set := &appsv1.StatefulSet{}
	w.must(w.admin.Get(t.Context(), client.ObjectKeyFromObject(&appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "db"}}), set))
	successor := w.startPod(set, "b", nextIP)
	l.reconcileApps()
	l.waitFor("the successor serves", stepIs(w, v1alpha1.StepResolved))
	w.rebootHost()
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if n := w.node("a"); len(n.Spec.Taints) != 0 {
		t.Errorf("the Node of the new boot has taints %v", n.Spec.Taints)
	}
	if p := w.podNamed("db-0"); p.UID != successor.UID || p.Labels[v1alpha1.LabelHold] != "" {
		t.Error("the successor was changed")
	}
	w.checkEvents(t, "Held", "Pod", "StatefulSet", "Node", "HostIncident", "GuardedStatefulApp")
}

// rebootHost starts host a in a new boot.
func (w *testCluster) rebootHost() {
	w.bmc.SetPower(fencing.PowerOn)
	w.updateNodeStatus(reportNewBoot)
	w.set(func() { w.kubeletRuns["a"], w.kernelRuns, w.appServes = true, true, false })
}

// reportNewBoot is the first status of a kubelet after a reboot.
func reportNewBoot(s *corev1.NodeStatus) {
	s.NodeInfo.BootID = "boot-2"
	for i := range s.Conditions {
		if c := &s.Conditions[i]; c.Type == corev1.NodeReady {
			c.Status, c.Reason, c.Message = corev1.ConditionTrue, "", ""
		}
	}
}

// checkReleased checks the state after every completed release of host a.
func (w *testCluster) checkReleased(t *testing.T) {
	t.Helper()
	h := w.incident()
	if h.Status.Proof == nil || h.Status.Proof.BootID != "boot-1" || h.Status.Proof.Strength != v1alpha1.ProofPowerOff {
		t.Errorf("proof %+v", h.Status.Proof)
	}
	if len(h.Status.Pods) != 1 || h.Status.Pods[0].ReleasedAt == nil {
		t.Errorf("pods %+v", h.Status.Pods)
	}
	if got := w.heldList(); got != "" {
		t.Errorf("the list of held pods is %q after the release", got)
	}
	n := w.node("a")
	if _, fenced := findTaint(n, v1alpha1.TaintFenced); !fenced {
		t.Error("the Node is not fenced")
	}
	if _, out := findTaint(n, v1alpha1.TaintOutOfService); !out {
		t.Error("the out-of-service taint is gone before the host is back")
	}
}

// checkEvents checks that every one of these kinds has an event with the reason.
func (w *testCluster) checkEvents(t *testing.T, reason string, kinds ...string) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, kind := range kinds {
		if !slices.ContainsFunc(w.events, func(s string) bool { return strings.HasPrefix(s, kind+" "+reason+":") }) {
			t.Errorf("no event %s about the %s in\n%s", reason, kind, strings.Join(w.events, "\n"))
		}
	}
}

func TestAHostThatHangsIsSwitchedOffOnce(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	w.budget = 1 // the open attempt must not count against the budget
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	l.waitFor("every volume is detached", stepIs(w, v1alpha1.StepRecovering))
	w.checkReleased(t)
	if w.offsWhileOn != 1 || w.countTrace("Off done") != 1 {
		t.Errorf("%d Off commands, %d of them to a host that was on; want one", w.countTrace("Off done"), w.offsWhileOn)
	}
}

// TestSilenceWhileBlindDoesNotCount silences both hosts, and lets one of them return first. Half a minute of silence is
// then no reason to fence, because the manager could not have heard any host. A host that stays silent afterwards is
// fenced.
func TestSilenceWhileBlindDoesNotCount(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t, func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.ConfirmAfterSeconds = 15 })
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	w.set(func() { w.kubeletRuns["b"] = false })
	l.waitFor("the manager's view is limited", func() bool { return w.incident() != nil && w.incident().Status.Verdict == "Blind" })
	l.expectFor(30*time.Second, "held and not switched off while the view is limited", func() bool { return isHeld(w.originalPod()) && w.countTrace("Off") == 0 })
	w.set(func() { w.kubeletRuns["b"] = true })
	l.waitFor("the manager's view is good again", func() bool { return w.incident().Status.Verdict == "Silent" })
	l.expectFor(10*time.Second, "not switched off before the host had time to answer", func() bool { return isHeld(w.originalPod()) && w.countTrace("Off") == 0 })
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	if w.offsWhileOn != 1 {
		t.Errorf("switched off %d times", w.offsWhileOn)
	}
}

func TestKubeletFailureMovesNothing(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.stopKubelet()
	l.waitFor("the pod is held", func() bool { return isHeld(w.originalPod()) })
	l.waitFor("the verdict is KubeletDown", func() bool { return w.incident().Status.Verdict == "KubeletDown" })
	w.markNotReady()
	l.waitFor("the endpoint is kept", func() bool { return isReady(w.originalPod()) })
	l.expectFor(20*time.Second, "held on its host, and still an endpoint", func() bool {
		return isHeld(w.originalPod()) && isReady(w.originalPod()) && w.incident().Status.Proof == nil
	})
	if n := w.countTrace("Off"); n != 0 || len(w.node("a").Spec.Taints) != 0 {
		t.Errorf("%d Off commands, taints %v for a working host", n, w.node("a").Spec.Taints)
	}
	if h := w.incident(); h.Status.Verdict != "KubeletDown" || h.Status.Step != v1alpha1.StepHolding {
		t.Errorf("verdict %s, step %s", h.Status.Verdict, h.Status.Step)
	}
	w.updateNodeStatus(func(s *corev1.NodeStatus) { s.Conditions[0].Status, s.Conditions[0].Reason = corev1.ConditionTrue, "" })
	w.set(func() { w.kubeletRuns["a"] = true })
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if p := w.originalPod(); p == nil || isHeld(p) || len(p.Finalizers) != 0 || w.heldList() != "" {
		t.Errorf("the pod is still held: %+v, listed %q", p, w.heldList())
	}
}

func TestSilentAppGetsNoTraffic(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t, func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.Approval = "Manual" })
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	l.waitFor("the endpoint is removed", func() bool { return !isReady(w.originalPod()) })
	p := w.originalPod()
	base := p.DeepCopy()
	for i := range p.Status.Conditions {
		p.Status.Conditions[i].Status = corev1.ConditionTrue
	}
	w.must(w.admin.Status().Patch(t.Context(), p, client.MergeFrom(base)))
	l.waitFor("the endpoint is removed again", func() bool { return !isReady(w.originalPod()) })
}
