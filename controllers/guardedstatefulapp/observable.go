// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/defences"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// setObservable sets the condition Observable: whether Holdfast could tell the cause if one of the app's hosts stopped
// answering.
func (r *Reconciler) setObservable(ctx context.Context, s *state, set setter) {
	if reason, message := s.neverPassedProbes(); reason != "" {
		set(v1alpha1.ConditionObservable, metav1.ConditionFalse, reason, message)
		return
	}
	hosts, unreachable, known, err := r.readKubeletPorts(ctx)
	if err != nil {
		set(v1alpha1.ConditionObservable, metav1.ConditionUnknown, v1alpha1.ReasonPending, "cannot list Nodes: "+err.Error())
		return
	}
	unprobed, shared := s.unprobed(), r.sharedAddress(s)
	switch {
	case len(s.App.Status.Members) == 0:
		set(v1alpha1.ConditionObservable, metav1.ConditionUnknown, v1alpha1.ReasonPending, "there is no pod to probe")
	case shared != "":
		set(v1alpha1.ConditionObservable, metav1.ConditionFalse, v1alpha1.ReasonNodeAddressShared,
			shared+", so the other node may answer in its place, and its loss may go unnoticed: give each Node an InternalIP of its own, as with the kubelet's --node-ip")
	case len(unreachable) > 0 && !defences.AgentsAnswer(&s.Config):
		set(v1alpha1.ConditionObservable, metav1.ConditionFalse, v1alpha1.ReasonPortsUnheard, r.Prober.UnreachableMessage(unreachable, known))
	case hosts == 2: // also with agents: no agent runs on a third host
		set(v1alpha1.ConditionObservable, metav1.ConditionFalse, v1alpha1.ReasonTooFewHosts,
			"the cluster has two nodes: if one hangs with its power on, there is no third node to compare with, so its pods are held and it is not fenced; add a node. A node that loses its power is recovered")
	case known == 0:
		set(v1alpha1.ConditionObservable, metav1.ConditionUnknown, v1alpha1.ReasonPending, "no kubelet port has been tried yet")
	case unprobed != "":
		set(v1alpha1.ConditionObservable, metav1.ConditionUnknown, v1alpha1.ReasonPending, "the probes of "+unprobed+" have not passed yet")
	default:
		set(v1alpha1.ConditionObservable, metav1.ConditionTrue, v1alpha1.ReasonSourcesHeard, "the app's probes have passed, and every node answers without the API server")
	}
}

// sharedAddress names a host of the app that has no address to itself, or returns "".
func (r *Reconciler) sharedAddress(s *state) string {
	for _, m := range s.App.Status.Members {
		if shared := r.Prober.SharedAddress(m.Host); shared != "" {
			return shared
		}
	}
	return ""
}

// unprobed returns the name of a pod whose probes have no result yet, or "". Pods that are held are left out: their
// incident describes them.
func (s *state) unprobed() string {
	for _, m := range s.App.Status.Members {
		if m.Healthy == "Unknown" && m.Held == "" {
			return m.Pod
		}
	}
	return ""
}

// kubeletPorts caches which kubelet ports answer. It is shared by all apps, because checking all hosts for each app
// would cost apps times hosts.
type kubeletPorts struct {
	mu          sync.Mutex
	at          evidence.Instant
	hosts       int
	unreachable []string
	known       int
}

// kubeletPortsMaxAge is the time for which kubeletPorts is valid.
const kubeletPortsMaxAge = 5 * time.Second

// readKubeletPorts returns the number of Nodes, the names of those whose kubelet port does not answer, and the number
// of those whose port was tried.
func (r *Reconciler) readKubeletPorts(ctx context.Context) (hosts int, unreachable []string, known int, err error) {
	p, now := &r.kubeletPorts, r.Clock.Instant()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.hosts > 0 && now.Sub(p.at) < kubeletPortsMaxAge {
		return p.hosts, p.unreachable, p.known, nil
	}
	var nodes corev1.NodeList
	if err := r.Client.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
		return 0, nil, 0, err
	}
	names := make([]string, 0, len(nodes.Items))
	for i := range nodes.Items {
		names = append(names, nodes.Items[i].Name)
	}
	p.at, p.hosts = now, len(names)
	p.unreachable, p.known = r.Prober.UnreachableHosts(names)
	return p.hosts, p.unreachable, p.known, nil
}

// neverPassedProbes returns a reason and a message if probes have not passed since they were set. Failures of such
// probes are ignored. A held pod cannot start this report, because its host may be the cause. It does not end it either.
func (s *state) neverPassedProbes() (reason, message string) {
	before := meta.FindStatusCondition(s.App.Status.Conditions, v1alpha1.ConditionObservable)
	words := s.probeFailures(before != nil && before.Reason == v1alpha1.ReasonProbesUnheard, func(h observation.Health) []observation.ProbeFailure {
		if h.Starting {
			return nil
		}
		return h.NeverPassed
	})
	if words == "" {
		return "", ""
	}
	return v1alpha1.ReasonProbesUnheard, "these probes have never passed, so their failures are ignored: " + words +
		"; correct port or path in spec.health.probes, or allow the manager in the NetworkPolicy. Until then a pod leaves its Services if its kubelet fails"
}

// probeFailures describes the chosen failures of the app's probes. Pods that are held are left out unless
// ofHeld is set: their incident describes them.
func (s *state) probeFailures(ofHeld bool, of func(observation.Health) []observation.ProbeFailure) string {
	var words []string
	for i := range s.Guarded.Pods {
		p := &s.Guarded.Pods[i]
		h, asked := s.Health[string(p.UID)]
		if !asked || placement.Finished(p) || !ofHeld && p.Labels[v1alpha1.LabelHold] != "" {
			continue
		}
		for _, u := range of(h) {
			if u.Port == 0 {
				words = append(words, fmt.Sprintf("probe %s of %s names a port that the pod does not have", u.Probe, p.Name))
				continue
			}
			words = append(words, fmt.Sprintf("probe %s of %s, port %d: %v", u.Probe, p.Name, u.Port, u.Err))
		}
	}
	return strings.Join(words, "; ")
}

func (s *state) hosts() (hosts []string) {
	for _, m := range s.App.Status.Members {
		if m.Host != "" {
			hosts = append(hosts, m.Host)
		}
	}
	return hosts
}
