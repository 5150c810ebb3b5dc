// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package witness

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// maxNamedHosts limits how many hosts are named for one limitation.
const maxNamedHosts = 5

// notArmed is the limitation of an agent that should have a watchdog, and announces no reset without saying why.
const notArmed = "the watchdog is not armed, so it proves nothing: if no cause is named here, read the agent's log"

// limitations returns a message with the limitations that agents report in their Leases, grouped by limitation, and whether
// a watchdog that should be armed is not.
func (r *Reconciler) limitations(ctx context.Context, s *state) (words string, unarmed bool, _ error) {
	var leases coordinationv1.LeaseList
	if err := r.Client.List(ctx, &leases, client.InNamespace(manifest.Namespace), client.UnsafeDisableDeepCopy); err != nil {
		return "", false, fmt.Errorf("list the agents' Leases: %w", err)
	}
	hosts, exists := map[string][]string{}, map[string]bool{}
	for i := range s.nodes {
		exists[s.nodes[i].Name] = true
	}
	for _, l := range leases.Items {
		if !exists[l.Name] {
			continue
		}
		why := l.Annotations[wire.AnnotationUnable]
		standby := l.Annotations[wire.AnnotationStandby] == "true"
		if s.config.Spec.Witness.Watchdog != nil && l.Annotations[wire.AnnotationSelfFence] == "" && !standby {
			hosts[notArmed] = append(hosts[notArmed], l.Name)
		}
		if why != "" {
			why = foreign.Cut(why, foreign.MaxMessage)
			hosts[why] = append(hosts[why], l.Name)
		}
	}
	var says []string
	for _, why := range slices.Sorted(maps.Keys(hosts)) {
		says = append(says, fmt.Sprintf("on %s: %s", hostList(hosts[why]), why))
	}
	return strings.Join(says, "; "), len(hosts[notArmed]) > 0, nil
}

// hostList names the first hosts in order and counts the rest.
func hostList(hosts []string) string {
	slices.Sort(hosts)
	if more := len(hosts) - maxNamedHosts; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(hosts[:maxNamedHosts], ", "), more)
	}
	return strings.Join(hosts, ", ")
}
