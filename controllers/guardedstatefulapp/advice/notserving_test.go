// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// adviceFor returns the finding with this reason, or the zero value.
func adviceFor(t *testing.T, reason string, changes ...func(*apptest.Cluster)) v1alpha1.Finding {
	t.Helper()
	s := apptest.NewCluster()
	for _, change := range changes {
		change(s)
	}
	saw := s.Reconcile(t)
	apptest.Must(t, saw.Err)
	for _, f := range saw.App.Status.Findings {
		if f.Reason == reason {
			return f
		}
	}
	return v1alpha1.Finding{}
}

func asDeployment(s *apptest.Cluster) { s.UseDeployment(1, appsv1.RecreateDeploymentStrategyType) }

func forManyHosts(s *apptest.Cluster) {
	s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	s.Volume.Spec.AccessModes = s.Claim.Spec.AccessModes
}

func onHostPath(s *apptest.Cluster) {
	s.SetVolumeSource(corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/data"}})
}

func TestFenceIsProposedWhereAHoldCostsMost(t *testing.T) {
	type changes = []func(*apptest.Cluster)
	unattached := func(s *apptest.Cluster) { s.Driver.Spec.AttachRequired = new(false) }
	on := func(version string) func(*apptest.Cluster) {
		return func(s *apptest.Cluster) {
			s.Pod.Spec.NodeName, s.Hosts[0].Status.NodeInfo.KubeletVersion = s.Hosts[0].Name, version
		}
	}
	for name, test := range map[string]struct {
		changes changes
		words   string
	}{
		"a Deployment on a volume that is not attached": {changes{asDeployment, unattached}, "claim data is on a share"},
		"a Deployment on a volume for many nodes":       {changes{asDeployment, forManyHosts}, "claim data is on a share"},
		"a Deployment on a disk":                        {changes{asDeployment}, ""},
		"a Deployment on a directory of its node":       {changes{asDeployment, onHostPath}, ""},
		"a StatefulSet on a share":                      {changes{unattached, on("v1.36.2")}, ""},
		"k3s":                                           {changes{on("v1.36.2+k3s1")}, "on k3s the container runtime ends"},
		"RKE2":                                          {changes{on("v1.36.2+rke2r1")}, "on RKE2 the container runtime ends"},
		"it is set": {changes{on("v1.36.2+k3s1"), func(s *apptest.Cluster) {
			s.App.Spec.OnKubeletFailure.WhenNotServing = v1alpha1.NotServingFence
		}}, ""},
		"the app never moves": {changes{on("v1.36.2+k3s1"), func(s *apptest.Cluster) { s.App.Spec.OnHostLoss.Action = "Hold" }}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := adviceFor(t, v1alpha1.ReasonHeldWhenNotServing, test.changes...)
			complete := strings.Contains(f.Message, test.words) && strings.Contains(f.Message, "stopped the kubelet's unit") && strings.Contains(f.Fix, `"whenNotServing":"Fence"`)
			if (test.words != "" && !complete) || (test.words == "" && f.Reason != "") {
				t.Errorf("the finding is %+v, want %q", f, test.words)
			}
		})
	}
}

func TestAppSaysThatItsFenceSettingIsIgnored(t *testing.T) {
	for setting, set := range map[string]func(*v1alpha1.GuardedStatefulAppSpec){
		"onKubeletFailure.whenNotServing": func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnKubeletFailure.WhenNotServing = v1alpha1.NotServingFence },
		"onIsolation.whenNotServing":      func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnIsolation.WhenNotServing = v1alpha1.NotServingFence },
		"onApplicationFailure.whenPodCannotEnd": func(s *v1alpha1.GuardedStatefulAppSpec) {
			s.OnApplicationFailure.WhenPodCannotEnd = v1alpha1.PodCannotEndFence
		},
		"": func(*v1alpha1.GuardedStatefulAppSpec) {},
	} {
		for _, right := range []v1alpha1.Right{v1alpha1.RightAllow, v1alpha1.RightDeny} {
			f := adviceFor(t, v1alpha1.ReasonFenceSettingIgnored, func(s *apptest.Cluster) {
				s.AimFor(300)
				set(&s.App.Spec)
				s.Profile.Spec.Apps.FenceLivingHost = right
			})
			told := strings.Contains(f.Message, setting) && strings.Contains(f.Message, "spec.apps.fenceLivingHost to Allow")
			if ignored := setting != "" && right == v1alpha1.RightDeny; told != ignored {
				t.Errorf("with the setting %q and the right %s, the finding is %+v", setting, right, f)
			}
		}
	}
}
