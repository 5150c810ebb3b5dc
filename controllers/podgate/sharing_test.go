// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// mounting gives the pod a container for each value, which mounts its claim read-only or not.
func mounting(p *corev1.Pod, readOnly ...bool) *corev1.Pod {
	for _, is := range readOnly {
		p.Spec.Containers = append(p.Spec.Containers, corev1.Container{VolumeMounts: []corev1.VolumeMount{{Name: "v", ReadOnly: is}}})
	}
	return p
}

func (s *testNamespace) setAccessMode(mode corev1.PersistentVolumeAccessMode) {
	s.t.Helper()
	data := claim("shop", "data", "")
	s.change(data, func() { data.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{mode} })
}

func TestReadersKeepNobodyWaiting(t *testing.T) {
	readOnly := func(p *corev1.Pod) { mounting(p, true, true) }
	for name, c := range map[string]struct {
		mode  corev1.PersistentVolumeAccessMode
		other func(*corev1.Pod)
		waits bool
	}{
		"all mounts are read-only":    {corev1.ReadWriteMany, readOnly, false},
		"the volume is read-only":     {corev1.ReadWriteMany, func(p *corev1.Pod) { p.Spec.Volumes[0].PersistentVolumeClaim.ReadOnly = true }, false},
		"the claim is for one host":   {corev1.ReadWriteOnce, readOnly, true},
		"nothing is known of a mount": {corev1.ReadWriteMany, func(*corev1.Pod) {}, true},
		"the reader has no label":     {corev1.ReadWriteMany, func(p *corev1.Pod) { mounting(p, true).Labels = nil }, false},
		"an init container writes": {corev1.ReadWriteMany, func(p *corev1.Pod) {
			p.Spec.InitContainers = mounting(&corev1.Pod{}, false).Spec.Containers
			readOnly(p)
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newDeploymentNamespace(t)
			s.setAccessMode(c.mode)
			for _, node := range []string{"node-1", "node-2"} {
				p := runningOn(node, podOnClaim("on-"+node, "data", nil))
				c.other(p)
				s.create(p)
			}
			s.create(withGate(mounting(podOnClaim("db-5c-a", "data", replicaSet), false)))
			s.reconcile(s.newReconciler(interceptor.Funcs{}))
			if c.waits {
				s.expectWaiting("db-5c-a", "another pod that uses the same volumes is on node node-1")
			} else {
				s.expectAdmitted("db-5c-a", "")
			}
		})
	}
}

func TestReaderWaitsForNobody(t *testing.T) {
	s := newDeploymentNamespace(t)
	s.setAccessMode(corev1.ReadWriteMany)
	s.createTerminating(runningOn("node-1", podOnClaim("db-5c-a", "data", replicaSet)))
	s.create(withGate(mounting(podOnClaim("reader", "data", nil), true)))
	s.reconcile(s.newReconciler(interceptor.Funcs{}))
	s.expectAdmitted("reader", "")
}

// TestRolloutNeverJoins: the cache does not have the new ReplicaSet yet, so its pod is not known to be the app's.
func TestRolloutNeverJoins(t *testing.T) {
	for name, c := range map[string]struct {
		mode     corev1.PersistentVolumeAccessMode
		old, new string // ReplicaSets; db-5c is the app's
		waits    bool
	}{
		"a rollout":                           {corev1.ReadWriteOnce, "db-5c", "db-7f", true},
		"a rollback":                          {corev1.ReadWriteOnce, "db-7f", "db-5c", true},
		"a replica that writes nothing":       {corev1.ReadWriteOnce, "db-5c", "db-5c", false},
		"a pod of another Deployment":         {corev1.ReadWriteOnce, "db-5c", "db-browser-7f", false},
		"a rollout of another Deployment":     {corev1.ReadWriteOnce, "browser-5c", "browser-7f", false},
		"a rollout on a claim for many hosts": {corev1.ReadWriteMany, "db-5c", "db-7f", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newDeploymentNamespace(t)
			s.setAccessMode(c.mode)
			of := func(pod, name string) *corev1.Pod {
				set := replicaSet.DeepCopy()
				if name != set.Name {
					set.Name, set.UID = name, types.UID(name)
				}
				return podOnClaim(pod, "data", set)
			}
			s.create(runningOn("node-1", of("old", c.old)), withGate(of("new", c.new)))
			s.reconcile(s.newReconciler(interceptor.Funcs{}))
			if c.waits {
				s.expectWaiting("new", "another revision of the same Deployment")
			} else {
				s.expectAdmitted("new", "node-1")
			}
		})
	}
}

// TestGateClosesForOperatorsPodFirst: until every API server knows that the claim is taken, one may start the operator's pod
// without a gate.
func TestGateClosesForOperatorsPodFirst(t *testing.T) {
	app := guardedApp("")
	app.Spec.WorkloadRef, app.Spec.PodSelector = nil, &metav1.LabelSelector{MatchLabels: map[string]string{"cluster": "pg"}}
	s := newTestNamespace(t, "app=data@pg-1", app, claim("shop", "data", "pv-1"), volume("pv-1"), withGate(podOnClaim("backup", "data", nil)))
	r := s.newReconciler(interceptor.Funcs{})
	later := func() {
		s.reconcile(r)
		s.clock.Step(time.Minute)
		s.reconcile(r)
	}
	later()
	s.expectWaiting("backup", "when every API server knows")
	s.listClaims("app=data,app=data@pg-1")
	later()
	s.expectAdmitted("backup", "")
}

// TestCommonShare has writers of other workloads on two nodes, and changes the second or adds a third.
func TestCommonShare(t *testing.T) {
	const apart = "another pod that uses the same volumes is on node node-1"
	writer := func(name, node string) *corev1.Pod {
		return runningOn(node, mounting(podOnClaim(name, "data", nil), true, false))
	}
	node := func(edit func(*corev1.Node)) func(*testNamespace) {
		return func(s *testNamespace) {
			n := readyNode("node-2")
			s.change(n, func() { edit(n) })
		}
	}
	for name, c := range map[string]struct {
		change func(*testNamespace)
		waits  string
	}{
		"both nodes are healthy": {func(*testNamespace) {}, ""},
		"one is cordoned":        {node(func(n *corev1.Node) { n.Spec.Unschedulable = true }), ""},
		"one is not Ready":       {node(func(n *corev1.Node) { n.Status.Conditions = nil }), "add data to spec.excludeClaims of each of the apps shop/app. During an incident"},
		"a third writer ends":    {func(s *testNamespace) { s.createTerminating(writer("c", "node-1")) }, "it is terminating"},
		"a third has no Node":    {func(s *testNamespace) { s.create(writer("c", "node-3")) }, "node-3 is unknown"},
		"a third is held": {func(s *testNamespace) {
			p := writer("c", "node-1")
			p.Labels[v1alpha1.LabelHold] = "one"
			s.create(p)
		}, "it is held"},
		"one has not started": {func(s *testNamespace) {
			p := s.pod("b")
			s.change(p, func() { p.Status.Phase = corev1.PodPending })
		}, apart},
		"it is a block device": {func(s *testNamespace) {
			data := claim("shop", "data", "")
			s.change(data, func() { data.Spec.VolumeMode = new(corev1.PersistentVolumeBlock) })
		}, apart},
	} {
		t.Run(name, func(t *testing.T) {
			s := newDeploymentNamespace(t, writer("a", "node-1"), writer("b", "node-2"), withGate(database("db-5c-a", ofReplicaSet)))
			s.setAccessMode(corev1.ReadWriteMany)
			c.change(s)
			s.decide()
			if c.waits != "" {
				s.expectWaiting("db-5c-a", c.waits)
			} else {
				s.expectAdmitted("db-5c-a", "")
			}
		})
	}
}
