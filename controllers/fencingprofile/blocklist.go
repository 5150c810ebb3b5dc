// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/blocklist"
)

// gatherBlocklists finds the methods that ban a host, and whether there are agents to report its mounts.
func (r *Reconciler) gatherBlocklists(ctx context.Context, s *state) error {
	for _, l := range s.profile.Spec.Levels {
		for _, m := range l.Methods {
			if m.Blocklist != nil {
				s.blocklists = append(s.blocklists, m.Name)
			}
		}
	}
	if len(s.blocklists) == 0 {
		return nil
	}
	var config v1alpha1.GuardConfig
	err := r.Client.Get(ctx, client.ObjectKey{Name: v1alpha1.GuardConfigName}, &config)
	s.hasAgents = config.Spec.Witness.Enabled
	return client.IgnoreNotFound(err)
}

// checkBlocklist finds such a method ready if Holdfast could ban the host and lift that ban. Whether that covers an app's volumes
// is for that app's status to say.
func (s *state) checkBlocklist(method string, n *corev1.Node) v1alpha1.HostReadiness {
	h := v1alpha1.HostReadiness{NodeName: n.Name, Method: method, Ready: "False", Reason: v1alpha1.ReasonBlocklistUnready}
	clients := blocklist.RecordOf(n).Clients
	switch {
	case s.profile.Spec.MinimumProof != v1alpha1.MinimumProofDetached:
		h.Reason, h.Message = v1alpha1.ReasonProofNotAccepted, "the profile does not accept a ban as proof: set its spec.minimumProof to Detached"
	case !s.hasAgents:
		h.Message = "only a witness agent can report from which addresses the node mounts its volumes: set spec.witness.enabled of the GuardConfig"
	case len(clients) == 0:
		h.Message = "csi-addons has reported no address of the node: run its sidecar with the RBD driver, create a NetworkFenceClass, " +
			"and bind the ClusterRole holdfast-blocklist"
	case slices.ContainsFunc(clients, func(c blocklist.Client) bool { return c.Lift == blocklist.LiftWorks }):
		h.Ready, h.Reason = "True", v1alpha1.ReasonBlocklistReady
	case clients[0].Lift == blocklist.LiftFails:
		h.Message = blocklist.CannotLift(clients[0].Class)
	case clients[0].Lift == blocklist.LiftCannotBan:
		h.Message = blocklist.CannotBan(clients[0].Class)
	case clients[0].Lift == blocklist.LiftUnanswered:
		h.Message = blocklist.Unanswered(clients[0].Class)
	default:
		h.Message = "no test has shown yet that a ban can be set and lifted; it runs while an app is in mode Enforce, and takes a minute"
	}
	return h
}
