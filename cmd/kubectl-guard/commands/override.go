// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// maxReason is the length that a HostAttestation allows too.
const maxReason = 1024

func newOverride(sh *shell) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "override POD --reason TEXT",
		Short: "Start a pod elsewhere, or at once, although two writers may result",
		Long: `Start a pod elsewhere, or at once, although two writers may result.

A held pod is deleted, so that another takes its place. A pod that waits for its volume starts. If the old pod still writes, the volume
is damaged. Where you know that the node is dead, kubectl guard attest is the safer way. No manager has to run for this.`,
		Example:           `  kubectl guard override shop/orders-db-0 --reason "node-3 is unplugged, ticket 4711"`,
		ValidArgsFunction: sh.complete(heldPods),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "how you know that the old pod has stopped, for the audit log")
	return sh.newChange(cmd, func(cmd *cobra.Command, c *cluster.Cluster, s *cluster.State, name string) (*change, error) {
		reason = strings.TrimSpace(reason)
		if reason == "" {
			return nil, cluster.Problemf(cluster.CodeUsage, "--reason is missing: say how you know that the old pod has stopped")
		}
		if n := utf8.RuneCountInString(reason); n > maxReason {
			return nil, cluster.Problemf(cluster.CodeUsage, "--reason has %d characters, and the limit is %d: shorten it", n, maxReason)
		}
		pod, err := findPod(cmd.Context(), c, s, name)
		if err != nil {
			return nil, err
		}
		return planOverride(c, s, pod, reason)
	})
}

func heldPods(s *cluster.State) (names []string) {
	for i := range s.Apps {
		for _, m := range s.Apps[i].Status.Members {
			if m.Held != "" {
				names = append(names, s.Apps[i].Namespace+"/"+m.Pod)
			}
		}
	}
	return names
}

// findPod returns the pod POD or NAMESPACE/POD. Without a namespace, the only held pod of that name is meant, and else one of the chosen namespace.
func findPod(ctx context.Context, c *cluster.Cluster, s *cluster.State, name string) (*corev1.Pod, error) {
	namespace, short, ok := strings.Cut(name, "/")
	if !ok {
		namespace, short = c.Namespace, name
		held := slices.DeleteFunc(heldPods(s), func(held string) bool { return !strings.HasSuffix(held, "/"+name) })
		if len(held) > 1 {
			return nil, cluster.Problemf(cluster.CodeUsage, "several held pods have this name: write %s", strings.Join(held, " or "))
		}
		if len(held) == 1 {
			namespace, _, _ = strings.Cut(held[0], "/")
		}
	}
	pod := &corev1.Pod{}
	if err := c.Get(ctx, client.ObjectKey{Namespace: namespace, Name: short}, pod); err != nil {
		return nil, cluster.Explain("get pod "+namespace+"/"+short, err)
	}
	return pod, nil
}

func planOverride(c *cluster.Cluster, s *cluster.State, pod *corev1.Pod, reason string) (*change, error) {
	name := pod.Namespace + "/" + pod.Name
	out := &change{answer: pod.Name, action: cluster.ActionOverride}
	annotated := func(then func(context.Context) error) func(context.Context) error {
		return func(ctx context.Context) error {
			if err := annotate(ctx, c, pod, v1alpha1.AnnotationOverride, reason); err != nil {
				return err
			}
			return then(ctx)
		}
	}
	switch held := pod.Labels[v1alpha1.LabelHold]; {
	case held != "":
		why := "see kubectl guard explain " + held
		if h := s.Incident(held); h != nil && len(h.Status.Findings) > 0 {
			why = fmt.Sprintf("the node is %s: %s", h.Status.Verdict, h.Status.Findings[0].Because)
		}
		out.says = []string{
			fmt.Sprintf("Pod %s is held on node %s, as nothing proves that it has stopped; %s", name, pod.Spec.NodeName, why),
			"It is deleted by force, and another pod takes its place. If it still writes, two writers damage its volumes, and nothing mends them.",
			"The other pod may wait in ContainerCreating until the volume is free.",
		}
		out.do = annotated(func(ctx context.Context) error { return deleteHeld(ctx, c, pod) })
		out.done = "deleted; kubectl -n " + pod.Namespace + " get pods shows what follows"
	case placement.Gated(pod):
		out.says = []string{
			fmt.Sprintf("Pod %s waits, as another pod may still write to its volumes.", name),
			"It starts at once. If the other pod still writes, two writers damage the volumes, and nothing mends them.",
		}
		out.do = annotated(func(ctx context.Context) error { return openGate(ctx, c, pod) })
		out.done = "it may start now"
	default:
		return nil, cluster.Problemf(cluster.CodeNotNeeded, "Holdfast neither holds pod %s nor has it wait: delete it as any other", name)
	}
	return out, nil
}

// deleteHeld deletes a held pod by force. Its finalizer would keep its name taken.
func deleteHeld(ctx context.Context, c client.Client, pod *corev1.Pod) error {
	before := pod.DeepCopy()
	controllerutil.RemoveFinalizer(pod, v1alpha1.FinalizerHold)
	if err := c.Patch(ctx, pod, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})); err != nil {
		return err
	}
	err := c.Delete(ctx, pod, client.GracePeriodSeconds(0), client.Preconditions{UID: &pod.UID})
	return client.IgnoreNotFound(err) // a pod that was being deleted goes with its finalizer
}

// openGate also ends the override, because a pod that has one is never held. Admission reads it from the stored pod.
func openGate(ctx context.Context, c client.Client, pod *corev1.Pod) error {
	before := pod.DeepCopy()
	placement.RemoveGate(pod)
	delete(pod.Annotations, v1alpha1.AnnotationOverride)
	return c.Patch(ctx, pod, client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{}))
}
