// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The canaries are pods in Holdfast's namespace that exist during a proof. A scheduling gate prevents them from
// starting. The rules treat them like running pods.
const (
	canaryPrefix     = "holdfast-canary-"
	canaryGuarded    = canaryPrefix + "guarded"
	canaryHeld       = canaryPrefix + "held"
	canaryUnlabelled = canaryPrefix + "unlabelled" // this and the next only on API servers without MutatingAdmissionPolicy
	canaryWriter     = canaryPrefix + "writer"
	canaryNew        = canaryPrefix + "new" // only created in dry runs
	// canaryAttestation stands in for a HostAttestation, which no account of Holdfast may create. It too is only created in dry runs.
	canaryAttestation = canaryPrefix + "attestation"

	canaryApp      = "holdfast-canary"
	canaryIncident = "holdfast-canary"
	canaryClaim    = "holdfast-canary-claim"
	canaryGate     = "canary.holdfast.dev/never-starts" // not covered by the rules

	// The entries in the annotations of Holdfast's namespace.
	canaryHeldEntry  = canaryHeld + "=" + canaryIncident
	canaryClaimEntry = canaryApp + "=" + canaryClaim
)

// IsCanary reports whether the pod is one of the canaries. Their gate guard.holdfast.dev/newcomer stays on.
func IsCanary(p *corev1.Pod) bool {
	return slices.Contains(p.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: canaryGate})
}

// RefusedError means that the API server has refused a canary pod, as an admission rule of the cluster or a quota may.
type RefusedError struct {
	Pod client.ObjectKey
	Err error
}

func (e *RefusedError) Error() string {
	return fmt.Sprintf("the canary pod %s, which never runs, was refused; exempt the pods %s* of this namespace from the rule: %v", e.Pod, canaryPrefix, e.Err)
}

func (e *RefusedError) Unwrap() error { return e.Err }

// pod returns a canary that satisfies the restricted Pod Security Standard. Its image is never pulled. It has image,
// resources and probes of the manager, so the cluster's rules that admit the manager admit it too.
func (c Canary) pod(name string, labels map[string]string) *corev1.Pod {
	var like corev1.PodSpec
	container := corev1.Container{Image: "holdfast.invalid/canary:never-pulled"}
	if c.Manager != nil {
		like = *c.Manager.Spec.DeepCopy()
		container = like.Containers[max(0, slices.IndexFunc(like.Containers, func(k corev1.Container) bool { return k.Name == "manager" }))]
	}
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: c.Identity.withDefaults().Namespace, Name: name, Labels: labels},
		Spec: corev1.PodSpec{
			SchedulingGates:              []corev1.PodSchedulingGate{{Name: canaryGate}},
			AutomountServiceAccountToken: new(false),
			RestartPolicy:                corev1.RestartPolicyNever,
			ImagePullSecrets:             like.ImagePullSecrets,
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot:   new(true),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			Containers: []corev1.Container{{
				Name:            "canary",
				Image:           container.Image,
				ImagePullPolicy: container.ImagePullPolicy,
				Resources:       corev1.ResourceRequirements{Requests: container.Resources.Requests, Limits: container.Resources.Limits},
				ReadinessProbe:  container.ReadinessProbe,
				LivenessProbe:   container.LivenessProbe,
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: new(false),
					ReadOnlyRootFilesystem:   new(true),
					Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
		},
	}
}

// podOnClaim returns a canary on the canary's claim, for which no pod is expected. It only has the gate of all
// canaries.
func (c Canary) podOnClaim(name string, labels map[string]string) *corev1.Pod {
	pod := c.pod(name, labels)
	pod.Spec.Volumes = []corev1.Volume{{Name: "claim", VolumeSource: corev1.VolumeSource{
		PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: canaryClaim},
	}}}
	return pod
}

// create creates the canaries, and adds their entries to the annotations of Holdfast's namespace.
func (c Canary) create(ctx context.Context) error {
	if err := c.annotateNamespace(ctx); err != nil {
		return fmt.Errorf("annotate namespace %s for the canary: %w", c.Identity.withDefaults().Namespace, err)
	}
	if err := c.remove(ctx); err != nil { // left by a crash
		return err
	}
	guarded := c.pod(canaryGuarded, map[string]string{v1alpha1.LabelApp: canaryApp})
	guarded.Spec.SchedulingGates = append(guarded.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: v1alpha1.GateNewcomer})
	pods := []*corev1.Pod{guarded, c.pod(canaryHeld, map[string]string{v1alpha1.LabelHold: canaryIncident})}
	if !c.Capabilities.MutatingPolicies {
		pods = append(pods, c.podOnClaim(canaryUnlabelled, nil),
			c.podOnClaim(canaryWriter, map[string]string{v1alpha1.LabelApp: canaryApp}))
	}
	for _, pod := range pods {
		switch err := c.Holdfast.Create(ctx, pod); {
		case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
			return &RefusedError{Pod: client.ObjectKeyFromObject(pod), Err: err}
		case err != nil:
			return fmt.Errorf("create the canary pod %s: %w", pod.Name, err)
		}
	}
	before := guarded.DeepCopy()
	guarded.Status.ContainerStatuses = []corev1.ContainerStatus{{
		Name:  "canary",
		Image: guarded.Spec.Containers[0].Image,
		State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
	}}
	if err := c.Holdfast.Status().Patch(ctx, guarded, client.MergeFrom(before)); err != nil {
		return fmt.Errorf("write the canary's container status: %w", err)
	}
	return nil
}

// remove deletes the canaries.
func (c Canary) remove(ctx context.Context) error {
	for _, name := range []string{canaryGuarded, canaryHeld, canaryUnlabelled, canaryWriter} {
		err := c.Holdfast.Delete(ctx, c.pod(name, nil), client.GracePeriodSeconds(0))
		if err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("delete the canary pod %s: %w", name, err)
		}
	}
	return nil
}

// annotateNamespace adds the held canary and the canary's claim to the annotations of Holdfast's namespace. The entries
// stay after the proof.
func (c Canary) annotateNamespace(ctx context.Context) error {
	ns := &corev1.Namespace{}
	if err := c.Holdfast.Get(ctx, client.ObjectKey{Name: c.Identity.withDefaults().Namespace}, ns); err != nil {
		return err
	}
	before := ns.DeepCopy()
	if ns.Annotations == nil {
		ns.Annotations = map[string]string{}
	}
	ns.Annotations[v1alpha1.AnnotationHeld] = withEntry(ns.Annotations[v1alpha1.AnnotationHeld], canaryHeldEntry)
	ns.Annotations[v1alpha1.AnnotationClaims] = withEntry(ns.Annotations[v1alpha1.AnnotationClaims], canaryClaimEntry)
	if ns.Annotations[v1alpha1.AnnotationHeld] == before.Annotations[v1alpha1.AnnotationHeld] &&
		ns.Annotations[v1alpha1.AnnotationClaims] == before.Annotations[v1alpha1.AnnotationClaims] {
		return nil
	}
	return c.Holdfast.Patch(ctx, ns, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}

// withEntry returns the comma-separated annotation including the entry.
func withEntry(annotation, entry string) string {
	for _, e := range entries(annotation) {
		if e == entry {
			return annotation
		}
	}
	if annotation == "" {
		return entry
	}
	return annotation + "," + entry
}
