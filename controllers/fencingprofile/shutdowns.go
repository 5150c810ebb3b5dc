// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// shutdownsCondition tells for how many of the profile's hosts a shutdown would be announced. The API does not show
// whether the kubelet announces shutdowns, so without an agent the result is unknown. Hosts without systemd-logind
// cannot announce any, because the kubelet relies on it too.
func (r *Reconciler) shutdownsCondition(s *state) metav1.Condition {
	var unknown, none []string
	for i := range s.nodes {
		switch n := &s.nodes[i]; r.hearsShutdowns(n.Name, observation.BootID(n)) {
		case evidence.HealthAlive:
		case evidence.HealthDead:
			none = append(none, n.Name)
		default:
			unknown = append(unknown, n.Name)
		}
	}
	c := metav1.Condition{Type: v1alpha1.ConditionShutdownsAnnounced, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonAgentsAnnounce,
		Message: fmt.Sprintf("the agents of all %d nodes announce a shutdown", len(s.nodes))}
	if len(s.nodes) == 0 {
		c.Status, c.Reason, c.Message = metav1.ConditionUnknown, v1alpha1.ReasonAgentsMissing, "the profile selects no node"
	}
	var words []string
	if len(unknown) > 0 {
		c.Status, c.Reason = metav1.ConditionUnknown, v1alpha1.ReasonAgentsMissing
		words = append(words, fmt.Sprintf("unknown whether %s announce a shutdown: enable agents (spec.witness.enabled of the GuardConfig, with announceShutdowns), or set shutdownGracePeriod "+
			"in the configuration of their kubelets, which the manager cannot read", observation.FormatHosts(unknown, len(s.nodes))))
	}
	if len(none) > 0 {
		c.Status, c.Reason = metav1.ConditionFalse, v1alpha1.ReasonLogindMissing
		words = append(words, fmt.Sprintf("%s cannot announce a shutdown, as they have no systemd-logind: install it, or announce their reboots as maintenance (annotation %s of the Node)",
			observation.FormatHosts(none, len(s.nodes)), v1alpha1.AnnotationMaintenance))
	}
	if len(words) > 0 {
		c.Message = strings.Join(append(words, "a node that reboots without an announcement may be fenced"), "; ")
	}
	return c
}

// hearsShutdowns returns whether the host's agent, in the given boot, is notified of shutdowns.
func (r *Reconciler) hearsShutdowns(host, boot string) evidence.Health {
	if r.Agents == nil {
		return evidence.HealthUnread
	}
	if says := r.Agents(host).OwnReport; says.Heard && says.BootID != "" && says.BootID == boot {
		return says.Logind
	}
	return evidence.HealthUnread
}
