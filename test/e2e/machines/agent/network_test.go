// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"

	"github.com/holdfast-dev/holdfast/test/lab/guest"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// The guest has its own address. All others are those of its network's namespace.
const (
	guestAddress = "10.90.0.101"
	apiAddress   = "10.90.0.2"
	// Both portals lead to the same disks.
	portal, secondPortal = "10.90.0.10", "10.90.0.11"
	// The remote pod is behind the guest's router.
	remotePod4, remotePod6 = "10.91.2.2", "fd00:91:2::2"
)

var guestNetwork = []string{
	"address add " + guestAddress + "/24 dev eth0", "route add default via 10.90.0.1",
	"address add fd00:90::101/64 dev eth0 nodad", "route add ::/0 via fd00:90::1",
}

// network is a namespace with a link to one guest, and no way out.
type network struct {
	path      string
	ctx       context.Context //nolint:containedctx // ends the processes
	stop      context.CancelFunc
	processes sync.WaitGroup
}

func newNetwork(dir string) (*network, error) {
	n := &network{path: filepath.Join(dir, "netns")}
	n.ctx, n.stop = context.WithCancel(context.Background())
	if err := netns.Make(n.path); err != nil {
		return nil, err
	}
	commands := []string{
		"link set lo up", "tuntap add mode tap name " + guest.Tap,
		"link set " + guest.Tap + " address 52:54:00:00:00:01 up", // a restored guest remembers it
		"address add 10.90.0.1/24 dev " + guest.Tap, "address add fd00:90::1/64 nodad dev " + guest.Tap,
		"route add 10.91.1.0/24 via " + guestAddress, "route add fd00:91:1::/64 via fd00:90::101",
	}
	for _, address := range []string{apiAddress, portal, secondPortal, remotePod4, remotePod6} {
		commands = append(commands, "address add "+address+" dev lo")
	}
	if err := n.ip(commands...); err != nil {
		return nil, errors.Join(err, netns.Remove(n.path))
	}
	return n, nil
}

// cut makes the address silent. Undo: heal.
func (n *network) cut(address string) error  { return n.ip("address delete " + address + "/32 dev lo") }
func (n *network) heal(address string) error { return n.ip("address add " + address + "/32 dev lo") }

func (n *network) ip(commands ...string) error {
	command := exec.Command("nsenter", "--net="+n.path, "ip", "-batch", "-")
	command.Stdin = strings.NewReader(strings.Join(commands, "\n"))
	if out, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %q: %w: %s", commands, err, out)
	}
	return nil
}

// start runs a program in the namespace, until that is removed or this process ends.
func (n *network) start(log io.Writer, args []string) {
	command := exec.CommandContext(n.ctx, args[0], args[1:]...)
	command.Stdout, command.Stderr = log, log
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // at the end of the thread, which Do keeps
	n.processes.Go(func() {
		if err := netns.Do(n.path, command.Run); err != nil && n.ctx.Err() == nil {
			fmt.Fprintf(log, "%s: %v\n", command, err)
		}
	})
}

func (n *network) remove() {
	n.stop()
	n.processes.Wait()
	_ = netns.Remove(n.path) // if it stays, the removal of its directory fails
}
