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
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/podroles"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

const operatorAPI = "db.example.com/v1"

func ownedBy(kind, name string) []metav1.OwnerReference {
	return []metav1.OwnerReference{{APIVersion: operatorAPI, Kind: kind, Name: name, UID: types.UID(kind + name), Controller: ptr.To(true)}}
}

// addPod adds a pod with these owners and claims.
func addPod(s *apptest.Cluster, name string, owners []metav1.OwnerReference, claims ...string) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID(name), OwnerReferences: owners, Labels: map[string]string{"runs": "db"}},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "db"}}}}
	for _, claim := range claims {
		p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: claim, VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}})
		p.Spec.Containers[0].VolumeMounts = append(p.Spec.Containers[0].VolumeMounts, corev1.VolumeMount{Name: claim})
	}
	s.MorePods = append(s.MorePods, p)
	return p
}

func expectMembers(s *apptest.Outcome, want ...string) {
	s.T.Helper()
	var got []string
	for _, m := range s.App.Status.Members {
		got = append(got, m.Pod)
	}
	if s.Err != nil || !slices.Equal(got, want) {
		s.T.Errorf("the members are %v, want %v (%v)", got, want, s.Err)
	}
}

func listedClaims(s *apptest.Outcome) string {
	s.T.Helper()
	var ns corev1.Namespace
	if err := s.Get(s.T.Context(), types.NamespacedName{Name: "shop"}, &ns); err != nil {
		s.T.Fatal(err)
	}
	return ns.Annotations[v1alpha1.AnnotationClaims]
}

func TestOperatorsResourceHasThePodsThatItOwns(t *testing.T) {
	s := apptest.NewCluster()
	s.App.Spec.WorkloadRef = &v1alpha1.WorkloadReference{APIVersion: "db.example.com/v2", Kind: "Cluster", Name: "pg"}
	s.StatefulSet().OwnerReferences = ownedBy("Cluster", "pg")
	addPod(s, "pg-1", ownedBy("Cluster", "pg"), "pg-1")
	addPod(s, "pooler", ownedBy("Cluster", "pg"))
	addPod(s, "other-1", ownedBy("Cluster", "other"), "other-1")
	addPod(s, "namesake", ownedBy("Cluster", "pg"), "namesake").OwnerReferences[0].APIVersion = "else.example.com/v1"
	saw := s.Reconcile(t)
	saw.ExpectCondition(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted)
	expectMembers(saw, "db-0", "pg-1")
	if list := listedClaims(saw); admission.MustWait(list, "db-0", []string{"data"}) || admission.AppOf(list, []string{"pg-1"}) != "app" || admission.AppOf(list, []string{"other-1"}) != "" {
		t.Errorf("the listed claims are %q", list)
	}
}

func TestOwnersAreFollowedThroughCustomResources(t *testing.T) {
	s := apptest.NewCluster()
	s.App.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: "Cluster", Name: "pg"}
	addPod(s, "broker", ownedBy("PodSet", "brokers"), "broker")
	addPod(s, "outsider", ownedBy("PodSet", "outsiders"), "outsider")
	saw := s.Reconcile(t)
	owners := map[string][]metav1.OwnerReference{"brokers": ownedBy("Pool", "pool"), "pool": ownedBy("Cluster", "pg"), "outsiders": ownedBy("PodSet", "outsiders")}
	answer := error(apierrors.NewForbidden(schema.GroupResource{}, "", errors.New("no right")))
	reconcile := func() {
		r := saw.Reconciler
		saw.Reconciler = &guardedstatefulapp.Reconciler{Client: r.Client, Clock: r.Clock, Prober: r.Prober, Live: interceptor.NewClient(saw.WithWatch, interceptor.Funcs{
			Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
				if _, custom := o.(*metav1.PartialObjectMetadata); !custom {
					return c.Get(ctx, key, o, opts...)
				}
				o.SetOwnerReferences(owners[key.Name])
				return answer
			}})}
		saw.Reconcile()
	}
	reconcile()
	saw.ExpectCondition(v1alpha1.ConditionAccepted, metav1.ConditionFalse, v1alpha1.ReasonWorkloadMissing, "Cluster pg owns no pod", "PodSet brokers (whose own owners the manager may not get)")
	answer = nil
	reconcile()
	expectMembers(saw, "broker")
	answer = errors.New("no answer")
	reconcile()
	expectMembers(saw, "broker")
}

func TestOperatorsResourceAndItsStatefulSetAreGuardedOnce(t *testing.T) {
	s := apptest.NewCluster()
	s.StatefulSet().OwnerReferences = ownedBy("Cluster", "pg")
	older := apptest.NewApp("older", 1, "")
	older.Spec.WorkloadRef = &v1alpha1.WorkloadReference{Kind: "Cluster", Name: "pg"}
	s.Others = append(s.Others, older)
	s.Reconcile(t).ExpectCondition(v1alpha1.ConditionAccepted, metav1.ConditionFalse, v1alpha1.ReasonWorkloadTaken, "older")
}

func TestSelectedPodsMayDiffer(t *testing.T) {
	s := apptest.NewCluster()
	s.App.Spec = v1alpha1.GuardedStatefulAppSpec{PodSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}},
		Health: v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "sql", PostgreSQL: &v1alpha1.DatabaseProbe{Port: intstr.FromString("sql")}}}}}
	addPod(s, "controller", nil, "controller").CreationTimestamp = metav1.NewTime(time.Unix(9, 0))
	addPod(s, "no-claim", nil)
	saw := s.Reconcile(t)
	saw.ExpectCondition(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted)
	expectMembers(saw, "controller", "db-0")
	if m := saw.App.Status.Members; m[0].DerivedProbe == "" || m[1].DerivedProbe != "" {
		t.Errorf("only the pod without the port should have a derived probe: %+v", m)
	}
}

// findingOf returns the finding with a reason, or an empty one.
func findingOf(s *apptest.Outcome, reason string) v1alpha1.Finding {
	for _, f := range s.App.Status.Findings {
		if f.Reason == reason {
			return f
		}
	}
	return v1alpha1.Finding{}
}

func TestSharedClaimCanBeLeftOut(t *testing.T) {
	s := apptest.NewCluster()
	s.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	writer := addPod(s, "uploader", nil, "data")
	own := addPod(s, "db-1", s.Pod.OwnerReferences, "own", "data")
	s.Template().Spec.Volumes = own.Spec.Volumes
	saw := s.Reconcile(t)
	if f := findingOf(saw, v1alpha1.ReasonClaimShared); !strings.Contains(f.Fix, `"excludeClaims":["data"]`) {
		t.Errorf("the finding is %+v", f)
	}
	saw.App.Spec.ExcludeClaims = []string{"dat*"}
	if err := saw.Update(t.Context(), &saw.App); err != nil {
		t.Fatal(err)
	}
	saw.Reconcile()
	if list := listedClaims(saw); admission.AppOf(list, []string{"data"}) != "" || admission.AppOf(list, []string{"own"}) != "app" || findingOf(saw, v1alpha1.ReasonClaimShared).Reason != "" {
		t.Errorf("the listed claims are %q, and the findings %v", list, saw.App.Status.Findings)
	}
	own.Labels[v1alpha1.LabelApp] = "app"
	guards, err := guardedapp.FindGuardingApps(t.Context(), saw, saw, []corev1.Pod{*own, *writer})
	if err != nil || len(guards.OfPod(own)) != 1 || len(guards.OfPod(writer)) != 0 {
		t.Errorf("the app's pod has %d guards, and the other writer %d (%v)", len(guards.OfPod(own)), len(guards.OfPod(writer)), err)
	}
}

func TestRolloutThatCannotEndIsAFinding(t *testing.T) {
	for unavailable, waits := range map[string]bool{"": true, "25%": true, "0": true, "1": false, "100%": false} {
		s := apptest.NewCluster()
		if d := s.UseDeployment(1, appsv1.RollingUpdateDeploymentStrategyType); unavailable != "" {
			d.Spec.Strategy.RollingUpdate = &appsv1.RollingUpdateDeployment{MaxUnavailable: ptr.To(intstr.Parse(unavailable))}
		}
		if f := findingOf(s.Reconcile(t), v1alpha1.ReasonRolloutWaits); strings.Contains(f.Message, "maxUnavailable") != waits {
			t.Errorf("with maxUnavailable %q the finding is %+v", unavailable, f)
		}
	}
}

func TestRoles(t *testing.T) {
	for name, test := range map[string]struct {
		key, value          string
		ofOperator, another bool
		want                podroles.Role
	}{
		"the only primary":                   {"role", "master", false, false, podroles.Role{Label: "role=master"}},
		"a deposed primary":                  {"role", "master", false, true, podroles.Role{Label: "role=master", TakenBy: "db-1"}},
		"a role of any name":                 {"writes", "yes", false, true, podroles.Role{Label: "writes=yes", TakenBy: "db-1"}},
		"one of two replicas":                {"role", "replica", false, true, podroles.Role{}},
		"a label of the template":            {"runs", "db", false, true, podroles.Role{}},
		"a revision":                         {appsv1.ControllerRevisionHashLabelKey, "a", false, true, podroles.Role{}},
		"a zone":                             {corev1.LabelTopologyZone, "a", false, true, podroles.Role{}},
		"a region":                           {corev1.LabelTopologyRegion, "north", false, true, podroles.Role{}},
		"an operator's deposed primary":      {"instanceRole", "primary", true, true, podroles.Role{Label: "instanceRole=primary", TakenBy: "db-1"}},
		"a label of all pods of an operator": {"podRole", "instance", true, true, podroles.Role{}},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			if test.ofOperator {
				s.App.Spec.WorkloadRef, s.Pod.OwnerReferences = &v1alpha1.WorkloadReference{Kind: "Cluster", Name: "pg"}, ownedBy("Cluster", "pg")
			}
			s.Pod.Labels[test.key], s.Pod.Labels[v1alpha1.LabelHold] = test.value, "incident"
			if other := addPod(s, "db-1", s.Pod.OwnerReferences, "other"); test.another {
				other.Labels[test.key] = test.value
			}
			s.Services = []*corev1.Service{{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}, Spec: corev1.ServiceSpec{Selector: map[string]string{"runs": "db", test.key: test.value}}}}
			saw := s.Reconcile(t)
			if got, err := podroles.Of(t.Context(), saw, s.Pod); got != test.want || err != nil {
				t.Errorf("the role is %+v (%v), want %+v", got, err, test.want)
			}
			if kept := podLabels(saw)[v1alpha1.LabelTraffic] != ""; kept != (test.want.Label == "") {
				t.Errorf("its endpoint is kept without a manager: %t", kept)
			}
			if got := saw.App.Status.Members[0].Traffic; (got == v1alpha1.TrafficDeposed) != (test.want.TakenBy != "") {
				t.Errorf("its traffic is %s", got)
			}
		})
	}
}
