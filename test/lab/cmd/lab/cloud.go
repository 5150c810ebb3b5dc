// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/test/lab"
)

func init() { register(newCloud) }

func newCloud() *cobra.Command {
	parent := &cobra.Command{
		Use:   "cloud",
		Short: "Launch, stop and terminate the instances of a cloud site",
		Long: `Launch, stop and terminate the instances of a cloud site.

INSTANCE is a host's name or a provider ID. To replace an instance under a new name, terminate it and launch another.`,
	}
	hide := func(hidden bool) func(*lab.Host, context.Context) error {
		return func(h *lab.Host, ctx context.Context) error { return h.SetHidden(ctx, hidden) }
	}
	parent.AddCommand(newCloudList(), newCloudLaunch(),
		newInstanceChange("stop", "Take the instance's power away (undo: start)", (*lab.Host).PowerOff),
		newInstanceChange("start", "Boot a stopped instance (undo of stop)", (*lab.Host).PowerOn),
		newInstanceChange("terminate", "Destroy the instance and its disk", (*lab.Host).Terminate),
		newInstanceChange("replace", "Terminate the instance, and launch another under its name", (*lab.Host).Replace),
		newInstanceChange("hide", `Make the provider answer "not found" while the instance runs on (undo: show)`, hide(true)),
		newInstanceChange("show", "Make the provider find the instance again (undo of hide)", hide(false)),
	)
	return parent
}

func newCloudList() *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Show the last instance of every name",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			all, err := l.Instances()
			if err != nil {
				return err
			}
			return printResult(cmd, all, instanceTable(all...))
		},
	}
}

func newCloudLaunch() *cobra.Command {
	var owner string
	cmd := &cobra.Command{
		Use:   "launch",
		Short: "Launch an instance under a new name",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			h, err := l.Launch(cmd.Context(), lab.Owner(owner))
			if err != nil {
				return err
			}
			return printInstance(cmd, h)
		},
	}
	cmd.Flags().StringVar(&owner, "owner", "", "cluster-api creates a Machine for it; karpenter is for Karpenter's own launches (default none)")
	return cmd
}

func newInstanceChange(use, short string, change func(*lab.Host, context.Context) error) *cobra.Command {
	return &cobra.Command{
		Use:   use + " INSTANCE",
		Short: short,
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := openInstance(cmd, args[0])
			if err != nil {
				return err
			}
			if err := change(h, cmd.Context()); err != nil {
				return err
			}
			return printInstance(cmd, h)
		},
	}
}

func openInstance(cmd *cobra.Command, name string) (*lab.Host, error) {
	l, err := openLab(cmd)
	if err != nil {
		return nil, err
	}
	all, err := l.Instances()
	if err != nil {
		return nil, err
	}
	at := slices.IndexFunc(all, func(i lab.Instance) bool { return i.Host == name || i.ProviderID == name })
	if at < 0 {
		return nil, fmt.Errorf("lab %q has no instance %q; it has these:\n%s", l.Name(), name, instanceTable(all...))
	}
	return l.Host(all[at].Host)
}

func printInstance(cmd *cobra.Command, h *lab.Host) error {
	i, err := h.Instance()
	if err != nil {
		return err
	}
	return printResult(cmd, i, instanceTable(i))
}

func instanceTable(all ...lab.Instance) string {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "HOST\tPROVIDER ID\tSTATE\tHIDDEN\tOWNER")
	for _, i := range all {
		fmt.Fprintf(table, "%s\t%s\t%s\t%t\t%s\n", i.Host, i.ProviderID, i.State, i.Hidden, i.Owner)
	}
	_ = table.Flush() // writes to memory cannot fail
	return strings.TrimSuffix(text.String(), "\n")
}
