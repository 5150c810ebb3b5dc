// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
)

func newTimeline(sh *shell) *cobra.Command {
	var since time.Duration
	cmd := sh.newView(&cobra.Command{
		Use:   "timeline (INCIDENT | NODE | APP | --since TIME)",
		Short: "Show how long each phase of an incident took, or what has happened lately",
		Long: `Show how long each phase of an incident took, or what has happened lately.

For a node or an app, this is its newest incident. With -o html it is one page for a post-mortem.`,
		Example: "  kubectl guard timeline --since 12h\n  kubectl guard timeline node-3\n  kubectl guard timeline node-3 -o html > incident.html",
		Args: usage(func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("since") {
				return cobra.ExactArgs(1)(cmd, args)
			}
			if len(args) > 0 || since <= 0 || cmd.Flag("output").Value.String() == "html" {
				return errors.New("--since takes a time such as 12h, and goes with neither a name nor -o html")
			}
			return nil
		}),
		ValidArgsFunction: sh.complete(everyName),
	}, func(out *output, state *cluster.State, args []string) error {
		if since > 0 {
			return sh.printHistory(out, state, since)
		}
		return sh.printTimeline(out, state, args[0])
	}, "html")
	cmd.Flags().DurationVar(&since, "since", 0, "print one sentence for each incident that was open within this time, such as 12h or 168h")
	return cmd
}

func (sh *shell) printHistory(out *output, state *cluster.State, since time.Duration) error {
	if err := state.NeedIncidents(); err != nil {
		return err
	}
	history := show.NewHistory(state, since)
	return out.print(sh, history, history.Print)
}

func (sh *shell) printTimeline(out *output, state *cluster.State, name string) error {
	incident, err := state.FindIncident(name)
	if err != nil {
		return err
	}
	timeline := show.NewTimeline(state, incident)
	if out.format == "html" {
		return timeline.WriteHTML(sh.Out)
	}
	return out.print(sh, timeline, timeline.Print)
}
