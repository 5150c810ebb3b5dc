// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// sessionVariable is the environment variable with the options of a session as JSON, for the process that runs it.
const sessionVariable = "HOLDFAST_SCALE_SESSION"

// isolate runs a session in a separate process with its own network, process and mount namespaces. There the hosts can
// use every address of 10.0.0.0/8, and every started process ends with the session.
func isolate(ctx context.Context, o sessionOptions, dir string) error {
	o.Dir = filepath.Join(dir, fmt.Sprintf("%d-%d", o.Size.Hosts, o.Apps))
	if err := os.Mkdir(o.Dir, 0o700); err != nil {
		return err
	}
	defer os.RemoveAll(o.Dir)
	text, err := json.Marshal(o)
	if err != nil {
		return err
	}
	runtime.LockOSThread() // the death signal is tied to the thread
	defer runtime.UnlockOSThread()
	inside := exec.CommandContext(ctx, "/proc/self/exe")
	inside.Env = append(os.Environ(), sessionVariable+"="+string(text), "TMPDIR="+o.Dir, profilesVariable+"="+o.Profiles, "ETCD_QUOTA_BACKEND_BYTES=8589934592")
	inside.Stdout, inside.Stderr = os.Stdout, os.Stderr
	inside.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWNET | unix.CLONE_NEWPID | unix.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	inside.Cancel = func() error { return inside.Process.Signal(syscall.SIGTERM) }
	inside.WaitDelay = time.Minute
	if err := inside.Run(); err != nil {
		return fmt.Errorf("%s: %w", o.Size, err)
	}
	return nil
}

// runIsolated completes the namespaces and runs the session.
func runIsolated(ctx context.Context, options string) error {
	var o sessionOptions
	if err := json.Unmarshal([]byte(options), &o); err != nil {
		return err
	}
	if err := errors.Join(os.Unsetenv(sessionVariable), unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""), unix.Mount("proc", "/proc", "proc", 0, "")); err != nil {
		return fmt.Errorf("mounting /proc: %w", err)
	}
	loopback, err := netlink.LinkByName("lo")
	if err != nil {
		return err
	}
	if err := errors.Join(netlink.LinkSetUp(loopback), cluster.LeaveLoopback(loopback)); err != nil {
		return err
	}
	return run(ctx, o)
}
