// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// createCanary creates a pod with the name of a canary, in a dry run.
func createCanary(labels map[string]string) podRequest {
	return func(ctx context.Context, c client.Client, _ scenario) error {
		pod := newPod(admission.DefaultNamespace, "holdfast-canary-new")
		pod.Labels = labels
		return c.Create(ctx, pod, client.DryRunAll)
	}
}

func withUnknownFinalizer(p *corev1.Pod) { p.Finalizers = []string{"guard.holdfast.dev/anything"} }

// copiedPod returns the pod db-1 with all that Holdfast gives to a pod that is not held, and with keys of others.
func copiedPod(namespace string) *corev1.Pod {
	p := podOn(namespace, []string{"data-db-1"}, map[string]string{"app": "db", v1alpha1.LabelApp: "db", v1alpha1.LabelTraffic: "Keep"},
		map[string]string{"example.com/note": "theirs", v1alpha1.AnnotationAsked: "1", v1alpha1.AnnotationConstraints: "on=node-1,not-on=node-2"})
	p.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "node-1", "disk": "fast"}
	p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "example.com/theirs"}, {Name: v1alpha1.GateNewcomer}}
	return p
}

// copiedObjects returns cluster-wide objects with Holdfast's keys.
func copiedObjects() []client.Object {
	volume := map[string]string{v1alpha1.LabelGuardedVolume: "guarded"}
	return []client.Object{namespace(maps.Clone(holdfastAnnotations))("copy"), persistentVolume(maps.Clone(volume), nil)("copy"), csiDriver(volume, nil)("copy")}
}

func TestKeysOfCopiedPodsAreDropped(t *testing.T) {
	ctx, user := withPolicies(t), alice.client(t)
	const theirs = "map[example.com/note:theirs] [example.com/first example.com/last] "
	for name, c := range map[string]struct {
		claims, host, want string
	}{
		"the claim is not guarded": {"", "node-1", "map[app:db] " + theirs + "[{example.com/theirs}] map[disk:fast]"},
		"another app guards the claim": {"next=data-db-1", "node-1",
			"map[app:db guard.holdfast.dev/app:next] " + theirs + "[{example.com/theirs} {guard.holdfast.dev/newcomer}] map[disk:fast]"},
		"the host is not Holdfast's choice": {"", "node-2", "map[app:db] " + theirs + "[{example.com/theirs}] map[disk:fast kubernetes.io/hostname:node-2]"},
	} {
		t.Run(name, func(t *testing.T) {
			p := copiedPod(scenario{claims: c.claims}.create(ctx, t).namespace)
			p.Labels[v1alpha1.LabelHold], p.Spec.NodeSelector[corev1.LabelHostname] = incident, c.host
			p.Finalizers = []string{"example.com/first", v1alpha1.FinalizerHold, "example.com/last"}
			must(t, user.Create(ctx, p, client.DryRunAll))
			if got := fmt.Sprint(p.Labels, p.Annotations, p.Finalizers, p.Spec.SchedulingGates, p.Spec.NodeSelector); got != c.want {
				t.Errorf("the pod has %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestKeysOfCopiedObjectsAreDropped(t *testing.T) {
	ctx := withPolicies(t)
	for _, o := range copiedObjects() {
		must(t, alice.client(t).Create(ctx, o, client.DryRunAll))
		keys := slices.Concat(slices.Collect(maps.Keys(o.GetLabels())), slices.Collect(maps.Keys(o.GetAnnotations())))
		if slices.ContainsFunc(keys, func(key string) bool { return key != corev1.LabelMetadataName }) {
			t.Errorf("%T has the keys %v", o, keys)
		}
	}
}

// checkCopiesAreTolerated checks that an API server which cannot drop keys admits those that grant nothing.
func checkCopiesAreTolerated(t *testing.T, old server) {
	t.Helper()
	user := old.client(t, alice)
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName, Labels: holdLabel, Annotations: map[string]string{admission.AnnotationRecreated: "budget 0"}}}
	for _, o := range append(copiedObjects(), copiedPod("shop"), copiedPod(metav1.NamespaceDefault), config, crd(holdLabel, nil)("copies")) {
		must(t, user.Create(t.Context(), o, client.DryRunAll))
	}
	for refusedBy, change := range map[string]func(*corev1.Pod){
		newHeldPods + "BornHeld":       func(p *corev1.Pod) { p.Labels[v1alpha1.LabelHold] = incident },
		newGuardedPods + "BornGuarded": func(p *corev1.Pod) { p.Finalizers = []string{v1alpha1.FinalizerHold} },
		newGuardedPods + "OverrideKey": overriding,
	} {
		p := copiedPod("shop")
		change(p)
		checkRefusal(t, user.Create(t.Context(), p, client.DryRunAll), refusedBy, nil)
	}
	unknown := namespace(map[string]string{"guard.holdfast.dev/anything": "x"})("copy")
	checkRefusal(t, user.Create(t.Context(), unknown, client.DryRunAll), namespacePolicy+"NamespaceKeys", nil)
}

func TestLastPatchOfRestoredVolume(t *testing.T) {
	withPolicies(t)
	checkLastPatch(t, holdfast.client(t), alice.client(t), "true")
}

// checkLastPatch replaces the labels of a PersistentVolume as Velero does. left is the value of a label that the patch drops:
// the old one if the API server can mutate, and otherwise none.
func checkLastPatch(t *testing.T, manager, velero client.Client, left string) {
	t.Helper()
	const keys = volumePolicy + "VolumeKeys"
	for name, c := range map[string]struct {
		has                     map[string]string
		labels, refusedBy, left string
	}{
		"adds":         {nil, `{"guard.holdfast.dev/volume":"true"}`, "", "true"},
		"adds-another": {nil, `{"guard.holdfast.dev/volume":"true","guard.holdfast.dev/hold":"x"}`, keys, ""},
		"replaces":     {volume, `{"guard.holdfast.dev/volume":null,"tier":"gold"}`, "", left},
		"removes-last": {volume, `{"guard.holdfast.dev/volume":null}`, "", left},
		"removes-all":  {volume, `null`, "", left},
	} {
		pv := persistentVolume(maps.Clone(c.has), nil)("").(*corev1.PersistentVolume)
		pv.GenerateName, pv.Spec.CSI.VolumeHandle, pv.Spec.PersistentVolumeReclaimPolicy = name, name, corev1.PersistentVolumeReclaimDelete
		must(t, manager.Create(t.Context(), pv))
		patch := `{"metadata":{"labels":` + c.labels + `},"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`
		err := velero.Patch(t.Context(), pv, client.RawPatch(types.MergePatchType, []byte(patch)))
		if c.refusedBy != "" {
			checkRefusal(t, err, c.refusedBy, nil)
		} else if err != nil || pv.Labels[v1alpha1.LabelGuardedVolume] != c.left || pv.Spec.PersistentVolumeReclaimPolicy != "Retain" {
			t.Errorf("%s: the volume has the labels %v and the policy %s (%v)", name, pv.Labels, pv.Spec.PersistentVolumeReclaimPolicy, err)
		}
		must(t, manager.Patch(t.Context(), pv, client.RawPatch(types.MergePatchType, []byte(withoutVolume))))
		if pv.Labels[v1alpha1.LabelGuardedVolume] != "" {
			t.Errorf("%s: the manager cannot remove the label", name)
		}
	}
}
