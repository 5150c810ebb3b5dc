// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"os/exec"
	"regexp"
	"strings"
)

const pluginIntroduction = `# Commands of kubectl guard

This page has the help of every command of the plugin. [Using kubectl guard](plugin.md) explains how to install it, which command to use when, and the exit codes.

All commands also take kubectl's flags for choosing a cluster and a namespace, such as ` + "`--context` and `-n`" + `.
`

// listedCommand matches a line of the list of commands in the plugin's help.
var listedCommand = regexp.MustCompile(`(?m)^  ([a-z][a-z-]+) +[A-Z]`)

func pluginPage() (string, error) {
	overview, err := pluginHelp()
	if err != nil {
		return "", err
	}
	overview, _, _ = strings.Cut(overview, "\nAdditional Commands:") // help and completion, which cobra adds
	commands := listedCommand.FindAllStringSubmatch(overview, -1)
	if len(commands) == 0 {
		return "", fmt.Errorf("the plugin's help lists no commands:\n%s", overview)
	}
	var page strings.Builder
	page.WriteString(pluginIntroduction)
	for _, command := range commands {
		help, err := pluginHelp(command[1])
		if err != nil {
			return "", err
		}
		help, _, _ = strings.Cut(help, "\nGlobal Flags:")
		fmt.Fprintf(&page, "\n## kubectl guard %s\n\n```text\n%s```\n", command[1], help)
	}
	return page.String(), nil
}

func pluginHelp(command ...string) (string, error) {
	text, err := exec.Command("go", append([]string{"run", "./cmd/kubectl-guard", "help"}, command...)...).Output()
	if err != nil {
		return "", fmt.Errorf("go run ./cmd/kubectl-guard help %s: %w", strings.Join(command, " "), err)
	}
	return string(text), nil
}
