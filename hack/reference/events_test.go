// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

func TestEventsNeedAnExplanation(t *testing.T) {
	const (
		explained = "[{events: [{reason: Held, type: Warning, meaning: A pod is held.}]}]"
		held      = `r.Eventf(o, nil, corev1.EventTypeWarning, "Held", "Hold", "");`
		helpers   = "const reasonOdd = \"Odd\"\n" +
			"func (r R) alarm(reason string) { r.warn(o, reason) }\n" +
			"func (r R) warn(o O, reason string) { r.Eventf(o, nil, corev1.EventTypeWarning, reason, reason, \"\") }\n"
	)
	var sections []eventSection
	if err := yaml.Unmarshal([]byte(explained), &sections); err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ body, want string }{
		"explained":             {held, ""},
		"no longer sent":        {"", "no code sends the Event Held"},
		"another type":          {`tell("Normal", "Held", "")`, "the type Normal"},
		"a literal":             {held + `tell("Warning", "Odd", "")`, "explain the Event Odd"},
		"through two functions": {held + `r.alarm(reasonOdd)`, "explain the Event Odd"},
		"a variable":            {held + `why := "Held"; why = "Odd"; r.alarm(why)`, "explain the Event Odd"},
		"a loop":                {held + `for _, why := range []string{"Held", "Odd"} { r.alarm(why) }`, "explain the Event Odd"},
		"an unknown type":       {held + `r.Eventf(o, nil, kindOf(o), "Odd", "Odd", "")`, "explain the Event Odd"},
		"a computed reason":     {held + `r.alarm("Odd" + step)`, "give this Event a constant reason"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			source := "package odd\n" + helpers + "func (r R) act() {" + c.body + "}\n"
			if err := os.WriteFile(filepath.Join(dir, "odd.go"), []byte(source), 0o600); err != nil {
				t.Fatal(err)
			}
			p, err := parseGoPackage(dir)
			if err != nil {
				t.Fatal(err)
			}
			sent, err := eventsOf(p, p, nil)
			if err == nil {
				err = compareEvents(sent, sections)
			}
			switch {
			case err == nil && c.want != "":
				t.Errorf("there is no error, want %q", c.want)
			case err != nil && (c.want == "" || !strings.Contains(err.Error(), c.want)):
				t.Errorf("the error is %q, want %q", err, c.want)
			}
		})
	}
}
