// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agents

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func readFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + name)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// TestManualListsTableOfTrust compares the first column of the table under each heading with the code.
func TestManualListsTableOfTrust(t *testing.T) {
	const always, afterCommand, refusedAgents = "Agents whose Off is believed", "Agents whose Off counts only after a command", "Agents that are refused"
	want := map[string][]string{refusedAgents: slices.AppendSeq(slices.Collect(maps.Keys(never)), maps.Keys(leftOut))}
	for _, name := range slices.AppendSeq(slices.Collect(maps.Keys(trusted)), maps.Keys(sameProgram)) {
		heading := afterCommand
		if trusted[Program(name)].readsOffRightly() {
			heading = always
		}
		want[heading] = append(want[heading], name)
	}
	for heading, names := range want {
		_, section, _ := strings.Cut(readFile(t, "docs/reference/drivers.md"), "\n### "+heading+"\n")
		section, _, _ = strings.Cut(section, "\n#")
		column := strings.Join(regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(section, -1), "")
		got := regexp.MustCompile(`fence_\w+`).FindAllString(column, -1)
		slices.Sort(got)
		if slices.Sort(names); !slices.Equal(got, names) {
			t.Errorf("%q in the manual lists\n%v, want\n%v", heading, got, names)
		}
	}
}

func TestDockerfileInstallsTableOfTrust(t *testing.T) {
	dockerfile := readFile(t, "Dockerfile")
	var want []string
	for name := range trusted {
		want = append(want, "fence-agents-"+strings.ReplaceAll(strings.TrimPrefix(name, "fence_"), "_", "-"))
	}
	got := slices.DeleteFunc(strings.Fields(dockerfile), func(word string) bool { return !strings.HasPrefix(word, "fence-agents-") })
	slices.Sort(got)
	if slices.Sort(want); !slices.Equal(got, want) {
		t.Errorf("the Dockerfile names the packages\n%v, want\n%v", got, want)
	}
	version := regexp.MustCompile(`fence-agents-common=([\d.]+)-`).FindStringSubmatch(dockerfile)
	if version == nil || !strings.Contains(readFile(t, "docs/reference/drivers.md"), "version "+version[1]+" ") {
		t.Errorf("the manual does not name the Dockerfile's version %q: read the source of that version, and correct the table of trust and the manual", version)
	}
}
