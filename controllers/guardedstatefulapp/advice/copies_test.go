// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestFindingsOnSharing(t *testing.T) {
	type changes = []func(*apptest.Cluster)
	beside := func(s *apptest.Cluster) {
		s.StartPod()
		s.Pod.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data"}}
		other := s.Pod.DeepCopy()
		other.ObjectMeta = metav1.ObjectMeta{Namespace: "shop", Name: "another", UID: "another",
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "worker", Controller: new(true)}}}
		s.MorePods = append(s.MorePods, other)
	}
	works := func(s *apptest.Cluster) { s.MorePods[0].Spec.Containers[0].Args = []string{"work"} }
	once := func(s *apptest.Cluster) { s.MorePods[0].Spec.RestartPolicy = corev1.RestartPolicyNever }
	observed := func(s *apptest.Cluster) { s.App.Spec.Mode = v1alpha1.ModeObserve }
	noGate := func(s *apptest.Cluster) { s.NoMutatingPolicies = true }
	allow := func(value string) func(*apptest.Cluster) {
		return func(s *apptest.Cluster) { s.App.Annotations = map[string]string{v1alpha1.AnnotationAllowCopies: value} }
	}
	oneByOne := func(s *apptest.Cluster) {
		d := s.UseDeployment(2, appsv1.RollingUpdateDeploymentStrategyType)
		d.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxUnavailable: new(intstr.FromInt32(1))}
	}
	selects := func(s *apptest.Cluster) { s.Pod.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "node-1"} }
	bound := func(s *apptest.Cluster) {
		s.Pod.Annotations = map[string]string{v1alpha1.AnnotationConstraints: "on=node-1"}
	}
	done := func(s *apptest.Cluster) {
		s.MorePods[0].Status = corev1.PodStatus{Phase: corev1.PodSucceeded, ContainerStatuses: []corev1.ContainerStatus{{Name: "db"}}}
	}
	for name, test := range map[string]struct {
		changes changes
		// There must be no such finding if words is empty.
		reason, words string
	}{
		"the pod from outside is the copy":      {changes{beside}, v1alpha1.ReasonCopyRuns, "pod shop/another is a copy of pod shop/db-0"},
		"an observed app is told too":           {changes{beside, observed}, v1alpha1.ReasonCopyRuns, "in mode Enforce the copy would wait"},
		"nothing waits without a gate":          {changes{beside, noGate}, v1alpha1.ReasonCopyRuns, "from Kubernetes 1.36"},
		"copies are allowed":                    {changes{beside, allow("true")}, v1alpha1.ReasonCopyRuns, ""},
		"a share has no copies":                 {changes{beside, forManyHosts}, v1alpha1.ReasonCopyRuns, ""},
		"a worker is no copy":                   {changes{beside, works}, v1alpha1.ReasonCopyRuns, ""},
		"a worker shares the claim":             {changes{beside, works}, v1alpha1.ReasonWorkloadsShareClaim, "ReadWriteOncePod"},
		"a backup does not last":                {changes{beside, works, once}, v1alpha1.ReasonWorkloadsShareClaim, ""},
		"a selector has outlived the backup":    {changes{beside, selects, bound, done}, v1alpha1.ReasonNodeSelectorObsolete, "pod db-0 the nodeSelector"},
		"a selector still has its reason":       {changes{beside, selects, bound}, v1alpha1.ReasonNodeSelectorObsolete, ""},
		"a selector is the user's own":          {changes{beside, selects, done}, v1alpha1.ReasonNodeSelectorObsolete, ""},
		"yes allows nothing":                    {changes{allow("yes")}, v1alpha1.ReasonAllowCopiesInvalid, `is "yes"`},
		"false is understood":                   {changes{allow("False")}, v1alpha1.ReasonAllowCopiesInvalid, ""},
		"a rollout keeps the replica that runs": {changes{oneByOne}, v1alpha1.ReasonRolloutWaits, "does not end by itself"},
	} {
		t.Run(name, func(t *testing.T) {
			f := adviceFor(t, test.reason, test.changes...)
			if !strings.Contains(f.Message, test.words) || (f.Message == "") != (test.words == "") {
				t.Errorf("the finding is %+v, want %q", f, test.words)
			}
		})
	}
}
