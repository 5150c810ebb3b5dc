// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"math/rand/v2"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// Each case changes the running or the next one of two pods, which have a disk each and a common share.
func TestOnlyMembersRunApartOnTheirShare(t *testing.T) {
	type outcome string
	const free, joins, waits outcome = "free", "joins", "waits"
	ofRevision := func(p *corev1.Pod, set string) {
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: set, UID: p.UID, Controller: new(true)}}
	}
	for name, c := range map[string]struct {
		change func(other, next *corev1.Pod)
		want   outcome
	}{
		"both are members":        {func(_, _ *corev1.Pod) {}, free},
		"the other has no node":   {func(other, _ *corev1.Pod) { other.Spec.NodeName = "" }, free},
		"the other is held":       {func(other, _ *corev1.Pod) { other.Labels[v1alpha1.LabelHold] = "incident" }, waits},
		"the other ends":          {func(other, _ *corev1.Pod) { other.DeletionTimestamp = &metav1.Time{} }, waits},
		"the other has no disk":   {func(other, _ *corev1.Pod) { other.Spec.Volumes = other.Spec.Volumes[:1] }, joins},
		"the other is a stranger": {func(other, _ *corev1.Pod) { other.Labels["app"] = "other" }, joins},
		"a disk is only read":     {func(_, next *corev1.Pod) { next.Spec.Containers[0].VolumeMounts[0].ReadOnly = true }, joins},
		"a disk is ephemeral": {func(_, next *corev1.Pod) {
			next.Spec.Volumes[1].VolumeSource = corev1.VolumeSource{Ephemeral: &corev1.EphemeralVolumeSource{}}
		}, joins},
		"they are revisions": {func(other, next *corev1.Pod) { ofRevision(other, "db-5c"); ofRevision(next, "db-7f") }, joins},
		"the other is a copy": {func(other, _ *corev1.Pod) {
			other.Status.Conditions = []corev1.PodCondition{{Type: v1alpha1.ConditionCopyOf, Message: "shop/search"}}
		}, joins},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStatefulShape("search", sources[0]).mounts(&disk{name: "backups", source: nfs, mode: corev1.ReadWriteMany}, false)
			s.replicas, s.nomination = 2, bySelector
			cluster := newHealthyCluster(t, rand.New(rand.NewPCG(1, 0)), []*shape{s})
			cluster.round()
			cluster.reportNodes()
			cluster.runHoldfast()
			other, next := cluster.pod("search-0"), withGate(cluster.pod("search-1"))
			next.Spec.NodeName, next.Status.Phase = "", corev1.PodPending
			c.change(other, next)
			for _, p := range []*corev1.Pod{other, next} {
				stored := cluster.pod(p.Name)
				cluster.change(stored, func() {
					stored.Labels, stored.OwnerReferences, stored.Spec, stored.Status = p.Labels, p.OwnerReferences, p.Spec, p.Status
				})
				if p.DeletionTimestamp != nil {
					cluster.removePod(p.Name)
				}
			}
			for range 3 { // the app has to list the claims as taken
				_, err := cluster.apps.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(s.template)})
				cluster.must(err)
				cluster.reconcile(cluster.gate)
				cluster.clock.Step(5 * time.Second)
			}
			got := free
			if next = cluster.pod(next.Name); placement.Gated(next) {
				got = waits
			} else if next.Spec.NodeSelector[corev1.LabelHostname] != "" {
				got = joins
			}
			if got != c.want {
				t.Errorf("got %s, want %s:\n%s", got, c.want, cluster)
			}
		})
	}
}

func TestUnscheduledPodOnASpreadShareStopsNobody(t *testing.T) {
	other := func(name string) *corev1.Pod { return database(name, image(name)) }
	s := newDeploymentNamespace(t, runningOn("node-1", other("a")), runningOn("node-2", other("b")), other("huge"),
		withGate(database("next", ofReplicaSet)))
	s.setAccessMode(corev1.ReadWriteMany)
	s.failScheduling("huge")
	s.decide()
	s.expectAdmitted("next", "")
}
