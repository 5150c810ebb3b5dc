// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"errors"
	"slices"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// TestCase6WaitingPods: pods other than the workload's own try to use the guarded claim, in every way that Kubernetes
// offers. None of them writes on another host. On a healthy host this needs Kubernetes 1.36.
func TestCase6WaitingPods(t *testing.T) {
	runCase(t, 6,
		variant{"on a healthy host", false, func(t *testing.T) { waitingPods(t, false) }},
		variant{"on a held host", false, func(t *testing.T) { waitingPods(t, true) }},
		variant{"that cannot be scheduled", false, unscheduledPods},
		variant{"that need each other after a drain", false, drainedPair},
		variant{"that are copies", true, copiesWait},
	)
}

// unscheduledPods: while the database has no pod, two pods get its claim. One needs the database's host, and the other fits
// on none.
func unscheduledPods(t *testing.T) {
	s := startScenario(t, func(s scenario) string {
		p, err := s.CurrentPod(s.ctx)
		s.Must(err)
		return p.Spec.NodeName
	})
	db := s.apps[0]
	backup, misfit := s.otherPod(db, "backup"), s.otherPod(db, "misfit")
	backup.Spec.Affinity = &corev1.Affinity{PodAffinity: &corev1.PodAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{
			{TopologyKey: corev1.LabelHostname, LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": db.Name}}},
		}}}
	backup.Spec.Containers[0].VolumeMounts[0].ReadOnly = true // the ledger's check allows one writer
	misfit.Spec.NodeSelector = map[string]string{"example.com/disk": "none"}
	awaitPod := func(of *corev1.Pod, what string, reached func(*corev1.Pod) bool) {
		_, err := s.AwaitAnyPod(s.waitContext(), of.Name+" "+what, func(p *corev1.Pod) bool { return p.UID == of.UID && reached(p) })
		s.Must(err)
	}

	s.Must(db.SetReplicas(s.waitContext(), 0))
	s.Must(errors.Join(s.Client.Create(s.ctx, backup), s.Client.Create(s.ctx, misfit)))
	awaitPod(misfit, "to be unschedulable", placement.Unschedulable)
	s.markFault()
	_, err := s.Kubectl(s.ctx, "scale", "-n", cluster.Namespace, db.Workload(), "--replicas=1")
	s.Must(err)
	started, err := db.AwaitPod(s.waitContext(), "the database to start", cluster.PodReady)
	s.Must(err)
	s.markTime("recovered")
	awaitPod(backup, "to get the database's host", func(p *corev1.Pod) bool { return p.Spec.NodeName == started.Spec.NodeName })
	if !s.canGatePods() { // then it was in nobody's way
		s.Must(s.Client.Delete(s.ctx, misfit))
	}
	s.Must(errors.Join(s.Client.Delete(s.ctx, backup), s.AwaitGone(s.waitContext(), backup), s.AwaitGone(s.waitContext(), misfit)))
	s.checkLedgers()
}

func waitingPods(t *testing.T, held bool) {
	s := startScenario(t, freeHost, allKindsOfApps...)
	s.markFault()
	if held {
		s.Must(s.host.KillKubelet(s.ctx))
		hi := s.awaitIncident("KubeletDown", verdictIs("KubeletDown"))
		s.markTime("detected")
		for _, p := range s.guardedApps() {
			s.awaitHold(p, hi)
		}
	}
	s.checkWaitingPods()
	for _, p := range s.guardedApps() {
		s.checkOrphanedPod(p) // before the pod's owner changes: the garbage collector may not know a new owner yet, and would then not remove it
		s.checkRelabelledPod(p)
	}
	s.markTime("held")
	if held {
		s.Must(s.host.StartKubelet(s.ctx))
		s.awaitIncident("Closed", stepIs(v1alpha1.StepClosed))
		s.markTime("recovered")
	}
	s.checkSameContainers()
	s.checkOnlyWriter()
	s.checkLedgers()
}

// checkWaitingPods creates pods that use the guarded claims on another host.
func (s *scenario) checkWaitingPods() {
	s.Helper()
	for _, p := range s.guardedApps() {
		if s.canGatePods() {
			s.checkBackupJob(p)
			s.checkManualBinding(p)
		} else {
			s.checkRefused("another pod on the claim", s.Client.Create(s.ctx, s.otherPod(p, "refused")), "ClaimStillUsed", p.pod.Name)
		}
		s.checkManualNodeName(p)
	}
}

// canGatePods reports whether the API server can make new pods wait, which it does since Kubernetes 1.36.
func (s *scenario) canGatePods() bool {
	var config v1alpha1.GuardConfig
	s.Must(s.Client.Get(s.ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &config))
	return cluster.ConditionTrue(config.Status.Conditions, v1alpha1.ConditionMutatingPolicies)
}

// otherPod returns a pod that would write to the app's volume, into another file than the ledger's, on another host.
func (s *scenario) otherPod(p testApp, name string) *corev1.Pod {
	grace := int64(1)
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name + "-" + p.Name, Namespace: cluster.Namespace},
		Spec: corev1.PodSpec{
			RestartPolicy: corev1.RestartPolicyNever, TerminationGracePeriodSeconds: &grace,
			Containers: []corev1.Container{{Name: "ledger", Image: "holdfast.dev/lab/ledger:dev", ImagePullPolicy: corev1.PullNever,
				Args: []string{"--data=/data/" + name}, VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}}},
			Volumes: []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{
				PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: p.Claim()}}}},
		},
	}
}

// selectOtherHost restricts a pod to other hosts than the scenario's.
func (s *scenario) selectOtherHost(spec *corev1.PodSpec) {
	spec.NodeSelector = map[string]string{corev1.LabelHostname: s.otherHost()}
}

// checkBackupJob: a Job uses the claim on another host. Its pod stays gated and reports the reason.
func (s *scenario) checkBackupJob(p testApp) {
	s.Helper()
	pod := s.otherPod(p, "backup")
	s.selectOtherHost(&pod.Spec)
	job := &batchv1.Job{ObjectMeta: pod.ObjectMeta, Spec: batchv1.JobSpec{Template: corev1.PodTemplateSpec{Spec: pod.Spec}}}
	s.Must(s.Client.Create(s.ctx, job))
	waits, err := s.AwaitAnyPod(s.waitContext(), "the Job's pod to wait at the gate", func(w *corev1.Pod) bool {
		return slices.ContainsFunc(w.OwnerReferences, func(o metav1.OwnerReference) bool { return o.UID == job.UID }) && s.gated(w)
	})
	s.Must(err)
	s.Must(s.Client.Delete(s.ctx, job, client.PropagationPolicy(metav1.DeletePropagationBackground)))
	s.Must(s.AwaitGone(s.waitContext(), waits))
	s.checkPodsUnchanged("a backup Job")
}

// gated reports whether a pod has Holdfast's scheduling gate.
func (s *scenario) gated(p *corev1.Pod) bool {
	return slices.Contains(p.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: v1alpha1.GateNewcomer})
}

// checkManualBinding: a gated pod is bound to another host by hand, or its gate is removed by hand.
func (s *scenario) checkManualBinding(p testApp) {
	s.Helper()
	pod := s.otherPod(p, "bound")
	s.selectOtherHost(&pod.Spec)
	s.Must(s.Client.Create(s.ctx, pod))
	binding := &corev1.Binding{ObjectMeta: metav1.ObjectMeta{Name: pod.Name, Namespace: pod.Namespace}, Target: corev1.ObjectReference{Kind: "Node", Name: s.otherHost()}}
	s.checkRefused("a hand-made Binding", s.Client.SubResource("binding").Create(s.ctx, pod, binding))
	ungate := client.RawPatch(types.JSONPatchType, []byte(`[{"op":"remove","path":"/spec/schedulingGates"}]`))
	s.checkRefused("taking the gate off", s.Client.Patch(s.ctx, pod.DeepCopy(), ungate), "refused")
	s.Must(s.Client.Delete(s.ctx, pod))
	s.Must(s.AwaitGone(s.waitContext(), pod))
	s.checkPodsUnchanged("a hand-made Binding")
}

// checkManualNodeName: a pod is created with its nodeName set. It waits at the gate, or is refused if there is none.
func (s *scenario) checkManualNodeName(p testApp) {
	s.Helper()
	pod := s.otherPod(p, "named")
	pod.Spec.NodeName = s.otherHost()
	err := s.Client.Create(s.ctx, pod)
	if s.canGatePods() {
		s.Must(err)
		_, err = s.AwaitAnyPod(s.waitContext(), pod.Name+" to be kept at the gate", func(w *corev1.Pod) bool {
			return w.UID == pod.UID && s.gated(w) && letIn(w).Status == corev1.ConditionFalse
		})
		s.Must(errors.Join(err, s.Client.Delete(s.ctx, pod), s.AwaitGone(s.waitContext(), pod)))
	} else {
		s.checkRefused("nodeName set by hand", err, "refused")
	}
	s.checkPodsUnchanged("nodeName set by hand")
}

// checkRefused checks that the API server refused a request with a message that contains these words.
func (s *scenario) checkRefused(what string, err error, words ...string) {
	s.Helper()
	if err == nil {
		s.Errorf("%s was not refused", what)
		return
	}
	s.checkContains(what, err.Error(), words...)
}

// checkRelabelledPod: the ledger's pod loses the label that its workload selects, so the workload may create another
// pod. That pod does not start on another host.
func (s *scenario) checkRelabelledPod(p testApp) {
	s.Helper()
	label := func(value string) {
		patch := `{"metadata":{"labels":{"app":"` + value + `"}}}`
		to := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: p.pod.Namespace, Name: p.pod.Name}}
		s.Must(s.Client.Patch(s.ctx, to, client.RawPatch(types.MergePatchType, []byte(patch))))
	}
	label("nobody")
	other := func(now *corev1.Pod) bool { return now.UID != p.pod.UID && now.DeletionTimestamp == nil }
	if p.Kind == "Deployment" && s.canGatePods() {
		made, err := p.AwaitPod(s.waitContext(), "another pod of "+p.Name, func(now *corev1.Pod) bool {
			return other(now) && (s.gated(now) || now.Spec.NodeName != "")
		})
		s.Must(err)
		if made.Spec.NodeName != "" && made.Spec.NodeName != s.host.Name() {
			s.Errorf("%s is on %s, and the ledger on %s", made.Name, made.Spec.NodeName, s.host.Name())
		}
	}
	_, err := s.AwaitAnyPod(s.waitContext(), p.pod.Name+" to be orphaned by its workload", func(now *corev1.Pod) bool {
		return now.UID == p.pod.UID && metav1.GetControllerOf(now) == nil
	})
	s.Must(err)
	label(p.Name)
	_, err = p.AwaitPod(s.waitContext(), p.pod.Name+" to be its workload's again", func(now *corev1.Pod) bool {
		return now.UID == p.pod.UID && metav1.GetControllerOf(now) != nil
	})
	s.Must(err)
	s.Must(s.awaitOnlyPod(p))
	s.checkPodsUnchanged("a relabelled pod")
}

// awaitOnlyPod waits until the app has no pod but its own.
func (s *scenario) awaitOnlyPod(p testApp) error {
	ctx := s.waitContext()
	for {
		pods, err := p.Pods(ctx)
		if err != nil {
			return err
		}
		i := slices.IndexFunc(pods, func(q corev1.Pod) bool { return q.UID != p.pod.UID })
		if i < 0 {
			return nil
		}
		if err := s.AwaitGone(ctx, &pods[i]); err != nil {
			return err
		}
	}
}

// checkOrphanedPod: the workload is deleted without its pod, and created again.
func (s *scenario) checkOrphanedPod(p testApp) {
	s.Helper()
	_, err := s.Kubectl(s.waitContext(), "delete", "-n", cluster.Namespace, p.Workload(), "--cascade=orphan")
	s.Must(err)
	s.checkPodsUnchanged("a workload deleted without its pod")
	s.Must(p.Deploy(s.waitContext()))
	_, err = p.AwaitPod(s.waitContext(), p.pod.Name+" to have an owner", func(now *corev1.Pod) bool {
		owner := metav1.GetControllerOf(now)
		return now.UID == p.pod.UID && owner != nil && s.ownerExists(owner)
	})
	s.Must(err)
	s.Must(s.awaitOnlyPod(p))
	s.checkPodsUnchanged("a workload that came back")
}

// ownerExists reports whether the owner exists.
func (s *scenario) ownerExists(owner *metav1.OwnerReference) bool {
	out, err := s.Kubectl(s.ctx, "get", "-n", cluster.Namespace, strings.ToLower(owner.Kind)+"/"+owner.Name, "-o", "jsonpath={.metadata.uid}")
	return err == nil && out == string(owner.UID)
}
