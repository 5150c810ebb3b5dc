// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package leftovers

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/model/cluster"
)

// TestRivalsStartOnOneHost guards a StatefulSet in each namespace, whose PersistentVolumes are for the same storage. Their pods
// are created at the same moment, so neither can have been seen when the other is admitted by the API server.
func TestRivalsStartOnOneHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, rand.New(rand.NewPCG(1, 0)))
		defer w.StopManager()
		for _, pv := range cluster.List(w.Cluster, &corev1.PersistentVolumeList{}).Items {
			w.Change(&pv, func() { pv.Spec.CSI.Driver, pv.Spec.CSI.VolumeHandle = drivers[0], pv.Spec.ClaimRef.Name })
		}
		w.StartManager()
		for _, namespace := range namespaces {
			w.Create(&v1alpha1.GuardedStatefulApp{ObjectMeta: cluster.Named(namespace, statefulSet+"-0"), Spec: v1alpha1.GuardedStatefulAppSpec{
				Mode: v1alpha1.ModeEnforce, WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: statefulSet}}})
		}
		for _, change := range []func(namespace, workload string){w.removeWorkload, w.createWorkload} {
			w.settle()
			for _, namespace := range namespaces {
				change(namespace, statefulSet)
			}
		}
		w.settle()
		writers := sets.New[string]()
		for _, p := range cluster.List(w.Cluster, &corev1.PodList{}).Items {
			if workloadOf(p.Name) == statefulSet && p.Spec.NodeName != "" {
				writers.Insert(p.Spec.NodeName)
			}
		}
		if writers.Len() != 1 {
			t.Errorf("the storage is used on %v, want one host", sets.List(writers))
		}
		w.removeWorkload(namespaces[0], statefulSet)
		w.settle()
		w.check("with one StatefulSet", (*census).checkAll)
		w.Remove(&v1alpha1.GuardedStatefulApp{ObjectMeta: cluster.Named(namespaces[0], statefulSet+"-0")})
		w.settle()
		w.check("with one app", (*census).checkAll)
	})
}
