// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package leftovers

import (
	"math/rand/v2"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/model/cluster"
)

// The names that a world uses. Each workload has one pod and one claim.
var (
	namespaces = []string{"shop", "lab"}
	hosts      = []string{"n1", "n2", "n3", "n4"}
	drivers    = []string{"fast", "slow"}
	workloads  = []string{statefulSet, deployment, barePod}
	claimOf    = map[string]string{statefulSet: "data-db-0", deployment: "files", barePod: "spool"}
)

const statefulSet, deployment, barePod = "db", "web", "queue"

// world is a cluster. It has no machines, and its kubelets only renew their Leases.
type world struct {
	*cluster.Cluster
	// kubeletDown has the hosts that do not renew their lease.
	kubeletDown map[string]bool
}

func newWorld(t *testing.T, random *rand.Rand) *world {
	w := &world{Cluster: cluster.New(t, random), kubeletDown: map[string]bool{}}
	w.Create(&v1alpha1.GuardConfig{ObjectMeta: cluster.Named("", v1alpha1.GuardConfigName)})
	for _, name := range drivers {
		w.Create(&storagev1.CSIDriver{ObjectMeta: cluster.Named("", name)})
	}
	for _, name := range hosts {
		w.CreateNode(name)
	}
	for _, namespace := range namespaces {
		w.Create(&corev1.Namespace{ObjectMeta: cluster.Named("", namespace)})
		for _, workload := range workloads {
			w.createClaim(namespace, claimOf[workload])
			w.createWorkload(namespace, workload)
		}
	}
	w.runKubernetes()
	return w
}

// run lets Kubernetes and the manager work for a time.
func (w *world) run(d time.Duration) {
	const every = 10 * time.Second
	for ; d > 0; d -= every {
		w.runKubernetes()
		w.Pause(min(d, every))
	}
}

func (w *world) runKubernetes() {
	for _, host := range hosts {
		lease := &coordinationv1.Lease{ObjectMeta: cluster.Named(corev1.NamespaceNodeLease, host)}
		if !w.kubeletDown[host] && w.Get(lease) && time.Since(lease.Spec.RenewTime.Time) > 2*time.Second {
			w.Change(lease, func() { lease.Spec.RenewTime = new(metav1.NowMicro()) })
		}
	}
	w.StartPods()
	w.SchedulePods(w.fits)
	w.AttachVolumes()
}

// createClaim creates a claim with a new PersistentVolume. One in four is for the storage of another.
func (w *world) createClaim(namespace, name string) {
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: cluster.Named(namespace, name)}
	if w.Get(claim) {
		return
	}
	claim.Spec.VolumeName = w.NewName("pv")
	storage := &corev1.CSIPersistentVolumeSource{Driver: pick(w, drivers), VolumeHandle: claim.Spec.VolumeName}
	if others := cluster.List(w.Cluster, &corev1.PersistentVolumeList{}).Items; len(others) > 0 && w.Random.IntN(4) == 0 {
		storage = pick(w, others).Spec.CSI
	}
	w.Note("claim %s/%s is bound to %s, which is storage %s", namespace, name, claim.Spec.VolumeName, storage.VolumeHandle)
	w.CreateClaim(claim, storage)
}

func (w *world) createWorkload(namespace, workload string) {
	switch workload {
	case statefulSet:
		w.Create(&appsv1.StatefulSet{ObjectMeta: cluster.Named(namespace, workload), Spec: appsv1.StatefulSetSpec{VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: cluster.Named("", "data")}}}})
	case deployment:
		w.CreateDeployment(cluster.Named(namespace, workload), corev1.PodTemplateSpec{Spec: cluster.PodOn(claimOf[workload])})
	case barePod:
		w.CreatePod(metav1.ObjectMeta{Namespace: namespace, Name: workload, Labels: map[string]string{"runs": workload}}, cluster.PodOn(claimOf[workload]))
	}
}

// fits reports whether the scheduler may choose a host. No host has room for a pod with the label "large".
func (w *world) fits(p *corev1.Pod, n *corev1.Node) bool {
	return !w.kubeletDown[n.Name] && p.Labels["large"] == ""
}
