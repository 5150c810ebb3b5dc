// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/term"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
)

// output is the flag -o with the formats of one command.
type output struct {
	format  string
	allowed []string
}

func addOutput(cmd *cobra.Command, more ...string) *output {
	o := &output{allowed: append([]string{"json", "yaml"}, more...)}
	cmd.Flags().StringVarP(&o.format, "output", "o", "", "the format: "+strings.Join(o.allowed, " or "))
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions(o.allowed, cobra.ShellCompDirectiveNoFileComp)) // it fails only without the flag
	return o
}

// newView returns a command that shows a part of the state, with the flag --output.
func (sh *shell) newView(cmd *cobra.Command, view func(*output, *cluster.State, []string) error, more ...string) *cobra.Command {
	out := addOutput(cmd, more...)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := out.check(); err != nil {
			return err
		}
		_, state, err := sh.read(cmd)
		if err != nil {
			return err
		}
		return view(out, state, args)
	}
	return cmd
}

func (o *output) check() error {
	if o.format != "" && !slices.Contains(o.allowed, o.format) {
		return cluster.Problemf(cluster.CodeUsage, "there is no output format %q: use %s", o.format, strings.Join(o.allowed, " or "))
	}
	return nil
}

// print writes a view as the flag asks, and as text by default.
func (o *output) print(sh *shell, view any, text func(*show.Page)) error {
	var content []byte
	var err error
	switch o.format {
	case "json":
		content, err = json.MarshalIndent(view, "", "    ")
		content = append(content, '\n')
	case "yaml":
		content, err = yaml.Marshal(view)
	default:
		return sh.printPage(o.format == wide, text)
	}
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", o.format, err)
	}
	_, err = sh.Out.Write(content)
	return err
}

// wide is the format of a text with all its details.
const wide = "wide"

func (sh *shell) printPage(isWide bool, text func(*show.Page)) error {
	page := show.Page{Wide: isWide, Colour: isTerminal(sh.Out) && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"}
	text(&page)
	_, err := page.WriteTo(sh.Out)
	return err
}

func isTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd())) //nolint:gosec // a file descriptor is a small number
}
