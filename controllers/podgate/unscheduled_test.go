// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

func TestBackupWaitsAtGateForItsDatabase(t *testing.T) {
	s, set := newVacantNamespace(t)
	backup, db := withGate(podOnClaim("backup", "data-db-0", nil)), withGate(podOnClaim("db-0", "data-db-0", set))
	db.Labels["runs"] = "db"
	backup.Spec.Affinity = &corev1.Affinity{PodAffinity: &corev1.PodAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{
			{TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}}},
		}}}
	s.create(backup)
	s.settle()
	s.expectWaiting("backup", "for a pod with the labels runs=db")
	s.create(db)
	s.settle()
	s.expectAdmitted("db-0", "")
	s.change(db, func() { runningOn("node-2", db) })
	s.settle()
	s.expectAdmitted("backup", "node-2")
}

// newBlockedNamespace returns a namespace in which db-0 waits for the pod backup, which the scheduler cannot place.
func newBlockedNamespace(t *testing.T, backup *corev1.Pod) *testNamespace {
	t.Helper()
	s, set := newVacantNamespace(t)
	s.create(backup, withGate(podOnClaim("db-0", "data-db-0", set)))
	s.failScheduling("backup")
	return s
}

func TestUnscheduledPodIsDisplaced(t *testing.T) {
	kept := jobPod("backup")
	kept.Finalizers = []string{"example.com/stays"}
	for name, backup := range map[string]*corev1.Pod{"of a Job": jobPod("backup"), "with a finalizer": kept,
		"without an owner": podOnClaim("backup", "data-db-0", nil), "for a host that is gone": boundTo("node-9", jobPod("backup"))} {
		t.Run(name, func(t *testing.T) {
			s := newBlockedNamespace(t, backup)
			deleted := func() bool { return !s.exists("backup") || s.pod("backup").DeletionTimestamp != nil }
			if s.reconcile(s.newReconciler(interceptor.Funcs{})); deleted() {
				t.Fatal("the scheduler got no time")
			}
			if s.settle(); !deleted() {
				t.Fatal("the backup can still be scheduled")
			}
			s.settle()
			s.expectAdmitted("db-0", "")
		})
	}
}

func TestUnscheduledPodKeepsNobodyOnFullHost(t *testing.T) {
	s := newBlockedNamespace(t, boundTo("node-1", podOnClaim("backup", "data-db-0", nil)))
	s.settle()
	s.expectAdmitted("db-0", "node-1")
	if s.settle(); !s.exists("backup") {
		t.Fatal("the backup is deleted although the database can join it")
	}
	s.failScheduling("db-0")
	if s.settle(); s.exists("backup") || s.exists("db-0") {
		t.Error("the database stays bound to the host of the backup")
	}
}

func TestNoPodIsDisplacedInVain(t *testing.T) {
	s := newBlockedNamespace(t, jobPod("backup"))
	s.createTerminating(runningOn("node-1", jobPod("older")))
	if s.settle(); !s.exists("backup") {
		t.Error("the backup is deleted although the database has to wait anyway")
	}
	s, _ = newVacantNamespace(t)
	s.create(jobPod("backup"), withGate(jobPod("second")))
	if s.settle(); !s.exists("backup") {
		t.Error("the backup is deleted for a pod that is not of the workload")
	}
}

func TestSchedulerBindsJustBeforeDisplacement(t *testing.T) {
	backup := jobPod("backup")
	s := newBlockedNamespace(t, backup)
	r := s.newReconciler(fakeapi.Webhook(func(verb string, _ client.Object) error {
		if verb == "delete" {
			s.change(backup, func() { runningOn("node-2", backup) })
		}
		return nil
	}))
	for range 4 {
		s.reconcile(r)
		s.clock.Step(time.Minute)
	}
	s.expectAdmitted("db-0", "node-2")
}

func TestRefusedDisplacementAdmitsNobody(t *testing.T) {
	s := newBlockedNamespace(t, jobPod("backup"))
	r := s.newReconciler(interceptor.Funcs{})
	r.Client = fakeapi.Refusing(s.api, "delete backup")
	for range 4 {
		s.reconcile(r)
		s.clock.Step(time.Minute)
	}
	s.expectWaiting("db-0", fakeapi.Denial)
}
