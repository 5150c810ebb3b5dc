// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// detachOnly gives the first host no device, and a method that can detach the app's volume. It returns the attachment.
func detachOnly(s *apptest.Cluster) *storagev1.VolumeAttachment {
	s.AimFor(3600)
	s.App.Spec.OnHostLoss.MinimumProof, s.Profile.Spec.MinimumProof = v1alpha1.MinimumProofDetached, v1alpha1.MinimumProofDetached
	s.Profile.Spec.Levels[0].Methods = []v1alpha1.FencingMethod{{Name: "volumes", TimeoutSeconds: 5, SettleSeconds: 20,
		Detach: &v1alpha1.DetachMethod{Drivers: []string{"csi.example.com"}}}}
	s.Profile.Status.Readiness[0].Method, s.Profile.Status.Readiness[0].Reason = "volumes", v1alpha1.ReasonDetachReady
	a := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "csi-1", Finalizers: []string{"external-attacher/csi-example-com"}},
		Spec: storagev1.VolumeAttachmentSpec{Attacher: "csi.example.com", NodeName: "node-1",
			Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: ptr.To("pv-1")}},
		Status: storagev1.VolumeAttachmentStatus{Attached: true}}
	s.More = append(s.More, a)
	return a
}

// addDevice puts a device behind the method that detaches.
func addDevice(s *apptest.Cluster, ready, reason string) {
	s.Profile.Spec.Levels = append(s.Profile.Spec.Levels,
		v1alpha1.FencingLevel{Methods: []v1alpha1.FencingMethod{apptest.IPMI("bmc", "node-1", 5, 20)}})
	s.Profile.Status.OtherMethods = []v1alpha1.HostReadiness{{NodeName: "node-1", Method: "bmc", Ready: ready, Reason: reason}}
}

func TestDetachingInStatus(t *testing.T) {
	type attachment = storagev1.VolumeAttachment
	const notAccepted, notCovered = v1alpha1.ReasonProofNotAccepted, v1alpha1.ReasonVolumeNotCovered
	for name, test := range map[string]struct {
		change        func(*apptest.Cluster, *attachment)
		reason, words string
	}{
		"all is well": {func(*apptest.Cluster, *attachment) {}, "Detached", "may still run"},
		"the app wants more": {func(s *apptest.Cluster, _ *attachment) {
			s.App.Spec.OnHostLoss.MinimumProof = ""
		}, notAccepted, "onHostLoss.minimumProof"},
		"the profile wants more": {func(s *apptest.Cluster, _ *attachment) {
			s.Profile.Spec.MinimumProof = ""
		}, notAccepted, "minimumProof of the FencingProfile"},
		"another driver": {func(s *apptest.Cluster, _ *attachment) { s.UseDriver("other") }, notCovered, "claim data (other)"},
		"no attachment": {func(_ *apptest.Cluster, a *attachment) { a.Spec.NodeName = "node-2" }, notCovered,
			"claim shop/data has no guarded VolumeAttachment"},
		"no finalizer": {func(_ *apptest.Cluster, a *attachment) { a.Finalizers = nil }, notCovered, "lacks the finalizer"},
		"many hosts": {func(s *apptest.Cluster, _ *attachment) {
			s.Volume.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany}
		}, notCovered, "several nodes"},
		"a neighbour": {func(s *apptest.Cluster, _ *attachment) {
			s.AddNeighbour("team", v1alpha1.ModeEnforce)
		}, v1alpha1.ReasonNeighbour, "does not cover. The cause is an app of another namespace"},
		"a neighbour's volume": {func(s *apptest.Cluster, _ *attachment) {
			s.AddNeighbour("team", v1alpha1.ModeEnforce)
			s.Others[0].Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofDetached
			s.MorePods = append(s.MorePods, &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: "trial-0"}, Spec: apptest.PodSpec()})
		}, v1alpha1.ReasonNeighbour, "has a volume that it does not cover"},
		"a device instead": {func(s *apptest.Cluster, a *attachment) { a.Finalizers = nil; addDevice(s, "True", "") }, "Fenced", ""},
		"a broken device": {func(s *apptest.Cluster, a *attachment) {
			a.Finalizers = nil
			addDevice(s, "False", "DeviceDenied")
		}, notCovered, "lacks the finalizer"},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			test.change(s, detachOnly(s))
			saw := s.Reconcile(t)
			f, moves := saw.App.Status.IfHostDies, test.reason == "Detached" || test.reason == "Fenced"
			if f == nil || f.Outcome == v1alpha1.OutcomeMoves != moves || f.Reason != test.reason || !strings.Contains(f.Message, test.words) ||
				strings.Contains(f.Message, "trial") {
				t.Fatalf("forecast %+v (%v)", f, saw.Err)
			}
			if moves {
				saw.ExpectCondition(v1alpha1.ConditionFencingReady, metav1.ConditionTrue, v1alpha1.ReasonHostsReady)
			} else {
				saw.ExpectCondition(v1alpha1.ConditionFencingReady, metav1.ConditionFalse, test.reason, test.words)
			}
		})
	}
}

// A node that goes dark is fenced only if all its guarded volumes can be detached.
func TestRuleSparesANeighboursFailover(t *testing.T) {
	for driver, status := range map[string]metav1.ConditionStatus{"csi.example.com": metav1.ConditionTrue, "other": metav1.ConditionFalse} {
		s := apptest.NewCluster()
		own := detachOnly(s)
		addDevice(s, "True", "")
		s.AddNeighbour("shop", v1alpha1.ModeEnforce)
		s.Others[0].Spec.WorkloadRef.Name = "trial"
		s.Others[0].Spec.OnHostLoss = s.App.Spec.OnHostLoss
		claim, volume, attachment, pod := s.Claim.DeepCopy(), s.Volume.DeepCopy(), own.DeepCopy(), s.Pod.DeepCopy()
		claim.Name, claim.Spec.VolumeName = "trial", "pv-2"
		volume.Name, volume.Spec.CSI.VolumeHandle = "pv-2", "h-2"
		attachment.Name, attachment.Spec.Source.PersistentVolumeName = "csi-2", new("pv-2")
		pod.ObjectMeta = metav1.ObjectMeta{Namespace: "shop", Name: "trial-0", UID: "trial-0"}
		pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName = "trial"
		s.More = append(s.More, claim, volume, attachment, pod)
		s.Volume.Spec.CSI.Driver = driver
		s.AwaitEnforce()

		if saw := s.Reconcile(t); status == metav1.ConditionTrue {
			saw.ExpectCondition(v1alpha1.ConditionEnforceable, status, v1alpha1.ReasonHarmless)
		} else {
			saw.ExpectCondition(v1alpha1.ConditionEnforceable, status, v1alpha1.ReasonWouldHarm, "would end worse for shop/trial")
		}
	}
}
