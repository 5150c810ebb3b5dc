// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/fencingprofile"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
)

// otherDevice is a device that received no command. It reports host a's identity and power Off.
const otherDevice = "bmc-b"

func (w *testCluster) profile() *v1alpha1.FencingProfile {
	w.t.Helper()
	p := &v1alpha1.FencingProfile{}
	w.must(w.admin.Get(w.ctx(), client.ObjectKey{Name: w.name + "-rack"}, p))
	return p
}

// editProfile changes the FencingProfile as a user would.
func (w *testCluster) editProfile(change func(*v1alpha1.FencingMethod)) {
	w.t.Helper()
	p := w.profile()
	change(&p.Spec.Levels[0].Methods[0])
	w.must(w.admin.Update(w.ctx(), p))
}

// rivalProfile is a second profile that selects the same hosts and names another device.
func (w *testCluster) rivalProfile() *v1alpha1.FencingProfile {
	p := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-shelf"}, Spec: *w.profile().Spec.DeepCopy()}
	p.Spec.Levels[0].Methods[0].IPMI.Hosts[0].Address = otherDevice
	return p
}

// addOtherDevice adds the other device to the cluster.
func (w *testCluster) addOtherDevice() *fake.Host {
	h := w.bmcs.Add(otherDevice, machine, fencing.Credentials{Username: "admin", Password: w.password()})
	h.SetPower(fencing.PowerOff)
	w.t.Cleanup(func() {
		shelf := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-shelf"}}
		if err := client.IgnoreNotFound(w.admin.Delete(context.Background(), shelf)); err != nil { // the test's context has ended
			w.t.Error(err)
		}
	})
	return h
}

func (w *testCluster) secret() *corev1.Secret {
	return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: w.name, Name: "bmc"},
		Data: map[string][]byte{"username": []byte("admin"), "password": []byte(w.password())}}
}

// offCommandsTo counts the Off commands that the device at the address took.
func (w *testCluster) offCommandsTo(address string) int {
	n := 0
	for _, c := range w.bmcs.Calls() {
		if c.Address == address && c.Operation == fake.Off {
			n++
		}
	}
	return n
}

// blockedBecause reports whether the incident is blocked, and its message and steps contain all these texts.
func (w *testCluster) blockedBecause(words ...string) func() bool {
	return func() bool {
		status := w.incident().Status
		c := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionBlocked)
		lacks := func(s string) bool { return !strings.Contains(fmt.Sprint(c.Message, status.Steps), s) }
		return c != nil && c.Status == metav1.ConditionTrue && !slices.ContainsFunc(words, lacks)
	}
}

// afterOperation calls f once, after the first operation for which when is true took effect and before it returns.
func (w *testCluster) afterOperation(such func(operation) bool, f func()) {
	done := false
	w.observe(func(o operation) {
		if o.done && !done && such(o) {
			done = true
			f()
		}
	})
}

func isOff(o operation) bool { return o.what == "Off" }

// addsTaint matches the operation that adds the taint to a Node.
func addsTaint(key string) func(operation) bool {
	return func(o operation) bool {
		n, ok := o.object.(*corev1.Node)
		if !ok {
			return false
		}
		_, tainted := findTaint(n, key)
		return tainted
	}
}

// moment is a point in a host loss at which a test changes something.
type moment struct {
	name    string
	matches func(operation) bool
}

// These moments are separated by steps that need a reading of the device.
var (
	commanded    = moment{"once Off was commanded", isOff}
	fenced       = moment{"once the Node is fenced", addsTaint(v1alpha1.TaintFenced)}
	outOfService = moment{"once the Node is out of service", addsTaint(v1alpha1.TaintOutOfService)}
)

// profileEdits make the commanded device unreachable through the profile, and undo that.
var profileEdits = []struct {
	name     string
	do, undo func(*testCluster)
	// says has the cause and the remedy that status must name, whether the attempt is open or closed.
	says []string
	// at has the moments to test: always that of the open attempt, and one or two later ones.
	at []moment
}{
	{"the profile is deleted",
		func(w *testCluster) { w.must(w.admin.Delete(w.ctx(), w.profile())) },
		func(w *testCluster) { w.createProfile() },
		[]string{"FencingProfile"}, []moment{commanded, fenced}},
	{"another profile selects the host",
		func(w *testCluster) { w.must(w.admin.Create(w.ctx(), w.rivalProfile())) },
		func(w *testCluster) { w.must(w.admin.Delete(w.ctx(), w.rivalProfile())) },
		[]string{"-rack", "-shelf", "narrow the nodeSelector"}, []moment{commanded, outOfService}},
	{"the host is no longer listed",
		func(w *testCluster) {
			w.editProfile(func(m *v1alpha1.FencingMethod) { m.IPMI.Hosts[0].NodeName = "nobody" })
		},
		func(w *testCluster) {
			w.editProfile(func(m *v1alpha1.FencingMethod) { m.IPMI.Hosts[0].NodeName = w.nodeName("a") })
		},
		[]string{"method power", "to its hosts"}, []moment{commanded}},
	{"the Secret is deleted",
		func(w *testCluster) { w.must(w.admin.Delete(w.ctx(), w.secret())) },
		func(w *testCluster) { w.must(w.admin.Create(w.ctx(), w.secret())) },
		[]string{"create Secret", "/bmc with the keys username and password"}, []moment{commanded, fenced, outOfService}},
	{"the Secret is rotated and the device is not",
		func(w *testCluster) {
			s := w.secret()
			s.Data["password"] = []byte("of-tomorrow")
			w.must(w.admin.Update(w.ctx(), s))
		},
		func(w *testCluster) {
			w.bmc.SetCredentials(fencing.Credentials{Username: "admin", Password: "of-tomorrow"})
			w.advanceClock(2 * time.Minute) // a device that has refused its credentials is left alone for so long
		},
		[]string{"refused the credentials", "bmc-a"}, []moment{commanded}},
}

// TestProfileChangesDuringFence removes the device from the profile at every step after Off. The pod is not released,
// no second command is sent and status names the cause. After the change is undone, the fence continues.
func TestProfileChangesDuringFence(t *testing.T) {
	t.Parallel()
	for _, edit := range profileEdits {
		for _, moment := range edit.at {
			t.Run(edit.name+" "+moment.name, func(t *testing.T) {
				t.Parallel()
				w := newCheckedCluster(t)
				w.addOtherDevice()
				w.afterOperation(moment.matches, func() { edit.do(w) })
				l := w.startManager()
				l.observeHealthy()
				w.hangHost()
				l.waitFor("status names the cause and the remedy", w.blockedBecause(edit.says...))
				l.expectFor(4*time.Second, "held, commanded once and not released", func() bool {
					return isHeld(w.originalPod()) && w.countTrace("Off done") == 1 && w.blockedBecause(edit.says...)()
				})
				edit.undo(w)
				l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
				l.waitFor("every volume is detached", stepIs(w, v1alpha1.StepRecovering))
				w.checkReleased(t)
				if n := w.countTrace("Off done"); n != 1 || w.offCommandsTo("bmc-a") != 1 {
					t.Errorf("%d Off commands, %d of them by the first device; want one", n, w.offCommandsTo("bmc-a"))
				}
			})
		}
	}
}

// TestOtherDeviceDoesNotConfirmOff replaces the commanded device by another one before the effect of the command is
// known.
func TestOtherDeviceDoesNotConfirmOff(t *testing.T) {
	t.Parallel()
	for name, method := range map[string]string{"under the same name": "power", "as another method": "other"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newCheckedCluster(t)
			w.addOtherDevice()
			w.afterOperation(isOff, func() {
				w.editProfile(func(m *v1alpha1.FencingMethod) { m.Name, m.IPMI.Hosts[0].Address = method, otherDevice })
			})
			l := w.startManager()
			l.observeHealthy()
			w.hangHost()
			l.waitFor("status names the cause and the remedy", w.blockedBecause("does not name power", "put the node and its device back"))
			l.expectFor(10*time.Second, "held, and commanded once", func() bool {
				return isHeld(w.originalPod()) && w.incident().Status.Proof == nil && w.countTrace("Off done") == 1
			})
			if a := w.incident().Status.Attempts; len(a) != 1 || a[0].Device != "bmc-a:623" || a[0].State != v1alpha1.AttemptAccepted {
				t.Errorf("attempts %+v, want one by bmc-a:623 that is accepted", a)
			}
			w.editProfile(func(m *v1alpha1.FencingMethod) { m.Name, m.IPMI.Hosts[0].Address = "power", "bmc-a" })
			l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
			if w.countTrace("Off done") != 1 || w.offCommandsTo(otherDevice) != 0 {
				t.Errorf("%d Off commands, %d by the other device", w.countTrace("Off done"), w.offCommandsTo(otherDevice))
			}
		})
	}
}

// TestOtherDeviceProvesOnlyOwnCommand replaces a device that was commanded and has read Off. The new device proves the
// effect of its own command only.
func TestOtherDeviceProvesOnlyOwnCommand(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	w.addOtherDevice()
	w.afterOperation(addsTaint(v1alpha1.TaintFenced), func() {
		w.editProfile(func(m *v1alpha1.FencingMethod) { m.IPMI.Hosts[0].Address = otherDevice })
	})
	w.observe(func(o operation) {
		if o.what == "delete Pod" && !o.done && w.offCommandsTo(otherDevice) == 0 {
			t.Error("the pod was deleted on the reading of a device that was never commanded")
		}
	})
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	h := w.incident()
	last := h.Status.Attempts[len(h.Status.Attempts)-1]
	if h.Status.Proof == nil || h.Status.Proof.AttemptID != last.ID || last.Device != otherDevice+":623" {
		t.Errorf("proof %+v by attempts %+v, want it by the other device's own attempt", h.Status.Proof, h.Status.Attempts)
	}
	if w.offsWhileOn != 1 || w.offCommandsTo("bmc-a") != 1 || w.offCommandsTo(otherDevice) != 1 {
		t.Errorf("switched off %d times, commanded %d and %d times; want each device once", w.offsWhileOn, w.offCommandsTo("bmc-a"), w.offCommandsTo(otherDevice))
	}
}

// TestTheDeviceChangesBetweenJournalAndCall: the command goes to the device that the journal names.
func TestTheDeviceChangesBetweenJournalAndCall(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	b := w.addOtherDevice()
	b.SetPower(fencing.PowerOn)
	changed := false
	w.observe(func(o operation) {
		h, ok := o.object.(*v1alpha1.HostIncident)
		if changed || !ok || !o.done || len(h.Status.Attempts) == 0 {
			return
		}
		changed = true
		w.editProfile(func(m *v1alpha1.FencingMethod) { m.IPMI.Hosts[0].Address = otherDevice })
	})
	w.observe(func(o operation) {
		if o.what != "Off" || o.done {
			return
		}
		if h := w.incident(); h.Status.Attempts[len(h.Status.Attempts)-1].Device != otherDevice+":623" {
			t.Errorf("Off was sent to %s, and the journal has %+v", otherDevice, h.Status.Attempts)
		}
	})
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	l.waitFor("the other device is commanded", func() bool { return w.offCommandsTo(otherDevice) == 1 })
	if w.offCommandsTo("bmc-a") != 0 || !strings.Contains(w.incident().Status.Attempts[0].Message, "another device") {
		t.Errorf("attempts %+v", w.incident().Status.Attempts)
	}
}

// TestTwoProfilesOnOneHostFenceNothing has two profiles select the lost host from the beginning.
func TestTwoProfilesOnOneHostFenceNothing(t *testing.T) {
	t.Parallel()
	attested := func(g *v1alpha1.GuardedStatefulApp) {
		g.Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofAttested
	}
	w := newCheckedCluster(t, attested)
	w.addOtherDevice()
	shelf := w.rivalProfile()
	w.must(w.admin.Create(t.Context(), shelf))
	l := w.startManager()
	for mine, rival := range map[string]string{"-rack": "-shelf", "-shelf": "-rack"} {
		hosts := l.hostReconciler.Hosts
		r := &fencingprofile.Reconciler{Client: l.appReconciler.Client, Live: hosts.Live, Leases: hosts.Leases, Clock: hosts.Clock,
			Devices: l.hostReconciler.Devices, CallDeadline: callDeadline}
		name := client.ObjectKey{Name: w.name + mine}
		_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: name})
		w.must(err)
		p := &v1alpha1.FencingProfile{}
		w.must(w.admin.Get(t.Context(), name, p))
		c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionConflicted)
		if c == nil || c.Status != metav1.ConditionTrue || c.Reason != v1alpha1.ReasonOverlap || !strings.Contains(c.Message, w.name+rival) || p.Status.Ready != 0 {
			t.Errorf("%s: %d hosts ready, Conflicted %+v; want no host ready, and the other profile named", name.Name, p.Status.Ready, c)
		}
	}
	if n := w.countTrace("Observe"); n != 0 {
		t.Errorf("%d readings of devices in conflicting profiles", n)
	}
	l.observeHealthy()
	w.hangHost()
	l.waitFor("status names the cause and the remedy", w.blockedBecause(w.name+"-rack", w.name+"-shelf", "narrow the nodeSelector"))
	// Neither profile allows an attestation, and which of them applies is undecided.
	w.create(&v1alpha1.HostAttestation{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-word"}, Spec: v1alpha1.HostAttestationSpec{
		NodeName: w.nodeName("a"), BootID: "boot-1", Reason: "seen in the rack with its plugs pulled", ExpiresInSeconds: 3600}})
	l.expectFor(10*time.Second, "held and not fenced while two profiles conflict", func() bool {
		_, fenced := findTaint(w.node("a"), v1alpha1.TaintFenced)
		return isHeld(w.originalPod()) && w.countTrace("Off") == 0 && w.countTrace("Observe") == 0 && !fenced
	})
	w.must(w.admin.Delete(t.Context(), shelf))
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	if w.offCommandsTo("bmc-a") != 1 || w.offCommandsTo(otherDevice) != 0 {
		t.Errorf("commanded %d and %d times, want one command by the remaining profile", w.offCommandsTo("bmc-a"), w.offCommandsTo(otherDevice))
	}
}

// TestARotatedSecretIsUsedForTheNextReading changes the password of the device first, and then the Secret, as users do.
func TestARotatedSecretIsUsedForTheNextReading(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.bmc.SetCredentials(fencing.Credentials{Username: "admin", Password: "of-tomorrow"})
	w.hangHost()
	l.waitFor("status names the cause and the remedy", w.blockedBecause("refused the credentials", "bmc-a"))
	l.expectFor(8*time.Second, "held, and not switched off", func() bool { return isHeld(w.originalPod()) && w.countTrace("Off") == 0 })
	s := w.secret()
	s.Data["password"] = []byte("of-tomorrow")
	w.must(w.admin.Update(t.Context(), s))
	l.reconcileHost()
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	l.waitFor("every volume is detached", stepIs(w, v1alpha1.StepRecovering))
	w.checkReleased(t)
	if w.offsWhileOn != 1 || w.countTrace("Off done") != 1 {
		t.Errorf("%d Off commands, %d of them to a host that was on; want one", w.countTrace("Off done"), w.offsWhileOn)
	}
}
