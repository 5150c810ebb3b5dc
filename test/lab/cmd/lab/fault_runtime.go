// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/test/lab"
)

func init() {
	registerHost(newKillRuntime)
	registerHost(newStartRuntime)
	registerHost(newHangRuntime)
	registerHost(newThawRuntime)
	registerHost(newKillContainers)
}

func newKillRuntime() *cobra.Command {
	return newSwitch("kill-runtime", "SIGKILL containerd and keep it down; containers run on (undo: start-runtime)",
		"containerd of %s is down", (*lab.Host).KillRuntime)
}

func newStartRuntime() *cobra.Command {
	return newSwitch("start-runtime", "Start containerd (undo of kill-runtime)", "containerd of %s runs", (*lab.Host).StartRuntime)
}

func newHangRuntime() *cobra.Command {
	return newSwitch("hang-runtime", "SIGSTOP containerd, so that calls to it hang; containers run on (undo: thaw-runtime)",
		"containerd of %s hangs", (*lab.Host).HangRuntime)
}

func newThawRuntime() *cobra.Command {
	return newSwitch("thaw-runtime", "Continue containerd (undo of hang-runtime)", "containerd of %s goes on", (*lab.Host).ThawRuntime)
}

func newKillContainers() *cobra.Command {
	return newSwitch("kill-containers", "SIGKILL the processes of all pods; a kubelet that runs starts them again",
		"containers of %s have ended", (*lab.Host).KillContainers)
}
