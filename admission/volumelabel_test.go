// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"maps"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const heldVolumePolicy = "holdfast-held-volumes/"

// checkDroppedVolumeLabel checks which updates may drop the label of a guarded volume on an API server that cannot put it back.
func checkDroppedVolumeLabel(t *testing.T, manager, velero client.Client) {
	t.Helper()
	ctx := t.Context()
	pv := persistentVolume(maps.Clone(volume), nil)("restored").(*corev1.PersistentVolume)
	pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "restored", Name: "data"}
	pv.Spec.PersistentVolumeReclaimPolicy = corev1.PersistentVolumeReclaimDelete
	must(t, manager.Create(ctx, pv))
	try := func(c client.Client, patch string) error {
		return c.Patch(ctx, pv.DeepCopy(), client.RawPatch(types.MergePatchType, []byte(patch)), client.DryRunAll)
	}
	const restores = `{"metadata":{"labels":null},"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`
	must(t, try(velero, `{"metadata":{"labels":{"guard.holdfast.dev/volume":null,"tier":"gold"}}}`))
	checkRefusal(t, try(velero, withoutVolume), volumePolicy+"VolumeKeys", nil)
	checkRefusal(t, try(velero, `{"metadata":{"labels":{"guard.holdfast.dev/volume":"","tier":"gold"}}}`), volumePolicy+"VolumeKeys", nil)
	checkRefusal(t, try(velero, `{"metadata":{"labels":null},"spec":{"persistentVolumeReclaimPolicy":"Retain","claimRef":null}}`), volumePolicy+"VolumeBinding", nil)

	h := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "holding-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "holding", NodeUID: "uid", BootID: "boot", Episode: 1}}
	must(t, manager.Create(ctx, h))
	type status = v1alpha1.HostIncidentStatus
	journal := func(s status) {
		h.Status = s
		must(t, manager.Status().Update(ctx, h))
	}
	podIn := func(namespace string, released *metav1.Time) []v1alpha1.IncidentPod {
		return []v1alpha1.IncidentPod{{Namespace: namespace, Name: podName, UID: "uid", App: "db", ReleasedAt: released}}
	}
	volumeOf := func(claim string) []v1alpha1.HeldVolume {
		return []v1alpha1.HeldVolume{{Attachment: "csi-1", Claim: claim, NodeName: "holding"}}
	}
	for what, c := range map[string]struct{ holds, lets status }{
		"the release of the pod":   {status{Pods: podIn("restored", nil)}, status{Pods: podIn("restored", new(metav1.Now()))}},
		"the end of the incident":  {status{Pods: podIn("restored", nil)}, status{Pods: podIn("restored", nil), Step: v1alpha1.StepClosed}},
		"holds on others' objects": {status{HeldVolumes: volumeOf("restored/data")}, status{Pods: podIn("shop", nil), HeldVolumes: volumeOf("shop/data")}},
	} {
		journal(c.holds)
		eventually(t, "a refusal before "+what, func() bool { return try(velero, restores) != nil })
		const remedy = `{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}`
		checkRefusal(t, try(velero, restores), heldVolumePolicy+"HeldVolumeLabel", []string{"holding-1", "stays Delete", "kubectl patch pv restored -p '" + remedy + "'"})
		must(t, try(velero, remedy))
		must(t, try(manager, withoutVolume))
		journal(c.lets)
		eventually(t, "the patch after "+what, func() bool { return try(velero, restores) == nil })
	}
}
