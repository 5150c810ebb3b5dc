// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// A status repeats parts of the app's pods and workload, whose size and number only a quota bounds.
const (
	// maxText is for a message or a command.
	maxText = 8 << 10
	// maxFindings is for their number.
	maxFindings = 50
	// maxHeldVolumes is the limit of that list in the API.
	maxHeldVolumes = 256
	// maxMembersBytes holds 1,000 pods with a few claims each.
	maxMembersBytes = 512 << 10
)

// fitStatus keeps a status small enough to be written.
func fitStatus(st *v1alpha1.GuardedStatefulAppStatus) {
	for i := range st.Conditions {
		st.Conditions[i].Message = cutText(st.Conditions[i].Message)
	}
	st.Findings = fewFindings(st.Findings)
	for i := range st.Members {
		st.Members[i].DerivedProbe = cutText(st.Members[i].DerivedProbe)
	}
	st.Members = fewMembers(st.Members)
	st.HeldVolumes = st.HeldVolumes[:min(len(st.HeldVolumes), maxHeldVolumes)]
}

func cutText(text string) string {
	if len(text) <= maxText {
		return text
	}
	const rest = "..."
	return strings.ToValidUTF8(text[:maxText-len(rest)], "") + rest
}

// fewFindings keeps one finding of each reason in any case.
func fewFindings(all []v1alpha1.Finding) (few []v1alpha1.Finding) {
	seen := map[string]bool{}
	for _, f := range all {
		if len(few) >= maxFindings && seen[f.Reason] {
			continue
		}
		if f.Message = cutText(f.Message); len(f.Fix) > maxText {
			f.Fix = "" // half a command is none
		}
		few, seen[f.Reason] = append(few, f), true
	}
	return few
}

// fewMembers gives up the forecasts for a dark host first, then explanations, then the names of claims, and then members. Those that are held, and then those that
// have a host, are the last to go.
func fewMembers(members []v1alpha1.Member) []v1alpha1.Member {
	for _, giveUp := range []func(*v1alpha1.Member){
		func(m *v1alpha1.Member) { m.IfHostGoesDark = nil }, // the app's own has the worst
		func(m *v1alpha1.Member) {
			if m.DerivedProbe = ""; m.IfHostDies != nil {
				m.IfHostDies = &v1alpha1.Forecast{Outcome: m.IfHostDies.Outcome, Host: m.IfHostDies.Host, Reason: m.IfHostDies.Reason}
			}
		},
		func(m *v1alpha1.Member) { m.Claims, m.IfHostDies = nil, nil },
	} {
		if admission.JSONSize(members) <= maxMembersBytes {
			return members
		}
		for i := range members {
			giveUp(&members[i])
		}
	}
	rank := func(m v1alpha1.Member) int { return slices.Index([]bool{m.Held != "", m.Host != "", true}, true) }
	slices.SortStableFunc(members, func(a, b v1alpha1.Member) int { return rank(a) - rank(b) })
	room := maxMembersBytes - len("[]")
	members = slices.DeleteFunc(members, func(m v1alpha1.Member) bool {
		room -= admission.JSONSize(m) + len(",")
		return room < 0
	})
	slices.SortFunc(members, func(a, b v1alpha1.Member) int { return strings.Compare(a.Pod, b.Pod) })
	return members
}
