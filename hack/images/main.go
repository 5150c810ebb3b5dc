// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command images builds Holdfast's container images and pushes them, without Docker and without a base image. Run it at
// the top of the checkout. Equal sources give equal digests.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
)

const usage = `usage: images [-platforms LIST] COMMAND

  push REGISTRY TAG         build the images manager and witness, and push them
  push-bundle REGISTRY TAG  push the directory bundle as the image bundle
  pin REGISTRY TAG          copy manifests from standard input, naming each image by its digest in the registry
  archive PROGRAM NAME FILE write the image of one program for this machine's CPU, in the form of "docker save"
  layouts DIRECTORY TAG     write manager.tar, witness.tar and bundle.tar, as OCI image layouts`

func main() {
	platforms := flag.String("platforms", "linux/amd64,linux/arm64", "the platforms to build for, separated by commas")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, *platforms, flag.Args())
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "images:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, platforms string, args []string) error {
	b, err := newBuilder(".", platforms)
	if err != nil {
		return err
	}
	switch {
	case len(args) == 4 && args[0] == "archive":
		return b.writeArchive(ctx, args[1], args[2], args[3])
	case len(args) != 3:
		return errors.New(usage)
	case args[0] == "layouts":
		return b.writeLayouts(ctx, args[1], args[2])
	}
	r, err := newRegistry(args[1], args[2])
	if err != nil {
		return err
	}
	switch args[0] {
	case "push":
		return r.pushPrograms(ctx, b)
	case "push-bundle":
		return r.pushBundle(ctx, b)
	case "pin":
		return r.pin(ctx, os.Stdin, os.Stdout)
	}
	return errors.New(usage)
}
