// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/setup"
)

// setupFlags has the flags of setup.
type setupFlags struct {
	bmcs, driver                 string
	secrets, agents, resetAlerts bool
	proofs                       []string
}

func newSetup(sh *shell) *cobra.Command {
	var f setupFlags
	cmd := &cobra.Command{
		Use:   "setup",
		Short: "Print what Holdfast needs in this cluster, and the time to expect for a lost node",
		Long: `Print what Holdfast needs in this cluster. Nothing is changed, and Holdfast need not be installed.

The terminal shows what prevents a failover, the steps that are left, and the time to expect for a lost node.
Send the output to a file or a pipe to get the objects, as YAML for kubectl apply or for git.

With --proof, the pods of a node also move if it has no BMC, or dies together with it. Both proofs are weaker than a power-off:
blocklist has Ceph shut the node out from its RBD images, and with watchdog the node resets itself.

Run it again at any time, also without the earlier flags. It prints what the cluster has as it is, and only a flag changes that.
Before Holdfast is installed, name its namespace with -n, unless that is holdfast-system.`,
		Example: `  kubectl guard setup
  kubectl guard setup --bmcs servers.csv > holdfast.yaml
  kubectl guard setup --proof blocklist > holdfast.yaml`,
		Args: usage(func(cmd *cobra.Command, args []string) error {
			if len(f.proofs) > 0 { // as in --proof blocklist, watchdog
				return nil
			}
			return cobra.NoArgs(cmd, args)
		}),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			f.proofs = append(f.proofs, args...)
			return sh.setUp(cmd, f)
		},
	}
	cmd.Flags().StringVar(&f.bmcs, "bmcs", "", "a CSV file with the columns node and address, and optionally username, password, driver, bmcPort and secretName")
	cmd.Flags().StringVar(&f.driver, "driver", bmclist.Drivers[0],
		"how to reach the BMCs of --bmcs that name no driver: "+strings.Join(bmclist.Drivers, " or ")+"; without this flag, a stored BMC keeps its driver")
	cmd.Flags().BoolVar(&f.secrets, "secrets", false, "print only the Secrets with the passwords of --bmcs, for a pipe to kubectl apply")
	cmd.Flags().BoolVar(&f.agents, "witness-agents", false,
		"turn the witness agents on, or with =false decline them; without this flag, they are turned on only in a GuardConfig that nobody has changed")
	cmd.Flags().StringArrayVar(&f.proofs, "proof", nil, "turn on a proof that needs no fence device: blocklist, watchdog, or both; without this flag, a stored one is kept")
	_ = cmd.RegisterFlagCompletionFunc("proof", // fails only for a flag that does not exist
		cobra.FixedCompletions([]string{string(setup.Blocklist), string(setup.Watchdog)}, cobra.ShellCompDirectiveNoFileComp))
	cmd.Flags().BoolVar(&f.resetAlerts, "reset-alerts", false, "replace the alerts in the stored PrometheusRule by those of this version")
	return cmd
}

// options returns what the flags ask for. The default of a flag asks for nothing.
func (f setupFlags) options(cmd *cobra.Command) (setup.Options, error) {
	o := setup.Options{BMCFile: f.bmcs, OnlySecrets: f.secrets, ResetAlerts: f.resetAlerts}
	if cmd.Flags().Changed("witness-agents") {
		o.WitnessAgents = &f.agents
	}
	if cmd.Flags().Changed("driver") {
		if o.Driver = strings.ToLower(f.driver); !slices.Contains(bmclist.Drivers, o.Driver) {
			return o, cluster.Problemf(cluster.CodeUsage, "there is no --driver %q for BMCs: use %s", f.driver, strings.Join(bmclist.Drivers, " or "))
		}
	}
	var err error
	if o.Proofs, err = parseProofs(f.proofs); len(o.Proofs) > 0 && o.WitnessAgents != nil && !f.agents {
		return o, cluster.Problemf(cluster.CodeUsage, "--proof %s needs the witness agents: leave out --witness-agents=false, or --proof", o.Proofs[0])
	}
	return o, err
}

// parseProofs takes names in any case, with commas or spaces between them.
func parseProofs(values []string) (proofs []setup.Proof, err error) {
	words := strings.FieldsFunc(strings.Join(values, ","), func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(",;+", r) })
	if len(words) == 0 && len(values) > 0 {
		words = []string{""}
	}
	for _, word := range words {
		proof := setup.Proof(strings.NewReplacer("-", "", "_", "").Replace(strings.ToLower(word)))
		if proof != setup.Blocklist && proof != setup.Watchdog {
			return nil, cluster.Problemf(cluster.CodeUsage, "there is no --proof %q: use %s, %s, or both", word, setup.Blocklist, setup.Watchdog)
		}
		if !slices.Contains(proofs, proof) {
			proofs = append(proofs, proof)
		}
	}
	return proofs, nil
}

func (sh *shell) setUp(cmd *cobra.Command, f setupFlags) error {
	o, err := f.options(cmd)
	if err != nil {
		return err
	}
	c, err := sh.connect(sh.flags)
	if err != nil {
		return err
	}
	var nodes corev1.NodeList
	if err := c.List(cmd.Context(), &nodes); err != nil {
		return cluster.Explain(cluster.ActionSetUp, err)
	}
	if c.Chosen {
		o.Namespace = c.Namespace
	}
	if c.ServerVersion != nil {
		o.ServerVersion = c.ServerVersion()
	}
	if f.bmcs != "" {
		if o.BMCs, err = readBMCs(f.bmcs, nodes.Items); err != nil {
			return cluster.Problemf(cluster.CodeUsage, "cannot use --bmcs %s: %v", f.bmcs, err)
		}
	}
	if f.secrets && (len(o.BMCs.BMCs) == 0 || o.BMCs.BMCs[0].Password == "") {
		return cluster.Problemf(cluster.CodeUsage, "--secrets needs --bmcs with a list that has a column named password")
	}
	plan, err := setup.Make(cmd.Context(), c, nodes.Items, o)
	switch {
	case err != nil:
		return cluster.Explain(cluster.ActionSetUp, err)
	case f.secrets:
		return sh.printSecrets(plan.Secrets)
	}
	return sh.printPlan(plan)
}

// printPlan keeps the objects off a terminal, where they would push what matters out of sight.
func (sh *shell) printPlan(plan setup.Plan) error {
	if kinds := plan.Incomplete(); len(kinds) > 0 {
		_ = plan.WriteSummary(sh.ErrOut) // the error matters more
		return cluster.Problemf(cluster.CodeForbidden, "you may not read the kinds %s, so a file would lack objects that the cluster has: run the command as an administrator",
			strings.Join(kinds, ", "))
	}
	if !isTerminal(sh.Out) {
		_ = plan.WriteSummary(sh.ErrOut) // the file has it too
		return plan.Write(sh.Out)
	}
	if err := plan.WriteSummary(sh.Out); err != nil {
		return err
	}
	_, err := fmt.Fprintln(sh.Out, "#\n# To get the file with the objects, add > holdfast.yaml to this command.")
	return err
}

func readBMCs(path string, nodes []corev1.Node) (bmclist.List, error) {
	file, err := os.Open(path) //nolint:gosec // the caller names a file of their own
	if err != nil {
		return bmclist.List{}, err
	}
	defer func() { _ = file.Close() }() // it was only read
	return bmclist.Read(file, nodes)
}

func (sh *shell) printSecrets(secrets setup.Secrets) error {
	switch {
	case isTerminal(sh.Out):
		return cluster.Problemf(cluster.CodeUsage, "--secrets would show the passwords on this terminal: add | kubectl apply --server-side -f -")
	case secrets.NamespaceUnknown:
		return cluster.Problemf(cluster.CodeForbidden, "you may not read the cluster's roles, which say where the passwords belong: name Holdfast's namespace with -n")
	}
	return secrets.Write(sh.Out, sh.ErrOut)
}
