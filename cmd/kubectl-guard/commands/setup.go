// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/setup"
)

// setupFlags has the flags of setup.
type setupFlags struct {
	bmcs, driver string
	secrets      bool
}

func newSetup(sh *shell) *cobra.Command {
	var f setupFlags
	cmd := &cobra.Command{
		Use:   "setup",
		Short: "Print what Holdfast needs in this cluster, and the time to expect for a lost node",
		Long: `Print what Holdfast needs in this cluster, as YAML for kubectl apply or for git.
Its comments list the steps that are left, and the time to expect for a lost node. Nothing is changed.
It works before Holdfast is installed. Run it again to see what is still missing. With -n, name Holdfast's namespace.`,
		Example: `  kubectl guard setup > holdfast.yaml
  kubectl guard setup --bmcs servers.csv > holdfast.yaml`,
		Args:              usage(cobra.NoArgs),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, _ []string) error { return sh.setUp(cmd.Context(), f) },
	}
	cmd.Flags().StringVar(&f.bmcs, "bmcs", "", "a CSV file with the columns node and address, and optionally username, password and driver")
	cmd.Flags().StringVar(&f.driver, "driver", bmclist.Drivers[0], "how to reach the BMCs that name no driver: "+strings.Join(bmclist.Drivers, " or "))
	cmd.Flags().BoolVar(&f.secrets, "secrets", false, "print only the Secrets with the passwords of --bmcs, for a pipe to kubectl apply")
	return cmd
}

func (sh *shell) setUp(ctx context.Context, f setupFlags) error {
	if f.driver = strings.ToLower(f.driver); !slices.Contains(bmclist.Drivers, f.driver) {
		return cluster.Problemf(cluster.CodeUsage, "there is no --driver %q for BMCs: use %s", f.driver, strings.Join(bmclist.Drivers, " or "))
	}
	c, err := sh.connect(sh.flags)
	if err != nil {
		return err
	}
	var nodes corev1.NodeList
	if err := c.List(ctx, &nodes); err != nil {
		return cluster.Explain(cluster.ActionSetUp, err)
	}
	o := setup.Options{Namespace: holdfastNamespace(ctx, c), Driver: f.driver}
	o.Command = "kubectl guard setup -n " + setup.Quote(o.Namespace) + " --bmcs " + setup.Quote(f.bmcs)
	if f.bmcs != "" {
		if o.BMCs, err = readBMCs(f.bmcs, nodes.Items); err != nil {
			return cluster.Problemf(cluster.CodeUsage, "cannot use --bmcs %s: %v", f.bmcs, err)
		}
	}
	if f.secrets {
		return sh.printSecrets(o)
	}
	plan, err := setup.Make(ctx, c, nodes.Items, o)
	if err != nil {
		return cluster.Explain(cluster.ActionSetUp, err)
	}
	return plan.Write(sh.Out)
}

// holdfastNamespace returns the chosen namespace, or else that of the managers, or else the default.
func holdfastNamespace(ctx context.Context, c *cluster.Cluster) string {
	if c.Chosen {
		return c.Namespace
	}
	if leases := c.ManagersLeases(ctx); len(leases) == 1 {
		return leases[0].Namespace
	}
	return admission.DefaultNamespace
}

func readBMCs(path string, nodes []corev1.Node) (bmclist.List, error) {
	file, err := os.Open(path) //nolint:gosec // the caller names a file of their own
	if err != nil {
		return bmclist.List{}, err
	}
	defer func() { _ = file.Close() }() // it was only read
	return bmclist.Read(file, nodes)
}

func (sh *shell) printSecrets(o setup.Options) error {
	switch {
	case len(o.BMCs.BMCs) == 0 || o.BMCs.BMCs[0].Password == "":
		return cluster.Problemf(cluster.CodeUsage, "--secrets needs --bmcs with a list that has a column named password")
	case isTerminal(sh.Out):
		return cluster.Problemf(cluster.CodeUsage, "--secrets would show the passwords on this terminal: add | kubectl apply --server-side -f -")
	}
	return setup.WriteObjects(sh.Out, setup.Secrets(o.BMCs, o.Namespace))
}
