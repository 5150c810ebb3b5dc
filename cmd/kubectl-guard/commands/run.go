// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package commands has the commands of the kubectl plugin.
package commands

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/internal/version"
)

// Connector returns the cluster that kubectl's flags name.
type Connector func(*genericclioptions.ConfigFlags) (*cluster.Cluster, error)

// shell is what all commands share.
type shell struct {
	genericiooptions.IOStreams
	flags   *genericclioptions.ConfigFlags
	connect Connector
	// terminal is true if a person can be asked.
	terminal bool
}

const help = `Show what Holdfast holds, why, and what you can do.

To see what Holdfast does, without a cluster: kubectl guard simulate --example
If pods are held or do not move, begin with: kubectl guard status
To see what is worth guarding, also before Holdfast is installed: kubectl guard scan
To see what Holdfast needs in this cluster: kubectl guard setup`

// Run carries out a command and returns the exit code. args begins with the name of the program.
func Run(args []string, streams genericiooptions.IOStreams, connect Connector) int {
	return (&shell{IOStreams: streams, connect: connect, terminal: isTerminal(streams.In)}).run(args)
}

func (sh *shell) run(args []string) int {
	sh.flags = genericclioptions.NewConfigFlags(true)
	root := newRoot(sh)
	root.SetArgs(args[1:])
	if filepath.Base(args[0]) == "kubectl_complete-guard" { // so kubectl asks for completions
		root.SetArgs(append([]string{cobra.ShellCompRequestCmd}, args[1:]...))
	}
	err := root.Execute()
	if err == nil {
		return 0
	}
	_, _ = fmt.Fprintln(sh.ErrOut, "error: "+show.Escape(err.Error()))
	var problem *cluster.Problem
	if errors.As(err, &problem) {
		return problem.Code
	}
	return cluster.CodeOther
}

func newRoot(sh *shell) *cobra.Command {
	root := &cobra.Command{
		Use:           "kubectl-guard",
		Short:         "Show what Holdfast holds, why, and what you can do",
		Long:          help,
		Version:       version.Full(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Annotations:   map[string]string{cobra.CommandDisplayNameAnnotation: "kubectl guard"},
		Args:          usage(cobra.NoArgs),
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetIn(sh.In)
	root.SetOut(sh.Out)
	root.SetErr(sh.ErrOut)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return usageProblem(cmd, err) })
	sh.flags.AddFlags(root.PersistentFlags())
	for _, name := range []string{"as", "as-group", "as-uid", "as-user-extra", "cache-dir", "certificate-authority", "client-certificate", "client-key", "cluster",
		"disable-compression", "insecure-skip-tls-verify", "request-timeout", "server", "tls-server-name", "token", "user"} {
		if f := root.PersistentFlags().Lookup(name); f != nil {
			f.Hidden = true // they work as in kubectl, and kubectl options lists them
		}
	}
	_ = root.RegisterFlagCompletionFunc("context", sh.contexts) // it fails only without the flag
	for title, commands := range map[string][]*cobra.Command{
		"Look:": {newStatus(sh), newSetup(sh), newScan(sh), newExplain(sh), newTimeline(sh), newSimulate(sh), newSupportBundle(sh), newImportTemplate(sh), newVersion(sh)},
		"Act:":  {newAdd(sh), newApprove(sh), newAttest(sh), newMaintenance(sh), newDrill(sh), newOverride(sh), newPinCertificates(sh), newImportSecrets(sh)},
	} {
		for _, cmd := range commands {
			cmd.GroupID = title
		}
		root.AddCommand(commands...)
	}
	root.AddGroup(&cobra.Group{ID: "Look:", Title: "Look:"}, &cobra.Group{ID: "Act:", Title: "Act, after you confirmed it:"})
	return root
}

// usage makes a wrong number of arguments a Problem that names the help.
func usage(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return usageProblem(cmd, err)
		}
		return nil
	}
}

func usageProblem(cmd *cobra.Command, err error) error {
	return cluster.Problemf(cluster.CodeUsage, "%s: see %s --help", strings.ReplaceAll(err.Error(), "kubectl-guard", "kubectl guard"), cmd.CommandPath())
}
