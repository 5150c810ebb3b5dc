// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
)

// preStopSeconds is the delay that a fix suggests. By then every node knows that the pod gets no new connections.
const preStopSeconds = 5

// graceFactor is by how much a fix lengthens a grace period that was used up. It is generous, because nobody knows how long the pod
// would have needed, and a pod that ends sooner loses nothing.
const graceFactor = 4

func (s *subject) graceSeconds() int64 {
	return ptr.Deref(s.Guarded.Workload.Template.Spec.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds)
}

// stopFindings tells what goes wrong when a pod is stopped in order.
func (a *Adviser) stopFindings(ctx context.Context, s *subject) (out []v1alpha1.Finding) {
	given := s.graceSeconds()
	if k := s.App.Status.Killed; k != nil && k.GraceSeconds == given {
		longer := s.patchPodSpec(fmt.Sprintf("set the pods' terminationGracePeriodSeconds to %d", graceFactor*given),
			map[string]any{"terminationGracePeriodSeconds": graceFactor * given})
		out = append(out, longer.finding(v1alpha1.ReasonGracePeriodUsedUp,
			"container %s of pod %s had not ended after its %d s, and was killed: a database then has to recover", k.Container, k.Pod, given))
	}
	return append(out, a.preStopFindings(ctx, s)...)
}

// preStopFindings tells if clients are refused that another replica could have served. An operator decides for itself how
// its pods stop.
func (a *Adviser) preStopFindings(ctx context.Context, s *subject) []v1alpha1.Finding {
	delays := s.podsHave(func(pod *corev1.PodSpec) bool {
		return slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool { return c.Lifecycle != nil && c.Lifecycle.PreStop != nil })
	})
	serving := s.servingContainers()
	if s.Guarded.Workload.Replicas < 2 || s.source.Operator || delays || len(serving) == 0 {
		return nil
	}
	service := a.serviceOf(ctx, s)
	if service == "" {
		return nil
	}
	change := fmt.Sprintf("set lifecycle.preStop.sleep.seconds of container %s to %d", serving[0].Name, preStopSeconds)
	spec := map[string]any{"containers": []any{map[string]any{"name": serving[0].Name,
		"lifecycle": map[string]any{"preStop": map[string]any{"sleep": map[string]any{"seconds": preStopSeconds}}}}}}
	// The sleep is taken from the grace period, and the API server refuses one that is longer.
	if given := s.graceSeconds(); given < corev1.DefaultTerminationGracePeriodSeconds {
		change += fmt.Sprintf(", and terminationGracePeriodSeconds to %d", given+preStopSeconds)
		spec["terminationGracePeriodSeconds"] = given + preStopSeconds
	}
	delay := s.patchPodSpec(change, spec)
	return []v1alpha1.Finding{delay.finding(v1alpha1.ReasonPreStopMissing,
		"no container has a preStop delay: when a pod stops, clients of Service %s are refused until every node knows it", service)}
}

// serviceOf returns the first name of the Services with an address of their own that lead to several of the app's pods,
// or "".
func (a *Adviser) serviceOf(ctx context.Context, s *subject) (name string) {
	var services corev1.ServiceList
	if err := a.Cache.List(ctx, &services, client.InNamespace(s.App.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return "" // the next reconcile tries again
	}
	pods := s.PodLabels()
	for i := range services.Items {
		service := &services.Items[i]
		if len(service.Spec.Selector) > 0 && service.Spec.ClusterIP != corev1.ClusterIPNone &&
			appstate.CountSelected(labels.SelectorFromSet(service.Spec.Selector), pods) > 1 && (name == "" || service.Name < name) {
			name = service.Name
		}
	}
	return name
}
