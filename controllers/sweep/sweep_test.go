// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

// testCluster has a pod with its storage, all labelled for the app "db", which does not exist.
type testCluster struct {
	namespace *corev1.Namespace
	pod       *corev1.Pod
	claim     *corev1.PersistentVolumeClaim
	more      []client.Object
}

func newTestCluster() *testCluster {
	return &testCluster{namespace: &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}, claim: claim("shop", "data", "pv"),
		pod: &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "pod", Labels: map[string]string{"runs": "db", v1alpha1.LabelApp: "db", v1alpha1.LabelTraffic: "Keep"}},
			Spec: corev1.PodSpec{Volumes: []corev1.Volume{{VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}}}}
}

func labelled(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Labels: map[string]string{v1alpha1.LabelGuardedVolume: "guarded"}}
}

func claim(namespace, name, volume string) *corev1.PersistentVolumeClaim {
	return &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: corev1.PersistentVolumeClaimSpec{VolumeName: volume}}
}

func volume(name, namespace, claim string) *corev1.PersistentVolume {
	return &corev1.PersistentVolume{ObjectMeta: labelled(name), Spec: corev1.PersistentVolumeSpec{ClaimRef: &corev1.ObjectReference{Namespace: namespace, Name: claim},
		PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "driver", VolumeHandle: "one"}}}}
}

// addApp adds an app that guards the pod.
func (c *testCluster) addApp(name string) {
	c.more = append(c.more, &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, Finalizers: []string{v1alpha1.FinalizerApp}},
		Spec: v1alpha1.GuardedStatefulAppSpec{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}}}})
}

func (c *testCluster) list(claims string) {
	c.namespace.Annotations = map[string]string{v1alpha1.AnnotationClaims: claims}
}

func (c *testCluster) addIncident() {
	c.more = append(c.more, &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-ab-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node"}})
}

// addAlias adds a second PersistentVolume for the pod's storage. Another namespace lists its claim for an app.
func (c *testCluster) addAlias() {
	c.more = append(c.more, volume("alias", "lab", "copy"),
		&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "lab", Annotations: map[string]string{v1alpha1.AnnotationClaims: "db=copy"}}})
}

func (c *testCluster) addClaimOfAlias() { c.more = append(c.more, claim("lab", "copy", "alias")) }

func (c *testCluster) build(t *testing.T) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	pv := volume("pv", "shop", "data")
	return fakeapi.WithIndexes(fakeapi.NewClientBuilder(scheme)).WithObjects(c.more...).WithObjects(c.namespace, c.pod, c.claim, pv, &storagev1.CSIDriver{ObjectMeta: labelled("driver")},
		&storagev1.VolumeAttachment{ObjectMeta: labelled("attachment"), Spec: storagev1.VolumeAttachmentSpec{NodeName: "node", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &pv.Name}}}).Build()
}

// sweepAll looks at each object once, and returns the keys that are left.
func sweepAll(t *testing.T, s Sweeper) string {
	t.Helper()
	var left []string
	for _, c := range []struct {
		request
		o client.Object
	}{{named(kindVolume, "pv"), &corev1.PersistentVolume{}}, {named(kindAttachment, "attachment"), &storagev1.VolumeAttachment{}},
		{named(kindDriver, "driver"), &storagev1.CSIDriver{}}, {request{kindPod, client.ObjectKey{Namespace: "shop", Name: "pod"}}, &corev1.Pod{}}} {
		_, err := s.reconcile(t.Context(), c.request)
		if err := errors.Join(err, s.Client.Get(t.Context(), c.ObjectKey, c.o)); err != nil {
			t.Fatal(err)
		}
		if hasVolumeLabel(c.o) {
			left = append(left, c.Name)
		}
		for _, key := range []string{v1alpha1.LabelApp, v1alpha1.LabelTraffic, v1alpha1.LabelHold, v1alpha1.AnnotationAsked, v1alpha1.AnnotationConstraints} {
			left = append(left, c.o.GetLabels()[key]+c.o.GetAnnotations()[key])
		}
	}
	return strings.Join(slices.DeleteFunc(left, func(key string) bool { return key == "" }), " ")
}

const allStorage = "pv attachment driver"

func TestSweep(t *testing.T) {
	for name, c := range map[string]struct {
		// both changes the cluster, and live what the cache does not show yet.
		both, live func(*testCluster)
		left       string
	}{
		"the app is gone":                     {},
		"the cache lacks the app":             {live: func(c *testCluster) { c.addApp("db") }, left: allStorage + " db Keep"},
		"the cache lacks the list":            {live: func(c *testCluster) { c.list("db=data") }, left: allStorage + " db"},
		"the app could not write its list":    {both: func(c *testCluster) { c.addApp("db") }, left: allStorage + " db Keep"},
		"another app guards the claim":        {both: func(c *testCluster) { c.addApp("next") }, left: allStorage + " next"},
		"the host has an incident":            {both: (*testCluster).addIncident, left: "attachment"},
		"the cache lacks the host's incident": {live: (*testCluster).addIncident, left: "attachment"},
		"the pod is held":                     {both: func(c *testCluster) { c.pod.Labels[v1alpha1.LabelHold] = "held" }, left: allStorage + " db Keep held"},
		"the pod is a canary": {both: func(c *testCluster) {
			c.pod.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "canary.holdfast.dev/never-starts"}}
		}, left: "db Keep"},
		"the listed claim is deleted": {both: func(c *testCluster) {
			c.list("db=data")
			c.claim.Name, c.claim.Spec.VolumeName, c.pod.Spec.Volumes = "other", "", nil
		}},
		"the cache lacks another volume of the driver": {live: func(c *testCluster) {
			other := volume("other", "lab", "other")
			other.Spec.CSI.VolumeHandle = "two"
			c.more = append(c.more, other)
		}, left: "driver"},
		"an app in another namespace guards the storage": {both: func(c *testCluster) {
			c.addAlias()
			c.addClaimOfAlias()
		}, left: allStorage + " db"},
		"that app's claim is deleted":      {both: (*testCluster).addAlias, left: "driver"},
		"the cache lacks that app's claim": {live: (*testCluster).addClaimOfAlias, both: (*testCluster).addAlias, left: allStorage + " db"},
		"a waiting pod needs its annotation": {both: func(c *testCluster) {
			c.pod.Annotations, c.pod.Spec.SchedulingGates = map[string]string{v1alpha1.AnnotationAsked: "asked"}, []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
		}, left: "asked"},
		"an admitted pod needs its constraints": {both: func(c *testCluster) {
			c.pod.Annotations = map[string]string{v1alpha1.AnnotationAsked: "asked", v1alpha1.AnnotationConstraints: "on=node"}
			c.pod.OwnerReferences = []metav1.OwnerReference{{Controller: new(true)}}
		}, left: "on=node"},
		"the app guards no volume of the pod": {both: func(c *testCluster) {
			c.addApp("db")
			c.list("db=data")
			c.pod.Spec.Volumes = nil
		}, left: allStorage},
		"a guarded pod keeps the record of its host": {both: func(c *testCluster) {
			c.addApp("db")
			c.pod.Annotations, c.pod.Spec.NodeName = map[string]string{v1alpha1.AnnotationConstraints: "on=node"}, "node"
		}, left: allStorage + " db Keep on=node"},
		"a scheduled pod needs neither": {both: func(c *testCluster) {
			c.pod.Annotations = map[string]string{v1alpha1.AnnotationAsked: "asked", v1alpha1.AnnotationConstraints: "on=node"}
			c.pod.OwnerReferences, c.pod.Spec.NodeName = []metav1.OwnerReference{{Controller: new(true)}}, "node"
		}},
	} {
		t.Run(name, func(t *testing.T) {
			cached, live := newTestCluster(), newTestCluster()
			if c.both != nil {
				c.both(cached)
				c.both(live)
			}
			if c.live != nil {
				c.live(live)
			}
			cache, api := cached.build(t), live.build(t)
			toBoth := interceptor.Funcs{Patch: func(ctx context.Context, _ client.WithWatch, o client.Object, p client.Patch, _ ...client.PatchOption) error {
				return errors.Join(api.Patch(ctx, o.DeepCopyObject().(client.Object), p), cache.Patch(ctx, o, p))
			}}
			if got := sweepAll(t, Sweeper{Client: interceptor.NewClient(cache, toBoth), Live: api}); got != c.left {
				t.Errorf("%q is left, want %q", got, c.left)
			}
		})
	}
}

// TestKeepingNeedsNoRequest: a new leader looks at every guarded object. There is no API server here.
func TestKeepingNeedsNoRequest(t *testing.T) {
	c := newTestCluster()
	c.addApp("db")
	c.list("db=data")
	if got := sweepAll(t, Sweeper{Client: c.build(t)}); got != allStorage+" db Keep" {
		t.Errorf("%q is left", got)
	}
}

func TestListOfTaintsGoesWithTheLastTaint(t *testing.T) {
	for taint, stays := range map[string]bool{v1alpha1.TaintOutOfService: true, v1alpha1.TaintFenced: true, "example.com/theirs": false} {
		c := newTestCluster()
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node", Annotations: map[string]string{v1alpha1.AnnotationTaints: v1alpha1.TaintOutOfService}},
			Spec: corev1.NodeSpec{Taints: []corev1.Taint{{Key: taint}}}}
		c.more = append(c.more, node)
		api, after := c.build(t), &corev1.Node{}
		_, err := Sweeper{Client: api}.reconcile(t.Context(), named(kindNode, "node"))
		if err := errors.Join(err, api.Get(t.Context(), client.ObjectKeyFromObject(node), after)); err != nil || (len(after.Annotations) > 0) != stays {
			t.Errorf("with the taint %s: annotations %v (%v)", taint, after.Annotations, err)
		}
	}
}

// A new claim has the name of the volume's old one, and its pod waits for the scheduler.
func TestReleasedVolumeKeepsItsLabelWhileItIsUsed(t *testing.T) {
	for name, c := range map[string]struct {
		change          func(*testCluster)
		attached, stays bool
	}{
		"nobody uses it":                   {change: func(*testCluster) {}},
		"it is attached":                   {change: func(*testCluster) {}, attached: true, stays: true},
		"it is attached, and has no claim": {change: func(c *testCluster) { c.claim, c.pod.Spec.Volumes = claim("shop", "other", ""), nil }, attached: true, stays: true},
		"a pod has a node":                 {change: func(c *testCluster) { c.pod.Spec.NodeName = "node" }, stays: true},
		"the claim has the same storage by another volume": {stays: true, change: func(c *testCluster) {
			c.claim.Spec.VolumeName = "alias"
			c.more = append(c.more, volume("alias", "shop", "data"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			cluster, ctx := newTestCluster(), t.Context()
			cluster.addApp("db")
			cluster.list("db=data")
			c.change(cluster)
			api, pv := cluster.build(t), volume("pv", "shop", "data")
			err := api.Status().Patch(ctx, pv, client.RawPatch("application/merge-patch+json", []byte(`{"status":{"phase":"Released"}}`)))
			if !c.attached {
				err = errors.Join(err, api.DeleteAllOf(ctx, &storagev1.VolumeAttachment{}))
			}
			result, swept := Sweeper{Client: api, Live: api}.sweepVolume(ctx, pv)
			if err := errors.Join(err, swept); err != nil || hasVolumeLabel(pv) != c.stays || (result == pending) != c.stays {
				t.Errorf("the labels are %v, and the outcome is %d: %v", pv.Labels, result, err)
			}
		})
	}
}
