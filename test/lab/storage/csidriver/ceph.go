// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package csidriver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"
)

// cephMount is a running ceph-fuse. The channel is closed when it has ended, which it does after an unmount.
type cephMount chan struct{}

func (m cephMount) Ended() <-chan struct{} { return m }

// mountCeph mounts the volume's directory of CephFS with Ceph's own client. Each mount is a session of its own, from the
// host's address.
func mountCeph(ctx context.Context, conf string, r record) (cephMount, error) {
	args := []string{"-f", "--conf", conf, "--client_mountpoint", "/" + r.Volume, r.Target}
	if r.ReadOnly {
		args = append(args, "-o", "ro")
	}
	client := exec.Command("ceph-fuse", args...) //nolint:noctx // it outlives the call
	client.Stdout, client.Stderr = os.Stderr, os.Stderr
	if err := client.Start(); err != nil {
		return nil, err
	}
	ended := make(cephMount)
	go func() {
		_ = client.Wait() // it has written its reason to the log
		close(ended)
	}()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ended:
			return nil, fmt.Errorf("ceph-fuse did not mount %s: %s; the log of the driver has its reason", r.Volume, client.ProcessState)
		case <-ctx.Done():
			return nil, errors.Join(fmt.Errorf("ceph-fuse did not mount %s: %w", r.Volume, ctx.Err()), client.Process.Kill())
		case <-tick.C:
		}
		if mounted, err := mountedAt(r.Target); err != nil || mounted {
			return ended, err
		}
	}
}
