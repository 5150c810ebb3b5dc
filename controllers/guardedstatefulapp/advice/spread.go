// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// spreadRuleFindings tells if nothing keeps the replicas on different hosts: neither a rule, nor their volumes.
func (a *Adviser) spreadRuleFindings(ctx context.Context, s *subject) []v1alpha1.Finding {
	hasRule := s.podsHave(func(pod *corev1.PodSpec) bool {
		return pod.Affinity != nil && pod.Affinity.PodAntiAffinity != nil || len(pod.TopologySpreadConstraints) > 0
	})
	if s.Guarded.Workload.Replicas < 2 || hasRule || len(s.claimFindings()) > 0 || s.runsOnSeveralHosts() && a.allOnLocalVolumes(ctx, s) {
		return nil
	}
	return []v1alpha1.Finding{s.spread(corev1.LabelHostname).finding(v1alpha1.ReasonReplicasNotSpread,
		"several replicas without podAntiAffinity or topologySpreadConstraints: all of them may run on one node")}
}

// allOnLocalVolumes reports whether a volume ties each pod to its host.
func (a *Adviser) allOnLocalVolumes(ctx context.Context, s *subject) bool {
	return !slices.ContainsFunc(s.LivePods(), func(p *corev1.Pod) bool {
		return !slices.ContainsFunc(podfacts.ClaimsOf(p), func(claim string) bool {
			pv, err := storage.VolumeOf(ctx, a.Cache, p.Namespace, claim)
			return err == nil && storage.OnOneNode(ctx, a.Cache, pv)
		})
	})
}

// spread returns a rule that has the scheduler prefer different hosts or zones for the replicas. It does not require
// them, because a pod whose host is lost must be able to start beside another one.
func (s *subject) spread(topologyKey string) remedy {
	return s.patchPodSpec("add topologySpreadConstraints or podAntiAffinity with the topologyKey "+topologyKey,
		map[string]any{"topologySpreadConstraints": []corev1.TopologySpreadConstraint{
			{MaxSkew: 1, TopologyKey: topologyKey, WhenUnsatisfiable: corev1.ScheduleAnyway, LabelSelector: s.Guarded.Workload.Selector}}})
}

// spreadFindings tells if all replicas run on one host or in one zone, although there is another for them.
func (a *Adviser) spreadFindings(ctx context.Context, s *subject) []v1alpha1.Finding {
	pods := s.runningReplicas()
	if len(pods) < 2 || len(s.claimFindings()) > 0 {
		return nil
	}
	hosts, zones, host, zone := map[string]bool{}, map[string]bool{}, "", ""
	for _, p := range pods {
		var node corev1.Node
		if err := a.Cache.Get(ctx, types.NamespacedName{Name: p.Spec.NodeName}, &node, client.UnsafeDisableDeepCopy); err != nil {
			return nil // its Node is gone: the pod will be replaced
		}
		host, zone = node.Name, node.Labels[corev1.LabelTopologyZone]
		hosts[host], zones[zone] = true, true
	}
	switch {
	case len(hosts) == 1:
		if others, movable := a.otherHosts(ctx, pods, labels.Everything()); others {
			return s.spreadNow(v1alpha1.ReasonReplicasOnOneHost, corev1.LabelHostname, movable,
				fmt.Sprintf("all %d replicas run on node %s, and would fail with it", len(pods), host))
		}
	case len(zones) == 1 && zone != "":
		if others, movable := a.otherHosts(ctx, pods, outsideZone(zone)); others {
			return s.spreadNow(v1alpha1.ReasonReplicasInOneZone, corev1.LabelTopologyZone, movable,
				fmt.Sprintf("all %d replicas run in zone %s, and would fail with it", len(pods), zone))
		}
	}
	return nil
}

// runningReplicas returns the replicas, if each has a host. It returns none while a replica is missing, ends or is held,
// because the next one may get another host.
func (s *subject) runningReplicas() (out []*corev1.Pod) {
	for _, p := range s.replicas() {
		if p.DeletionTimestamp != nil || p.Spec.NodeName == "" || p.Labels[v1alpha1.LabelHold] != "" {
			return nil
		}
		out = append(out, p)
	}
	if len(out) < s.Guarded.Workload.Replicas {
		return nil
	}
	return out
}

// outsideZone selects the Nodes of all other zones.
func outsideZone(zone string) labels.Selector {
	has, err1 := labels.NewRequirement(corev1.LabelTopologyZone, selection.Exists, nil)
	other, err2 := labels.NewRequirement(corev1.LabelTopologyZone, selection.NotIn, []string{zone})
	if err1 != nil || err2 != nil {
		return labels.Nothing() // the value of a label is always valid
	}
	return labels.NewSelector().Add(*has, *other)
}

// otherHosts reports whether one of these pods could run on another host that the selector matches. It is movable if its
// volumes could be used there too.
func (a *Adviser) otherHosts(ctx context.Context, pods []*corev1.Pod, selector labels.Selector) (others, movable bool) {
	var nodes corev1.NodeList
	if err := a.Cache.List(ctx, &nodes, client.MatchingLabelsSelector{Selector: selector}, client.UnsafeDisableDeepCopy); err != nil {
		return false, false
	}
	for _, p := range pods {
		volumes, err := scheduling.VolumeAffinities(ctx, a.Cache, p)
		alone, withVolumes := scheduling.NeedsOf(p, nil), scheduling.NeedsOf(p, volumes)
		for i := range nodes.Items {
			n := &nodes.Items[i]
			if n.Name == p.Spec.NodeName || alone.WhyUnfit(n) != "" {
				continue
			}
			others = true
			if err == nil && withVolumes.WhyUnfit(n) == "" {
				return true, true
			}
		}
	}
	return others, false
}

// spreadNow returns a finding whose remedy restarts the replicas one by one, with a rule by which the scheduler spreads
// them.
func (s *subject) spreadNow(reason, topologyKey string, movable bool, message string) []v1alpha1.Finding {
	w := s.Guarded.Workload
	f := finding(reason, "", "%s", message)
	switch {
	case !movable || s.looseClaim != "":
		f.Message += "; their volumes keep them there, so one of them needs a new volume elsewhere: copy its data first, because deleting a claim normally erases its volume"
	case !hasSpreadRule(w.Template.Spec, topologyKey):
		f = s.spread(topologyKey).finding(reason, "%s", message)
	case s.hasTemplate() && s.source.Name == "":
		f.Fix = fmt.Sprintf("kubectl -n %s rollout restart %s %s", s.App.Namespace, strings.ToLower(w.Kind), w.Name)
	case slices.ContainsFunc(s.LivePods(), func(p *corev1.Pod) bool { return metav1.GetControllerOfNoCopy(p) == nil }):
		f.Message += "; save the manifest of one of the pods, delete it, and create it again without its nodeName"
	default: // a restart of the rollout is a patch too
		f.Message += "; delete one of the pods, so that the scheduler places it again"
	}
	return []v1alpha1.Finding{f}
}

// hasSpreadRule reports whether the scheduler keeps the replicas on different hosts or in different zones, if it can.
func hasSpreadRule(pod corev1.PodSpec, topologyKey string) bool {
	spreads := func(c corev1.TopologySpreadConstraint) bool { return c.TopologyKey == topologyKey }
	if slices.ContainsFunc(pod.TopologySpreadConstraints, spreads) {
		return true
	}
	if pod.Affinity == nil || pod.Affinity.PodAntiAffinity == nil {
		return false
	}
	apart := pod.Affinity.PodAntiAffinity
	requires := func(t corev1.PodAffinityTerm) bool { return t.TopologyKey == topologyKey }
	prefers := func(t corev1.WeightedPodAffinityTerm) bool { return t.PodAffinityTerm.TopologyKey == topologyKey }
	return slices.ContainsFunc(apart.RequiredDuringSchedulingIgnoredDuringExecution, requires) ||
		slices.ContainsFunc(apart.PreferredDuringSchedulingIgnoredDuringExecution, prefers)
}
