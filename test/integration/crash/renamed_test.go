// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// returnRenamed has host a announce a reboot, and register as the host "renamed" with this address.
func (l *managerProcess) returnRenamed(address string) {
	l.t.Helper()
	renamed := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: l.nodeName("renamed"), Labels: l.label()}, Status: l.node("a").Status}
	reportNewBoot(&renamed.Status)
	renamed.Status.Addresses[0].Address = address
	l.updateNodeStatus(func(s *corev1.NodeStatus) {
		s.Conditions[0].Status = corev1.ConditionFalse
		s.Conditions[0].Message = "node is shutting down"
	})
	l.hangHost()
	l.waitFor("the pod is held", func() bool { return isHeld(l.originalPod()) })
	l.markNotReady()
	l.create(renamed, &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: renamed.Name, Labels: l.label()},
		Spec: coordinationv1.LeaseSpec{LeaseDurationSeconds: new(int32(leaseSeconds))}})
	l.set(func() {
		l.kubeletRuns["renamed"] = true
		l.kernelRuns = address == lostIP
		l.appServes = false
	})
	l.advanceClock(11 * time.Minute)
	l.waitFor("the incident names the new Node", l.blockedBecause(`returnedAs: "`+renamed.Name))
}

func TestRenamedMachineIsSpared(t *testing.T) {
	t.Parallel()
	for name, address := range map[string]string{"same address": lostIP, "new address": "10.0.0.77"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newTestCluster(t, func(g *v1alpha1.GuardedStatefulApp) {
				g.Spec.OnKubeletFailure.WhenNotServing = v1alpha1.NotServingFence
				g.Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProof(v1alpha1.ProofAttested)
			})
			w.patch(&v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-rack"}}, `{"spec":{"minimumProof":"Attested"}}`)
			l := w.startManager()
			l.observeHealthy()
			l.returnRenamed(address)
			l.expectFor(20*time.Second, "held until a person confirms", func() bool { return isHeld(w.originalPod()) })
			w.create(&v1alpha1.HostAttestation{ObjectMeta: metav1.ObjectMeta{Name: w.name}, Spec: v1alpha1.HostAttestationSpec{
				NodeName: w.nodeName("a"), BootID: "boot-1", ReturnedAs: w.nodeName("renamed"), Reason: "its journal lists both boots"}})
			l.waitFor("the pod is released", w.isReleased)
			l = w.startManager()
			l.waitFor("its volume is detached", stepIs(w, v1alpha1.StepRecovering))
			w.startPod(w.statefulSet(), "b", nextIP)
			l.reconcileApps()
			l.waitFor("the incident says how it ends", w.nextSays("delete its old Node"))
			if taints := w.node("renamed").Spec.Taints; w.countTrace("Off") > 0 || len(taints) > 0 {
				t.Errorf("the machine got %d Off commands, and the taints %v", w.countTrace("Off"), taints)
			}
		})
	}
}

// TestRenamedMachineIsNotProvenByItsDevice: with two Nodes of one system UUID, the device may be that of a clone.
func TestRenamedMachineIsNotProvenByItsDevice(t *testing.T) {
	t.Parallel()
	w := newTestCluster(t)
	l := w.startManager()
	l.observeHealthy()
	l.returnRenamed(lostIP)
	w.cutPower()
	w.set(func() { w.kubeletRuns["renamed"] = false })
	l.expectFor(time.Minute, "held until a person confirms", func() bool { return isHeld(w.originalPod()) })
}
