// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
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

// storageFailovers are the tools that move the pods of a lost node by deletions that a hold refuses. Piraeus has findings of its
// own. docs/limits.md lists them all.
var storageFailovers = []struct {
	// does begins the finding.
	does  string
	moves func(*Adviser, context.Context, storageUser) bool
}{
	{"Longhorn's " + longhornPolicy + " moves the pods of a lost node", (*Adviser).longhornMoves},
	{"Stork's health monitor moves the pods of a lost Portworx node", (*Adviser).storkMoves},
	{"Dell's podmon unmaps the volumes of a lost node and then moves its pods", func(_ *Adviser, _ context.Context, p storageUser) bool {
		return p.Labels["podmon.dellemc.com/driver"] != ""
	}},
	{"HPE's Pod Monitor moves the pods of a lost node", func(_ *Adviser, _ context.Context, p storageUser) bool {
		return p.Labels["monitored-by"] == "hpe-csi"
	}},
}

const (
	refusedByHold = ", and Holdfast refuses that in every mode but Observe"
	heldWhenDark  = "if their node died together with its BMC or hypervisor"
	takeDarkStep  = "take the step that status.ifHostGoesDark names"
)

// failoverFindings names the failovers of a pod's storage that Holdfast refuses without having one of its own for a dark host.
func (a *Adviser) failoverFindings(ctx context.Context, s *subject, p storageUser) (out []v1alpha1.Finding) {
	if s.forecasts[p.UID].IfDark.Outcome != forecast.StaysHeld {
		return nil
	}
	for _, tool := range storageFailovers {
		if tool.moves(a, ctx, p) {
			out = append(out, finding(v1alpha1.ReasonStorageFailoverRefused, "",
				"%s, although it could not move them %s: %s, or leave the failover to the storage with spec.mode Observe",
				tool.does+refusedByHold, heldWhenDark, takeDarkStep))
		}
	}
	return out
}

// piraeusExempt is the annotation of a pod that Piraeus' HA controller leaves alone.
const piraeusExempt = "drbd.linbit.com/ignore-fail-over"

// piraeusFindings suggests to do without Piraeus' failover only if Holdfast would move every pod instead, also from a dark host.
func (s *subject) piraeusFindings(p *corev1.Pod) []v1alpha1.Finding {
	const reason = v1alpha1.ReasonStorageFailoverRefused
	const refused = "Piraeus' HA controller moves the pods of a lost node by itself" + refusedByHold
	if _, foretold := s.forecasts[p.UID]; !foretold {
		return nil
	}
	var held, heldIfDark bool
	for _, f := range s.forecasts {
		held, heldIfDark = held || f.Outcome == forecast.StaysHeld, heldIfDark || f.IfDark.Outcome == forecast.StaysHeld
	}
	var found v1alpha1.Finding
	switch _, exempt := p.Annotations[piraeusExempt]; {
	case exempt && !heldIfDark:
		return nil
	case exempt:
		found = finding(reason, "", "the annotation %s keeps Piraeus from moving the pods, and Holdfast could not move them %s: "+
			"%s, or remove the annotation and leave the failover to Piraeus with spec.mode Observe", piraeusExempt, heldWhenDark, takeDarkStep)
	case held:
		found = finding(reason, "", "%s, although it could not move them now: "+
			"remove the obstacle that status.ifHostDies names, or leave the failover to Piraeus with spec.mode Observe", refused)
	case heldIfDark:
		found = finding(reason, "", "%s, although it could not move them %s: leave the failover to Piraeus with spec.mode Observe, or %s",
			refused, heldWhenDark, takeDarkStep)
	case s.App.Spec.Mode == v1alpha1.ModeObserve:
		found = finding(reason, "", "%s: when you set spec.mode to Enforce, give the pods the annotation %s", refused, piraeusExempt)
	default:
		annotate := s.patchWorkload("give the pods the annotation "+piraeusExempt,
			map[string]any{"template": map[string]any{"metadata": map[string]any{"annotations": map[string]string{piraeusExempt: ""}}}})
		found = annotate.finding(reason,
			"%s: leave the failover to Holdfast with the pods' annotation %s, or to Piraeus with spec.mode Observe", refused, piraeusExempt)
	}
	return []v1alpha1.Finding{found}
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
		setting := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "longhorn.io/v1beta2", "kind": "Setting"}}
		if a.Live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: longhornPolicy}, setting) != nil {
			return ""
		}
		value, _ := setting.Object["value"].(string)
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
