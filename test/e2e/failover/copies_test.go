// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

var webServer = cluster.AppSpec{Name: "web", Kind: "Deployment", Class: "enforcing", Interval: "50ms"}

// copiesWait: a web server gets a debugging copy and a second replica. Both wait, while a backup and a worker start.
// After a failover one replica has the volume, although the debugging copy has waited longest.
func copiesWait(t *testing.T) {
	s := startScenario(t, freeHost, webServer)
	if !s.canGatePods() {
		t.Fatal("copies wait only from Kubernetes 1.36 on: select other variants with -cases")
	}
	web := s.apps[1]
	debugging := s.createDebuggingCopy(web)
	s.Stage.Run("scale", "-n", cluster.Namespace, web.Workload(), "--replicas=2")
	s.Cleanup(func() { s.Stage.Run("scale", "-n", cluster.Namespace, web.Workload(), "--replicas=1") })
	s.checkCopiesWait(web, debugging, s.awaitOtherReplica(web, web.pod))
	s.checkOtherProgramsRun(web)
	s.checkPodsUnchanged("the copies and the other programs")

	s.markFault()
	s.Must(s.host.PowerOff(s.ctx))
	s.awaitServedElsewhere(web)
	s.markTime("recovered")
	successor, err := web.AwaitPod(s.waitContext(), "the successor", cluster.PodReady)
	s.Must(err)
	s.checkCopiesWait(web, debugging, s.awaitOtherReplica(web, successor))
	s.awaitIncident("Resolved, although a replica waits", stepIs(v1alpha1.StepResolved))
	s.checkLedgers()
}

// createDebuggingCopy runs kubectl debug. The debugger is a ledger without a volume, because the hosts have no other image.
func (s *scenario) createDebuggingCopy(p testApp) *corev1.Pod {
	s.Helper()
	key := client.ObjectKey{Namespace: cluster.Namespace, Name: "debug-" + p.Name}
	s.Stage.Run("debug", "-n", key.Namespace, p.pod.Name, "--copy-to="+key.Name, "--image="+p.pod.Spec.Containers[0].Image,
		"--", "/ledger", "--listen=127.0.0.1:0", "--grpc=127.0.0.1:0")
	pod := &corev1.Pod{}
	s.Must(s.Client.Get(s.ctx, key, pod))
	s.Cleanup(func() { s.remove(pod) })
	return pod
}

func (s *scenario) awaitOtherReplica(p testApp, running *corev1.Pod) *corev1.Pod {
	s.Helper()
	other, err := p.AwaitPod(s.waitContext(), "a second replica", func(now *corev1.Pod) bool {
		return now.UID != running.UID && now.DeletionTimestamp == nil
	})
	s.Must(err)
	return other
}

// checkCopiesWait checks that the app has one writer, and that each copy says why it waits.
func (s *scenario) checkCopiesWait(p testApp, copies ...*corev1.Pod) {
	s.Helper()
	var decided []*corev1.Pod
	for _, pod := range copies {
		now, err := s.AwaitAnyPod(s.waitContext(), pod.Name+" to wait as a copy", func(now *corev1.Pod) bool {
			return now.UID == pod.UID && (letIn(now).Reason == v1alpha1.ReasonCopy || cluster.PodReady(now))
		})
		s.Must(err)
		decided = append(decided, now)
	}
	s.Must(p.AwaitServed(s.waitContext()))
	s.WantOneWriter(p.App)
	for _, pod := range decided {
		condition := letIn(pod)
		if !s.gated(pod) || condition.Status != corev1.ConditionFalse {
			s.Fatalf("%s does not wait: it has the node %q and the condition %+v", pod.Name, pod.Spec.NodeName, condition)
		}
		s.checkContains(pod.Name, condition.Message, v1alpha1.AnnotationAllowCopies)
	}
}

// letIn returns the pod's condition LetIn, or an empty one.
func letIn(p *corev1.Pod) corev1.PodCondition {
	i := slices.IndexFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == v1alpha1.ConditionLetIn })
	if i < 0 {
		return corev1.PodCondition{}
	}
	return p.Status.Conditions[i]
}

// checkOtherProgramsRun starts a backup and a worker, and removes them again. Both have the app's image, write to its
// claim, and ask for no node.
func (s *scenario) checkOtherProgramsRun(p testApp) {
	s.Helper()
	backup := s.backupJob(p)
	s.Must(s.Client.Create(s.ctx, backup))
	defer s.remove(backup)
	worker := s.workerDeployment(p)
	s.Must(s.Client.Create(s.ctx, worker))
	defer s.remove(worker)

	_, err := s.AwaitAnyPod(s.waitContext(), "the backup to complete", func(now *corev1.Pod) bool {
		return metav1.IsControlledBy(now, backup) && now.Status.Phase == corev1.PodSucceeded
	})
	s.Must(err)
	working, err := s.AwaitAnyPod(s.waitContext(), "the worker to write", func(now *corev1.Pod) bool {
		return now.Labels["app"] == worker.Name && cluster.PodReady(now)
	})
	s.Must(err)
	s.Must(p.AwaitServed(s.waitContext()))
	s.remove(worker)
	s.Must(s.AwaitGone(s.waitContext(), working))
}

func (s *scenario) backupJob(p testApp) *batchv1.Job {
	pod := s.otherPod(p, "backup")
	pod.Spec.Containers[0].Command = []string{"/ledger", "--backup=/data/backup"}
	pod.Spec.Containers[0].Args = p.Args()
	return &batchv1.Job{ObjectMeta: pod.ObjectMeta, Spec: batchv1.JobSpec{Template: corev1.PodTemplateSpec{Spec: pod.Spec}}}
}

// workerDeployment is ready while it appends to a file of its own.
func (s *scenario) workerDeployment(p testApp) *appsv1.Deployment {
	pod := s.otherPod(p, "worker")
	pod.Spec.RestartPolicy = corev1.RestartPolicyAlways
	pod.Spec.Containers[0].ReadinessProbe = &corev1.Probe{PeriodSeconds: 1,
		ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Path: "/readyz", Port: intstr.FromInt32(8080)}}}
	labels := map[string]string{"app": pod.Name}
	return &appsv1.Deployment{ObjectMeta: pod.ObjectMeta, Spec: appsv1.DeploymentSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: pod.Spec},
	}}
}

// remove deletes an object with its dependents, if it still exists.
func (s *scenario) remove(o client.Object) {
	s.Helper()
	s.Must(client.IgnoreNotFound(s.Client.Delete(s.Wait(), o, client.PropagationPolicy(metav1.DeletePropagationBackground))))
}
