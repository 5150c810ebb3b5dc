// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"context"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"
)

// WhyNotCreatedAgain says why nobody would create a successor if Holdfast ended the pod. It is empty if somebody would, or if that is
// not known: an owner of another kind, or one that cannot be read, is expected to.
func WhyNotCreatedAgain(ctx context.Context, live client.Reader, pod *corev1.Pod) string {
	if len(pod.OwnerReferences) == 0 { // not all operators mark their references as those of a controller
		return "it has no owner"
	}
	owners := ownerReader{live, pod.Namespace}
	switch owner := metav1.GetControllerOfNoCopy(pod); {
	case isJob(owner):
		var job batchv1.Job
		if owners.read(ctx, owner, &job) && failsWith(&job, pod) {
			return "its Job has no retry left by its backoffLimit"
		}
	case isInstance(owner):
		return owners.whyNotStartedAgain(ctx, owner)
	}
	return ""
}

// AsksOwner reports whether [WhyNotCreatedAgain] takes requests for the pod.
func AsksOwner(pod *corev1.Pod) bool {
	owner := metav1.GetControllerOfNoCopy(pod)
	return isJob(owner) || isInstance(owner)
}

func isJob(ref *metav1.OwnerReference) bool { return refersTo(ref, batchv1.GroupName, "Job") }

func isInstance(ref *metav1.OwnerReference) bool {
	return refersTo(ref, kubeVirt, "VirtualMachineInstance")
}

const kubeVirt = "kubevirt.io"

// refersTo reports whether a reference, which may be nil, names an object of a kind.
func refersTo(ref *metav1.OwnerReference, group, kind string) bool {
	return ref != nil && groupOf(ref.APIVersion) == group && ref.Kind == kind
}

// ownerReader reads the owners in a namespace.
type ownerReader struct {
	live      client.Reader
	namespace string
}

// read reports whether it has read the very object of the reference.
func (r ownerReader) read(ctx context.Context, ref *metav1.OwnerReference, into client.Object) bool {
	if err := r.live.Get(ctx, client.ObjectKey{Namespace: r.namespace, Name: ref.Name}, into); err != nil {
		logf.FromContext(ctx).V(1).Info("Cannot read the owner of a pod, so the pod is expected to get a successor",
			"kind", ref.Kind, "namespace", r.namespace, "error", err.Error())
		return false
	}
	return into.GetUID() == ref.UID
}

func (r ownerReader) readOfKubeVirt(ctx context.Context, ref *metav1.OwnerReference) (o *unstructured.Unstructured, isRead bool) {
	o = &unstructured.Unstructured{}
	o.SetAPIVersion(kubeVirt + "/v1")
	o.SetKind(ref.Kind)
	return o, r.read(ctx, ref, o)
}

// whyNotStartedAgain follows KubeVirt, which fails an instance with its pod. Only the instance's owner starts another
// (pkg/virt-controller/watch/vm, syncRunStrategy).
func (r ownerReader) whyNotStartedAgain(ctx context.Context, instanceRef *metav1.OwnerReference) string {
	instance, isRead := r.readOfKubeVirt(ctx, instanceRef)
	if !isRead {
		return ""
	}
	if len(instance.GetOwnerReferences()) == 0 {
		return "its VirtualMachineInstance has no VirtualMachine"
	}
	machineRef := metav1.GetControllerOf(instance)
	if !refersTo(machineRef, kubeVirt, "VirtualMachine") {
		return ""
	}
	machine, isRead := r.readOfKubeVirt(ctx, machineRef)
	if !isRead {
		return ""
	}
	strategy, _, _ := unstructured.NestedString(machine.Object, "spec", "runStrategy") // it is missing beside spec.running
	if strategy == "Manual" || strategy == "Once" {
		return "its VirtualMachine has runStrategy " + strategy
	}
	return ""
}

// failsWith reports whether a Job fails once the pod has: it does when it counts more failed pods than its backoffLimit
// (pkg/controller/job, syncJob).
func failsWith(job *batchv1.Job, pod *corev1.Pod) bool {
	if job.Spec.BackoffLimit == nil || ignoresDisruptions(job) {
		return false
	}
	failed := job.Status.Failed
	if slices.Contains(pod.Finalizers, batchv1.JobTrackingFinalizer) { // a pod loses it when it is counted, as a terminating one may be
		failed++
	}
	return failed > *job.Spec.BackoffLimit
}

// ignoresDisruptions reports whether a Job does not count a pod with the condition DisruptionTarget, which a release sets.
func ignoresDisruptions(job *batchv1.Job) bool {
	if job.Spec.PodFailurePolicy == nil {
		return false
	}
	disrupted := batchv1.PodFailurePolicyOnPodConditionsPattern{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue}
	for _, rule := range job.Spec.PodFailurePolicy.Rules {
		if slices.Contains(rule.OnPodConditions, disrupted) {
			return rule.Action == batchv1.PodFailurePolicyActionIgnore
		}
	}
	return false
}
