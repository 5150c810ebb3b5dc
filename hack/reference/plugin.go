// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/commands"
)

const pluginIntroduction = `# Commands of kubectl guard

This page has the help of every command of the plugin. [Using kubectl guard](../spec/kubectl-guard.md) explains how to install it, which command to use when, and the exit codes.

All commands take the flags below, and kubectl's other flags for connecting to a cluster.
`

func pluginPage() (string, error) {
	root := commands.Tree()
	var page strings.Builder
	page.WriteString(pluginIntroduction + flagTable(root.PersistentFlags()))
	describeCommands(&page, root)
	return page.String(), nil
}

func describeCommands(page *strings.Builder, parent *cobra.Command) {
	for _, cmd := range parent.Commands() {
		if !cmd.IsAvailableCommand() {
			continue
		}
		fmt.Fprintf(page, "\n## %s\n\n%s.\n\n```text\n%s\n", cmd.CommandPath(), cmd.Short, cmd.UseLine())
		if details := strings.TrimSpace(strings.TrimPrefix(cmd.Long, cmd.Short+".")); details != "" {
			fmt.Fprintf(page, "\n%s\n", details)
		}
		if cmd.Example != "" {
			fmt.Fprintf(page, "\nExamples:\n%s\n", strings.TrimRight(cmd.Example, "\n"))
		}
		page.WriteString("```\n" + flagTable(cmd.LocalFlags()))
		describeCommands(page, cmd)
	}
}

func flagTable(flags *pflag.FlagSet) string {
	var rows strings.Builder
	flags.VisitAll(func(f *pflag.Flag) {
		if f.Hidden {
			return
		}
		kind, description := pflag.UnquoteUsage(f)
		name := strings.TrimSpace("--" + f.Name + " " + kind)
		if f.Shorthand != "" {
			name = "-" + f.Shorthand + ", " + name
		}
		value := f.DefValue
		if value == "false" || value == "[]" {
			value = ""
		}
		rows.WriteString(row(name, value, description))
	})
	if rows.Len() == 0 {
		return ""
	}
	return "\n" + tableHead("Flag") + rows.String()
}
