// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command pinned builds the components of the lab, and prints a line name=path for each:
//
//	go run ./hack/pinned/cmd/pinned etcd kube-apiserver
//
// Without names it takes all of them. -list shows them and what of them the cache holds.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"text/tabwriter"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/components"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		if !errors.Is(err, flag.ErrHelp) {
			fmt.Fprintln(os.Stderr, "pinned:", err)
		}
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("pinned", flag.ContinueOnError)
	list := flags.Bool("list", false, "list the components with versions and paths, and build nothing")
	quiet := flags.Bool("quiet", false, "print nothing but the progress of builds")
	if err := flags.Parse(args); err != nil {
		return err
	}
	root, err := findRoot()
	if err != nil {
		return err
	}
	specs, err := pinned.Select(components.Specs(), flags.Args())
	if err != nil {
		return err
	}
	if *list {
		return show(ctx, os.Stdout, root, specs)
	}
	if *quiet {
		return buildMissing(ctx, root, specs)
	}
	binaries, err := pinned.Ensure(ctx, root, specs, os.Stderr)
	if err != nil {
		return err
	}
	for _, s := range specs {
		fmt.Printf("%s=%s\n", s.Name, binaries[s.Name])
	}
	return nil
}

func buildMissing(ctx context.Context, root string, specs []pinned.Spec) error {
	found, err := pinned.Lookup(ctx, root, specs)
	if err != nil {
		return err
	}
	var missing []pinned.Spec
	for i, f := range found {
		if !f.Cached {
			missing = append(missing, specs[i])
		}
	}
	_, err = pinned.Ensure(ctx, root, missing, os.Stderr)
	return err
}

func show(ctx context.Context, w io.Writer, root string, specs []pinned.Spec) error {
	found, err := pinned.Lookup(ctx, root, specs)
	if err != nil {
		return err
	}
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, f := range found {
		state := "not built"
		if f.Cached {
			state = f.Path
		}
		fmt.Fprintf(table, "%s\t%s\t%s\n", f.Name, f.Version, state)
	}
	return table.Flush()
}

// findRoot returns the repository's root: the nearest directory above the
// working directory whose go.mod is the project's own.
func findRoot() (string, error) {
	wd, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for dir := wd; ; dir = filepath.Dir(dir) {
		text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && strings.HasPrefix(string(text), "module github.com/holdfast-dev/holdfast\n") {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", fmt.Errorf("%s is not inside a checkout of Holdfast", wd)
		}
	}
}
