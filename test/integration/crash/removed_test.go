// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
)

// attestationOffered reports whether a step of the incident attests the end of host a's boot.
func (w *testCluster) attestationOffered() func() bool {
	return w.blockedBecause("kind: HostAttestation", `bootID: "boot-1"`)
}

func (w *testCluster) attestRemoval() {
	w.t.Helper()
	w.create(&v1alpha1.HostAttestation{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-removed"}, Spec: v1alpha1.HostAttestationSpec{
		NodeName: w.nodeName("a"), BootID: "boot-1", MachineRemoved: machine, Reason: "its mainboard is burnt, ticket 4711", ExpiresInSeconds: 3600}})
}

// TestRemovedMachineIsReleased uses an app that requires a device's proof. The leader crashes after the proof was
// written to the journal, and the next one continues.
func TestRemovedMachineIsReleased(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.cutPower()
	w.bmc.SetFault(fake.FaultDead)
	l.waitFor("status names the attestation to create", w.attestationOffered())
	w.attestRemoval()
	l.waitFor("the proof is journalled", func() bool { return w.incident().Status.Proof != nil })
	l = w.startManager()
	l.waitFor("the pod is released", func() bool { return w.originalPod() == nil })
	l.waitFor("what was attached is detached", stepIs(w, v1alpha1.StepRecovering))
	h := w.incident()
	if p := h.Status.Proof; p.Strength != v1alpha1.ProofGone || p.Method != "removal+attestation" || !isTrueBecause(h.Status.Conditions, v1alpha1.ConditionProofEstablished, v1alpha1.ReasonAttested) {
		t.Errorf("proof %+v with conditions %+v", p, h.Status.Conditions)
	}
	set := &appsv1.StatefulSet{}
	w.must(w.admin.Get(t.Context(), client.ObjectKey{Namespace: w.name, Name: "db"}, set))
	w.startPod(set, "b", nextIP)
	l.reconcileApps()
	l.waitFor("the successor serves", stepIs(w, v1alpha1.StepResolved))
	l.retireNode()
	if w.countTrace("Off") != 0 {
		t.Errorf("%d Off commands", w.countTrace("Off"))
	}
}

// TestNewMainboardIsAcceptedByAttestation: the host returns as another machine while the first Off command has no
// result. The attestation counts once the Node has named the new machine for a lease duration, by the clock of the
// current leader. The pod stays on its host, and the new machine is not switched off.
func TestNewMainboardIsAcceptedByAttestation(t *testing.T) {
	t.Parallel()
	w := newCheckedCluster(t)
	l := w.startManager()
	l.observeHealthy()
	w.afterOperation(isOff, func() { w.bmc.SetFault(fake.FaultDead) })
	w.hangHost()
	l.waitFor("Off is commanded, and its effect is unknown", w.blockedBecause("the effect of the fence is not known"))
	w.updateNodeStatus(func(s *corev1.NodeStatus) { s.NodeInfo.SystemUUID = "4c4c4544-0042-3510-8052-ffffffffffff" })
	w.bmc.SetFault(fake.FaultWrongIdentity)
	w.rebootHost()
	l.waitFor("status names the attestation to create", w.attestationOffered())
	offs := w.countTrace("Off")
	w.attestRemoval()
	held := func() bool { return isHeld(w.originalPod()) }
	l.expectFor((leaseSeconds-3)*time.Second, "held while the first machine's kubelet may still renew its lease", held)
	l = w.startManager()
	l.expectFor((leaseSeconds-3)*time.Second, "held by a leader that has just started to observe", held)
	l.waitFor("the incident is closed", stepIs(w, v1alpha1.StepClosed))
	if p := w.originalPod(); p == nil || isHeld(p) || w.countTrace("Off") != offs || w.bmc.Power() != fencing.PowerOn {
		t.Errorf("the pod is %v, after %d Off commands of which %d to the first machine", p, w.countTrace("Off"), offs)
	}
	if a := w.incident().Status.Attempts; len(a) != 1 || a[0].State != v1alpha1.AttemptSuperseded {
		t.Errorf("attempts %+v", a)
	}
}

// retireNode deletes the Node of host a, and waits until its incident is retired. waitFor would need that Node.
func (l *managerProcess) retireNode() {
	l.t.Helper()
	l.must(l.admin.Delete(l.ctx(), l.node("a")))
	for n := 0; l.incident().Status.Step != v1alpha1.StepRetired; n++ {
		if n > maxReconciles {
			l.t.Fatalf("the Node is deleted, and the incident is still %s", l.incident().Status.Step)
		}
		l.reconcileHost()
		l.advanceClock(time.Second)
	}
}
