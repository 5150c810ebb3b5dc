// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/hack/pages"
	"github.com/holdfast-dev/holdfast/hack/part"
)

var (
	entryLine     = regexp.MustCompile(`(?m)^([a-z]\S*) +(\S+)(.*)$`)
	testFunction  = regexp.MustCompile(`(?m)^func (Test\w+)\(t \*testing\.T\)`)
	selectingFlag = regexp.MustCompile(`-(run|skip) '?([\w|()]+)`)
	partFlag      = regexp.MustCompile(`-part ([\d/]+)`)
)

// extendedTests returns the files that only a long suite runs.
func extendedTests(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(trackedFiles(t, "*_test.go"), func(file string) bool {
		return !strings.HasSuffix(buildLine.FindString(read(t, file)), "extended")
	})
}

// recipeOf returns the commands of a target, and those of the targets that it passes to hack/stages.
func recipeOf(makefile, target string) string {
	recipe := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(target) + `:.*(\n\t.*)+`).FindString(makefile)
	if _, stages, found := strings.Cut(recipe, "hack/stages"); found {
		stages, _, _ = strings.Cut(stages, "\n")
		for stage := range strings.FieldsSeq(stages) {
			recipe += "\n" + recipeOf(makefile, stage)
		}
	}
	return recipe
}

// runs reports whether a command runs an extended test of a package. Of two equal flags, go test takes the last.
func runs(command, dir, test string) bool {
	flags := map[string]string{"skip": "^$"}
	for _, flag := range selectingFlag.FindAllStringSubmatch(command, -1) {
		flags[flag[1]] = flag[2]
	}
	return strings.Contains(command, "extended") && slices.Contains(strings.Fields(command), "./"+dir) &&
		regexp.MustCompile(flags["run"]).MatchString(test) && !regexp.MustCompile(flags["skip"]).MatchString(test)
}

// TestEveryTestIsQualified concerns the tag extended, because test-cluster selects its tests by their tags. TestSpeed is a benchmark.
func TestEveryTestIsQualified(t *testing.T) {
	var commands []string
	for _, entry := range entryLine.FindAllStringSubmatch(read(t, "test/suites.txt"), -1) {
		recipe := recipeOf(read(t, "Makefile"), entry[2])
		if recipe == "" {
			t.Errorf("entry %s: the Makefile has no target %s", entry[1], entry[2])
		}
		commands = slices.AppendSeq(commands, strings.Lines(strings.ReplaceAll(recipe, "$(TESTFLAGS)", entry[3])))
	}
	for _, needed := range []string{"tagged,lab", "tagged,servers", "tagged,integration", "-args -full", "./hack/mutate $(MUTANTS)"} {
		if !strings.Contains(strings.Join(commands, ""), needed) {
			t.Errorf("no entry of test/suites.txt runs the command with %q", needed)
		}
	}
	for _, file := range extendedTests(t) {
		for _, test := range testFunction.FindAllStringSubmatch(read(t, file), -1) {
			if test[1] != "TestSpeed" && !slices.ContainsFunc(commands, func(c string) bool { return runs(c, path.Dir(file), test[1]) }) {
				t.Errorf("%s: no entry of test/suites.txt runs %s", file, test[1])
			}
		}
	}
}

func TestPartsMakeAWhole(t *testing.T) {
	const items = 100
	played := map[string][]int{}
	for _, entry := range entryLine.FindAllStringSubmatch(read(t, "test/suites.txt"), -1) {
		flag := partFlag.FindStringSubmatch(entry[3])
		if flag == nil {
			continue
		}
		var p part.Part
		if err := p.Set(flag[1]); err != nil {
			t.Fatalf("entry %s: %v", entry[1], err)
		}
		for item := range items {
			if p.Has(item) {
				played[entry[2]] = append(played[entry[2]], item)
			}
		}
	}
	for _, target := range []string{"e2e", "mutate"} {
		if all := slices.Sorted(slices.Values(played[target])); len(all) != items || len(slices.Compact(all)) != items {
			t.Errorf("the parts of %s do not play everything once", target)
		}
	}
}

var (
	pageConstant = regexp.MustCompile(`(\w+Page) += ("\S+\.md")`)
	// blockLookUp matches the calls that take a page, perhaps a language, and words of a block.
	blockLookUp = regexp.MustCompile(`\b(?:manual|commands|[bB]lock)\((?:t, )?(\w+Page|"\S+\.md"), (?:"(\w+)", )?"([^"]+)"\)`)
)

// TestDocsHaveTheBlocksOfLongSuites looks up the examples that those suites run.
func TestDocsHaveTheBlocksOfLongSuites(t *testing.T) {
	files := map[string]string{}
	for _, file := range trackedFiles(t, "test/e2e/*_test.go", "agent/probe/*_test.go") {
		for _, constant := range pageConstant.FindAllStringSubmatch(read(t, file), -1) {
			files[constant[1]] = constant[2]
		}
	}
	lookUps := 0
	for _, file := range extendedTests(t) {
		for _, call := range blockLookUp.FindAllStringSubmatch(read(t, file), -1) {
			lookUps++
			page := strings.Trim(cmp.Or(files[call[1]], call[1]), `"`)
			if _, err := pages.Block(read(t, page), cmp.Or(call[2], "sh"), call[3]); err != nil {
				t.Errorf("%s needs an example of %s: %v", file, page, err)
			}
		}
	}
	if lookUps < 30 {
		t.Errorf("only %d look-ups were found: adapt blockLookUp to the suites", lookUps)
	}
}
