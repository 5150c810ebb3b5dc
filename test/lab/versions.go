// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"regexp"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

const (
	// faultRestartAPI has an API server as its Target. Args: version.
	faultRestartAPI = "api-restart"
	// apiShutdownGrace is the time in which an API server leaves the Service kubernetes. It would then wait a minute for its
	// watches to end.
	apiShutdownGrace = 3 * time.Second
)

// atLeast reports whether the lab's programs of Kubernetes have that version, or a newer one.
func (l *Lab) atLeast(minor string) bool {
	return version.MustParseGeneric(l.state.Kubernetes).AtLeast(version.MustParseGeneric(minor))
}

var minorVersion = regexp.MustCompile(`^1\.\d+$`)

func checkEmulatedVersion(emulated string) error {
	if emulated != "" && !minorVersion.MatchString(emulated) {
		return fmt.Errorf("emulated version %q: use two numbers, such as 1.35", emulated)
	}
	return nil
}

// emulating returns the command of a part of the control plane that emulates a version, unless that is empty.
func emulating(args []string, emulated string) []string {
	if emulated == "" {
		return args
	}
	return append(args, "--emulated-version="+emulated)
}

// spawnAPI starts API server n, and waits until it is ready. It has a hostname of its own, from which it derives the name of
// its Lease.
func (l *Lab) spawnAPI(ctx context.Context, n int, emulated string) error {
	name, args := apiProcess(n), emulating(l.apiServerArgs(n, l.apiListens(n)), emulated)
	args[0] = l.program(args[0])
	id, err := l.Spawn(ctx, Process{Name: name, NetNS: l.NetNS(controlNS), Cgroup: l.cgroupName("control"), Args: args, hostname: name})
	if err != nil {
		return err
	}
	return l.awaitAPI(ctx, n, name, id)
}

// RestartAPI ends one API server, and starts it again as an upgrade or a rollback does. It then emulates that version, or none
// if the version is empty. RestartAPI returns when the server is ready.
func (l *Lab) RestartAPI(ctx context.Context, server int, emulated string) error {
	if server < 1 {
		return fmt.Errorf("API server %d: name one, counted from 1", server)
	}
	if err := checkEmulatedVersion(emulated); err != nil {
		return err
	}
	return l.eachAPI(server, func(n int) error {
		id, err := l.Process(apiProcess(n))
		if err != nil {
			return err
		}
		return l.faults().Apply(fault.Record{Fault: faultRestartAPI, Target: apiProcess(n), Args: map[string]string{"version": emulated}}, func() error {
			if err := id.Signal(unix.SIGTERM); err != nil {
				return err
			}
			grace, done := context.WithTimeout(ctx, apiShutdownGrace)
			defer done()
			_ = id.Wait(grace) // Kill ends it otherwise
			if err := id.Kill(ctx); err != nil {
				return err
			}
			return l.spawnAPI(ctx, n, emulated)
		})
	})
}
