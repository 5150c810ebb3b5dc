// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package agent tests the witness agent's program on a real kernel and systemd. One guest is booted and saved, and each
// test restores it. There is no Kubernetes: the tests play the API server and the manager.
package agent

import (
	"context"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/gossip"
	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/lab/guest"
)

const (
	checkout = "../../../.."
	node     = "host-1"
	systemID = "0123456789ab4def8123456789abcdef"
	// installLimit allows for empty caches.
	installLimit = 30 * time.Minute
)

// saved is the guest that the tests restore.
var saved guest.Guest

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("/var/tmp", "holdfast-guest-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	defer os.RemoveAll(dir)
	saved = guest.New(dir)
	m.Run()
}

// saveOnce installs, boots and saves the guest for the first test.
var saveOnce = sync.OnceValue(func() error {
	ctx, cancel := context.WithTimeout(context.Background(), installLimit)
	defer cancel()
	if err := install(ctx); err != nil {
		return err
	}
	net, err := newNetwork(saved.Dir)
	if err != nil {
		return err
	}
	defer net.remove()
	ctx, cancel = context.WithTimeout(ctx, 2*waitLimit)
	defer cancel()
	net.start(os.Stderr, saved.Command(systemID))
	if err := saved.AwaitBoot(ctx); err != nil {
		console, _ := saved.Console()
		return fmt.Errorf("%w\n%s", err, console)
	}
	// What is read or loaded now is in the memory of every restored guest.
	if _, err := saved.Run(ctx, "cat /usr/local/bin/witness >/dev/null; modprobe -a iscsi_tcp sd_mod nf_tables; udevadm settle"); err != nil {
		return err
	}
	return saved.Save(ctx)
})

func install(ctx context.Context) error {
	witness := filepath.Join(saved.Dir, "witness")
	if err := gobuild.Program(ctx, checkout, "./cmd/witness", witness); err != nil {
		return err
	}
	specs, err := pinned.Select(components.DefaultRelease().Specs(), []string{"containerd"})
	if err != nil {
		return err
	}
	programs, err := pinned.Ensure(ctx, checkout, specs, os.Stderr)
	if err != nil {
		return err
	}
	return saved.Install(ctx, guest.Setup{
		Name: node, Network: guestNetwork,
		Copies: map[string]string{"/usr/local/bin/witness": witness, "/usr/local/bin/containerd": programs["containerd"]},
		Files: map[string]string{
			"/etc/holdfast/gossip/" + gossip.Primary: base64.StdEncoding.EncodeToString(make([]byte, 32)),
			"/etc/holdfast/seeds":                    "",
			"/etc/holdfast/token":                    "any",
		},
		Units: map[string]string{"containerd.service": "[Service]\nType=notify\nTimeoutStartSec=infinity\nExecStart=containerd\n"},
	})
}
