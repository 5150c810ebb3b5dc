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
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// everything is what [outcome.keys] returns for an app that guards.
const everything = "finalizer list pod volume attachment driver budget"

// newAttachedApp returns an app with a managed budget, whose pod runs on node-1 with its volume attached.
func newAttachedApp(t *testing.T, mode v1alpha1.Mode) *apptest.Outcome {
	t.Helper()
	s := apptest.NewCluster()
	s.StartPod()
	s.Budgets, s.App.Spec.Mode, s.App.Spec.Objectives = nil, mode, &v1alpha1.Objectives{DisruptionBudget: v1alpha1.DisruptionBudgetManaged}
	c := s.Reconcile(t)
	apptest.Must(t, c.Create(t.Context(), &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "va-1"},
		Spec: storagev1.VolumeAttachmentSpec{NodeName: "node-1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &s.Volume.Name}}}))
	c.Reconcile()
	return c
}

// keys names the objects that have something of Holdfast.
func keys(s *apptest.Outcome) string {
	s.T.Helper()
	var found []string
	for _, c := range []struct {
		what, namespace, name string
		o                     client.Object
	}{{"finalizer", "shop", "app", &v1alpha1.GuardedStatefulApp{}}, {"list", "", "shop", &corev1.Namespace{}}, {"pod", "shop", "db-0", &corev1.Pod{}},
		{"volume", "", "pv-1", &corev1.PersistentVolume{}}, {"attachment", "", "va-1", &storagev1.VolumeAttachment{}},
		{"driver", "", "csi.example.com", &storagev1.CSIDriver{}}, {"budget", "shop", "holdfast-app", &policyv1.PodDisruptionBudget{}}} {
		err := s.Get(s.T.Context(), types.NamespacedName{Namespace: c.namespace, Name: c.name}, c.o)
		apptest.Must(s.T, client.IgnoreNotFound(err))
		if strings.Contains(fmt.Sprint(c.o.GetName(), c.o.GetLabels(), c.o.GetAnnotations(), c.o.GetFinalizers()), "holdfast") {
			found = append(found, c.what)
		}
	}
	return strings.Join(found, " ")
}

func expectKeys(s *apptest.Outcome, want string) {
	s.T.Helper()
	if got := keys(s); got != want || s.Err != nil {
		s.T.Fatalf("Holdfast has left %q (%v), want %q", got, s.Err, want)
	}
}

func changeSpec(s *apptest.Outcome, change func(*v1alpha1.GuardedStatefulAppSpec)) {
	s.T.Helper()
	change(&s.App.Spec)
	apptest.Must(s.T, s.Update(s.T.Context(), &s.App))
	s.Reconcile()
}

func setMode(s *apptest.Outcome, mode v1alpha1.Mode) {
	s.T.Helper()
	changeSpec(s, func(spec *v1alpha1.GuardedStatefulAppSpec) { spec.Mode = mode })
}

// reconcileName reconciles an app that need not exist.
func reconcileName(s *apptest.Outcome, app string) {
	_, s.Err = s.Reconciler.Reconcile(s.T.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Namespace: "shop", Name: app}})
}

func patch(s *apptest.Outcome, o client.Object, namespace, name, patch string) {
	s.T.Helper()
	o.SetNamespace(namespace)
	o.SetName(name)
	apptest.Must(s.T, s.Patch(s.T.Context(), o, client.RawPatch(types.MergePatchType, []byte(patch))))
}

// setHold sets the label of db-0 to a value in JSON.
func setHold(s *apptest.Outcome, value string) {
	s.T.Helper()
	patch(s, &corev1.Pod{}, "shop", "db-0", `{"metadata":{"labels":{"`+v1alpha1.LabelHold+`":`+value+`}}}`)
}

func annotateNamespace(s *apptest.Outcome, key, value string) {
	s.T.Helper()
	patch(s, &corev1.Namespace{}, "", "shop", `{"metadata":{"annotations":{"`+key+`":"`+value+`"}}}`)
}

func expectClaims(s *apptest.Outcome, want string) {
	s.T.Helper()
	var ns corev1.Namespace
	apptest.Must(s.T, s.Get(s.T.Context(), types.NamespacedName{Name: "shop"}, &ns))
	if got := ns.Annotations[v1alpha1.AnnotationClaims]; got != want || s.Err != nil {
		s.T.Fatalf("claims %q (%v), want %q", got, s.Err, want)
	}
}

// cacheApp lets the cache show this version of the app, or none.
func cacheApp(s *apptest.Outcome, stale *v1alpha1.GuardedStatefulApp) {
	s.Reconciler.Client = interceptor.NewClient(s.WithWatch, interceptor.Funcs{Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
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
	expectKeys(c, "")
	if _, probed := c.Reconciler.Prober.Health("db-0"); !probed {
		t.Error("the pod is not probed")
	}
	setMode(c, v1alpha1.ModeEnforce)
	expectKeys(c, everything)
	setMode(c, v1alpha1.ModeObserve)
	expectKeys(c, "")
	if _, probed := c.Reconciler.Prober.Health("db-0"); !probed {
		t.Error("the pod is no longer probed")
	}
}

func TestObserveWaitsForIncidentAndHold(t *testing.T) {
	c := newAttachedApp(t, v1alpha1.ModeEnforce)
	incident := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-1-ab-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-1"}}
	apptest.Must(t, c.Create(t.Context(), incident))
	setMode(c, v1alpha1.ModeObserve)
	guarded := strings.TrimSuffix(everything, " budget")
	expectKeys(c, guarded)
	setHold(c, `"node-1-ab-1"`)
	apptest.Must(t, c.Delete(t.Context(), incident))
	c.Reconcile()
	expectKeys(c, guarded)
	setHold(c, "null")
	c.Reconcile()
	expectKeys(c, "")
}

func TestHeldVolumeIsShownAndOutlastsObserve(t *testing.T) {
	c := newAttachedApp(t, v1alpha1.ModeEnforce)
	bound := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"claimRef":{"namespace":"shop","name":"data"}}}`))
	apptest.Must(t, c.Patch(t.Context(), &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv-1"}}, bound))
	var a storagev1.VolumeAttachment
	apptest.Must(t, c.Get(t.Context(), client.ObjectKey{Name: "va-1"}, &a))
	a.Labels[v1alpha1.LabelHold] = "armed"
	a.Spec.NodeName = "node-2"
	apptest.Must(t, c.Update(t.Context(), &a))
	c.Reconcile()
	c.ExpectCondition(v1alpha1.ConditionHeld, metav1.ConditionTrue, v1alpha1.ReasonStillMounted, "claim shop/data", "node node-2")

	incident := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-2-ab-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-2"},
		Status: v1alpha1.HostIncidentStatus{Verdict: "Silent", HeldVolumes: c.App.Status.HeldVolumes}}
	apptest.Must(t, c.Create(t.Context(), incident))
	c.Reconcile()
	c.ExpectCondition(v1alpha1.ConditionHeld, metav1.ConditionTrue, "Silent", "claim shop/data", incident.Name)
	setMode(c, v1alpha1.ModeObserve)
	expectKeys(c, strings.TrimSuffix(everything, " budget"))
}

func TestStaleObserveTakesNothingBack(t *testing.T) {
	c := newAttachedApp(t, v1alpha1.ModeEnforce)
	stale := c.App.DeepCopy()
	stale.Spec.Mode = v1alpha1.ModeObserve
	setMode(c, v1alpha1.ModeShadow)
	cacheApp(c, stale)
	c.Reconcile()
	expectKeys(c, strings.TrimSuffix(everything, " budget"))
}

func TestKeysGoBeforeFinalizer(t *testing.T) {
	c := newAttachedApp(t, v1alpha1.ModeEnforce)
	var last string
	c.Reconciler.Client = interceptor.NewClient(c.WithWatch, interceptor.Funcs{Patch: func(ctx context.Context, to client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
		last = keys(c)
		return to.Patch(ctx, o, p, opts...)
	}})
	apptest.Must(t, c.Delete(t.Context(), &c.App))
	reconcileName(c, "app")
	expectKeys(c, "budget") // Kubernetes deletes it with its owner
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
		s, other := apptest.NewCluster(), apptest.NewApp("other", c.created, "StatefulSet")
		s.App.Spec.Mode, other.Spec.Mode, s.Others = c.ours, c.theirs, []*v1alpha1.GuardedStatefulApp{other}
		conditions := s.Reconcile(t).App.Status.Conditions
		if taken := slices.ContainsFunc(conditions, func(is metav1.Condition) bool { return is.Reason == v1alpha1.ReasonWorkloadTaken }); taken != c.taken {
			t.Errorf("%s: taken is %v", name, taken)
		}
	}
}

func TestEntriesOfGoneAppAreRemoved(t *testing.T) {
	const canary = "holdfast-canary=holdfast-canary-claim"
	c := newAttachedApp(t, v1alpha1.ModeEnforce)
	annotateNamespace(c, v1alpha1.AnnotationClaims, "app=data@db-0,"+canary)
	cacheApp(c, nil)
	reconcileName(c, "app")
	reconcileName(c, "holdfast-canary")
	expectClaims(c, "app=data@db-0,"+canary) // only the cache lacks the app

	setHold(c, `"node-1-ab-1"`)
	patch(c, &v1alpha1.GuardedStatefulApp{}, "shop", "app", `{"metadata":{"finalizers":null}}`)
	apptest.Must(t, c.Delete(t.Context(), &c.App))
	reconcileName(c, "app")
	expectClaims(c, "app=data@db-0,"+canary)
	setHold(c, "null")
	reconcileName(c, "app")
	expectClaims(c, canary)
}

// TestAdmissionClosesClaim: package podgate lifts no gate before the claim is listed without an expected pod.
func TestAdmissionClosesClaim(t *testing.T) {
	for name, change := range map[string]func(*apptest.Outcome){
		"an accepted app": func(*apptest.Outcome) {},
		"a refused app": func(c *apptest.Outcome) {
			patch(c, &appsv1.StatefulSet{}, "shop", "db", `{"spec":{"template":{"spec":{"terminationGracePeriodSeconds":0}}}}`)
		},
		"an app without its workload": func(c *apptest.Outcome) { apptest.Must(c.T, c.Delete(c.T.Context(), apptest.NewCluster().Workload)) },
		"a deleted app with a held pod": func(c *apptest.Outcome) {
			setHold(c, `"node-1-ab-1"`)
			apptest.Must(c.T, c.Delete(c.T.Context(), &c.App))
		},
		"an app whose claim does not exist": func(c *apptest.Outcome) {
			s := apptest.NewCluster()
			apptest.Must(c.T, errors.Join(c.Delete(c.T.Context(), s.Claim), c.Delete(c.T.Context(), s.Pod)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newAttachedApp(t, v1alpha1.ModeEnforce)
			change(c)
			annotateNamespace(c, v1alpha1.AnnotationAdmitted, "data=uid-backup")
			c.Reconcile()
			expectClaims(c, "app=data,app=data@db-0")
			annotateNamespace(c, v1alpha1.AnnotationAdmitted, "")
			c.Reconcile()
			expectClaims(c, "app=data@db-0")
		})
	}
}

// TestClaimStaysClosedAcrossAdmission: the pod loses its gate, and the Namespace its admission, after the app's pods were
// read.
func TestClaimStaysClosedAcrossAdmission(t *testing.T) {
	s := apptest.NewCluster()
	backup := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "backup", UID: "backup"}, Spec: apptest.PodSpec()}
	backup.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
	s.MorePods = append(s.MorePods, backup)
	c := s.Reconcile(t)
	annotateNamespace(c, v1alpha1.AnnotationAdmitted, "data=backup")
	c.Reconcile()
	c.Reconciler.Client = interceptor.NewClient(c.WithWatch, interceptor.Funcs{List: func(ctx context.Context, from client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
		if _, late := list.(*policyv1.PodDisruptionBudgetList); late {
			patch(c, &corev1.Pod{}, "shop", "backup", `{"spec":{"schedulingGates":null}}`)
			annotateNamespace(c, v1alpha1.AnnotationAdmitted, "")
		}
		return from.List(ctx, list, opts...)
	}})
	c.Reconcile()
	expectClaims(c, "app=data,app=data@db-0")
}
