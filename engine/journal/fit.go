// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package journal

import (
	"cmp"
	"encoding/json"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// maxStatusBytes leaves room for the metadata below etcd's limit of 1.5 MiB. The managed fields need none: the API server
// drops them if they do not fit.
const maxStatusBytes = 1 << 20

// brevity limits the bytes of each explanation in a status.
type brevity struct {
	// summary is for the few texts about the whole incident, and entry for those in its lists.
	summary, entry int
	// bare drops the lists that only explain.
	bare bool
}

// brevities are tried in this order. The first has the schema's limit for a condition. None empties a text, because the
// plan tells by some whether something has failed.
var brevities = []brevity{{32768, foreign.MaxMessage, false}, {4096, foreign.MaxText, false}, {foreign.MaxMessage, 100, false}, {foreign.MaxMessage, 32, true}}

// fit shortens the explanations in a status until it can be stored, and reports whether it has changed any. It leaves every
// fact, because the next leader decides by those.
func fit(s *v1alpha1.HostIncidentStatus) (gaveUp bool) {
	for _, b := range brevities {
		gaveUp = b.apply(s) || gaveUp
		if text, _ := json.Marshal(s); len(text) <= maxStatusBytes { // a status has nothing that JSON cannot say
			break
		}
	}
	return gaveUp
}

func (b brevity) apply(s *v1alpha1.HostIncidentStatus) (gaveUp bool) {
	cut := func(most int, texts ...*string) {
		for _, text := range texts {
			if short := cmp.Or(foreign.Cut(*text, most), "…"); short != *text && *text != "" {
				*text, gaveUp = short, true
			}
		}
	}
	cut(b.summary, summaries(s)...)
	cut(b.entry, entries(s)...)
	if b.bare {
		s.Evidence, s.Settings, s.Findings = nil, nil, s.Findings[:min(1, len(s.Findings))]
	}
	return gaveUp || b.bare
}

// summaries returns the explanations of which a status has a few, however large its node is.
func summaries(s *v1alpha1.HostIncidentStatus) []*string {
	all := []*string{&s.Doing, &s.Next}
	for i := range s.Conditions {
		all = append(all, &s.Conditions[i].Message)
	}
	for i := range s.Findings {
		all = append(all, &s.Findings[i].Because)
	}
	return all
}

// entries returns all other explanations.
func entries(s *v1alpha1.HostIncidentStatus) (all []*string) {
	for i := range s.Evidence {
		all = append(all, &s.Evidence[i].Reading)
	}
	for i := range s.Attempts {
		all = append(all, &s.Attempts[i].Message, &s.Attempts[i].Because, &s.Attempts[i].CleanUpError)
	}
	for i := range s.Repairs {
		all = append(all, &s.Repairs[i].Message, &s.Repairs[i].Because)
	}
	for i := range s.Resets {
		all = append(all, &s.Resets[i].Ended)
	}
	for i := range s.FailedActions {
		all = append(all, &s.FailedActions[i].Message)
	}
	for i := range s.RestorePoints {
		all = append(all, &s.RestorePoints[i].Message)
	}
	for i := range s.InEnforce {
		all = append(all, &s.InEnforce[i].Because)
	}
	if s.PowerBack != nil {
		all = append(all, &s.PowerBack.Message)
	}
	if s.Reboot != nil {
		all = append(all, &s.Reboot.Message)
	}
	if after := s.AfterProof; after != nil {
		for i := range after.Leases {
			all = append(all, &after.Leases[i].Message)
		}
		for i := range after.Bans {
			all = append(all, &after.Bans[i].Message)
		}
	}
	return all
}
