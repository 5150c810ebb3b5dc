// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package crash

import (
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// newBlocklistCluster returns a cluster whose only fencing method bans, and whose host a has reported the mount of the first app.
func newBlocklistCluster(t *testing.T) *testCluster {
	t.Helper()
	w := newTestCluster(t, func(g *v1alpha1.GuardedStatefulApp) { g.Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofDetached })
	w.must(installNetworkFences())
	w.patch(&v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: w.name + "-rack"}},
		`{"spec":{"minimumProof":"Detached","levels":[{"methods":[{"name":"ceph","timeoutSeconds":4,"settleSeconds":4,"blocklist":{}}]}]}}`)
	n := w.node("a")
	metav1.SetMetaDataAnnotation(&n.ObjectMeta, v1alpha1.AnnotationStorageClients,
		`{"bootID":"boot-1","clients":[{"class":"ceph","cluster":"fsid","lift":"Works","address":"`+lostIP+`"}]}`)
	w.must(w.admin.Update(w.ctx(), n))
	mount := string(w.originalPod().UID) + "/" + *w.attachment().Spec.Source.PersistentVolumeName
	mappings := wire.FormatMappings([]wire.Mapping{{Cluster: "fsid", Address: lostIP, Mounts: []string{mount}}})
	w.must(client.IgnoreAlreadyExists(w.admin.Create(w.ctx(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: wire.Namespace}})))
	w.create(&coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{HolderIdentity: new("boot-1")},
		ObjectMeta: metav1.ObjectMeta{Namespace: wire.Namespace, Name: n.Name, Labels: w.label(), Annotations: map[string]string{wire.AnnotationMappings: mappings}}})
	return w
}

// TestBanIsProof has the leader die just after it has created the NetworkFence, so that the command has no answer.
func TestBanIsProof(t *testing.T) {
	t.Parallel()
	w, creates := newBlocklistCluster(t), 0
	w.observe(func(o operation) {
		if o.what == "delete Pod" && w.ban().State != v1alpha1.BanInForce {
			t.Errorf("%s with the ban %+v", o, w.ban())
		}
		if o.what != "create NetworkFence" || !o.done {
			return
		}
		if creates++; creates == 2 { // the first is the dry run
			_, tainted := findTaint(w.node("a"), v1alpha1.TaintFenced)
			if version := w.incident().Status.JournalVersion; !tainted || w.ban().AsFence == nil || version != v1alpha1.JournalVersionBlocklist {
				t.Errorf("the NetworkFence is created with taint %t, and the ban %+v in a journal of version %d", tainted, w.ban(), version)
			}
			panic(crashSignal{})
		}
	})
	l := w.startManager()
	l.observeHealthy()
	w.hangHost()
	for i, alive := 0, true; alive; i++ {
		if i == maxReconciles {
			t.Fatalf("no NetworkFence was created\n%s", w.describe())
		}
		var next time.Duration
		next, alive = l.reconcileHost()
		w.advanceClock(next)
	}

	l = w.startManager()
	l.expectFor(10*time.Second, "nothing is proven without csi-addons", w.unproven)
	fence := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "csiaddons.openshift.io/v1alpha1", "kind": "NetworkFence"}}
	fence.SetName(w.ban().NetworkFence)
	w.patch(fence, `{"status":{"result":"Succeeded","message":"fencing operation successful"}}`)
	l.waitFor("the pod is released", stepIs(w, v1alpha1.StepRecovering))
	if h := w.incident(); !h.Status.Proof.Blocklist || len(h.Status.Attempts) != 1 ||
		!isTrueBecause(h.Status.Conditions, v1alpha1.ConditionProofEstablished, v1alpha1.ReasonBlocklisted) {
		t.Errorf("proof %+v after %+v, with the conditions %+v", h.Status.Proof, h.Status.Attempts, h.Status.Conditions)
	}

	w.set(func() { w.kubeletRuns["a"], w.kernelRuns = true, true })
	l.expectFor(3*time.Second, "the ban stays while its boot runs", w.isKeptOut(fence, "Fenced"))
	w.rebootHost()
	l.checkBanEnds(fence)
}
