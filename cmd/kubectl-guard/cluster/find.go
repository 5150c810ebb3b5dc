// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// Subject is what a name stands for: one of its fields is set.
type Subject struct {
	App      *v1alpha1.GuardedStatefulApp
	Incident *v1alpha1.HostIncident
	Host     string
}

// Find returns the incident, the app (NAME or NAMESPACE/NAME) or the host of a name, in this order. "node/NAME" is always a host.
// The app of a rule may be named without its suffix.
func (s *State) Find(name string) (Subject, error) {
	host, isHost := strings.CutPrefix(name, "node/")
	if !isHost {
		if h := s.Incident(name); h != nil {
			return Subject{Incident: h}, nil
		}
		app, err := s.app(name)
		if app == nil && err == nil && !slices.Contains(s.Hosts(), name) {
			app, err = s.app(name + guardedapp.RuleSuffix)
		}
		if app != nil || err != nil {
			return Subject{App: app}, err
		}
	}
	if slices.Contains(s.Hosts(), host) {
		return Subject{Host: host}, nil
	}
	return Subject{}, s.notFound(name, "app, node or incident")
}

func (s *State) notFound(name, kind string) error {
	hint := ""
	if s.Namespace != "" {
		hint = " in namespace " + s.Namespace
	}
	return Problemf(CodeNotFound, "Holdfast knows no %s %q%s: kubectl guard status lists what there is", kind, name, hint)
}

// Incident returns the incident of a name, or nil.
func (s *State) Incident(name string) *v1alpha1.HostIncident {
	for _, list := range [][]v1alpha1.HostIncident{s.Incidents, s.Observed} {
		if i := slices.IndexFunc(list, func(h v1alpha1.HostIncident) bool { return h.Name == name }); i >= 0 {
			return &list[i]
		}
	}
	return nil
}

// app returns the app of a name, or nil. An error says that several have it.
func (s *State) app(name string) (*v1alpha1.GuardedStatefulApp, error) {
	var found *v1alpha1.GuardedStatefulApp
	for i := range s.Apps {
		app := &s.Apps[i]
		if app.Name != name && app.Namespace+"/"+app.Name != name {
			continue
		}
		if found != nil {
			return nil, Problemf(CodeUsage, "there is an app %s in %s and in %s: write NAMESPACE/%s", name, found.Namespace, app.Namespace, name)
		}
		found = app
	}
	return found, nil
}

// Hosts returns the hosts that Holdfast knows: by a guarded pod, an incident or a fence device.
func (s *State) Hosts() []string {
	var out []string
	for i := range s.Apps {
		for _, m := range s.Apps[i].Status.Members {
			out = append(out, m.Host)
		}
	}
	for i := range s.Incidents {
		out = append(out, s.Incidents[i].Spec.NodeName)
	}
	for i := range s.Profiles {
		for _, r := range s.Profiles[i].Status.Readiness {
			out = append(out, r.NodeName)
		}
	}
	slices.Sort(out)
	return slices.DeleteFunc(slices.Compact(out), func(name string) bool { return name == "" })
}

// AppsOn returns the apps with a pod on a host.
func (s *State) AppsOn(host string) (out []*v1alpha1.GuardedStatefulApp) {
	for i := range s.Apps {
		if slices.ContainsFunc(s.Apps[i].Status.Members, func(m v1alpha1.Member) bool { return m.Host == host }) {
			out = append(out, &s.Apps[i])
		}
	}
	return out
}

// ProfilesOf returns the FencingProfiles that select a host.
func (s *State) ProfilesOf(host string) (out []*v1alpha1.FencingProfile) {
	for i := range s.Profiles {
		if ReadinessOf(&s.Profiles[i], host) != nil {
			out = append(out, &s.Profiles[i])
		}
	}
	return out
}

// ReadinessOf returns whether a profile could fence a host, or nil if it does not select the host.
func ReadinessOf(p *v1alpha1.FencingProfile, host string) *v1alpha1.HostReadiness {
	i := slices.IndexFunc(p.Status.Readiness, func(r v1alpha1.HostReadiness) bool { return r.NodeName == host })
	if i < 0 {
		return nil
	}
	return &p.Status.Readiness[i]
}

// Method returns a method of a host's profile. It is the zero value if there is none of that name.
func (s *State) Method(host, name string) v1alpha1.FencingMethod {
	for _, p := range s.ProfilesOf(host) {
		for _, l := range p.Spec.Levels {
			if i := slices.IndexFunc(l.Methods, func(m v1alpha1.FencingMethod) bool { return m.Name == name }); i >= 0 {
				return l.Methods[i]
			}
		}
	}
	return v1alpha1.FencingMethod{}
}

// FirstMethod returns the method that would fence a host, or the zero value.
func (s *State) FirstMethod(host string) v1alpha1.FencingMethod {
	for _, p := range s.ProfilesOf(host) {
		if r := ReadinessOf(p, host); r != nil {
			return s.Method(host, r.Method)
		}
	}
	return v1alpha1.FencingMethod{}
}

// IncidentsOf returns the incidents of a host, the newest first.
func (s *State) IncidentsOf(host string) []*v1alpha1.HostIncident {
	return slices.DeleteFunc(s.newestFirst(), func(h *v1alpha1.HostIncident) bool { return h.Spec.NodeName != host })
}

func (s *State) newestFirst() []*v1alpha1.HostIncident {
	out := make([]*v1alpha1.HostIncident, 0, len(s.Incidents))
	for i := range s.Incidents {
		out = append(out, &s.Incidents[i])
	}
	slices.SortStableFunc(out, func(a, b *v1alpha1.HostIncident) int { return began(b).Compare(began(a)) })
	return out
}

// began returns the start of an incident's first phase, and without one the time at which it was created.
func began(h *v1alpha1.HostIncident) time.Time {
	if len(h.Status.Phases) > 0 {
		return h.Status.Phases[0].StartedAt.Time
	}
	return h.CreationTimestamp.Time
}
