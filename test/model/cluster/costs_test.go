// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// TestWaitingPodsIgnoreUnrelatedOnes has six pods wait for the database's volume, while ten pods of another namespace come and go.
func TestWaitingPodsIgnoreUnrelatedOnes(t *testing.T) {
	onFourNodes(t, nil, func(t *testing.T, w *world) {
		for i := range 6 {
			waiting := &corev1.Pod{ObjectMeta: Named(namespace, fmt.Sprint("backup-", i)), Spec: PodOn("data-db-0")}
			waiting.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
			waiting.Spec.NodeSelector = map[string]string{corev1.LabelHostname: managerNode}
			w.Create(waiting)
		}
		w.Create(&corev1.Namespace{ObjectMeta: Named("", "other")})
		during := func(eachSecond func()) (lists, looks int) {
			lists, looks = w.Manager.LiveReads(&v1alpha1.HostIncidentList{}), w.Manager.LiveReads(&corev1.Namespace{})
			for range 30 {
				eachSecond()
				w.runKubernetes()
				w.Pause(time.Second)
			}
			return w.Manager.LiveReads(&v1alpha1.HostIncidentList{}) - lists, w.Manager.LiveReads(&corev1.Namespace{}) - looks
		}
		during(func() {}) // until the pods have their status
		usualLists, usualLooks := during(func() {})
		lists, looks := during(func() {
			for i := range 10 {
				job := &corev1.Pod{ObjectMeta: Named("other", fmt.Sprint("job-", i)), Spec: PodOn("scratch")}
				w.Create(job)
				w.Remove(job)
			}
		})
		t.Logf("%d lists of incidents and %d looks alone, %d and %d beside the others", usualLists, usualLooks, lists, looks)
		if usualLooks == 0 || lists > usualLists || looks > usualLooks {
			t.Error("no pod waits, or the unrelated pods cause requests")
		}
	})
}
