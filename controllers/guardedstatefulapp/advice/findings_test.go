// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

const (
	oneHost  = "claim data is on a volume of one node (pv-1): if that node is lost, the app cannot start elsewhere"
	onlyGate = "the volume of claim data is used without attaching it: " +
		"Kubernetes does not prevent a second node from writing, only Holdfast does; so override a hold only when the node is off"
	shareOneHost = "2 replicas share claim data, which is for one node: they can only run on one node, so give each a claim of its own"
	noSpread     = "several replicas without podAntiAffinity or topologySpreadConstraints: all of them may run on one node"
)

// findingCases are clusters with all their findings.
var findingCases = map[string]struct {
	change func(*apptest.Cluster)
	found  []string
}{
	"no findings": {func(*apptest.Cluster) {}, nil},

	"a local volume": {func(s *apptest.Cluster) {
		s.SetVolumeSource(corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{}})
	}, []string{oneHost}},
	"a directory of the host": {func(s *apptest.Cluster) {
		s.SetVolumeSource(corev1.PersistentVolumeSource{HostPath: &corev1.HostPathVolumeSource{}})
	}, []string{"claim data is on a directory of whichever node the pod has (pv-1): Holdfast leaves the pod on a lost node, and a rollout or a drain " +
		"may start it without its data; give the PersistentVolume a nodeAffinity for that node, or for all nodes that share the directory"}},
	"a volume of one host, by its name": {func(s *apptest.Cluster) {
		s.RestrictVolume(corev1.LabelHostname, corev1.NodeSelectorOpIn, "node-1")
	}, []string{oneHost}},
	"a volume of a host that does not exist": {func(s *apptest.Cluster) {
		s.RestrictVolume(corev1.LabelHostname, corev1.NodeSelectorOpIn, "node-9")
	}, []string{oneHost}},
	"a volume that only one host can use, by an excluded rack": {func(s *apptest.Cluster) {
		s.RestrictVolume("rack", corev1.NodeSelectorOpNotIn, "b")
	}, []string{oneHost}},
	"a volume of one host, by its field": {func(s *apptest.Cluster) {
		s.SetVolumeAffinity(corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField,
			Operator: corev1.NodeSelectorOpIn, Values: []string{"node-2"}}}})
	}, []string{oneHost}},
	"a volume of all hosts but one, by its field": {func(s *apptest.Cluster) {
		s.SetVolumeAffinity(corev1.NodeSelectorTerm{MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField,
			Operator: corev1.NodeSelectorOpNotIn, Values: []string{"node-2"}}}})
	}, []string{oneHost}},
	"a volume of hosts with a label that one has": {func(s *apptest.Cluster) {
		s.Hosts[0].Labels["nvme"] = ""
		s.RestrictVolume("nvme", corev1.NodeSelectorOpExists)
	}, []string{oneHost}},
	"a volume of hosts without a label that one has": {func(s *apptest.Cluster) {
		s.Hosts[0].Labels["diskless"] = ""
		s.RestrictVolume("diskless", corev1.NodeSelectorOpDoesNotExist)
	}, []string{oneHost}},
	"an empty node selector term": {func(s *apptest.Cluster) { s.SetVolumeAffinity(corev1.NodeSelectorTerm{}) }, []string{oneHost}},
	"a volume of both hosts":      {func(s *apptest.Cluster) { s.RestrictVolume("rack", corev1.NodeSelectorOpIn, "a", "b") }, nil},
	"a volume of both hosts, a term for each": {func(s *apptest.Cluster) {
		s.RestrictVolume("rack", corev1.NodeSelectorOpIn, "a")
		s.SetVolumeAffinity(s.Volume.Spec.NodeAffinity.Required.NodeSelectorTerms[0],
			corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: "rack", Operator: corev1.NodeSelectorOpIn,
				Values: []string{"b"}}}})
	}, nil},
	"a volume of the cluster's only host": {func(s *apptest.Cluster) {
		s.Hosts = s.Hosts[:1]
		s.RestrictVolume(corev1.LabelHostname, corev1.NodeSelectorOpIn, "node-1")
	}, nil},

	"a driver that does not attach":  {func(s *apptest.Cluster) { s.Driver.Spec.AttachRequired = ptr.To(false) }, []string{onlyGate}},
	"a driver that attaches":         {func(s *apptest.Cluster) { s.Driver.Spec.AttachRequired = ptr.To(true) }, nil},
	"another driver does not attach": {func(s *apptest.Cluster) { s.Driver.Name, s.Driver.Spec.AttachRequired = "else", ptr.To(false) }, nil},
	"a share on the network": {func(s *apptest.Cluster) {
		s.SetVolumeSource(corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{}})
	}, []string{onlyGate}},
	"a block device on the network": {func(s *apptest.Cluster) {
		s.SetVolumeSource(corev1.PersistentVolumeSource{ISCSI: &corev1.ISCSIPersistentVolumeSource{}})
	}, nil},
	"an unbound claim": {func(s *apptest.Cluster) { s.Claim.Spec.VolumeName = "" }, nil},

	"replicas of a Deployment share a claim for one host": {func(s *apptest.Cluster) {
		s.UseDeployment(2, appsv1.RecreateDeploymentStrategyType)
	}, []string{shareOneHost}},
	"replicas of a StatefulSet share a claim for one host": {func(s *apptest.Cluster) {
		s.StatefulSet().Spec.Replicas = ptr.To[int32](2)
		s.Template().Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{}}
	}, []string{shareOneHost}},
	"replicas share a claim for many hosts": {func(s *apptest.Cluster) {
		s.UseDeployment(2, appsv1.RecreateDeploymentStrategyType)
		s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
		s.App.Spec.OnKubeletFailure.WhenNotServing = v1alpha1.NotServingFence
	}, nil},
	"replicas have a claim each": {func(s *apptest.Cluster) {
		s.StatefulSet().Spec.Replicas = ptr.To[int32](2)
		s.StatefulSet().Spec.VolumeClaimTemplates = []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "own"}}}
		s.Template().Spec.Volumes, s.Pod.Spec.Volumes = nil, nil
		s.Template().Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{}}
	}, nil},
	"replicas without anti-affinity or spread constraints": {func(s *apptest.Cluster) {
		s.UseDeployment(2, appsv1.RecreateDeploymentStrategyType).Spec.Template.Spec.TopologySpreadConstraints = nil
		s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
		s.App.Spec.OnKubeletFailure.WhenNotServing = v1alpha1.NotServingFence
	}, []string{noSpread}},
	"the only probe opens a connection": {func(s *apptest.Cluster) {
		s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
	}, []string{"probe tcp only opens a connection, which the kernel of a hung node still accepts: " +
		"add send or expect, or use another type of probe, to see whether the application answers"}},
	"another probe asks the application": {func(s *apptest.Cluster) {
		s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe, {Name: "web", HTTPGet: &v1alpha1.HTTPProbe{Port: intstr.FromInt32(8008)}}}
	}, nil},
	"a mesh proxy accepts the connections": {func(s *apptest.Cluster) {
		s.App.Spec.Health.Probes = []v1alpha1.Probe{apptest.TCPProbe}
		s.Pod.Spec.Containers = append(s.Pod.Spec.Containers, corev1.Container{Name: "linkerd-proxy"})
	}, []string{"probe tcp is not used: container linkerd-proxy accepts every connection instead of the application; add send or expect"}},
	"a pod with an override": {func(s *apptest.Cluster) {
		s.Pod.Annotations = map[string]string{v1alpha1.AnnotationOverride: "long ago"}
		s.Pod.Spec.NodeName = "node-1"
	}, []string{"pod db-0 has the annotation guard.holdfast.dev/override, so it would not be held if its node failed"}},
	"a container without readinessProbe": {func(s *apptest.Cluster) {
		s.Template().Spec.Containers[0].ReadinessProbe = nil
	}, []string{"container db has no readinessProbe; " +
		"the fix only tests the port, and the application's own check, such as pg_isready, is better"}},
}

func TestPostureFindings(t *testing.T) {
	for name, test := range findingCases {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			test.change(s)
			saw := s.Reconcile(t)
			saw.ExpectCondition(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted) // findings do not refuse the app
			if len(test.found) == 0 {
				saw.ExpectCondition(v1alpha1.ConditionPostureClean, metav1.ConditionTrue, v1alpha1.ReasonNoFindings)
				return
			}
			saw.ExpectCondition(v1alpha1.ConditionPostureClean, metav1.ConditionFalse, v1alpha1.ReasonFindings)
			if got := meta.FindStatusCondition(saw.App.Status.Conditions, v1alpha1.ConditionPostureClean).Message; got != strings.Join(test.found,
				"; ") {
				t.Errorf("findings %q, want %q", got, test.found)
			}
		})
	}
}
