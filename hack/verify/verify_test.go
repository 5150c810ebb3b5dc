// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package verify has checks of the checkout that need no generator and no linter.
package verify

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	root   = "../.."
	module = "github.com/holdfast-dev/holdfast/"
)

var (
	phonyLine  = regexp.MustCompile(`(?m)^\.PHONY: (\S+)$`)
	targetLine = regexp.MustCompile(`(?m)^([a-z0-9-]+):(?:[^=\n]*?)(?: (###?) .+)?$`)
)

func TestMakeHelpListsEveryTarget(t *testing.T) {
	makefile := read(t, "Makefile")
	var phony []string
	for _, match := range phonyLine.FindAllStringSubmatch(makefile, -1) {
		phony = append(phony, match[1])
	}
	var described, common []string
	for _, match := range targetLine.FindAllStringSubmatch(makefile, -1) {
		if match[2] == "" {
			t.Errorf("target %s has no line in the help: add ### and a description after its prerequisites", match[1])
		}
		described = append(described, match[1])
		if match[2] == "##" {
			common = append(common, match[1])
		}
	}
	for _, name := range phony {
		if !slices.Contains(described, name) {
			t.Errorf("%s is phony and not a target", name)
		}
	}
	for _, name := range described {
		if !slices.Contains(phony, name) {
			t.Errorf("target %s is not phony: a file of that name would hide it", name)
		}
	}

	for target, want := range map[string][]string{"": common, "help": common, "help-all": described} {
		arguments := strings.Fields(target)
		command := exec.CommandContext(t.Context(), "make", arguments...)
		command.Dir = root
		command.Env = slices.DeleteFunc(os.Environ(), func(s string) bool { return strings.HasPrefix(s, "MAKE") })
		output, err := command.Output()
		if err != nil {
			t.Fatalf("make %v: %v", arguments, err)
		}
		var listed []string
		for line := range strings.Lines(string(output)) {
			if fields := strings.Fields(line); strings.HasPrefix(line, "  ") && len(fields) > 1 {
				listed = append(listed, fields[0])
			}
		}
		if !slices.Equal(listed, want) {
			t.Errorf("make %v lists\n%v\nand the Makefile has\n%v", arguments, listed, want)
		}
	}
}

func TestMakefileNamesExistingFiles(t *testing.T) {
	for _, match := range regexp.MustCompile(`(?m)(?:^|[\s/])((?:hack|test|cmd|config)/[\w./-]+|\./cmd/[\w/-]+)`).FindAllStringSubmatch(read(t, "Makefile"), -1) {
		if strings.HasPrefix(match[1], "hack/tools/") {
			continue // a pattern
		}
		if _, err := os.Stat(filepath.Join(root, strings.TrimSuffix(match[1], "/..."))); err != nil {
			t.Errorf("the Makefile names %s: %v", match[1], err)
		}
	}
}

var (
	testSelection = regexp.MustCompile(`[ ']-(?:run|bench) (\w+)`)
	testedPackage = regexp.MustCompile(`(?:go test|\$\(extended\)) .*?\./([\w/]+)`)
)

// TestCommandsSelectTests checks the commands of Makefile and manual, because go test passes if it selects no test.
func TestCommandsSelectTests(t *testing.T) {
	for _, file := range trackedFiles(t, "Makefile", "*.md") {
		for line := range strings.Lines(read(t, file)) {
			selections := testSelection.FindAllStringSubmatch(line, -1)
			if selections == nil {
				continue
			}
			sources := "*_test.go"
			if dir := testedPackage.FindStringSubmatch(line); dir != nil {
				sources = ":(glob)" + dir[1] + "/*_test.go"
			}
			name := selections[len(selections)-1][1] // -bench follows a -run that selects nothing on purpose
			function := regexp.MustCompile(`(?m)^func \w*` + name + `\w*\(\w \*testing\.[TB]\)`)
			if !slices.ContainsFunc(trackedFiles(t, sources), func(source string) bool { return function.MatchString(read(t, source)) }) {
				t.Errorf("%s: no test has %s in its name: %s", file, name, line)
			}
		}
	}
}

func TestCIRunsMakeTest(t *testing.T) {
	const want = `set -eu
cd "$(dirname "$0")/.."
exec hack/qualify ci make --keep-going verify-mutants lint test-cluster test SHORT= BESIDE_LABS=test-laws
`
	comments := regexp.MustCompile(`(?m)^#.*\n`)
	if comments.ReplaceAllString(read(t, ".ci/run"), "") != want {
		t.Error(".ci/run does not check the mutants and run the linter, make test with the full laws, and make test-cluster")
	}
	for _, command := range []string{"make test SHORT=\n", "make test-cluster\n"} {
		if !strings.Contains(read(t, ".github/workflows/verify.yaml"), command) {
			t.Errorf("the workflow does not run %s", command)
		}
	}
}

// TestDockerfileHasNoDefaultPlatform: podman 4.3 takes the default in ${BUILDPLATFORM:-linux}, and cannot parse it.
func TestDockerfileHasNoDefaultPlatform(t *testing.T) {
	if !strings.Contains(read(t, "Dockerfile"), "\nFROM --platform=$BUILDPLATFORM golang:") {
		t.Error("the Dockerfile does not run Go on the plain $BUILDPLATFORM")
	}
}

func TestLicenseHeaders(t *testing.T) {
	const header = "Copyright The Holdfast Authors.\n%s SPDX-License-Identifier: Apache-2.0\n"
	comment := map[string]string{".go": "//", ".sh": "#"}
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && slices.Contains([]string{".git", "bin", "out"}, entry.Name()):
			return filepath.SkipDir
		}
		mark, ok := comment[filepath.Ext(path)]
		if !ok {
			return nil
		}
		content, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if want := strings.ReplaceAll(header, "%s", mark); !strings.Contains(string(content[:min(len(content), 400)]), mark+" "+want) {
			t.Errorf("%s does not begin with the two lines of the licence", path)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// trackedFiles returns the files in git that match the pathspecs.
func trackedFiles(t *testing.T, pathspecs ...string) []string {
	t.Helper()
	list := exec.CommandContext(t.Context(), "git", append([]string{"ls-files", "--"}, pathspecs...)...)
	list.Dir = root
	files, err := list.Output()
	if err != nil || len(files) == 0 {
		t.Fatalf("git ls-files %v finds nothing: %v", pathspecs, err)
	}
	return strings.Fields(string(files))
}
