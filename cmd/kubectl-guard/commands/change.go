// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
)

// change is something that a command does to the cluster after a person agreed.
type change struct {
	// says what will be done, a line each.
	says []string
	// answer is what a person has to type. It is longer than "yes" if a mistake would lose data.
	answer string
	// action is the name for missing rights, one of package cluster.
	action string
	do     func(context.Context) error
	// done says what comes next.
	done string
}

// newChange returns a command that makes a change, with the flag --yes. A plan may have no change.
func (sh *shell) newChange(cmd *cobra.Command, plan func(*cobra.Command, *cluster.Cluster, *cluster.State, string) (*change, error)) *cobra.Command {
	yes := cmd.Flags().BoolP("yes", "y", false, "do not ask")
	cmd.Args = usage(cobra.ExactArgs(1))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, state, err := sh.read(cmd)
		if err != nil {
			return err
		}
		ch, err := plan(cmd, c, state, args[0])
		if ch == nil {
			return err
		}
		if old := state.Old(); old != "" {
			ch.says = append(ch.says, "Nothing follows yet: "+old)
		}
		return sh.carryOut(cmd.Context(), ch, *yes)
	}
	return cmd
}

// carryOut says what a change does, asks unless it is confirmed already, and makes it.
func (sh *shell) carryOut(ctx context.Context, ch *change, confirmed bool) error {
	for _, line := range ch.says {
		_, _ = fmt.Fprintln(sh.Out, show.Escape(line))
	}
	if !confirmed {
		if err := sh.ask(ch.answer); err != nil {
			return err
		}
	}
	if err := ch.do(ctx); err != nil {
		return cluster.Explain(ch.action, err)
	}
	_, err := fmt.Fprintln(sh.Out, show.Escape(ch.done))
	return err
}

// maxAnswer is the length of a line of a terminal.
const maxAnswer = 4096

// ask returns an error unless a person types the answer on a terminal.
func (sh *shell) ask(answer string) error {
	if !sh.terminal {
		return cluster.Problemf(cluster.CodeNotConfirmed, "nothing was changed, as there is no terminal to ask on: add --yes if you are sure")
	}
	_, _ = fmt.Fprintf(sh.Out, "Type %s to do this: ", show.Escape(answer))
	line, _ := bufio.NewReader(io.LimitReader(sh.In, maxAnswer)).ReadString('\n') // without a whole line nothing was confirmed
	if strings.TrimSpace(line) != answer {
		return cluster.Problemf(cluster.CodeNotConfirmed, "nothing was changed")
	}
	return nil
}
