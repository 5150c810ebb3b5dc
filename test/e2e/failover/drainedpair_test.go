// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// drainedPair: a web server and its worker share a claim, and both are guarded. The worker requires the web server's host, comes
// first by its name, and may not run on one of the two hosts that a drain leaves.
func drainedPair(t *testing.T) {
	s := startScenario(t, freeHost, webServer)
	if !s.canGatePods() {
		t.Fatal("pods wait only from Kubernetes 1.36 on: select other variants with -cases")
	}
	web := s.apps[1]
	worker := s.dependentWorker(web)
	guard := &v1alpha1.GuardedStatefulApp{ObjectMeta: worker.ObjectMeta, Spec: v1alpha1.GuardedStatefulAppSpec{Mode: v1alpha1.ModeEnforce,
		WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "Deployment", Name: worker.Name}}}
	for _, o := range []client.Object{worker, guard} {
		s.Must(s.Client.Create(s.ctx, o))
		defer s.remove(o)
	}
	label := worker.Spec.Template.Labels["app"]
	works := func(p *corev1.Pod) bool { return p.Labels["app"] == label && cluster.PodReady(p) }
	_, err := s.AwaitAnyPod(s.waitContext(), "the worker to write", works)
	s.Must(err)
	s.Stage.Run("wait", "-n", cluster.Namespace, "gsa/"+guard.Name, "--for=condition=Protected", "--timeout=2m")

	s.markFault()
	defer s.Stage.Run("uncordon", s.host.Name())
	s.Stage.Run("drain", s.host.Name(), "--pod-selector=app in ("+web.Name+","+label+")", "--timeout=2m")
	s.awaitServedElsewhere(web)
	working, err := s.AwaitAnyPod(s.waitContext(), "the worker to write again", works)
	s.Must(err)
	s.markTime("recovered")
	if condition := letIn(working); condition.Status != corev1.ConditionTrue || working.Spec.NodeSelector[corev1.LabelHostname] == "" {
		s.Errorf("the gate has not tied %s to a node: %+v, nodeSelector %v", working.Name, condition, working.Spec.NodeSelector)
	}

	s.remove(worker)
	s.Must(s.AwaitGone(s.waitContext(), working))
	s.checkLedgers()
}

func (s *scenario) dependentWorker(web testApp) *appsv1.Deployment {
	worker := s.workerDeployment(web)
	worker.Name = "celery"
	worker.Spec.Strategy.Type = appsv1.RecreateDeploymentStrategyType
	beside := corev1.PodAffinityTerm{TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": web.Name}}}
	notThere := corev1.NodeSelectorRequirement{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpNotIn, Values: []string{s.otherHost()}}
	worker.Spec.Template.Spec.Affinity = &corev1.Affinity{
		PodAffinity: &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{beside}},
		NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
			NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{notThere}}}}},
	}
	return worker
}
