// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestReturningKubeletGetsItsTime(t *testing.T) {
	const grace = 5 * time.Minute
	podEnds := func(c *apptest.Cluster, since time.Time) { apptest.Terminating(c.Pod, since, grace) }
	volumeLeaves := func(c *apptest.Cluster, since time.Time) {
		c.Pod.Status.Phase, c.Pod.CreationTimestamp = corev1.PodPending, metav1.NewTime(since)
		c.Volume.Spec.ClaimRef = &corev1.ObjectReference{Namespace: "shop", Name: "data"}
		c.More = append(c.More, &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "old"},
			Spec: storagev1.VolumeAttachmentSpec{NodeName: "node-2", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: new("pv-1")}}})
	}
	for name, test := range map[string]struct {
		begin              func(*apptest.Cluster, time.Time)
		begunAgo, readyFor time.Duration
		stuck              bool
	}{
		"a pod within its time":                     {podEnds, grace + verdict.StuckAfter, time.Hour, false},
		"a pod beyond its time":                     {podEnds, grace + verdict.StuckAfter + time.Second, time.Hour, true},
		"a pod within its time since the return":    {podEnds, time.Hour, grace + verdict.StuckAfter, false},
		"a pod beyond its time since the return":    {podEnds, time.Hour, grace + verdict.StuckAfter + time.Second, true},
		"a volume within its time":                  {volumeLeaves, verdict.StuckAfter, time.Hour, false},
		"a volume within its time since the return": {volumeLeaves, time.Hour, verdict.StuckAfter, false},
		"a volume beyond its time since the return": {volumeLeaves, time.Hour, verdict.StuckAfter + time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			c := apptest.NewCluster()
			c.StartPod()
			c.ReadySince(apptest.Now.Add(-test.readyFor))
			test.begin(c, apptest.Now.Add(-test.begunAgo))
			saw := c.Reconcile(t)
			apptest.Must(t, saw.Err)
			if found := apptest.Reasons(saw.App); slices.Contains(found, v1alpha1.ReasonPodCannotEnd) != test.stuck {
				t.Errorf("findings %v, want PodCannotEnd: %t", found, test.stuck)
			}
		})
	}
}

func TestEndedPodThatStaysIsReported(t *testing.T) {
	for endedAgo, reported := range map[time.Duration]bool{time.Second: false, 2 * verdict.StuckAfter: true} {
		c := apptest.NewCluster()
		c.StartPod()
		c.Pod.Status = corev1.PodStatus{Phase: corev1.PodFailed, ContainerStatuses: []corev1.ContainerStatus{{}},
			Conditions: []corev1.PodCondition{{Type: corev1.PodReady, LastTransitionTime: metav1.NewTime(apptest.Now.Add(-endedAgo))}}}
		saw := c.Reconcile(t)
		apptest.Must(t, saw.Err)
		if found := apptest.Reasons(saw.App); slices.Contains(found, v1alpha1.ReasonEndedPodStays) != reported {
			t.Errorf("%s after the pod's end, the findings are %v", endedAgo, found)
		}
	}
}
