// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// facts are a decision, with the questions that its plan has asked.
type facts struct {
	*plan.Facts
	found  verdict.Result
	policy verdict.Policy
	seen   evidence.Snapshot
	budget plan.Budget
	todo   plan.Plan
}

func factsOf(d *plan.Decision) *facts {
	f := &facts{Facts: d.Facts(), found: d.Found, policy: d.Found.Policy, seen: d.Seen, budget: d.Budget, todo: d.Plan}
	f.seen.Journal.Attempts = f.Attempts
	return f
}

// methodFacts are the facts with the fencing method in question.
type methodFacts struct {
	*facts
	device evidence.Power
}

func (f methodFacts) asked() plan.MethodFacts { return f.OfMethod(f.device) }

// ofMethodNamed also serves a method that has left the profile.
func (f *facts) ofMethodNamed(method string) methodFacts {
	device := first(f.seen.Power, func(p evidence.Power) bool { return p.Method == method })
	device.Method = method
	return methodFacts{f, device}
}

func (f *facts) writerOf(uid string) evidence.Writer {
	return first(f.seen.Writers, func(w evidence.Writer) bool { return w.UID == uid })
}

func (f *facts) appOf(uid string) evidence.App {
	return first(f.seen.Apps, func(a evidence.App) bool { return a.PodUID == uid })
}

func (f *facts) banOf(class string) evidence.Ban {
	return first(f.seen.Storage.Bans, func(b evidence.Ban) bool { return b.Class == class })
}

func (f *facts) addressOf(ip string) evidence.Address {
	return first(f.seen.Addresses, func(a evidence.Address) bool { return a.IP == ip })
}

// mayBeDead reports whether the verdict leaves open that the host is down.
func (f *facts) mayBeDead() bool {
	return slices.Contains([]verdict.Class{verdict.Silent, verdict.Unknown, verdict.Blind, verdict.Lost}, f.found.Class)
}

// first returns the first element that passes the test, or the zero value.
func first[T any](list []T, test func(T) bool) (found T) {
	if i := slices.IndexFunc(list, test); i >= 0 {
		return list[i]
	}
	return found
}

func reasonIf(so bool, because string) string {
	if so {
		return because
	}
	return ""
}
