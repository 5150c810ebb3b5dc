// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// everything is what [outcome.keys] returns for an app that guards.
const everything = "finalizer list pod volume attachment driver budget"

// newAttachedApp returns an app with a managed budget, whose pod runs on node-1 with its volume attached.
func newAttachedApp(t *testing.T, mode v1alpha1.Mode) *outcome {
	t.Helper()
	s := newTestCluster()
	s.startPod()
	s.budgets, s.app.Spec.Mode, s.app.Spec.Objectives = nil, mode, &v1alpha1.Objectives{DisruptionBudget: v1alpha1.DisruptionBudgetManaged}
	c := s.reconcile(t)
	must(t, c.Create(t.Context(), &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "va-1"},
		Spec: storagev1.VolumeAttachmentSpec{NodeName: "node-1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &s.volume.Name}}}))
	c.reconcile()
	return c
}

// keys names the objects that have something of Holdfast.
func (s *outcome) keys() string {
	s.t.Helper()
	var found []string
	for _, c := range []struct {
		what, namespace, name string
		o                     client.Object
	}{{"finalizer", "shop", "app", &v1alpha1.GuardedStatefulApp{}}, {"list", "", "shop", &corev1.Namespace{}}, {"pod", "shop", "db-0", &corev1.Pod{}},
		{"volume", "", "pv-1", &corev1.PersistentVolume{}}, {"attachment", "", "va-1", &storagev1.VolumeAttachment{}},
		{"driver", "", "csi.example.com", &storagev1.CSIDriver{}}, {"budget", "shop", "holdfast-app", &policyv1.PodDisruptionBudget{}}} {
		err := s.Get(s.t.Context(), types.NamespacedName{Namespace: c.namespace, Name: c.name}, c.o)
		must(s.t, client.IgnoreNotFound(err))
		if strings.Contains(fmt.Sprint(c.o.GetName(), c.o.GetLabels(), c.o.GetAnnotations(), c.o.GetFinalizers()), "holdfast") {
			found = append(found, c.what)
		}
	}
	return strings.Join(found, " ")
}

func (s *outcome) expectKeys(want string) {
	s.t.Helper()
	if got := s.keys(); got != want || s.err != nil {
		s.t.Fatalf("Holdfast has left %q (%v), want %q", got, s.err, want)
	}
}

func (s *outcome) changeSpec(change func(*v1alpha1.GuardedStatefulAppSpec)) {
	s.t.Helper()
	change(&s.app.Spec)
	must(s.t, s.Update(s.t.Context(), &s.app))
	s.reconcile()
}

func (s *outcome) setMode(mode v1alpha1.Mode) {
	s.t.Helper()
	s.changeSpec(func(spec *v1alpha1.GuardedStatefulAppSpec) { spec.Mode = mode })
}

// reconcileName reconciles an app that need not exist.
func (s *outcome) reconcileName(app string) {
	_, s.err = s.reconciler.Reconcile(s.t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Namespace: "shop", Name: app}})
}

func (s *outcome) patch(o client.Object, namespace, name, patch string) {
	s.t.Helper()
	o.SetNamespace(namespace)
	o.SetName(name)
	must(s.t, s.Patch(s.t.Context(), o, client.RawPatch(types.MergePatchType, []byte(patch))))
}

// setHold sets the label of db-0 to a value in JSON.
func (s *outcome) setHold(value string) {
	s.t.Helper()
	s.patch(&corev1.Pod{}, "shop", "db-0", `{"metadata":{"labels":{"`+v1alpha1.LabelHold+`":`+value+`}}}`)
}

func (s *outcome) annotateNamespace(key, value string) {
	s.t.Helper()
	s.patch(&corev1.Namespace{}, "", "shop", `{"metadata":{"annotations":{"`+key+`":"`+value+`"}}}`)
}

func (s *outcome) expectClaims(want string) {
	s.t.Helper()
	var ns corev1.Namespace
	must(s.t, s.Get(s.t.Context(), types.NamespacedName{Name: "shop"}, &ns))
	if got := ns.Annotations[v1alpha1.AnnotationClaims]; got != want || s.err != nil {
		s.t.Fatalf("claims %q (%v), want %q", got, s.err, want)
	}
}

// cacheApp lets the cache show this version of the app, or none.
func (s *outcome) cacheApp(stale *v1alpha1.GuardedStatefulApp) {
	s.reconciler.Client = interceptor.NewClient(s.WithWatch, interceptor.Funcs{Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
		g, isApp := o.(*v1alpha1.GuardedStatefulApp)
		switch {
		case isApp && stale != nil:
			stale.DeepCopyInto(g)
			return nil
		case isApp:
			key.Name = "none"
		}
		return c.Get(ctx, key, o, opts...)
	}})
}

func TestObserveOnlyProbes(t *testing.T) {
	c := newAttachedApp(t, v1alpha1.ModeObserve)
	c.expectKeys("")
	if _, probed := c.reconciler.Prober.Health("db-0"); !probed {
		t.Error("the pod is not probed")
	}
	c.setMode(v1alpha1.ModeEnforce)
	c.expectKeys(everything)
	c.setMode(v1alpha1.ModeObserve)
	c.expectKeys("")
	if _, probed := c.reconciler.Prober.Health("db-0"); !probed {
		t.Error("the pod is no longer probed")
	}
}

func TestObserveWaitsForIncidentAndHold(t *testing.T) {
	c := newAttachedApp(t, v1alpha1.ModeEnforce)
	incident := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-1-ab-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-1"}}
	must(t, c.Create(t.Context(), incident))
	c.setMode(v1alpha1.ModeObserve)
	guarded := strings.TrimSuffix(everything, " budget")
	c.expectKeys(guarded)
	c.setHold(`"node-1-ab-1"`)
	must(t, c.Delete(t.Context(), incident))
	c.reconcile()
	c.expectKeys(guarded)
	c.setHold("null")
	c.reconcile()
	c.expectKeys("")
}

func TestStaleObserveTakesNothingBack(t *testing.T) {
	c := newAttachedApp(t, v1alpha1.ModeEnforce)
	stale := c.app.DeepCopy()
	stale.Spec.Mode = v1alpha1.ModeObserve
	c.setMode(v1alpha1.ModeShadow)
	c.cacheApp(stale)
	c.reconcile()
	c.expectKeys(strings.TrimSuffix(everything, " budget"))
}

func TestKeysGoBeforeFinalizer(t *testing.T) {
	c := newAttachedApp(t, v1alpha1.ModeEnforce)
	var last string
	c.reconciler.Client = interceptor.NewClient(c.WithWatch, interceptor.Funcs{Patch: func(ctx context.Context, to client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
		last = c.keys()
		return to.Patch(ctx, o, p, opts...)
	}})
	must(t, c.Delete(t.Context(), &c.app))
	c.reconcileName("app")
	c.expectKeys("budget") // Kubernetes deletes it with its owner
	if last != "finalizer budget" {
		t.Errorf("before the last patch there was %q", last)
	}
}

func TestObserveTakesNoWorkload(t *testing.T) {
	const observe, enforce = v1alpha1.ModeObserve, v1alpha1.ModeEnforce
	for name, c := range map[string]struct {
		ours, theirs v1alpha1.Mode
		created      int64 // of the other app; ours has 2
		taken        bool
	}{
		"an older app in Observe gives way":       {enforce, observe, 1, false},
		"a younger app in Enforce comes first":    {observe, enforce, 3, true},
		"of two in Observe, the older has it":     {observe, observe, 1, true},
		"of two in Observe, the younger does not": {observe, observe, 3, false},
	} {
		s, other := newTestCluster(), newApp("other", c.created, "StatefulSet")
		s.app.Spec.Mode, other.Spec.Mode, s.others = c.ours, c.theirs, []*v1alpha1.GuardedStatefulApp{other}
		conditions := s.reconcile(t).app.Status.Conditions
		if taken := slices.ContainsFunc(conditions, func(is metav1.Condition) bool { return is.Reason == v1alpha1.ReasonWorkloadTaken }); taken != c.taken {
			t.Errorf("%s: taken is %v", name, taken)
		}
	}
}

func TestEntriesOfGoneAppAreRemoved(t *testing.T) {
	const canary = "holdfast-canary=holdfast-canary-claim"
	c := newAttachedApp(t, v1alpha1.ModeEnforce)
	c.annotateNamespace(v1alpha1.AnnotationClaims, "app=data@db-0,"+canary)
	c.cacheApp(nil)
	c.reconcileName("app")
	c.reconcileName("holdfast-canary")
	c.expectClaims("app=data@db-0," + canary) // only the cache lacks the app

	c.setHold(`"node-1-ab-1"`)
	c.patch(&v1alpha1.GuardedStatefulApp{}, "shop", "app", `{"metadata":{"finalizers":null}}`)
	must(t, c.Delete(t.Context(), &c.app))
	c.reconcileName("app")
	c.expectClaims("app=data@db-0," + canary)
	c.setHold("null")
	c.reconcileName("app")
	c.expectClaims(canary)
}

// TestAdmissionClosesClaim: package podgate lifts no gate before the claim is listed without an expected pod.
func TestAdmissionClosesClaim(t *testing.T) {
	for name, change := range map[string]func(*outcome){
		"an accepted app": func(*outcome) {},
		"a refused app": func(c *outcome) {
			c.patch(&appsv1.StatefulSet{}, "shop", "db", `{"spec":{"template":{"spec":{"terminationGracePeriodSeconds":0}}}}`)
		},
		"an app without its workload": func(c *outcome) { must(c.t, c.Delete(c.t.Context(), newTestCluster().workload)) },
		"a deleted app with a held pod": func(c *outcome) {
			c.setHold(`"node-1-ab-1"`)
			must(c.t, c.Delete(c.t.Context(), &c.app))
		},
		"an app whose claim does not exist": func(c *outcome) {
			s := newTestCluster()
			must(c.t, errors.Join(c.Delete(c.t.Context(), s.claim), c.Delete(c.t.Context(), s.pod)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newAttachedApp(t, v1alpha1.ModeEnforce)
			change(c)
			c.annotateNamespace(v1alpha1.AnnotationAdmitted, "data=uid-backup")
			c.reconcile()
			c.expectClaims("app=data,app=data@db-0")
			c.annotateNamespace(v1alpha1.AnnotationAdmitted, "")
			c.reconcile()
			c.expectClaims("app=data@db-0")
		})
	}
}

// TestClaimStaysClosedAcrossAdmission: the pod loses its gate, and the Namespace its admission, after the app's pods were
// read.
func TestClaimStaysClosedAcrossAdmission(t *testing.T) {
	s := newTestCluster()
	backup := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "backup", UID: "backup"}, Spec: podSpec()}
	backup.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
	s.morePods = append(s.morePods, backup)
	c := s.reconcile(t)
	c.annotateNamespace(v1alpha1.AnnotationAdmitted, "data=backup")
	c.reconcile()
	c.reconciler.Client = interceptor.NewClient(c.WithWatch, interceptor.Funcs{List: func(ctx context.Context, from client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
		if _, late := list.(*policyv1.PodDisruptionBudgetList); late {
			c.patch(&corev1.Pod{}, "shop", "backup", `{"spec":{"schedulingGates":null}}`)
			c.annotateNamespace(v1alpha1.AnnotationAdmitted, "")
		}
		return from.List(ctx, list, opts...)
	}})
	c.reconcile()
	c.expectClaims("app=data,app=data@db-0")
}
