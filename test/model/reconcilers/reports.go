// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package reconcilers

import (
	"cmp"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

func generic(kind string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{"apiVersion": "example.org/v1", "kind": kind}}
}

// renderReports renders the incidents, and what people, the cloud and the storage have to say.
func (s *store) renderReports() {
	var versions []string
	for i := range s.Incidents {
		versions = append(versions, s.Incidents[i].ResourceVersion)
	}
	s.group("incidents", func() {
		for _, h := range s.Incidents {
			put(s, &v1alpha1.HostIncident{}, h.Name, func(o *v1alpha1.HostIncident) {
				stored := *h
				stored.ResourceVersion = o.ResourceVersion
				*o = stored
			})
		}
	}, versions)
	s.group("attestations", func() {
		for _, a := range s.Attestations {
			put(s, &v1alpha1.HostAttestation{}, a.Name, func(o *v1alpha1.HostAttestation) {
				o.CreationTimestamp, o.Spec = at(a.CreatedAt), v1alpha1.HostAttestationSpec{
					NodeName: s.Host.Name, BootID: a.BootID, ConfirmsOff: a.ConfirmsOff,
					MachineRemoved: a.MachineRemoved, ReturnedAs: a.ReturnedAs, ExpiresInSeconds: seconds(a.ValidFor),
					Override: when(a.Overrides != "", &v1alpha1.AttestationOverride{Incident: a.Overrides, User: "on-call"})}
			})
		}
	}, len(s.Attestations))
	s.group("cloud", s.renderCloud, s.Cloud.ReportedAt, s.Cloud.Owner, s.Cloud.NoNodeClaim)
	s.group("storage", s.renderStorage, s.Blocklist.Fence, s.Blocklist.OldLift, maps.Clone(s.Snapshots))
}

func (s *store) renderCloud() {
	if s.Cloud.ReportedAt > 0 {
		put(s, &corev1.Event{}, "default/gone", func(e *corev1.Event) {
			e.Reason, e.InvolvedObject.UID, e.LastTimestamp = "DeletingNode", types.UID(s.Host.Node.UID), at(s.Cloud.ReportedAt)
		})
	}
	if s.Cloud.Owner == world.Karpenter && !s.Cloud.NoNodeClaim {
		put(s, generic("NodeClaim"), "claim", func(o *unstructured.Unstructured) {
			o.Object["status"] = map[string]any{"providerID": s.Cloud.ProviderID}
		})
	}
}

func (s *store) renderStorage() {
	for name, snapshot := range s.Snapshots {
		put(s, generic("VolumeSnapshot"), "shop/"+name, func(o *unstructured.Unstructured) {
			o.Object["status"] = map[string]any{"creationTime": when(!snapshot.CutAt.IsZero(), snapshot.CutAt.Format(time.RFC3339))}
		})
	}
	if s.Blocklist.OldLift {
		put(s, generic("NetworkFence"), world.OldFence, func(o *unstructured.Unstructured) {
			o.Object["spec"] = map[string]any{"fenceState": "Unfenced", "cidrs": []any{world.StorageAddress + "/24"}}
		})
	}
	if fence := s.Blocklist.Fence; fence.Name != "" {
		put(s, generic("NetworkFence"), fence.Name, func(o *unstructured.Unstructured) {
			var cidrs []any
			for _, address := range fence.Addresses {
				cidrs = append(cidrs, address+"/32")
			}
			o.Object["spec"] = map[string]any{"fenceState": cmp.Or(when(fence.Fenced, "Fenced"), "Unfenced"),
				"networkFenceClassName": world.StorageClass, "cidrs": cidrs}
			if fence.Confirmed { // until then it has the result of the last request
				o.Object["status"] = map[string]any{"result": "Succeeded", "message": when(!fence.Fenced, "un") + "fencing operation successful"}
			}
		})
	}
}
