// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
)

// storageUser is a guarded pod on a host, with its volumes.
type storageUser struct {
	*corev1.Pod
	volumes []evidence.Volume
}

// uses reports whether the pod has a volume of a kind of storage.
func (p storageUser) uses(storage string) bool {
	return slices.ContainsFunc(p.volumes, func(v evidence.Volume) bool { return forecast.StorageOf(v.Driver).Name == storage })
}

// storageFailovers are the tools that move the pods of a lost node by deletions that a hold refuses. docs/guides/storage.md lists them all.
var storageFailovers = []struct {
	// does begins the finding.
	does  string
	moves func(*Adviser, context.Context, storageUser) bool
}{
	{"Longhorn's " + longhornPolicy + " moves the pods of a lost node", (*Adviser).longhornMoves},
	{"Piraeus' HA controller moves the pods of a lost node", func(a *Adviser, ctx context.Context, p storageUser) bool {
		_, exempt := p.Annotations[piraeusExempt]
		return !exempt && p.uses(forecast.LINSTOR) && a.storagePodsOn(ctx, p.Spec.NodeName).piraeusFailsOver
	}},
	{"Stork's health monitor moves the pods of a lost Portworx node", (*Adviser).storkMoves},
	{"Dell's podmon unmaps the volumes of a lost node and then moves its pods", func(_ *Adviser, _ context.Context, p storageUser) bool {
		return p.Labels["podmon.dellemc.com/driver"] != ""
	}},
	{"HPE's Pod Monitor moves the pods of a lost node", func(_ *Adviser, _ context.Context, p storageUser) bool {
		return p.Labels["monitored-by"] == "hpe-csi"
	}},
	{"Harvester moves all pods of a lost node, guarded or not, by a taint", onNodeWithLabel("harvesterhci.io/managed")},
	{"Deckhouse's fencing controller moves the pods of a lost node", onNodeWithLabel("node-manager.deckhouse.io/fencing-enabled")},
}

// onNodeWithLabel recognises a platform by a label of its Nodes.
func onNodeWithLabel(key string) func(*Adviser, context.Context, storageUser) bool {
	return func(a *Adviser, ctx context.Context, p storageUser) bool {
		var node corev1.Node
		err := a.Cache.Get(ctx, client.ObjectKey{Name: p.Spec.NodeName}, &node, client.UnsafeDisableDeepCopy)
		return err == nil && metav1.HasLabel(node.ObjectMeta, key)
	}
}

// failoverFindings names the failovers of a pod's storage or platform that Holdfast refuses without having one of its own for a dark host.
func (a *Adviser) failoverFindings(ctx context.Context, s *subject, p storageUser) (out []v1alpha1.Finding) {
	if s.forecasts[p.UID].IfDark.Outcome != forecast.StaysHeld {
		return nil
	}
	for _, tool := range storageFailovers {
		if tool.moves(a, ctx, p) {
			out = append(out, finding(v1alpha1.ReasonStorageFailoverRefused, "",
				"%s, and Holdfast refuses that in every mode but Observe, although it could not move them if their node died together with its BMC "+
					"or hypervisor: take the step that status.ifHostGoesDark names, or leave the failover to that tool with spec.mode Observe", tool.does))
		}
	}
	return out
}

// piraeusExempt is the annotation of a pod that Piraeus' HA controller leaves alone.
const piraeusExempt = "drbd.linbit.com/ignore-fail-over"

// piraeusFindings reports that annotation. It protects nothing, because a hold refuses the forced deletion anyway.
func (s *subject) piraeusFindings(p *corev1.Pod) []v1alpha1.Finding {
	if _, exempt := p.Annotations[piraeusExempt]; !exempt {
		return nil
	}
	remove := s.patchWorkload("remove the annotation "+piraeusExempt,
		map[string]any{"template": map[string]any{"metadata": map[string]any{"annotations": map[string]any{piraeusExempt: nil}}}})
	return []v1alpha1.Finding{remove.finding(v1alpha1.ReasonStorageFailoverRefused,
		"the annotation %s keeps Piraeus from moving a pod whose volume fails on a healthy node, where Holdfast does not move it either: remove it", piraeusExempt)}
}

const longhornPolicy = "node-down-pod-deletion-policy"

// longhornDeletes has the kinds of controllers whose pods Longhorn deletes, by the value of its policy.
var longhornDeletes = map[string][]string{
	"delete-statefulset-pod":                     {"StatefulSet"},
	"delete-deployment-pod":                      {"ReplicaSet"},
	"delete-both-statefulset-and-deployment-pod": {"StatefulSet", "ReplicaSet"},
}

// longhornMoves is false if the policy cannot be read.
func (a *Adviser) longhornMoves(ctx context.Context, p storageUser) bool {
	owner := metav1.GetControllerOfNoCopy(p.Pod)
	if owner == nil || !p.uses(forecast.Longhorn) {
		return false
	}
	namespace := a.storagePodsOn(ctx, p.Spec.NodeName).longhornNamespace
	if namespace == "" {
		return false
	}
	policy := a.Shared.longhornPolicy.Get(namespace, a.Clock.Instant(), answerMaxAge, func() string {
		value, _ := longhorn.Setting(ctx, a.Live, namespace, longhornPolicy)
		return value
	})
	return slices.Contains(longhornDeletes[policy], owner.Kind)
}

// storkMoves is false if Stork's pods cannot be read. Its monitor is on by default.
func (a *Adviser) storkMoves(ctx context.Context, p storageUser) bool {
	onPortworx := slices.ContainsFunc(p.volumes, func(v evidence.Volume) bool { return v.Driver == "pxd.portworx.com" })
	return onPortworx && a.Shared.storkMonitors.Get("", a.Clock.Instant(), answerMaxAge, func() bool {
		var pods corev1.PodList
		fromItsCache := &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: "0"}}
		if a.Live.List(ctx, &pods, fromItsCache, client.MatchingLabels{"name": "stork"}) != nil {
			return false
		}
		turnsItOff := func(c corev1.Container) bool {
			return slices.Contains(slices.Concat(c.Command, c.Args), "--health-monitor=false")
		}
		return slices.ContainsFunc(pods.Items, func(stork corev1.Pod) bool { return !slices.ContainsFunc(stork.Spec.Containers, turnsItOff) })
	})
}
