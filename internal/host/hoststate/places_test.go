// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// TestPlanKnowsWhatWouldMove has the bare pod db-0 on a silent host with an open incident.
func TestPlanKnowsWhatWouldMove(t *testing.T) {
	owned := func(p *corev1.Pod) {
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "db", UID: "db", Controller: new(true)}}
	}
	withTPU := func(p *corev1.Pod) {
		owned(p)
		tpu := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: "/dev/apex_0"}}
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: "tpu", VolumeSource: tpu})
	}
	for name, test := range map[string]struct {
		change func(*corev1.Pod)
		moves  bool
	}{
		"a pod with an owner":           {owned, true},
		"a pod without an owner":        {func(*corev1.Pod) {}, false},
		"a foreign pod on the volume":   {func(p *corev1.Pod) { p.Labels = nil }, true},
		"a pod with a device of a node": {withTPU, false},
	} {
		t.Run(name, func(t *testing.T) {
			objects := fixtures.GuardedPod()
			test.change(objects[1].(*corev1.Pod))
			objects[2].(*corev1.PersistentVolumeClaim).Spec.VolumeName = "pv"
			incident := &v1alpha1.HostIncident{
				ObjectMeta: metav1.ObjectMeta{Name: "h-1"},
				Spec:       v1alpha1.HostIncidentSpec{NodeName: "h", BootID: "b1"},
				Status:     v1alpha1.HostIncidentStatus{Pods: []v1alpha1.IncidentPod{{Namespace: "shop", Name: "db-0", UID: "p1", App: "db"}}},
			}
			volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv"}}
			api := fakeapi.New(t, append(objects, incident, volume, fixtures.ReadyNode("h"), fixtures.ReadyNode("x"))...)
			l := newIdleReader(api, api).newLook("h", live, api)
			writers := l.gatherAll(t.Context()).Seen.Writers
			l.findPlaces(t.Context(), writers) // the host has no profile, so the look has not asked
			if len(writers) != 1 || writers[0].WouldMove() != test.moves {
				t.Errorf("the writers are %+v, want one that moves: %t", writers, test.moves)
			}
		})
	}
}
