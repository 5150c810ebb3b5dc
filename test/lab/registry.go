// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

const (
	// RegistryPort is where the registry listens in the network namespace of the control plane.
	RegistryPort = "5000"
	// registriesDir tells the containerd of all hosts where each registry is. containerd reads it at every pull.
	registriesDir = "registries"
	busyboxImage  = "docker.io/library/busybox:stable"
)

// Registry returns the address of the lab's registry, and starts it if it does not run. This machine pushes to that
// address, and hosts pull images whose names begin with it. The registry keeps its images in memory.
func (l *Lab) Registry(ctx context.Context) (string, error) {
	if known, _ := os.ReadDir(l.path(registriesDir)); len(known) > 0 {
		return known[0].Name(), nil
	}
	if err := findGo(ctx, l.state.Root); err != nil {
		return "", err
	}
	paths, err := pinned.Ensure(ctx, l.state.Root, []pinned.Spec{components.RegistrySpec()}, l.progress)
	if err != nil {
		return "", err
	}
	if err := pinned.Install(paths, l.path("bin")); err != nil {
		return "", err
	}
	if _, err := l.spawnControl(ctx, "registry", []string{"crane", "registry", "serve", "--address", ":" + RegistryPort}); err != nil {
		return "", err
	}
	inside := apiAddress(1) + ":" + RegistryPort
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	err = await.Every(ctx, 50*time.Millisecond, "the registry to listen", func() (bool, error) {
		conn, err := netns.Dialer(l.NetNS(controlNS))(ctx, "tcp", inside)
		return err == nil && conn.Close() == nil, nil
	})
	if err != nil {
		return "", err
	}
	listener, port, err := listenLoopback()
	if err != nil {
		return "", err
	}
	defer listener.Close()
	if err := l.startForwarder(ctx, "forwarder-registry", listener, inside); err != nil {
		return "", err
	}
	address := "127.0.0.1:" + strconv.Itoa(port)
	if err := os.MkdirAll(l.path(registriesDir, address), 0o755); err != nil {
		return "", err
	}
	return address, os.WriteFile(l.path(registriesDir, address, "hosts.toml"), fmt.Appendf(nil, "server = %q\n", "http://"+inside), 0o644)
}

// LoadBusybox gives the hosts Debian's BusyBox under the name of the public image, which they cannot pull.
func (l *Lab) LoadBusybox(ctx context.Context) error {
	root, err := l.Debian(ctx, "busybox-static")
	if err != nil {
		return err
	}
	program := root.Path("/bin/busybox")
	// The shell of this build runs the other commands without links to them.
	files := []mkimage.File{{Source: program, Target: "/bin/busybox"}, {Source: program, Target: "/bin/sh"}}
	tar := l.path("busybox.tar")
	defer os.Remove(tar)
	if err := (mkimage.Image{Reference: busyboxImage, Env: []string{"PATH=/bin"}, Files: files}).WriteFile(tar); err != nil {
		return err
	}
	return l.LoadImage(ctx, tar)
}
