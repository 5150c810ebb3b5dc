// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/test/lab"
)

func init() {
	registerHost(newShutdown)
	registerHost(newReset)
	registerHost(newBootTime)
}

func newShutdown() *cobra.Command {
	var reboot, untold bool
	cmd := &cobra.Command{
		Use:   "shutdown HOST",
		Short: "Shut the host down in order (undo: power-on)",
		Long: `Shut the host down in order (undo: power-on).

Its logind announces the shutdown and waits until the inhibitor locks are released, 30 s at most. The kubelet has one, and
ends the pods. Then every process gets SIGTERM, and the host is off.

With --untold, the kubelet ends first. It then neither reports the shutdown nor ends the pods, like a kubelet without
shutdownGracePeriod.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := openHost(cmd, args)
			if err != nil {
				return err
			}
			do, done := h.ShutDown, "is off"
			if reboot {
				do, done = h.Reboot, "boots again"
			}
			if untold {
				do = h.ShutDownUntold
			}
			if err := do(cmd.Context()); err != nil {
				return err
			}
			return printResult(cmd, map[string]any{"host": h.Name(), "done": "shutdown", "reboot": reboot}, h.Name()+" "+done)
		},
	}
	cmd.Flags().BoolVar(&reboot, "reboot", false, "boot again afterwards; the command returns when the new boot begins")
	cmd.Flags().BoolVar(&untold, "untold", false, "the kubelet does not report the shutdown, and ends no pod")
	cmd.MarkFlagsMutuallyExclusive("reboot", "untold")
	return cmd
}

func newReset() *cobra.Command {
	return newSwitch("reset", "Reboot the host at once without a shutdown, as reboot -f does", "%s boots again", (*lab.Host).Reset)
}

func newBootTime() *cobra.Command {
	return &cobra.Command{
		Use:   "boot-time HOST DURATION",
		Short: "Set how long the host takes from power to a running PID 1, from the next boot on (undo: 0s)",
		Args:  cobra.ExactArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			duration, err := time.ParseDuration(args[1])
			if err != nil {
				return fmt.Errorf("boot time %q: write it as 60s or 2m", args[1])
			}
			h, err := openHost(cmd, args)
			if err != nil {
				return err
			}
			if err := h.SetBootTime(duration); err != nil {
				return err
			}
			return printResult(cmd, map[string]string{"host": h.Name(), "bootTime": duration.String()}, fmt.Sprintf("%s boots in %s", h.Name(), duration))
		},
	}
}
