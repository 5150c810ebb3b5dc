// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/scan"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
)

func newScan(sh *shell) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "scan",
		Short: "List the workloads with volumes of their own, and what a lost node or a dead kubelet would do to each",
		Long: `List the workloads with volumes of their own, and what a lost node or a dead kubelet would do to each.

Nothing is changed, and Holdfast need not be installed. All namespaces are shown, unless you name one with -n.`,
		Args:              usage(cobra.NoArgs),
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	out := addOutput(cmd)
	everywhere := cmd.Flags().BoolP("all-namespaces", "A", false, "fail unless you may read all namespaces, instead of showing only that of your context")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := out.check(); err != nil {
			return err
		}
		c, err := sh.connect(sh.flags)
		if err != nil {
			return err
		}
		c.Chosen = c.Chosen && !*everywhere
		found, state, err := readWorkloads(cmd.Context(), c)
		if hasCode(err, cluster.CodeForbidden) && !c.Chosen && !*everywhere {
			c.Chosen = true
			if found, state, err = readWorkloads(cmd.Context(), c); err == nil {
				found.Warnings = append(found.Warnings, "you may not list the workloads of all namespaces, so only those in "+c.Namespace+" are shown")
			}
		}
		if err != nil {
			return err
		}
		view := show.NewScan(found, state)
		return out.print(sh, view, view.Print)
	}
	return cmd
}

// readWorkloads reads the chosen namespace, or all. The state is empty without Holdfast, and without the right to see it.
func readWorkloads(ctx context.Context, c *cluster.Cluster) (*scan.Found, *cluster.State, error) {
	namespace := ""
	if c.Chosen {
		namespace = c.Namespace
	}
	found, err := scan.Read(ctx, c, namespace)
	if err != nil {
		return nil, nil, err
	}
	state, err := c.Read(ctx)
	switch {
	case hasCode(err, cluster.CodeNoHoldfast):
		return found, &cluster.State{}, nil
	case hasCode(err, cluster.CodeForbidden), err == nil && !state.MayRead("GuardedStatefulApps"):
		found.Warnings = append(found.Warnings, "you may not list GuardedStatefulApps in "+found.Where()+", so all workloads are taken for unguarded")
		return found, &cluster.State{}, nil
	default:
		return found, state, err
	}
}

func hasCode(err error, code int) bool {
	var problem *cluster.Problem
	return errors.As(err, &problem) && problem.Code == code
}
