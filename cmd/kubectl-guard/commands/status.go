// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/scan"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
)

func newStatus(sh *shell) *cobra.Command {
	var check bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Count the stateful workloads, and list what is down, held or otherwise amiss",
		Long: `Count the stateful workloads, and list what is down, held or otherwise amiss.

With -o wide, list every app, and what would happen if each node died now. All namespaces are shown, unless you name one with -n.`,
		Args: usage(cobra.NoArgs),
	}
	out := addOutput(cmd, wide)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := out.check(); err != nil {
			return err
		}
		c, state, err := sh.read(cmd)
		if err != nil {
			return err
		}
		if state.Namespace != "" {
			countUnguarded(cmd.Context(), c, state)
		}
		status := show.NewStatus(state)
		if err := out.print(sh, status, func(p *show.Page) { status.Print(p, state) }); err != nil {
			return err
		}
		if problems := show.Check(state); check && len(problems) > 0 {
			return cluster.Problemf(cluster.CodeCheckFailed, "the check has failed: %s", strings.Join(problems, ". "))
		}
		return nil
	}
	cmd.Flags().BoolVar(&check, "check", false, fmt.Sprintf("exit with %d unless a manager works and every app in mode Enforce would come back after the death of a node", cluster.CodeCheckFailed))
	return cmd
}

// countUnguarded does for one namespace what the manager does for all. If the workloads cannot be read, the status says that their
// number is not known.
func countUnguarded(ctx context.Context, c *cluster.Cluster, s *cluster.State) {
	found, err := scan.Read(ctx, c, s.Namespace)
	if err != nil {
		return
	}
	var left v1alpha1.Unguarded
	apps := stateful.IndexApps(s.Apps)
	for _, w := range found.Workloads {
		if w.HasDisk() && len(apps.Of(w)) == 0 {
			left.Workloads++
		}
	}
	s.Unguarded, s.KnowsUnguarded = []v1alpha1.Unguarded{left}, true
}
