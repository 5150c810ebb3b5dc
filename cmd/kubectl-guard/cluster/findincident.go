// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// NeedIncidents returns an error if the caller may not read incidents.
func (s *State) NeedIncidents() error {
	if s.MayRead("HostIncidents") {
		return nil
	}
	return Problemf(CodeForbidden, "you may not list HostIncidents: ask an administrator for the ClusterRole holdfast-view in the whole cluster")
}

// FindIncident returns the incident of a name, or the newest one of the host or app of that name.
func (s *State) FindIncident(name string) (*v1alpha1.HostIncident, error) {
	if err := s.NeedIncidents(); err != nil {
		return nil, err
	}
	subject, err := s.Find(name)
	if err != nil {
		return nil, err
	}
	if h := subject.Incident; h != nil && h.Spec.ObserveOnly {
		return nil, Problemf(CodeNotNeeded, "incident %s only observes, and nothing was done in it: kubectl guard explain %[1]s shows what mode Enforce would have done", h.Name)
	}
	if subject.Incident != nil {
		return subject.Incident, nil
	}
	for _, h := range s.newestFirst() {
		if h.Spec.NodeName == subject.Host || subject.App != nil && hasPodOf(h, subject.App) {
			return h, nil
		}
	}
	return nil, Problemf(CodeNotFound, "%s has had no incident, or it was deleted after the time in incidentRetention of the GuardConfig", strings.TrimPrefix(name, "node/"))
}

func hasPodOf(h *v1alpha1.HostIncident, app *v1alpha1.GuardedStatefulApp) bool {
	return slices.ContainsFunc(h.Status.Pods, func(p v1alpha1.IncidentPod) bool { return p.Namespace == app.Namespace && p.App == app.Name })
}

// RefusesAttestations returns the setting for which a plain attestation does not count in an incident, or nil.
func RefusesAttestations(h *v1alpha1.HostIncident) *v1alpha1.DecidedSetting {
	for i, s := range h.Status.Settings {
		if s.Setting == "onHostLoss.minimumProof" && s.Value != string(v1alpha1.MinimumProofAttested) && s.Value != string(v1alpha1.MinimumProofDetached) {
			return &h.Status.Settings[i]
		}
	}
	return nil
}
