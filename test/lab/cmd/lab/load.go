// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/holdfast-dev/holdfast/test/lab"
)

func init() {
	register(newImage)
	register(newVolume)
}

func newImage() *cobra.Command {
	image := &cobra.Command{Use: "image", Short: "Load container images"}
	image.AddCommand(newImageLoad(), newImageRegistry(), newImageBusybox())
	return image
}

func newImageRegistry() *cobra.Command {
	return &cobra.Command{
		Use:   "registry",
		Short: "Start a registry from which the hosts can pull, and print its address",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			address, err := l.Registry(cmd.Context())
			if err != nil {
				return err
			}
			return printResult(cmd, map[string]string{"address": address}, address)
		},
	}
}

func newImageBusybox() *cobra.Command {
	return &cobra.Command{
		Use:   "busybox",
		Short: "Load Debian's BusyBox into every host as the image busybox:stable (a minute the first time)",
		Args:  cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			if err := l.LoadBusybox(cmd.Context()); err != nil {
				return err
			}
			return printResult(cmd, map[string][]string{"loaded": {"busybox:stable"}}, "loaded busybox:stable")
		},
	}
}

func newImageLoad() *cobra.Command {
	return &cobra.Command{
		Use:   "load TAR...",
		Short: "Load image tars (docker save) into every host, now and at later power-ons",
		Args:  cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			for _, tar := range args {
				if err := l.LoadImage(cmd.Context(), tar); err != nil {
					return err
				}
			}
			return printResult(cmd, map[string][]string{"loaded": args}, "loaded "+strings.Join(args, ", "))
		},
	}
}

func newVolume() *cobra.Command {
	volume := &cobra.Command{Use: "volume", Short: "Make and break volumes"}
	volume.AddCommand(newVolumeCreate(), newVolumeLocal(), newVolumeFault())
	return volume
}

func newVolumeLocal() *cobra.Command {
	var namespace string
	cmd := &cobra.Command{
		Use:   "local HOST CLAIM",
		Short: "Make a volume on a host's disk, reserved for a claim of the class local",
		Args:  cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := openHost(cmd, args)
			if err != nil {
				return err
			}
			if err := h.CreateLocalVolume(cmd.Context(), namespace, args[1]); err != nil {
				return err
			}
			claim := namespace + "/" + args[1]
			return printResult(cmd, map[string]string{"host": h.Name(), "claim": claim}, h.Name()+" has a volume for the claim "+claim)
		},
	}
	cmd.Flags().StringVar(&namespace, "namespace", "default", "namespace of the claim")
	return cmd
}

func newVolumeCreate() *cobra.Command {
	var v lab.Volume
	var size string
	cmd := &cobra.Command{
		Use:   "create NAME",
		Short: "Make a volume, with a PersistentVolume and a claim bound to it",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			quantity, err := resource.ParseQuantity(size)
			if err != nil {
				return fmt.Errorf("--size %q: %w", size, err)
			}
			v.Name, v.SizeBytes = args[0], quantity.Value()
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			if err := l.CreateVolume(cmd.Context(), v); err != nil {
				return err
			}
			return printResult(cmd, map[string]string{"volume": v.Name, "class": v.Class}, "volume "+v.Name+" is bound")
		},
	}
	cmd.Flags().StringVar(&v.Class, "class", "enforcing", "enforcing (the array refuses hosts that are not attached), permissive, or a class of lab up --storage")
	cmd.Flags().StringVar(&v.Namespace, "namespace", "default", "namespace of the claim, created if needed")
	cmd.Flags().StringVar(&v.Claim, "claim", "", "name of the claim (default NAME)")
	cmd.Flags().StringVar(&size, "size", "64Mi", "size")
	return cmd
}
