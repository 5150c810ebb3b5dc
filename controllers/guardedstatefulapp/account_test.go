// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// ofNeighbour stands in every text of the incident that may be about another app.
const ofNeighbour = "the secret of payroll"

// addIncident gives node-1 an incident with the app's pod and a neighbour's, which is blocked if there is a reason.
func addIncident(c *apptest.Cluster, verdict, reason, firstStep string) *v1alpha1.HostIncident {
	h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-1-b1-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-1"},
		Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepConfirmed, Verdict: verdict, Next: ofNeighbour,
			Findings: []v1alpha1.RuleFinding{{Because: ofNeighbour}}, Steps: []v1alpha1.HelpStep{{Text: firstStep}, {Text: ofNeighbour}},
			Pods: []v1alpha1.IncidentPod{{Namespace: "shop", App: "app", Name: "db-0", UID: "db-0"}, {Namespace: "payroll", App: "app", Name: "pay-0", UID: "pay-0"}}}}
	if reason != "" {
		h.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionBlocked, Status: metav1.ConditionTrue, Reason: reason, Message: ofNeighbour}}
	}
	c.More = append(c.More, h)
	return h
}

// release replaces the app's pod by one that is pending on node-2.
func release(c *apptest.Cluster, h *v1alpha1.HostIncident, step v1alpha1.IncidentStep) {
	h.Status.Step, h.Status.Proof, h.Status.Pods[0].ReleasedAt = step, &v1alpha1.Proof{}, &metav1.Time{Time: c.App.CreationTimestamp.Time}
	c.Pod.UID, c.Pod.Spec.NodeName, c.Pod.Status = "successor", "node-2", corev1.PodStatus{Phase: corev1.PodPending}
}

func leaveAttached(c *apptest.Cluster, volume, detachError string) {
	c.More = append(c.More, &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "att"},
		Spec:   storagev1.VolumeAttachmentSpec{Attacher: "csi.example.com", NodeName: "node-1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume}},
		Status: storagev1.VolumeAttachmentStatus{Attached: true, DetachError: &storagev1.VolumeError{Message: detachError}}})
}

func volumeDoesNotDetach(c *apptest.Cluster) {
	release(c, addIncident(c, "Lost", v1alpha1.ReasonStillAttached, "Repair the driver."), v1alpha1.StepReleasing)
	leaveAttached(c, "pv-1", "the array does not answer")
}

func TestReadyTellsTheOwner(t *testing.T) {
	const more = " More: kubectl describe hostincident node-1-b1-1"
	for name, test := range map[string]struct {
		change         func(*apptest.Cluster)
		ready, blocked string
	}{
		"a held pod": {func(c *apptest.Cluster) {
			c.Pod.Labels[v1alpha1.LabelHold] = addIncident(c, "Silent", v1alpha1.ReasonBudgetSpent, "Power it off.").Name
		}, "pod db-0 may be down: node-1 is silent and may still write. A person is needed (BudgetSpent). Power it off.", v1alpha1.ReasonBudgetSpent},
		"its volume does not detach": {volumeDoesNotDetach,
			"pod db-0 is down: driver csi.example.com cannot detach its volume from node-1: the array does not answer. A person is needed (StillAttached). Repair the driver.",
			v1alpha1.ReasonStillAttached},
		"the volume of a neighbour does not detach": {func(c *apptest.Cluster) {
			release(c, addIncident(c, "Lost", v1alpha1.ReasonStillAttached, "Repair the driver."), v1alpha1.StepReleasing)
			leaveAttached(c, "pv-2", ofNeighbour)
		}, "pod db-0 is down: node-1 is fenced, and its replacement does not serve yet.", ""},
		"no room": {func(c *apptest.Cluster) {
			release(c, addIncident(c, "Lost", v1alpha1.ReasonNoSuccessor, "Make room."), v1alpha1.StepRecovering)
			c.Pod.Spec.NodeName = ""
			c.Pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable, Message: "no CPU"}}
		}, "pod db-0 is down: node-1 is fenced, and the scheduler finds no node for pod shop/db-0: no CPU. A person is needed (NoSuccessor). Make room.", v1alpha1.ReasonNoSuccessor},
		"no attacher": {func(c *apptest.Cluster) {
			release(c, addIncident(c, "Lost", v1alpha1.ReasonNoSuccessor, "Correct it."), v1alpha1.StepRecovering)
			c.More = append(c.More, &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "csi-2"}, Spec: storagev1.VolumeAttachmentSpec{
				Attacher: "csi.example.com", NodeName: c.Pod.Spec.NodeName, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &c.Volume.Name}}})
		}, "pod db-0 is down: node-1 is fenced, and pod shop/db-0 waits for the attacher of driver csi.example.com, which has to run on a healthy node. " +
			"A person is needed (NoSuccessor). Correct it.", v1alpha1.ReasonNoSuccessor},
		"a refuted proof after the recovery": {func(c *apptest.Cluster) {
			h := addIncident(c, "Unknown", v1alpha1.ReasonProofRefuted, "Reboot it now.")
			release(c, h, v1alpha1.StepResolved)
			h.Status.Pods[0].RecoveredAt = h.Status.Pods[0].ReleasedAt
			h.Status.Conditions = append(h.Status.Conditions, metav1.Condition{Type: v1alpha1.ConditionProofRefuted, Status: metav1.ConditionTrue})
			c.More = append(c.More, &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "of-the-new-node"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-2"}})
		}, "two pods may write to one volume: node-1 was declared dead, but has shown life since, and may still write. A person is needed (ProofRefuted). Reboot it now.",
			v1alpha1.ReasonProofRefuted},
	} {
		t.Run(name, func(t *testing.T) {
			c := apptest.NewCluster()
			c.AimFor(3600)
			test.change(c)
			status := c.Reconcile(t).App.Status
			if got := apptest.MessageOf(&status, v1alpha1.ConditionReady); got != test.ready+more {
				t.Errorf("Ready says: %s", got)
			}
			if blocked := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionBlocked); blocked.Reason != test.blocked && (blocked.Status == metav1.ConditionTrue || test.blocked != "") {
				t.Errorf("Blocked is %s, with the reason %s", blocked.Status, blocked.Reason)
			}
			for _, condition := range status.Conditions {
				if strings.Contains(condition.Message, "payroll") {
					t.Errorf("%s says: %s", condition.Type, condition.Message)
				}
			}
		})
	}
}
