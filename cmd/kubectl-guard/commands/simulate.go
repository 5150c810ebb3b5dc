// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/example/recording"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/simulate"
)

func newSimulate(sh *shell) *cobra.Command {
	var names, means []string
	for _, f := range simulate.Faults {
		names = append(names, f.Name)
		means = append(means, "  "+f.Name+strings.Repeat(" ", 11-len(f.Name))+f.Means)
	}
	var fault string
	var example bool
	cmd := &cobra.Command{
		Use:   "simulate NODE",
		Short: "Show what would happen if a node failed now",
		Long: `Show what would happen if a node failed now, without changing anything.

For a node that dies, this quotes the manager's forecast from the status of each app.
For a dead kubelet and a partition, it also says what follows from the apps' settings.
With --example, it prints a recording of three failures, which needs no cluster.

Faults:
` + strings.Join(means, "\n"),
		Example: "  kubectl guard simulate node-3 --fault kubelet\n  kubectl guard simulate --example",
		Args: usage(func(cmd *cobra.Command, args []string) error {
			switch {
			case example && (len(args) > 0 || cmd.Flags().Changed("fault")):
				return errors.New("--example has its own node and faults, and takes neither NODE nor --fault")
			case example:
				return nil
			case len(args) == 0:
				return errors.New("name a node, or use --example, which needs no cluster")
			}
			return cobra.ExactArgs(1)(cmd, args)
		}),
		ValidArgsFunction: sh.complete((*cluster.State).Hosts),
	}
	out := addOutput(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := out.check(); err != nil {
			return err
		}
		if example {
			return sh.simulateExample(out)
		}
		_, state, err := sh.read(cmd)
		if err != nil {
			return fmt.Errorf("%w. Without a cluster, try: kubectl guard simulate --example", err)
		}
		result, err := simulated(state, args[0], fault)
		if err != nil {
			return err
		}
		return out.print(sh, result, func(p *show.Page) { result.Write(p, state) })
	}
	cmd.Flags().BoolVar(&example, "example", false, "print a recording of three failures, with and without Holdfast; needs no cluster")
	cmd.Flags().StringVar(&fault, "fault", names[0], "what fails: "+strings.Join(names, ", "))
	_ = cmd.RegisterFlagCompletionFunc("fault", cobra.FixedCompletions(names, cobra.ShellCompDirectiveNoFileComp)) // it fails only without the flag
	return cmd
}

func (sh *shell) simulateExample(out *output) error {
	example, err := recording.Read()
	if err != nil {
		return err
	}
	return out.print(sh, example, func(p *show.Page) {
		for line := range strings.Lines(example.String()) {
			p.Line("%s", strings.TrimSuffix(line, "\n"))
		}
	})
}

func simulated(s *cluster.State, name, fault string) (*simulate.Result, error) {
	i := slices.IndexFunc(simulate.Faults, func(f simulate.Fault) bool { return f.Name == fault })
	if i < 0 {
		return nil, cluster.Problemf(cluster.CodeUsage, "there is no fault %q: kubectl guard simulate --help lists them", fault)
	}
	for _, kind := range []string{"HostIncidents", "FencingProfiles", "GuardConfigs"} {
		if !s.MayRead(kind) {
			return nil, cluster.Problemf(cluster.CodeForbidden, "you may not list %s, which this command needs: ask an administrator for the ClusterRole holdfast-view in the whole cluster", kind)
		}
	}
	subject, err := s.Find("node/" + strings.TrimPrefix(name, "node/"))
	if err != nil {
		return nil, err
	}
	if h := show.OpenIncident(s, subject.Host); h != nil {
		return nil, cluster.Problemf(cluster.CodeNotNeeded, "%s has failed already: kubectl guard explain %s shows what happens", subject.Host, h.Name)
	}
	return simulate.Run(s, subject.Host, simulate.Faults[i]), nil
}
