// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/controllers/podgate"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
)

func TestRefusedPodWaitsAlone(t *testing.T) {
	for name, review := range map[string]func(verb string, p *corev1.Pod) bool{
		"every update":            func(verb string, _ *corev1.Pod) bool { return verb == "update" },
		"the removal of its gate": func(_ string, p *corev1.Pod) bool { return !placement.Gated(p) },
		"its status too":          func(string, *corev1.Pod) bool { return true },
	} {
		t.Run(name, func(t *testing.T) {
			s := newDeploymentNamespace(t, withGate(podOnClaim("db-5c-a", "data", replicaSet)), withGate(podOnClaim("db-5c-b", "logs", replicaSet)))
			writes, recorded := 0, events.NewFakeRecorder(100)
			r := s.newReconciler(fakeapi.Webhook(func(verb string, o client.Object) error {
				if o.GetName() != "db-5c-a" {
					return nil
				}
				if writes++; review(verb, o.(*corev1.Pod)) {
					return fakeapi.ErrDenied
				}
				return nil
			}))
			r.Events = recorded
			s.reconcile(r)
			s.expectAdmitted("db-5c-b", "")
			if !review("status", s.pod("db-5c-a")) {
				s.expectWaiting("db-5c-a", fakeapi.Denial)
			}
			if why := r.Refusal(s.pod("db-5c-a")); !strings.Contains(why, fakeapi.Denial) {
				t.Errorf("the app is told %q", why)
			}
			fakeapi.ExpectWarning(t, recorded)

			writes = 0
			next := s.reconcile(r)
			if writes > 0 {
				t.Errorf("%d writes without a pause", writes)
			}
			r.Client = s.api
			s.clock.Step(next)
			s.reconcile(r)
			s.expectAdmitted("db-5c-a", "")
		})
	}
}

func TestNoAdmissionWithoutItsRecord(t *testing.T) {
	s := newDeploymentNamespace(t, withGate(podOnClaim("db-5c-a", "data", replicaSet)))
	r := s.newReconciler(interceptor.Funcs{})
	r.Client = fakeapi.Refusing(s.api, "update shop")
	s.clock.Step(s.reconcile(r))
	s.expectWaiting("db-5c-a", "in its namespace: "+fakeapi.Denial)
	r.Client = s.api
	s.reconcile(r)
	s.expectAdmitted("db-5c-a", "")
}

// TestSlowNamespaceDelaysOnlyItsVolumes: namespace lab is reconciled while the removal of a gate in shop is under way.
func TestSlowNamespaceDelaysOnlyItsVolumes(t *testing.T) {
	sharing, apart := withGate(podOnClaim("sharing", "copy", nil)), withGate(podOnClaim("apart", "own", nil))
	sharing.Namespace, apart.Namespace = "lab", "lab"
	lab := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "lab"}}
	s := newDeploymentNamespace(t, withGate(podOnClaim("backup", "data", nil)), lab, sharing, apart,
		claim("lab", "copy", "pv-2"), volume("pv-2"))
	var r *podgate.Reconciler
	r = s.newReconciler(fakeapi.Webhook(func(verb string, o client.Object) (err error) {
		if verb == "update" && o.GetName() == "backup" && !placement.Gated(o.(*corev1.Pod)) {
			_, err = r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(lab)})
		}
		return err
	}))
	s.reconcile(r)
	s.expectAdmitted("backup", "")
	for p, waits := range map[*corev1.Pod]bool{sharing: true, apart: false} {
		if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(p), p); err != nil || placement.Gated(p) != waits {
			t.Errorf("pod %s has the gates %v (%v)", p.Name, p.Spec.SchedulingGates, err)
		}
	}
}
