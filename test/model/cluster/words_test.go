// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// These tests compare what the statuses say with the truth. checkWords does so in every sequence.

// saysWithin is how long a status may lag behind the truth. It has room for three failed probes, and for the caches.
const saysWithin = 15 * time.Second

// checkWords holds each open incident to what it says of its pods. The caller holds the lock.
func (w *world) checkWords(seen *objects) {
	for i := range seen.open {
		h := &seen.open[i]
		m := w.machine(h.Spec.NodeName)
		outage, _, _ := strings.Cut(h.Status.Next, ",")
		saysServing := strings.HasSuffix(outage, " serves") || strings.HasSuffix(outage, " pods serve")
		if saysServing && !m.answers() && time.Since(m.changedAt) > saysWithin {
			w.violate("%s is silent, and its incident says: %s", m.name, h.Status.Next)
		}
		if h.Status.Step == v1alpha1.StepResolved && strings.Contains(outage, " down: ") {
			w.violate("the resolved incident of %s takes the blame for later trouble: %s", m.name, h.Status.Next)
		}
	}
}

// onFourNodes runs a test on a healthy cluster whose StatefulSet has two members.
func onFourNodes(t *testing.T, prepare func(*world), test func(*testing.T, *world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newEmptyWorld(t, sequence{rooms: []int{0, 3, 3, 3}, readingTakes: 20 * time.Millisecond}, rand.New(rand.NewPCG(1, 0)))
		defer w.StopManager()
		w.addStatefulSet("db", 2)
		w.guard("StatefulSet", "db", v1alpha1.ModeEnforce)
		if prepare != nil {
			prepare(w)
		}
		w.StartManager()
		w.run(30 * time.Second)
		test(t, w)
		if t.Failed() {
			t.Log(w.Story())
		}
	})
}

func (w *world) statusOfApp() *v1alpha1.GuardedStatefulAppStatus {
	return &view(w, &v1alpha1.GuardedStatefulAppList{}).Items[0].Status
}

func (w *world) incident() *v1alpha1.HostIncidentStatus {
	return &view(w, &v1alpha1.HostIncidentList{}).Items[0].Status
}

func (w *world) nodeOf(pod string) string {
	p := &corev1.Pod{ObjectMeta: Named(namespace, pod)}
	w.Get(p)
	return p.Spec.NodeName
}

// afflict gives the pods of a name an ailment, until they get another.
func (w *world) afflict(pod string, with ailment) {
	w.Note("%s %s", pod, with)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ailments[pod] = with
	w.written.Store(true)
}

func TestMemberThatFailsFirstStillCounts(t *testing.T) {
	onFourNodes(t, nil, func(t *testing.T, w *world) {
		w.afflict("db-0", isSilent)
		w.run(20 * time.Second)
		w.befall(w.nodeOf("db-0"), breaks, losesPower)
		w.afflict("db-0", isNeverReady)
		w.run(7 * time.Minute)
		h := w.incident()
		if meta.IsStatusConditionTrue(h.Conditions, v1alpha1.ConditionRecovered) || h.Outages[0].State != v1alpha1.OutageDown || w.statusOfApp().DownSince == nil {
			t.Errorf("the outage is %+v, the app is down since %v, and the incident says: %s", h.Outages[0], w.statusOfApp().DownSince, h.Next)
		}
		for _, step := range h.Steps {
			if strings.Contains(step.Text, "make room") {
				t.Errorf("the successor has a node, and a step says: %s", step.Text)
			}
		}
	})
}

func TestMemberThatHasNotRunForLongDoesNotCount(t *testing.T) {
	onFourNodes(t, func(w *world) { w.afflict("db-1", findsNoNode) }, func(t *testing.T, w *world) {
		waiting := &corev1.Pod{ObjectMeta: Named(namespace, "db-1")}
		w.changeStatus(waiting, func() { waiting.Status.Phase = corev1.PodPending })
		w.run(6 * time.Minute)
		w.shutDown(w.nodeOf("db-0"))
		w.run(3 * time.Minute)
		h := w.incident()
		if len(h.Pods) > 0 || h.Step != v1alpha1.StepResolved || w.statusOfApp().DownSince != nil {
			t.Errorf("the incident has the pods %v, is at step %s, and says: %s", h.Pods, h.Step, h.Next)
		}
	})
}

// shutDown lets a kubelet end its pods, and the power go before it has reported their volumes as unmounted.
func (w *world) shutDown(node string) {
	w.befall(node, breaks, losesPower)
	n := &corev1.Node{ObjectMeta: Named("", node)}
	w.Change(n, func() {
		n.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeNotReady, Effect: corev1.TaintEffectNoSchedule}}
	})
	for _, listed := range w.podsOn(node) {
		p := listed.DeepCopy()
		w.changeStatus(p, func() { p.Status = corev1.PodStatus{Phase: corev1.PodFailed} })
	}
}

func TestIncidentSpeaksOnlyOfItsOwnOutages(t *testing.T) {
	for _, fault := range []change{kubeletDies, losesPower} {
		t.Run(string(fault), func(t *testing.T) {
			onFourNodes(t, nil, func(t *testing.T, w *world) {
				w.befall(w.nodeOf("db-0"), breaks, fault)
				w.run(2 * time.Minute)
				before := w.incident().Outages[0]
				w.afflict("db-1", isSilent)
				w.run(2 * time.Minute)
				if now := w.incident().Outages[0]; now.State != v1alpha1.OutageServing || now.DownMillis != before.DownMillis {
					t.Errorf("the outage was %+v, and is %+v", before, now)
				}
			})
		})
	}
}

func TestAppIsDownWhileItIsSilentOnAHealthyNode(t *testing.T) {
	onFourNodes(t, nil, func(t *testing.T, w *world) {
		began := time.Now()
		w.afflict("db-0", isSilent)
		w.afflict("db-1", isSilent)
		w.run(10 * time.Minute)
		if since := w.statusOfApp().DownSince; since == nil || since.Sub(began).Abs() > 3*time.Second {
			t.Errorf("the app is down since %v, and not since %v", since, began)
		}
		w.afflict("db-0", isWell)
		w.run(saysWithin)
		if since := w.statusOfApp().DownSince; since != nil {
			t.Errorf("a member serves after ten minutes without any, and the app is down since %v", since)
		}
	})
}

func TestKubeletIsDownUntilItReports(t *testing.T) {
	onFourNodes(t, nil, func(t *testing.T, w *world) {
		node := w.nodeOf("db-0")
		w.befall(node, kubeletDies)
		w.run(75 * time.Second)
		w.befall(node, kubeletReturns)
		w.run(2 * time.Minute)
		h := w.incident()
		if down := h.NextReportAt.Sub(h.LastReportAt.Time); down < 75*time.Second || down > 75*time.Second+renewEvery+time.Second {
			t.Errorf("the kubelet is said to have been down for %s", down)
		}
	})
}

func TestCrashingKubeletHasASteadyDiagnosis(t *testing.T) {
	onFourNodes(t, nil, func(t *testing.T, w *world) {
		w.befall(w.nodeOf("db-0"), kubeletCrashes)
		w.afflict("db-0", isSilent)
		w.run(2 * time.Minute)
		first := *w.statusOfApp().IfHostDies
		for range 300 {
			w.run(time.Second)
			health := meta.FindStatusCondition(w.statusOfApp().Conditions, v1alpha1.ConditionApplicationHealthy).Message
			if now := w.statusOfApp().IfHostDies; now.Outcome != first.Outcome || !strings.Contains(health, "kubelet's log") {
				t.Errorf("the forecast was %+v and is %+v, and the app says: %s", first, *now, health)
				return
			}
		}
	})
}
