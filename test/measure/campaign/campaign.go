// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package campaign has the parts that all campaigns share: programs that run many cases on their own lab and write rows
// of results. It has their flags, their main function and the cleanup of the lab.
package campaign

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// Options are the flags of every campaign.
type Options struct {
	Lab, Timings, Out string
	Keep              bool
}

// Flags adds the flags. The default name of the lab is the campaign's name. out is the default directory for the rows,
// with its description.
func (o *Options) Flags(flags *flag.FlagSet, out, holds string) {
	flags.StringVar(&o.Lab, "lab", flags.Name(), "name of the lab; a running one is reused")
	flags.StringVar(&o.Timings, "timings", "default", "timings of a new lab: default, or fast for a trial")
	flags.StringVar(&o.Out, "out", out, "directory of "+holds)
	flags.BoolVar(&o.Keep, "keep", false, "leave the lab up")
}

// CleanUp stops the campaign's clients, and removes its lab unless it is to be kept.
func (o *Options) CleanUp(s *cluster.Cluster) error {
	if o.Keep && s != nil {
		s.Detach()
		Logf("lab %s is still up; remove it with: bin/lab down --lab %s", o.Lab, o.Lab)
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	return cluster.TearDown(ctx, s, o.Lab)
}

// Main parses the command line, runs perform until a signal arrives, and exits with 0 if perform succeeds, 1 if not,
// and 2 for a wrong command line.
func Main(flags *flag.FlagSet, perform func(context.Context) error) {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C ends the process at once
	os.Exit(run(ctx, flags, os.Args[1:], perform))
}

func run(ctx context.Context, flags *flag.FlagSet, args []string, perform func(context.Context) error) int {
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, flag.ErrHelp) {
			return 0
		}
		return 2
	}
	if err := perform(ctx); err != nil {
		fmt.Fprintln(os.Stderr, flags.Name()+":", err)
		return 1
	}
	return 0
}

// Logf prints a line of progress.
func Logf(format string, args ...any) {
	fmt.Printf("%s  %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}
