// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package kubernetes

import (
	"flag"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/test/lab/events"
)

var focus = flag.String("focus", "", "a regular expression for the cases of Kubernetes to run, in place of the usual ones")

func TestKubernetes(t *testing.T) {
	programs := build(t)
	s := newStage(t)
	s.loadImages(programs)
	wanted := selected
	if *focus != "" {
		wanted = []string{*focus}
	}

	var guarded results
	s.whileGuarding(func() { guarded = s.runCases(programs, "guarded", wanted) })
	s.addHiddenRefusals(guarded)
	failed := guarded.failed()
	t.Logf("%d of %d cases pass under guard", len(guarded)-len(failed), len(guarded))
	if *focus == "" {
		checkListsAreCurrent(t, guarded)
	}
	if len(failed) == 0 {
		return
	}

	var again []string
	for _, name := range failed {
		again = append(again, regexp.QuoteMeta(name)+"$")
	}
	unguarded := s.runCases(programs, "unguarded", again)
	for _, name := range failed {
		allowed := slices.IndexFunc(differences, func(d difference) bool { return d.explains(name, guarded[name]) })
		switch {
		case !unguarded[name].passed:
			t.Errorf("%s\nfails without the guard too, so mend the lab or add it to beyondTheLab: %s", name, unguarded[name].failure)
		case allowed < 0:
			t.Errorf("%s\nfails only under guard: %s", name, guarded[name].failure)
		default:
			t.Logf("%s\nis refused by %s: %s", name, differences[allowed].rule, differences[allowed].reason)
		}
	}
}

// addHiddenRefusals adds to a failure the refusals in its namespace that the audit log has. A case that repeats a refused
// request until its time is over may report only that its last try was cut short, or was never sent.
func (s stage) addHiddenRefusals(all results) {
	for name, r := range all {
		if r.namespace == "" || !strings.Contains(r.failure, "context deadline") {
			continue
		}
		refused, err := s.Lab.Requests(events.Query{Namespace: r.namespace,
			Match: func(r events.Request) bool { return r.Mutating() && strings.Contains(r.Message, "denied request") }})
		s.Must(err)
		for _, request := range refused {
			if !strings.Contains(r.failure, request.Message) {
				r.failure += "\nrefused earlier: " + request.Message
			}
		}
		all[name] = r
	}
}

func (d difference) explains(name string, r result) bool {
	refused := strings.Contains(r.failure, "["+d.rule+"]")
	gated := strings.Contains(r.output, "} "+d.rule+": ")
	return strings.Contains(name, d.name) && (refused || gated)
}

// checkListsAreCurrent notices cases that Kubernetes has renamed, and a guard that refuses nothing.
func checkListsAreCurrent(t *testing.T, guarded results) {
	t.Helper()
	names := slices.Collect(maps.Keys(guarded))
	for _, pattern := range selected {
		if !slices.ContainsFunc(names, regexp.MustCompile(pattern).MatchString) {
			t.Errorf("no case has run for %s", pattern)
		}
	}
	for _, d := range differences {
		if !slices.ContainsFunc(names, func(name string) bool { return d.explains(name, guarded[name]) }) {
			t.Errorf("%s has not refused the case %q", d.rule, d.name)
		}
	}
}
