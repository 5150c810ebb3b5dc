// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package compat

import (
	"cmp"
	"go/types"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const pluginPackage = "cmd/kubectl-guard"

// plugin returns the commands of kubectl guard, their flags, and its exit codes.
func plugin(t *testing.T, root string) inventory {
	t.Helper()
	program := filepath.Join(t.TempDir(), "kubectl-guard")
	build := exec.CommandContext(t.Context(), "go", "build", "-o", program, "./"+pluginPackage)
	build.Dir = root
	output(t, build)
	found := inventory{}
	addCommand(t, found, program, nil)
	addExitCodes(t, found, root)
	return found
}

var (
	// commandHelp matches a line in a list of commands.
	commandHelp = regexp.MustCompile(`(?m)^  ([a-z][a-z-]*) +[A-Z]`)
	// pluginFlagHelp matches the short name of a flag, its name, its type (none for a boolean), and its default.
	pluginFlagHelp = regexp.MustCompile(`(?m)^  (?:(-\w), |    )(--[\w-]+)(?: (\S+))?  .*?(?:\(default (.*)\))?$`)
)

// addCommand adds a command with its flags and subcommands, from its help. The help leaves out most of the flags that
// the plugin shares with kubectl.
func addCommand(t *testing.T, to inventory, program string, command []string) {
	t.Helper()
	name := strings.Join(append([]string{"kubectl guard"}, command...), " ")
	to[name] = "command"
	help := string(output(t, exec.CommandContext(t.Context(), program, slices.Concat(command, []string{"--help"})...)))
	_, usage, _ := strings.Cut(help, "\nUsage:\n") // the description before it is free text
	for _, match := range pluginFlagHelp.FindAllStringSubmatch(usage, -1) {
		to[name+" "+match[2]] = cmp.Or(match[3], "bool") + ", default " + cmp.Or(match[4], "unset")
		if match[1] != "" {
			to[name+" "+match[1]] = match[2]
		}
	}
	for _, match := range commandHelp.FindAllStringSubmatch(usage, -1) {
		if sub := match[1]; sub != "help" && sub != "completion" { // these two are Cobra's
			addCommand(t, to, program, slices.Concat(command, []string{sub}))
		}
	}
}

// addExitCodes adds the values of the constants that name exit codes.
func addExitCodes(t *testing.T, to inventory, root string) {
	t.Helper()
	const path = pluginPackage + "/cluster"
	exported, err := exportData(t, root, path).Import(module + path)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range exported.Scope().Names() {
		if code, ok := exported.Scope().Lookup(name).(*types.Const); ok && strings.HasPrefix(name, "Code") {
			to["exit code "+strings.TrimPrefix(name, "Code")] = code.Val().String()
		}
	}
}
