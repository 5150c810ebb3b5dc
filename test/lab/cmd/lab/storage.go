// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/test/lab"
)

func init() {
	register(newCeph)
	register(newAttacher)
}

func newCeph() *cobra.Command {
	return &cobra.Command{
		Use:     "ceph -- ARGUMENT...",
		Short:   "Run the command ceph in a lab with --storage ceph",
		Example: "  lab ceph -- osd blocklist ls",
		Args:    cobra.MinimumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			out, err := l.Ceph(cmd.Context(), args...)
			if err != nil {
				return err
			}
			return printResult(cmd, map[string]string{"output": out}, strings.TrimSpace(out))
		},
	}
}

func newAttacher() *cobra.Command {
	return &cobra.Command{
		Use:   "attacher LEADER STANDBY",
		Short: "Start the attacher of the class hosted anew on these two hosts",
		Args:  cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			leader, err := l.Host(args[0])
			if err != nil {
				return err
			}
			standby, err := l.Host(args[1])
			if err != nil {
				return err
			}
			if err := l.PlaceAttacher(cmd.Context(), leader, standby); err != nil {
				return err
			}
			return printResult(cmd, map[string]string{"leader": args[0], "standby": args[1]}, "the attacher leads on "+args[0])
		},
	}
}

func newVolumeFault() *cobra.Command {
	var mode string
	cmd := &cobra.Command{
		Use:   "fault VOLUME --mode MODE",
		Short: "Make the detaching of a volume misbehave (undo: --mode clear)",
		Long: `Make the detaching of a volume of the class enforcing or hosted misbehave (undo: --mode clear).

  slow    takes 20 s, and the host can write until then
  fail    returns an error, and the host stays attached
  lie     reports success, and the host can still write
  clear   no fault`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			if err := l.SetDetachFault(cmd.Context(), args[0], lab.DetachFault(mode)); err != nil {
				return err
			}
			result := faultResult{Target: args[0], Done: "volume fault", Args: map[string]string{"mode": mode}}
			text := fmt.Sprintf("volume %s has no fault", args[0])
			if lab.DetachFault(mode) != lab.DetachClear {
				result.Undo = undo(cmd, "volume fault", args[0], "--mode clear")
				text = fmt.Sprintf("detaching of volume %s: %s; undo: %s", args[0], mode, result.Undo)
			}
			return printResult(cmd, result, text)
		},
	}
	cmd.Flags().StringVar(&mode, "mode", "", "slow, fail, lie or clear")
	return cmd
}
