// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
)

const operatorAPI = "db.example.com/v1"

func ownedBy(kind, name string) []metav1.OwnerReference {
	return []metav1.OwnerReference{{APIVersion: operatorAPI, Kind: kind, Name: name, UID: types.UID(kind + name), Controller: ptr.To(true)}}
}

// addPod adds a pod with these owners and claims.
func (s *testCluster) addPod(name string, owners []metav1.OwnerReference, claims ...string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name), OwnerReferences: owners, Labels: map[string]string{"runs": "db"}},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "db"}}}}
	for _, claim := range claims {
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: claim, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}})
		p.Spec.Containers[0].VolumeMounts = append(p.Spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: claim})
	}
	s.morePods = append(s.morePods, p)
	return p
}

func (s *outcome) expectMembers(want ...string) {
	s.t.Helper()
	var got []string
	for _, m := range s.app.Status.Members {
		got = append(got, m.Pod)
	}
	if s.err != nil || !slices.Equal(got, want) {
		s.t.Errorf("the members are %v, want %v (%v)", got, want, s.err)
	}
}

func (s *outcome) listedClaims() string {
	s.t.Helper()
	var ns corev1.Namespace
	if err := s.Get(s.t.Context(), types.NamespacedName{Name: "shop"}, &ns); err != nil {
		s.t.Fatal(err)
	}
	return ns.Annotations[v1alpha1.AnnotationClaims]
}

func TestOperatorsResourceHasThePodsThatItOwns(t *testing.T) {
	s := newTestCluster()
	s.app.Spec.WorkloadRef = &v1alpha1.WorkloadReference{APIVersion: "db.example.com/v2", Kind: "Cluster", Name: "pg"}
	s.statefulSet().OwnerReferences = ownedBy("Cluster", "pg")
	s.addPod("pg-1", ownedBy("Cluster", "pg"), "pg-1")
	s.addPod("pooler", ownedBy("Cluster", "pg"))
	s.addPod("other-1", ownedBy("Cluster", "other"), "other-1")
	s.addPod("namesake", ownedBy("Cluster", "pg"), "namesake").OwnerReferences[0].APIVersion = "else.example.com/v1"
	saw := s.reconcile(t)
	saw.expectCondition(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted)
	saw.expectMembers("db-0", "pg-1")
	if list := saw.listedClaims(); admission.MustWait(list, "db-0", []string{"data"}) || admission.AppOf(list, []string{"pg-1"}) != "app" || admission.AppOf(list, []string{"other-1"}) != "" {
		t.Errorf("the listed claims are %q", list)
	}
}

func TestOwnersAreFollowedThroughCustomResources(t *testing.T) {
	s := newTestCluster()
	s.app.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: "Cluster", Name: "pg"}
	s.addPod("broker", ownedBy("PodSet", "brokers"), "broker")
	s.addPod("outsider", ownedBy("PodSet", "outsiders"), "outsider")
	saw := s.reconcile(t)
	owners := map[string][]metav1.OwnerReference{"brokers": ownedBy("Pool", "pool"), "pool": ownedBy("Cluster", "pg"), "outsiders": ownedBy("PodSet", "outsiders")}
	answer := error(apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no right")))
	reconcile := func() {
		r := saw.reconciler
		saw.reconciler = &guardedstatefulapp.Reconciler{Client: r.Client, Clock: r.Clock, Prober: r.Prober, Live: interceptor.NewClient(saw.WithWatch, interceptor.Funcs{
			Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
				if _, custom := o.(*metav1.PartialObjectMetadata); !custom {
					return c.Get(ctx, key, o, opts...)
				}
				o.SetOwnerReferences(owners[key.Name])
				return answer
			}})}
		saw.reconcile()
	}
	reconcile()
	saw.expectCondition(v1alpha1.ConditionAccepted, metav1.ConditionFalse, v1alpha1.ReasonWorkloadMissing, "Cluster pg owns no pod", "PodSet brokers (whose own owners the manager may not get)")
	answer = nil
	reconcile()
	saw.expectMembers("broker")
	answer = errors.New("no answer")
	reconcile()
	saw.expectMembers("broker")
}

func TestOperatorsResourceAndItsStatefulSetAreGuardedOnce(t *testing.T) {
	s := newTestCluster()
	s.statefulSet().OwnerReferences = ownedBy("Cluster", "pg")
	older := newApp("older", 1, "")
	older.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: "Cluster", Name: "pg"}
	s.others = append(s.others, older)
	s.reconcile(t).expectCondition(v1alpha1.ConditionAccepted, metav1.ConditionFalse, v1alpha1.ReasonWorkloadTaken, "older")
}

func TestSelectedPodsMayDiffer(t *testing.T) {
	s := newTestCluster()
	s.app.Spec = v1alpha1.GuardedStatefulAppSpec{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}},
		Health: v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "sql", PostgreSQL: &v1alpha1.DatabaseProbe{Port: intstr.FromString("sql")}}}}}
	s.addPod("controller", nil, "controller").CreationTimestamp = metav1.NewTime(time.Unix(9, 0))
	s.addPod("no-claim", nil)
	saw := s.reconcile(t)
	saw.expectCondition(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted)
	saw.expectMembers("controller", "db-0")
	if m := saw.app.Status.Members; m[0].DerivedProbe == "" || m[1].DerivedProbe != "" {
		t.Errorf("only the pod without the port should have a derived probe: %+v", m)
	}
}

// findingOf returns the finding with a reason, or an empty one.
func (s *outcome) findingOf(reason string) v1alpha1.Finding {
	for _, f := range s.app.Status.Findings {
		if f.Reason == reason {
			return f
		}
	}
	return v1alpha1.Finding{}
}

func TestSharedClaimCanBeLeftOut(t *testing.T) {
	s := newTestCluster()
	s.claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{rwx}
	writer := s.addPod("uploader", nil, "data")
	own := s.addPod("db-1", s.pod.OwnerReferences, "own", "data")
	s.template().Spec.Volumes = own.Spec.Volumes
	saw := s.reconcile(t)
	if f := saw.findingOf(v1alpha1.ReasonClaimShared); !strings.Contains(f.Fix, `"excludeClaims":["data"]`) {
		t.Errorf("the finding is %+v", f)
	}
	saw.app.Spec.ExcludeClaims = []string{"dat*"}
	if err := saw.Update(t.Context(), &saw.app); err != nil {
		t.Fatal(err)
	}
	saw.reconcile()
	if list := saw.listedClaims(); admission.AppOf(list, []string{"data"}) != "" || admission.AppOf(list, []string{"own"}) != "app" || saw.findingOf(v1alpha1.ReasonClaimShared).Reason != "" {
		t.Errorf("the listed claims are %q, and the findings %v", list, saw.app.Status.Findings)
	}
	own.Labels[v1alpha1.LabelApp] = "app"
	guards, err := inventory.FindGuardingApps(t.Context(), saw, saw, []corev1.Pod{*own, *writer})
	if err != nil || len(guards.OfPod(own)) != 1 || len(guards.OfPod(writer)) != 0 {
		t.Errorf("the app's pod has %d guards, and the other writer %d (%v)", len(guards.OfPod(own)), len(guards.OfPod(writer)), err)
	}
}

func TestRolloutThatCannotEndIsAFinding(t *testing.T) {
	for unavailable, waits := range map[string]bool{"": true, "25%": true, "0": true, "1": false, "100%": false} {
		s := newTestCluster()
		if d := s.useDeployment(1, appsv1.RollingUpdateDeploymentStrategyType); unavailable != "" {
			d.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxUnavailable: ptr.To(intstr.Parse(unavailable))}
		}
		if f := s.reconcile(t).findingOf(v1alpha1.ReasonRolloutWaits); strings.Contains(f.Message, "maxUnavailable") != waits {
			t.Errorf("with maxUnavailable %q the finding is %+v", unavailable, f)
		}
	}
}

func TestRoles(t *testing.T) {
	for name, test := range map[string]struct {
		key, value          string
		ofOperator, another bool
		want                inventory.Role
	}{
		"the only primary":                   {"role", "master", false, false, inventory.Role{Label: "role=master"}},
		"a deposed primary":                  {"role", "master", false, true, inventory.Role{Label: "role=master", TakenBy: "db-1"}},
		"a role of any name":                 {"writes", "yes", false, true, inventory.Role{Label: "writes=yes", TakenBy: "db-1"}},
		"one of two replicas":                {"role", "replica", false, true, inventory.Role{}},
		"a label of the template":            {"runs", "db", false, true, inventory.Role{}},
		"a revision":                         {appsv1.ControllerRevisionHashLabelKey, "a", false, true, inventory.Role{}},
		"an operator's deposed primary":      {"instanceRole", "primary", true, true, inventory.Role{Label: "instanceRole=primary", TakenBy: "db-1"}},
		"a label of all pods of an operator": {"podRole", "instance", true, true, inventory.Role{}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestCluster()
			if test.ofOperator {
				s.app.Spec.WorkloadRef, s.pod.OwnerReferences = &v1alpha1.WorkloadReference{Kind: "Cluster", Name: "pg"}, ownedBy("Cluster", "pg")
			}
			s.pod.Labels[test.key], s.pod.Labels[v1alpha1.LabelHold] = test.value, "incident"
			if other := s.addPod("db-1", s.pod.OwnerReferences, "other"); test.another {
				other.Labels[test.key] = test.value
			}
			s.services = []*corev1.Service{{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}, Spec: corev1.ServiceSpec{Selector: map[string]string{"runs": "db", test.key: test.value}}}}
			saw := s.reconcile(t)
			if got, err := inventory.RoleOf(t.Context(), saw, s.pod); got != test.want || err != nil {
				t.Errorf("the role is %+v (%v), want %+v", got, err, test.want)
			}
			if kept := saw.podLabels()[v1alpha1.LabelTraffic] != ""; kept != (test.want.Label == "") {
				t.Errorf("its endpoint is kept without a manager: %t", kept)
			}
			if got := saw.app.Status.Members[0].Traffic; (got == v1alpha1.TrafficDeposed) != (test.want.TakenBy != "") {
				t.Errorf("its traffic is %s", got)
			}
		})
	}
}
