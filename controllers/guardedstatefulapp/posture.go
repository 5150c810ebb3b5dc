// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

func finding(reason, fix, format string, args ...any) v1alpha1.Finding {
	return v1alpha1.Finding{Reason: reason, Message: fmt.Sprintf(format, args...), Fix: fix}
}

func messages(findings []v1alpha1.Finding) string {
	var out []string
	for _, f := range findings {
		out = append(out, f.Message)
	}
	return strings.Join(out, "; ")
}

// setPosture writes the findings to the status and to the condition PostureClean.
func (s *state) setPosture(set setter) {
	s.app.Status.Findings = s.findings
	if len(s.findings) == 0 {
		set(v1alpha1.ConditionPostureClean, metav1.ConditionTrue, v1alpha1.ReasonNoFindings, "no findings")
		return
	}
	set(v1alpha1.ConditionPostureClean, metav1.ConditionFalse, v1alpha1.ReasonFindings, messages(s.findings))
}

// findings returns what would make a failure worse. It does not refuse the app.
func (r *Reconciler) findings(ctx context.Context, s *state) []v1alpha1.Finding {
	if s.guarded.Workload == nil {
		return nil
	}
	out := slices.Concat(r.stuckFindings(ctx, s), s.claimFindings(), s.gateFindings(), r.spreadFindings(ctx, s), s.budgetFindings(), s.recoveryFindings(), s.specFindings(), r.stopFindings(ctx, s))
	probes := slices.Clone(s.app.Spec.Health.Probes)
	for i := range s.guarded.Pods {
		health, _ := r.Prober.Health(string(s.guarded.Pods[i].UID))
		out = slices.Concat(out, probeFindings(&s.guarded.Pods[i], &s.app), refusalFindings(health.Answer))
		for _, failure := range health.NeverPassed { // as a readinessProbe, it would take the pod out of its Services
			probes = slices.DeleteFunc(probes, func(p v1alpha1.Probe) bool { return p.Name == failure.Probe })
		}
	}
	out = append(out, s.templateFindings(probes)...)
	for claim := range s.guarded.Claims {
		out = append(out, r.volumeFindings(ctx, s.app.Namespace, claim)...)
	}
	if !s.capable.MutatingPolicies && s.app.Spec.OnApplicationFailure.Action == string(plan.MigratePod) {
		restart := s.patchApp(map[string]any{"onApplicationFailure": map[string]any{"action": plan.RestartPod}})
		out = append(out, finding(v1alpha1.ReasonMigrateUnsupported, restart, "onApplicationFailure.action Migrate only restarts pods on this cluster: %s", needsMutatingPolicies))
	}
	slices.SortFunc(out, func(a, b v1alpha1.Finding) int { return strings.Compare(a.Message, b.Message) })
	return slices.CompactFunc(out, func(a, b v1alpha1.Finding) bool { return a.Message == b.Message })
}

// templateFindings returns what the pod template lacks. A readinessProbe that it suggests is made of one of the probes.
func (s *state) templateFindings(probes []v1alpha1.Probe) (out []v1alpha1.Finding) {
	w := s.guarded.Workload
	pod := w.Template.Spec
	for _, c := range pod.Containers {
		if c.ReadinessProbe != nil {
			continue
		}
		fix, better := "", ""
		if probe := s.readinessProbe(c, probes); probe != nil {
			fix = s.patchPodSpec(map[string]any{"containers": []any{map[string]any{"name": c.Name, "readinessProbe": probe}}})
			if probe.TCPSocket != nil {
				better = "; the fix only tests the port, and the application's own check, such as pg_isready, is better"
			}
		}
		out = append(out, finding(v1alpha1.ReasonReadinessProbeMissing, fix, "container %s has no readinessProbe%s", c.Name, better))
	}
	if w.Replicas > 1 && (pod.Affinity == nil || pod.Affinity.PodAntiAffinity == nil) && len(pod.TopologySpreadConstraints) == 0 {
		out = append(out, finding(v1alpha1.ReasonReplicasNotSpread, s.spread(corev1.LabelHostname),
			"several replicas without podAntiAffinity or topologySpreadConstraints: all of them may run on one host"))
	}
	return out
}

// readinessProbe returns a probe of the kubelet that asks a container what the app's own probes ask it. Without such a
// probe it asks the container's first port. It returns nil if the container has none.
func (s *state) readinessProbe(c corev1.Container, probes []v1alpha1.Probe) *corev1.ProbeHandler {
	pod := s.guarded.Workload.Template.Spec
	for _, p := range probes {
		port := p.TargetPort()
		here := slices.ContainsFunc(c.Ports, func(has corev1.ContainerPort) bool {
			return port.StrVal != "" && has.Name == port.StrVal || port.StrVal == "" && has.ContainerPort == port.IntVal
		})
		if !here && (len(pod.Containers) > 1 || port.StrVal != "") {
			continue
		}
		switch {
		case p.HTTPGet != nil:
			return &corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: port, Path: p.HTTPGet.Path, Scheme: corev1.URIScheme(p.HTTPGet.Scheme)}}
		case p.GRPC != nil && port.StrVal == "":
			return &corev1.ProbeHandler{GRPC: &corev1.GRPCAction{Port: port.IntVal, Service: ptr.To(p.GRPC.Service)}}
		}
		return &corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: port}}
	}
	for _, has := range c.Ports {
		if has.Protocol == corev1.ProtocolTCP || has.Protocol == "" {
			return &corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(has.ContainerPort)}}
		}
	}
	return nil
}

// spread returns a command that has the scheduler prefer different hosts or zones for the replicas. It does not require
// them, because a pod whose host is lost must be able to start beside another one.
func (s *state) spread(topologyKey string) string {
	return s.patchPodSpec(map[string]any{"topologySpreadConstraints": []corev1.TopologySpreadConstraint{
		{MaxSkew: 1, TopologyKey: topologyKey, WhenUnsatisfiable: corev1.ScheduleAnyway, LabelSelector: s.guarded.Workload.Selector}}})
}

// claimFindings returns the claims that keep replicas from running at the same time.
func (s *state) claimFindings() (out []v1alpha1.Finding) {
	w := s.guarded.Workload
	for _, c := range w.ClaimEntries(s.app.Name) {
		if w.Replicas > 1 && !inventory.Excludes(&s.app, c.Name) && !strings.HasSuffix(c.Name, "*") && !s.claims.ManyHosts(s.app.Namespace+"/"+c.Name) {
			out = append(out, finding(v1alpha1.ReasonReplicasShareClaim, "",
				"%d replicas share claim %s, which is for one host: they can only run on one host, one after the other", w.Replicas, c.Name))
		}
	}
	return out
}

// gateFindings returns the pods that wait at Holdfast's scheduling gate.
func (s *state) gateFindings() (out []v1alpha1.Finding) {
	for _, p := range s.allPods() {
		for _, c := range p.Status.Conditions {
			if c.Type == v1alpha1.ConditionLetIn && c.Status == corev1.ConditionFalse && placement.Gated(p) {
				out = append(out, finding(v1alpha1.ReasonPodWaits, "", "pod %s waits at the gate %s", p.Name, c.Message))
			}
		}
	}
	return out
}

// volumeFindings returns limitations of a claim's volume.
func (r *Reconciler) volumeFindings(ctx context.Context, namespace, claim string) (out []v1alpha1.Finding) {
	pv, err := inventory.VolumeOf(ctx, r.Client, namespace, claim)
	if err != nil {
		return nil // not bound yet
	}
	if r.onOneNode(ctx, pv) {
		out = append(out, finding(v1alpha1.ReasonVolumeOnOneHost, "", "claim %s is on a volume of one host (%s): if that host is lost, the app cannot start elsewhere", claim, pv.Name))
	}
	if !r.needsAttach(ctx, pv) {
		out = append(out, finding(v1alpha1.ReasonVolumeNotAttached, "",
			"the volume of claim %s is used without attaching it: Kubernetes does not prevent a second host from writing, only Holdfast does", claim))
	}
	return out
}
