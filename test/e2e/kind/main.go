// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command kind is make demo-kind. It creates a kind cluster, installs Holdfast there, and plays the two failures of the tutorial.
// It runs in the root of the repository.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

type options struct {
	image             string
	keep, empty, down bool
}

func main() {
	var o options
	flag.StringVar(&o.image, "image", "", "the image of the nodes, instead of kind's default")
	flag.BoolVar(&o.keep, "keep", false, "keep the cluster afterwards")
	flag.BoolVar(&o.empty, "empty", false, "only create the cluster for the tutorial, and keep it")
	flag.BoolVar(&o.down, "down", false, "only remove a cluster that was kept")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "demo-kind:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (err error) {
	began := time.Now()
	c, err := findTools(ctx)
	if err != nil {
		return err
	}
	if err := c.showAll(ctx, "make --no-print-directory -s bin/kind"); err != nil {
		return err
	}
	if o.down {
		return c.remove(ctx)
	}
	if err := c.checkNameIsFree(ctx); err != nil {
		return err
	}
	if err := c.showAll(ctx, "make --no-print-directory image WITNESS_IMG= IMG="+managerImage); err != nil {
		return err
	}
	defer func() {
		if o.keep || o.empty {
			fmt.Printf("\nTo use the cluster, run: . %s\nTo remove it, run: make demo-kind DEMOFLAGS=--down\n", environmentFile)
			return
		}
		heading("Removing the cluster")
		err = errors.Join(err, c.remove(context.WithoutCancel(ctx)))
		if err == nil {
			fmt.Printf("The demo has passed in %s.\n", time.Since(began).Round(time.Second))
		}
	}()
	if err := c.create(ctx, o.image); err != nil || o.empty {
		return err
	}
	return c.play(ctx)
}

func heading(text string) { fmt.Printf("\n== %s\n", text) }
