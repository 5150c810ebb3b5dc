// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"reflect"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func memory(amount string) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(amount)}
}

func TestObserveSeesWhatEnforceWould(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(*apptest.Cluster)
		outcome v1alpha1.Outcome
		finding string
	}{
		"a request that only its node meets": {func(s *apptest.Cluster) {
			s.Pod.Spec.Containers[0].Resources.Requests = memory("1Gi")
			s.Hosts[0].Status.Allocatable = memory("2Gi")
		}, v1alpha1.OutcomeRestartsInPlace, ""},
		"a device": {func(s *apptest.Cluster) {
			stick := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/dev/ttyUSB0"}}
			s.Pod.Spec.Volumes = append(s.Pod.Spec.Volumes, corev1.Volume{Name: "stick", VolumeSource: stick})
		}, v1alpha1.OutcomeRestartsInPlace, v1alpha1.ReasonDeviceOnOneHost},
		"Pod Security": {func(s *apptest.Cluster) {
			s.NamespaceLabels = map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}
		}, v1alpha1.OutcomeStaysHeld, v1alpha1.ReasonSuccessorRefused},
	} {
		t.Run(name, func(t *testing.T) {
			in := func(mode v1alpha1.Mode) v1alpha1.GuardedStatefulApp {
				s := apptest.NewCluster()
				s.AimFor(3600)
				s.App.Spec.Mode = mode
				c.change(s)
				saw := s.Reconcile(t)
				saw.Reconcile() // with the pod's label
				return saw.App
			}
			observed, enforced := in(v1alpha1.ModeObserve), in(v1alpha1.ModeEnforce)
			if f := observed.Status.IfHostDies; f.Outcome != c.outcome || !reflect.DeepEqual(f, enforced.Status.IfHostDies) {
				t.Errorf("Observe forecasts %+v, and Enforce %+v", f, enforced.Status.IfHostDies)
			}
			found := apptest.Reasons(observed)
			if !slices.Equal(found, apptest.Reasons(enforced)) || c.finding != "" && !slices.Contains(found, c.finding) {
				t.Errorf("Observe finds %q, and Enforce %q", found, apptest.Reasons(enforced))
			}
		})
	}
}

func TestEnforceableSaysWhatEnforceWouldHarm(t *testing.T) {
	for name, c := range map[string]struct {
		change        func(*apptest.Cluster)
		status        metav1.ConditionStatus
		reason, words string
	}{
		"nothing":       {func(*apptest.Cluster) {}, metav1.ConditionTrue, v1alpha1.ReasonHarmless, "neither"},
		"no node":       {func(s *apptest.Cluster) { s.Pod.Spec.NodeName = "" }, metav1.ConditionUnknown, v1alpha1.ReasonNotJudged, "no pod"},
		"no fence":      {func(s *apptest.Cluster) { s.Profile = nil }, metav1.ConditionFalse, v1alpha1.ReasonWouldHarm, "no FencingProfile"},
		"a refusal":     {func(s *apptest.Cluster) { s.Template().Spec.TerminationGracePeriodSeconds = new(int64(0)) }, metav1.ConditionFalse, v1alpha1.ReasonWouldHarm, "set at least 1"},
		"two replicas":  {func(s *apptest.Cluster) { s.UseDeployment(2, appsv1.RecreateDeploymentStrategyType) }, metav1.ConditionFalse, v1alpha1.ReasonWouldHarm, "2 replicas share claim"},
		"HPE's monitor": {func(s *apptest.Cluster) { s.Pod.Labels["monitored-by"] = "hpe-csi" }, metav1.ConditionFalse, v1alpha1.ReasonWouldHarm, "Pod Monitor"},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			c.change(s)
			s.AwaitEnforce()
			s.Reconcile(t).ExpectCondition(v1alpha1.ConditionEnforceable, c.status, c.reason, c.words)
		})
	}
}
