// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
)

func newExplain(sh *shell) *cobra.Command {
	return sh.newView(&cobra.Command{
		Use:   "explain APP | NODE | INCIDENT",
		Short: "Say why pods are held, and what you can do",
		Long: `Say why pods are held, and what you can do. With -o wide, also list each pod, the evidence, the rules and the settings.

Names come from kubectl guard status. APP may be NAMESPACE/APP, and NODE may be node/NODE.`,
		Example:           "  kubectl guard explain orders-db\n  kubectl guard explain node-3",
		Args:              usage(cobra.ExactArgs(1)),
		ValidArgsFunction: sh.complete(everyName),
	}, func(out *output, state *cluster.State, args []string) error {
		subject, err := state.Find(args[0])
		if err != nil {
			return err
		}
		explanation := show.Explain(state, subject)
		return out.print(sh, explanation, func(p *show.Page) { explanation.Print(p, state) })
	}, wide)
}

// everyName returns what explain accepts.
func everyName(s *cluster.State) []string {
	names := s.Hosts()
	for i := range s.Apps {
		names = append(names, s.Apps[i].Namespace+"/"+s.Apps[i].Name)
	}
	for i := range s.Incidents {
		names = append(names, s.Incidents[i].Name)
	}
	return names
}
