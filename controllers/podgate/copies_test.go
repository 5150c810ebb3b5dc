// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

func databaseContainers() []corev1.Container {
	return []corev1.Container{{Name: "db", Image: "postgres:17", Ports: []corev1.ContainerPort{{ContainerPort: 5432}}, VolumeMounts: []corev1.VolumeMount{{Name: "v"}}}}
}

// database returns a pod that writes to the claim data, as the cache has it.
func database(name string, edits ...edit) *corev1.Pod {
	p := podOnClaim(name, "data", nil)
	p.Labels["runs"] = "db"
	p.Spec.Containers = databaseContainers()
	for _, change := range edits {
		change(p)
	}
	trim.ForCache(p)
	trim.ForCache(p) // a second time must lose nothing
	return p
}

// decide lets a new leader reconcile until every delay is over.
func (s *testNamespace) decide() {
	s.t.Helper()
	r := s.newReconciler(interceptor.Funcs{})
	for range 3 {
		s.reconcile(r)
		s.clock.Step(4 * time.Second)
	}
}

func (s *testNamespace) expectCopy(name, original string) {
	s.t.Helper()
	s.expectWaiting(name, "for "+original+" on claim")
	s.expectWaiting(name, v1alpha1.AnnotationAllowCopies)
	if p := s.pod(name); !placement.WaitsAsCopy(p) {
		s.t.Errorf("%s lacks the reason Copy: %v", name, p.Status.Conditions)
	}
}

func (s *testNamespace) removePod(name string) {
	s.t.Helper()
	if err := s.api.Delete(s.t.Context(), s.pod(name)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *testNamespace) changeDeployment(do func(*appsv1.Deployment)) {
	s.t.Helper()
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}}
	s.change(d, func() {
		do(d)
		trim.ForCache(d)
	})
}

// withWaiting returns a Deployment whose pod db-5c-a runs, and more pods that have been decided on.
func withWaiting(t *testing.T, pods ...*corev1.Pod) *testNamespace {
	t.Helper()
	s := newDeploymentNamespace(t, runningOn("node-1", database("db-5c-a", ofReplicaSet)))
	for _, p := range pods {
		s.create(withGate(p))
	}
	s.decide()
	return s
}

func TestReplicaStartsWhenItsOriginalIsGone(t *testing.T) {
	s := withWaiting(t, database("db-5c-b", ofReplicaSet), database("backup", command("pg_dump")))
	s.expectCopy("db-5c-b", "pod shop/db-5c-a")
	s.expectAdmitted("backup", "node-1")
	s.removePod("backup")
	s.removePod("db-5c-a")
	s.create(withGate(database("db-5c-c", ofReplicaSet)))
	s.reconcile(s.newReconciler(interceptor.Funcs{}))
	s.expectAdmitted("db-5c-b", "")
	s.expectCopy("db-5c-c", "pod shop/db-5c-b")
}

func TestSuccessorIsNotCalledACopy(t *testing.T) {
	s := newDeploymentNamespace(t, withGate(database("db-5c-b", ofReplicaSet)))
	s.createTerminating(runningOn("node-1", database("db-5c-a", ofReplicaSet)))
	s.decide()
	s.expectWaiting("db-5c-b", "it is terminating")
}

func TestNextRevisionGoesBeforeWaitingReplica(t *testing.T) {
	s := withWaiting(t, database("db-5c-b", ofReplicaSet))
	next := replicaSet.DeepCopy()
	next.Name = "db-7f"
	next.UID = "next"
	s.create(next, withGate(database("db-7f-a", func(p *corev1.Pod) { p.OwnerReferences = podOnClaim("", "", next).OwnerReferences })))
	s.decide()
	s.expectWaiting("db-7f-a", "another revision")
	s.removePod("db-5c-a")
	s.decide()
	s.expectAdmitted("db-7f-a", "")
}

// TestOutsideCopyStaysOne has a copy whose name makes it look like an orphan of the Deployment, and one with any name.
func TestOutsideCopyStaysOne(t *testing.T) {
	s := withWaiting(t, database("copy"), database("db-debug"))
	expectCopies := func(original string) {
		t.Helper()
		s.decide()
		s.expectCopy("copy", original)
		s.expectCopy("db-debug", original)
	}
	s.removePod("db-5c-a")
	expectCopies("the next pod of app shop/app")
	s.create(withGate(database("db-5c-b", ofReplicaSet, env("NEW", "1"))))
	expectCopies("pod shop/db-5c-b")
	s.expectAdmitted("db-5c-b", "")

	s.changeDeployment(func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(0)) })
	s.removePod("db-5c-b")
	s.decide()
	s.expectAdmitted("copy", "")
	s.expectCopy("db-debug", "pod shop/copy")
}

func TestCopyFirstSeenInTheGap(t *testing.T) {
	t.Run("of a Deployment", func(t *testing.T) {
		s := newDeploymentNamespace(t, withGate(database("copy")))
		s.changeDeployment(func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers = databaseContainers() })
		s.decide()
		s.expectCopy("copy", "the next pod of app shop/app")
	})
	t.Run("of a StatefulSet", func(t *testing.T) {
		s, set := newStatefulSetNamespace(t)
		s.change(set, func() {
			set.Spec.Template.Spec.Containers = databaseContainers()
			set.Spec.Template.Spec.Containers[0].VolumeMounts[0].Name = "data"
			trim.ForCache(set)
		})
		s.removePod("db-0")
		s.create(withGate(database("copy", func(p *corev1.Pod) { p.Spec.Volumes[0].PersistentVolumeClaim.ClaimName = "data-db-0" })))
		s.decide()
		s.expectCopy("copy", "the next pod of app shop/app")
		if admitted := s.annotation(v1alpha1.AnnotationAdmitted); admitted != "" {
			t.Errorf("the admission %s would make the StatefulSet's pod wait", admitted)
		}
	})
}

func newSelectorNamespace(t *testing.T) *testNamespace {
	t.Helper()
	app := guardedApp("")
	app.Spec = v1alpha1.GuardedStatefulAppSpec{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}}}
	return newTestNamespace(t, "app=data", app, claim("shop", "data", "pv-1"), volume("pv-1"))
}

func TestCopyWithLabelsLeavesGapToOperator(t *testing.T) {
	s := newSelectorNamespace(t)
	operated := controlledBy("example.com/v1", "Cluster")
	s.create(runningOn("node-1", database("pg-1", operated)), withGate(database("copy")))
	s.decide()
	s.removePod("pg-1")
	s.decide()
	s.expectCopy("copy", "the next pod of app shop/app")
	s.create(withGate(database("pg-2", operated)))
	s.decide()
	s.expectAdmitted("pg-2", "")
}

func TestMigrationIsNoCopy(t *testing.T) {
	s := newSelectorNamespace(t)
	machine := controlledBy("kubevirt.io/v1", "VirtualMachineInstance")
	target := database("target", machine)
	target.Labels["kubevirt.io/migrationJobUID"] = "m-1"
	s.create(runningOn("node-1", database("source", machine)), withGate(target))
	s.decide()
	s.expectAdmitted("target", "")
}

func TestGuardedWorkloadsThatCopyEachOther(t *testing.T) {
	twin := guardedApp("StatefulSet")
	twin.Name = "twin"
	twin.Spec.WorkloadRef.Name = "other"
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "other", UID: "other"}}
	set.Spec.Template.Spec = database("").Spec
	s := newDeploymentNamespace(t, twin, set, withGate(database("db-5c-a", ofReplicaSet)), withGate(database("other-0", controlledBy("apps/v1", "StatefulSet"))))
	s.listClaims("app=data,twin=data")
	s.changeDeployment(func(d *appsv1.Deployment) { d.Spec.Template.Spec.Containers = databaseContainers() })
	s.decide()
	s.expectAdmitted("db-5c-a", "")
	s.removePod("db-5c-a")
	s.decide()
	s.expectCopy("other-0", "the next pod of app shop/app")

	// Even if each has been judged a copy of the other, one starts.
	next := withGate(database("db-5c-b", ofReplicaSet))
	s.create(next)
	s.change(next, func() {
		next.Status.Conditions = (&placement.Copy{Pod: next, Original: s.pod("other-0"), App: "shop/twin", Outside: true}).Record()
	})
	s.decide()
	s.expectAdmitted("db-5c-b", "")
	s.expectCopy("other-0", "pod shop/db-5c-b")
}

func TestLowestOrdinalGetsSharedClaimBack(t *testing.T) {
	set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "set"}, Spec: appsv1.StatefulSetSpec{Replicas: new(int32(2))}}
	ofSet := func(p *corev1.Pod) { p.OwnerReferences = podOnClaim("", "", set).OwnerReferences }
	s := newTestNamespace(t, "app=data", guardedApp("StatefulSet"), set, claim("shop", "data", "pv-1"), volume("pv-1"),
		runningOn("node-1", database("db-0", ofSet)), withGate(database("db-1", ofSet)))
	s.decide()
	s.removePod("db-0")
	s.reconcile(s.newReconciler(interceptor.Funcs{}))
	s.expectWaiting("db-1", "when every API server knows")
	s.create(withGate(database("db-0", ofSet)))
	s.decide()
	s.expectAdmitted("db-0", "")
	s.expectCopy("db-1", "pod shop/db-0")
}

func TestWhatLetsAReplicaJoin(t *testing.T) {
	annotated := func(value string) func(*testNamespace) {
		return func(s *testNamespace) {
			app := guardedApp("")
			s.change(app, func() { app.Annotations = map[string]string{v1alpha1.AnnotationAllowCopies: value} })
		}
	}
	volumeOn := func(nodes ...string) func(*testNamespace) {
		return func(s *testNamespace) {
			pv := volume("pv-1")
			term := corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: nodes}}}
			s.change(pv, func() {
				pv.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{term}}}
			})
		}
	}
	for name, c := range map[string]struct {
		change func(*testNamespace)
		joins  bool
	}{
		"the annotation":                 {annotated("true"), true},
		"the annotation from a template": {annotated("\"True\"\n"), true},
		"the annotation with false":      {annotated("false"), false},
		"the annotation without a value": {annotated(""), false},
		"a volume of one node":           {volumeOn("node-1"), true},
		"a volume of two nodes":          {volumeOn("node-1", "node-2"), false},
		"a share":                        {func(s *testNamespace) { s.setAccessMode(corev1.ReadWriteMany) }, true},
		"an app that has gone and is still listed": {func(s *testNamespace) {
			app := guardedApp("")
			s.change(app, func() { app.Finalizers = nil })
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := withWaiting(t, database("db-5c-b", ofReplicaSet))
			c.change(s)
			s.decide()
			if c.joins {
				s.expectAdmitted("db-5c-b", "node-1")
			} else {
				s.expectCopy("db-5c-b", "pod shop/db-5c-a")
			}
		})
	}
}
