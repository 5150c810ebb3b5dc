// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scheduling_test

import (
	"errors"
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

func readyNode(name string, labels ...string) *corev1.Node {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}, Status: corev1.NodeStatus{
		Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}, Allocatable: memory("4Gi")}}
	for _, label := range labels {
		n.Labels[label] = ""
	}
	return n
}

func memory(amount string) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceMemory: resource.MustParse(amount)}
}

func podWithMemory(name, host, amount string) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{"app": "db"}}, Spec: corev1.PodSpec{NodeName: host,
		Containers: []corev1.Container{{Resources: corev1.ResourceRequirements{Requests: memory(amount)}}}}}
}

// TestWhyNoOtherHost has a pod on host a, and changes what host b offers.
func TestWhyNoOtherHost(t *testing.T) {
	type cluster struct {
		pod, neighbour *corev1.Pod
		b              *corev1.Node
		volume         *corev1.PersistentVolume
		set            *appsv1.StatefulSet
		incident       bool
		more           []client.Object
	}
	onlyA := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{
		{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{"a"}}}}}}
	full := func(c *cluster) { c.neighbour.Spec.Containers[0].Resources.Requests = memory("3Gi") }
	pinned := func(c *cluster) { c.pod.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "a"} }
	takes := func(c *cluster, pods string) { c.b.Status.Allocatable[corev1.ResourcePods] = resource.MustParse(pods) }
	names := func(c *cluster, host string) { c.set.Spec.Template.Spec.NodeName = host }
	wants := func(c *cluster, device corev1.ResourceName) {
		c.pod.Spec.Containers[0].Resources.Requests[device] = resource.MustParse("2")
	}
	mounts := func(c *cluster, path string) {
		c.pod.Spec.Volumes = append(c.pod.Spec.Volumes, corev1.Volume{VolumeSource: corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path}}})
	}
	hasOneOf := func(c *cluster, slots int32) {
		c.volume.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: "disks"}
		c.more = []client.Object{&storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "other"}, Spec: storagev1.VolumeAttachmentSpec{Attacher: "disks", NodeName: "b"}},
			&storagev1.CSINode{ObjectMeta: metav1.ObjectMeta{Name: "b"},
				Spec: storagev1.CSINodeSpec{Drivers: []storagev1.CSINodeDriver{{Name: "disks", Allocatable: &storagev1.VolumeNodeResources{Count: &slots}}}}}}
	}
	gpuByClass := func(c *cluster) {
		wants(c, "example.org/gpu")
		c.pod.Status.ExtendedResourceClaimStatus = &corev1.PodExtendedResourceClaimStatus{RequestMappings: []corev1.ContainerExtendedResourceRequest{{ResourceName: "example.org/gpu"}}}
	}
	for name, test := range map[string]struct {
		change func(*cluster)
		want   string
	}{
		"it fits":          {func(*cluster) {}, ""},
		"a local volume":   {func(c *cluster) { c.volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: onlyA} }, "b cannot use its volume"},
		"not ready":        {func(c *cluster) { c.b.Status.Conditions = nil }, "b is not Ready"},
		"an open incident": {func(c *cluster) { c.incident = true }, "b has an open incident"},
		"a taint":          {func(c *cluster) { c.b.Spec.Taints = []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}} }, "b has the taint gpu"},
		"a soft taint": {func(c *cluster) {
			c.b.Spec.Taints = []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectPreferNoSchedule}}
		}, ""},
		"b takes one more pod": {func(c *cluster) { takes(c, "2") }, ""},
		"b takes no more pods, not even one without requests": {func(c *cluster) {
			takes(c, "1")
			c.pod.Spec.Containers[0].Resources.Requests = nil
		}, "b has as many pods as it may have"},
		"its template names a": {func(c *cluster) { names(c, "a") }, "its template names this one in spec.nodeName"},
		"its template names b": {func(c *cluster) { names(c, "b") }, ""},
		"its template names c": {func(c *cluster) { names(c, "c") }, "b is not the node that its template names"},
		"a nodeSelector":       {pinned, "b does not match the pod's nodeSelector or nodeAffinity"},
		"a nodeSelector of the scheduling gate": {func(c *cluster) {
			pinned(c)
			c.pod.Status.Conditions = []corev1.PodCondition{{Type: v1alpha1.ConditionLetIn, Status: corev1.ConditionTrue}}
		}, ""},
		"full":                      {full, "b has too little memory"},
		"full of a finished pod":    {func(c *cluster) { full(c); c.neighbour.Status.Phase = corev1.PodSucceeded }, ""},
		"full of a lower priority":  {func(c *cluster) { full(c); c.pod.Spec.Priority = ptr.To[int32](10) }, ""},
		"a device of a plugin":      {func(c *cluster) { wants(c, "example.org/gpu") }, "b has too little example.org/gpu"},
		"a device of a DeviceClass": {gpuByClass, ""},
		"a DeviceClass by its name": {func(c *cluster) { wants(c, "deviceclass.resource.kubernetes.io/gpu") }, ""},
		"a device that b has a plugin for": {func(c *cluster) {
			gpuByClass(c)
			c.b.Status.Allocatable["example.org/gpu"] = resource.MustParse("1")
		}, "b has too little example.org/gpu"},
		"a stick":                {func(c *cluster) { mounts(c, "/dev/ttyACM0") }, "it mounts the device /dev/ttyACM0 of this one"},
		"a device of every node": {func(c *cluster) { mounts(c, "/dev/fuse") }, ""},
		"a stick, and a label for it": {func(c *cluster) {
			mounts(c, "/dev/ttyACM0")
			c.b, c.pod.Spec.NodeSelector = readyNode("b", "zigbee"), map[string]string{"zigbee": ""}
		}, ""},
		"room for a volume":    {func(c *cluster) { hasOneOf(c, 2) }, ""},
		"no room for a volume": {func(c *cluster) { hasOneOf(c, 1) }, "b is at its limit of 1 for volumes of driver disks"},
		"a replica that it shuns": {func(c *cluster) {
			c.pod.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{
				{TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: c.pod.Labels}}}}}
		}, "b has pod db-1, which the pod's podAntiAffinity rules out"},
	} {
		t.Run(name, func(t *testing.T) {
			c := &cluster{pod: podWithMemory("db-0", "a", "2Gi"), neighbour: podWithMemory("db-1", "b", "1Gi"), b: readyNode("b"),
				volume: &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv"}}}
			c.pod.Spec.Volumes = []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}
			c.set = &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}}
			c.pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(c.set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}
			test.change(c)
			claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "data"}, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "pv"}}
			kinds := runtime.NewScheme()
			if err := errors.Join(scheme.AddToScheme(kinds), v1alpha1.AddToScheme(kinds)); err != nil {
				t.Fatal(err)
			}
			api := fakeapi.WithIndexes(fake.NewClientBuilder().WithScheme(kinds)).WithObjects(readyNode("a"), c.b, c.pod, c.neighbour, c.volume, c.set, claim).WithObjects(c.more...).Build()
			got, err := scheduling.OtherHosts{Cache: api, Live: api, CountsVolumes: true, HasIncident: func(string) bool { return c.incident }}.WhyNone(t.Context(), c.pod, nil)
			if got != test.want || err != nil {
				t.Errorf("%q, %v; want %q", got, err, test.want)
			}
		})
	}
}

// pinnedAmong returns so many hosts in descending order, and a pod that can run only on its own.
func pinnedAmong(count int) (scheduling.OtherHosts, *corev1.Pod) {
	var others scheduling.OtherHosts
	for i := range count {
		others.Nodes = append(others.Nodes, *readyNode(fmt.Sprintf("n%04d", count-i)))
	}
	pod := podWithMemory("db-0", "n0002", "1Gi")
	pod.Spec.NodeSelector = map[string]string{corev1.LabelHostname: pod.Spec.NodeName}
	return others, pod
}

func TestWhyNoOtherHostNamesTheFirstThree(t *testing.T) {
	others, pod := pinnedAmong(9)
	const why = " does not match the pod's nodeSelector or nodeAffinity, "
	want := "n0001" + why + "n0003" + why + "n0004" + why + "5 more do not fit either"
	if got, err := others.WhyNone(t.Context(), pod, nil); got != want || err != nil {
		t.Errorf("%q, %v; want %q", got, err, want)
	}
}

func TestNoRoomIsReadAmongManyHosts(t *testing.T) {
	others, pod := pinnedAmong(12)
	others.HasIncident = func(string) bool { return false }
	pod.Spec.NodeSelector = nil
	if got, err := others.WhyNone(t.Context(), pod, nil); got != "" || err != nil { // it has no live reader
		t.Errorf("%q, %v", got, err)
	}
}

// BenchmarkWhyNoOtherHost measures the worst case, in which every host has to be looked at.
func BenchmarkWhyNoOtherHost(b *testing.B) {
	others, pod := pinnedAmong(2500)
	for b.Loop() {
		if _, err := others.WhyNone(b.Context(), pod, nil); err != nil {
			b.Fatal(err)
		}
	}
}
