// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
)

// The tests in this file upgrade the manager during an incident or a drill that the second release, commit e327ae03,
// stored (test/compat).

const secondRelease = "e327ae03"

// The open incidents and the drills of the second release, by their names in stored.json.
const (
	storedHolding          = "host-1-484258e6-2-24" // journalVersion 1
	storedFencing          = "host-1-484258e6-2-23" // journalVersion 2; Off was accepted, and not read back yet
	storedReleasing        = "host-1-484258e6-2-27" // journalVersion 2
	storedRecovering       = "host-1-484258e6-2-26" // journalVersion 2
	storedPowerOwed        = "host-2-1a21e906-1-25" // journalVersion 1; step Recovering
	storedDraining         = "lab-1"
	storedAwaitingShutdown = "lab-0"
)

// releasedObject returns the JSON of an object that the release with this commit stored.
func (w *testCluster) releasedObject(commit, name string) string {
	w.t.Helper()
	text, err := os.ReadFile("../../compat/testdata/" + commit + "/stored.json")
	w.must(err)
	var objects []json.RawMessage
	w.must(json.Unmarshal(text, &objects))
	for _, o := range objects {
		var head metav1.PartialObjectMetadata
		if w.must(json.Unmarshal(o, &head)); head.Name == name {
			return string(o)
		}
	}
	w.t.Fatalf("stored.json has no object %s", name)
	return ""
}

// releasedIncident returns a stored incident, changed to be about host a and its device. Its first pod becomes
// db-0, and the cluster gets an app for each of the others. values has further pairs of a stored value and its
// replacement.
func (w *testCluster) releasedIncident(commit, name string, values ...string) *v1alpha1.HostIncident {
	w.t.Helper()
	text, h := w.releasedObject(commit, name), &v1alpha1.HostIncident{}
	w.must(json.Unmarshal([]byte(text), h))
	here := []string{h.Spec.NodeName, w.nodeName("a"), h.Spec.NodeUID, string(w.node("a").UID), h.Spec.BootID, "boot-1", h.Spec.SystemUUID, machine}
	here = append(here, values...)
	for _, attempt := range h.Status.Attempts {
		if !attempt.Detach {
			here = append(here, attempt.Method, "power", attempt.Device, "bmc-a:623")
		}
	}
	for i, p := range h.Status.Pods {
		if slices.ContainsFunc(h.Status.Pods[:i], func(o v1alpha1.IncidentPod) bool { return o.Namespace == p.Namespace && o.Name == p.Name }) {
			continue // a successor that came to the same host
		}
		a := w.guardedApps[0]
		if i > 0 {
			a = w.addApp(p.App)
		}
		here = append(here, p.Namespace, a.namespace, p.App, a.name, p.Namespace+"/"+p.App, a.namespace+"/"+a.name,
			p.Name, a.pod.Name, p.UID, string(a.pod.UID), p.Addresses[0], a.ip)
	}
	for i := range here {
		here[i] = `"` + here[i] + `"` // only whole values are replaced
	}
	h = &v1alpha1.HostIncident{}
	w.must(json.Unmarshal([]byte(strings.NewReplacer(here...).Replace(text)), h))
	boot := sha256.Sum256([]byte(h.Spec.NodeName + "\n" + h.Spec.BootID))
	h.Name = fmt.Sprintf("%s-%s-%d", h.Spec.NodeName, hex.EncodeToString(boot[:4]), h.Spec.Episode)
	return h
}

// newSecondReleaseCluster returns a cluster in which the second release's manager stopped during an incident. The test
// sets the matching state of the host.
func newSecondReleaseCluster(t *testing.T, incident string) *testCluster {
	t.Helper()
	w := newCheckedCluster(t)
	w.storeIncident(w.releasedIncident(secondRelease, incident))
	return w
}

// holdAllPods adds the stored incident's hold to the pods of all apps.
func (w *testCluster) holdAllPods() {
	w.t.Helper()
	w.holdPod()
	name := w.incident().Name
	for _, a := range w.guardedApps[1:] {
		w.must(w.admin.Patch(w.ctx(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: a.namespace}},
			mergePatch(fmt.Sprintf(`{"metadata":{"annotations":{%q:"%s=%s"}}}`, v1alpha1.AnnotationHeld, a.pod.Name, name))))
		w.must(w.admin.Patch(w.ctx(), w.originalPodOf(a),
			mergePatch(fmt.Sprintf(`{"metadata":{"labels":{%q:%q},"finalizers":[%q]}}`, v1alpha1.LabelHold, name, v1alpha1.FinalizerHold))))
	}
}

// releaseAllPods removes the pods of host a, as the manager does after proof.
func (w *testCluster) releaseAllPods() {
	w.t.Helper()
	for _, a := range w.guardedApps {
		w.must(w.admin.Delete(w.ctx(), a.pod.DeepCopy(), client.GracePeriodSeconds(0)))
	}
}

// leaveRecovering sets the state in which the second release left a host at the step Recovering: it is off and fenced,
// its pods and attachments are gone, and its Node is not out of service.
func (w *testCluster) leaveRecovering() {
	w.t.Helper()
	w.fenceHost()
	w.releaseAllPods()
	for _, a := range w.guardedApps {
		w.removeAttachment(w.name + a.volume(w))
	}
}

// checkAllReleased checks that the proof is the stored or a new Off command's, and that every pod is gone.
func (w *testCluster) checkAllReleased(t *testing.T) {
	t.Helper()
	status := w.incident().Status
	if p := status.Proof; p == nil || p.BootID != "boot-1" || p.Strength != v1alpha1.ProofPowerOff || len(status.Attempts) != 1 || p.AttemptID != status.Attempts[0].ID {
		t.Errorf("proof %+v by attempts %+v", p, status.Attempts)
	}
	if len(status.Pods) != len(w.guardedApps) {
		t.Errorf("the incident has %d pods, want %d", len(status.Pods), len(w.guardedApps))
	}
	for _, p := range status.Pods {
		if p.ReleasedAt == nil {
			t.Errorf("pod %s is not recorded as released", p.Name)
		}
	}
	for _, a := range w.guardedApps {
		if w.originalPodOf(a) != nil {
			t.Errorf("pod %s is still there", a.pod.Name)
		}
	}
	if _, fenced := findTaint(w.node("a"), v1alpha1.TaintFenced); !fenced {
		t.Error("the Node is not fenced")
	}
}

// startSuccessors runs the next pod of each of these apps on host b.
func (l *managerProcess) startSuccessors(apps ...guardedApp) {
	l.t.Helper()
	for _, a := range apps {
		l.startSuccessor(a, fmt.Sprintf("10.1.2.%d", 1+slices.Index(l.guardedApps, a)))
	}
	l.reconcileApps()
}

// checkClosesAfterReboot boots host a again, and expects that the incident ends and leaves no taint.
func (l *managerProcess) checkClosesAfterReboot() {
	l.t.Helper()
	l.rebootHost()
	l.checkCloses()
}

// checkCloses expects that the incident ends and leaves no taint.
func (l *managerProcess) checkCloses() {
	l.t.Helper()
	l.waitFor("the incident is closed", stepIs(l.testCluster, v1alpha1.StepClosed))
	if taints := l.node("a").Spec.Taints; len(taints) != 0 {
		l.t.Errorf("the host is back, and its Node still has taints %v", taints)
	}
}

func TestStoredBySecondReleaseHoldingKeepsThePodsWhileTheirHostLives(t *testing.T) {
	t.Parallel()
	w := newSecondReleaseCluster(t, storedHolding)
	w.holdAllPods()
	w.stopKubelet()
	l := w.startUpgraded()
	l.expectFor(20*time.Second, "all are held, and their host is not switched off", func() bool {
		return !slices.ContainsFunc(w.guardedApps, func(a guardedApp) bool { return !isHeld(w.originalPodOf(a)) }) && w.countTrace("Off") == 0
	})
	w.set(func() { w.kubeletRuns["a"] = true })
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	for _, a := range w.guardedApps {
		if p := w.originalPodOf(a); p == nil || isHeld(p) {
			t.Errorf("pod %s of a healthy host: %v", a.pod.Name, p)
		}
	}
}

func TestStoredBySecondReleaseHoldingIsFencedWhenItsHostIsLost(t *testing.T) {
	t.Parallel()
	w := newSecondReleaseCluster(t, storedHolding)
	w.holdAllPods()
	w.cutPower()
	l := w.startUpgraded()
	l.waitFor("the volumes are detached", stepIs(w, v1alpha1.StepRecovering))
	w.checkAllReleased(t)
}

func TestStoredBySecondReleaseFencingUsesTheAcceptedCommand(t *testing.T) {
	t.Parallel()
	w := newSecondReleaseCluster(t, storedFencing)
	w.holdAllPods()
	w.cutPower()
	l := w.startUpgraded()
	l.waitFor("the volumes are detached", stepIs(w, v1alpha1.StepRecovering))
	w.checkAllReleased(t)
	w.notFencedAgain(t)
}

func TestStoredBySecondReleaseReleasingDetachesTheVolumes(t *testing.T) {
	t.Parallel()
	w := newSecondReleaseCluster(t, storedReleasing)
	w.fenceHost(outOfServiceTaint)
	w.releaseAllPods()
	l := w.startUpgraded()
	l.waitFor("the volumes are detached", stepIs(w, v1alpha1.StepRecovering))
	w.checkAllReleased(t)
	w.notFencedAgain(t)
}

func TestStoredBySecondReleaseRecoveringWaitsForEverySuccessor(t *testing.T) {
	t.Parallel()
	w := newSecondReleaseCluster(t, storedRecovering)
	w.leaveRecovering()
	l := w.startUpgraded()
	l.startSuccessors(w.guardedApps[1:]...)
	l.expectFor(5*time.Second, "not resolved while one app has no successor", stepIs(w, v1alpha1.StepRecovering))
	l.startSuccessors(w.guardedApps[0])
	l.waitFor("the successors serve", stepIs(w, v1alpha1.StepResolved))
	l.checkClosesAfterReboot()
	w.notFencedAgain(t)
}

// TestStoredBySecondReleaseOwedPowerComesBack leaves open whether the host is switched on before its successor serves.
func TestStoredBySecondReleaseOwedPowerComesBack(t *testing.T) {
	t.Parallel()
	w := newSecondReleaseCluster(t, storedPowerOwed)
	w.hangHost() // it answers again only after its next boot
	w.leaveRecovering()
	l := w.startUpgraded()
	l.startSuccessors(w.guardedApps...)
	l.waitFor("the host is switched on", func() bool { return w.bmc.Power() == fencing.PowerOn })
	l.checkClosesAfterReboot()
	w.notFencedAgain(t)
	if n := w.countTrace("On done"); n != 1 {
		t.Errorf("On was commanded %d times, want once", n)
	}
}

// storeSecondReleaseDrill gives the cluster's profile the drill of a stored one, changed to be about host a. The Node
// is cordoned, as the drill says.
func (w *testCluster) storeSecondReleaseDrill(profile string) {
	w.t.Helper()
	var stored v1alpha1.FencingProfile
	w.must(json.Unmarshal([]byte(w.releasedObject(secondRelease, profile)), &stored))
	d := stored.Status.Drill
	d.Request, d.NodeName, d.BootID = strings.Replace(d.Request, d.NodeName, w.nodeName("a"), 1), w.nodeName("a"), "boot-1"
	p := w.profile()
	p.Annotations = map[string]string{v1alpha1.AnnotationDrill: d.Request} // stored.json lacks the request
	w.must(w.admin.Update(w.ctx(), p))
	p.Status.Drill = d
	w.must(w.admin.Status().Update(w.ctx(), p))
	w.must(w.admin.Patch(w.ctx(), w.node("a"), mergePatch(`{"spec":{"unschedulable":true}}`)))
	w.advanceClock(d.StepAt.Sub(w.clock.Now()) + time.Second)
}

func TestStoredBySecondReleaseDrillGoesOn(t *testing.T) {
	t.Parallel()
	for step, profile := range map[v1alpha1.DrillStep]string{v1alpha1.DrillDraining: storedDraining, v1alpha1.DrillAwaitingShutdown: storedAwaitingShutdown} {
		t.Run(string(step), func(t *testing.T) {
			t.Parallel()
			w := newTestCluster(t)
			w.storeSecondReleaseDrill(profile)
			began := w.profile().Status.Drill.StartedAt
			at := func(step v1alpha1.DrillStep) func() bool {
				return func() bool { return w.profile().Status.Drill.Step == step }
			}
			l := w.startManager()
			if step == v1alpha1.DrillDraining {
				l.drillUntil("the pod is evicted", func() bool { return w.originalPod().DeletionTimestamp != nil })
			}
			w.releasePod() // as its kubelet does
			l.drillUntil("the drill waits for the shutdown", at(v1alpha1.DrillAwaitingShutdown))
			if n := w.countTrace("Off"); n != 0 {
				t.Errorf("Off was commanded %d times while the host runs", n)
			}
			w.cutPower()
			l.drillUntil("the host is switched on", func() bool { return w.bmc.Power() == fencing.PowerOn })
			w.rebootHost()
			l.drillUntil("the drill has passed, and the host takes pods", func() bool { return at(v1alpha1.DrillPassed)() && !w.node("a").Spec.Unschedulable })
			status := w.profile().Status
			if !status.Drill.StartedAt.Equal(&began) || len(status.Verified) != 1 || status.Verified[0].NodeName != w.nodeName("a") {
				t.Errorf("drill %+v verified %+v, want the stored drill and the device of host a", status.Drill, status.Verified)
			}
		})
	}
}
