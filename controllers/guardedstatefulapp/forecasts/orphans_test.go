// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func controlledBy(o client.Object) []metav1.OwnerReference {
	return []metav1.OwnerReference{*metav1.NewControllerRef(o, o.GetObjectKind().GroupVersionKind())}
}

func ofKubeVirt(kind string, spec map[string]any) *unstructured.Unstructured {
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "kubevirt.io/v1", "kind": kind, "spec": spec}}
	o.SetNamespace("shop")
	o.SetName("db")
	o.SetUID(types.UID(kind))
	return o
}

// inInstanceOf makes the pod that of a VirtualMachineInstance, whose owner may be nil.
func inInstanceOf(owner *unstructured.Unstructured) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		instance := ofKubeVirt("VirtualMachineInstance", map[string]any{})
		if owner != nil {
			instance.SetOwnerReferences(controlledBy(owner))
			s.More = append(s.More, owner)
		}
		s.More = append(s.More, instance)
		s.Pod.OwnerReferences = controlledBy(instance)
	}
}

func inMachine(runStrategy string) func(*apptest.Cluster) {
	return inInstanceOf(ofKubeVirt("VirtualMachine", map[string]any{"runStrategy": runStrategy}))
}

func inJob(backoffLimit, failed int32, changes ...func(*batchv1.Job, *corev1.Pod)) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		job := &batchv1.Job{
			TypeMeta:   metav1.TypeMeta{APIVersion: "batch/v1", Kind: "Job"},
			ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "job"},
			Spec:       batchv1.JobSpec{BackoffLimit: &backoffLimit},
			Status:     batchv1.JobStatus{Failed: failed},
		}
		s.Pod.OwnerReferences = controlledBy(job)
		s.Pod.Finalizers = []string{batchv1.JobTrackingFinalizer}
		for _, change := range changes {
			change(job, s.Pod)
		}
		s.More = append(s.More, job)
	}
}

// selectedPod returns a cluster whose app selects a pod that could move.
func selectedPod() *apptest.Cluster {
	s := apptest.NewCluster()
	s.AimFor(3600)
	s.Workload = nil
	s.App.Spec.WorkloadRef = nil
	s.App.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: s.Pod.Labels}
	return s
}

// expectOrphan checks that forecast and finding both say why the pod is not created again, or that it moves if why is empty.
func expectOrphan(t *testing.T, saw *apptest.Outcome, why string) {
	t.Helper()
	apptest.Must(t, saw.Err)
	f := saw.App.Status.IfHostDies
	found := slices.ContainsFunc(saw.App.Status.Findings, func(f v1alpha1.Finding) bool {
		return f.Reason == v1alpha1.ReasonSuccessorRefused && strings.Contains(f.Message, why)
	})
	if found != (why != "") {
		t.Errorf("the findings are %+v, want one that says %q", saw.App.Status.Findings, why)
	}
	if why == "" {
		if f.Outcome != v1alpha1.OutcomeMoves {
			t.Errorf("the forecast is %+v, want Moves", *f)
		}
		return
	}
	stays := f.Outcome == v1alpha1.OutcomeStaysHeld && f.Reason == v1alpha1.ReasonNoSuccessor
	if !stays || !strings.Contains(f.Message, why) {
		t.Errorf("the forecast is %+v, want NoSuccessor with %q", *f, why)
	}
}

func TestPodThatNobodyCreatesAgain(t *testing.T) {
	const noRetry = "its Job has no retry left"
	counted := func(_ *batchv1.Job, p *corev1.Pod) { p.Finalizers = nil }
	createdAnew := func(job *batchv1.Job, _ *corev1.Pod) { job.UID = "another" }
	ignoresDisruptions := func(job *batchv1.Job, _ *corev1.Pod) {
		disrupted := []batchv1.PodFailurePolicyOnPodConditionsPattern{{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue}}
		rule := batchv1.PodFailurePolicyRule{Action: batchv1.PodFailurePolicyActionIgnore, OnPodConditions: disrupted}
		job.Spec.PodFailurePolicy = &batchv1.PodFailurePolicy{Rules: []batchv1.PodFailurePolicyRule{rule}}
	}
	for name, test := range map[string]struct {
		change func(*apptest.Cluster)
		why    string
	}{
		"a bare pod":                     {func(s *apptest.Cluster) { s.Pod.OwnerReferences = nil }, "it has no owner"},
		"an owner that is no controller": {func(s *apptest.Cluster) { s.Pod.OwnerReferences[0].Controller = nil }, ""},

		"a machine that is started by hand": {inMachine("Manual"), "runStrategy Manual"},
		"a machine that runs once":          {inMachine("Once"), "runStrategy Once"},
		"a machine that always runs":        {inMachine("Always"), ""},
		"a machine that runs after failure": {inMachine("RerunOnFailure"), ""},
		"a machine with spec.running":       {inInstanceOf(ofKubeVirt("VirtualMachine", map[string]any{"running": true})), ""},
		"an instance without a machine":     {inInstanceOf(nil), "has no VirtualMachine"},
		"an instance of a replica set":      {inInstanceOf(ofKubeVirt("VirtualMachineInstanceReplicaSet", map[string]any{})), ""},

		"a Job without retries":              {inJob(0, 0), noRetry},
		"a Job that has used its retries":    {inJob(2, 2), noRetry},
		"a Job with one retry left":          {inJob(2, 1), ""},
		"a Job that has counted this pod":    {inJob(2, 2, counted), ""},
		"a Job that ignores disruptions":     {inJob(0, 0, ignoresDisruptions), ""},
		"another Job has taken the old name": {inJob(0, 0, createdAnew), ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := selectedPod()
			test.change(s)
			expectOrphan(t, s.Reconcile(t), test.why)
		})
	}
}

func TestUnreadOwnerIsExpectedToCreatePodAgain(t *testing.T) {
	for _, kind := range []string{"VirtualMachineInstance", "VirtualMachine"} {
		for _, failure := range []error{errors.New("no answer"), apierrors.NewForbidden(schema.GroupResource{}, "db", errors.New("no right"))} {
			s := selectedPod()
			inMachine("Manual")(s)
			saw := s.Reconcile(t)
			refusing := interceptor.NewClient(saw.WithWatch, interceptor.Funcs{
				Get: func(ctx context.Context, api client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
					if o.GetObjectKind().GroupVersionKind().Kind == kind {
						return failure
					}
					return api.Get(ctx, key, o, opts...)
				}})
			before := saw.Reconciler
			saw.Reconciler = &guardedstatefulapp.Reconciler{Client: before.Client, Live: refusing, Clock: before.Clock, Prober: before.Prober, Self: before.Self}
			saw.Reconcile()
			expectOrphan(t, saw, "")
		}
	}
}
