// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// withoutKeepAlive opens connections that only the network can end.
var withoutKeepAlive = net.Dialer{KeepAlive: -1}

// handOverFD is the unix socket by which "lab connect" passes its connection on.
const handOverFD = 3

// ClientCgroup returns the cgroup that a client needs to reach Services from the host, if any. Cilium translates their
// addresses only for the sockets that the host's own processes have made.
func (h *Host) ClientCgroup() string {
	if !h.lab.cilium() {
		return ""
	}
	return h.initCgroup()
}

// Dial opens a TCP connection without keep-alives, from the network namespace of the host or of one of its pods.
func (h *Host) Dial(ctx context.Context, namespace, address string) (conn net.Conn, err error) {
	if h.ClientCgroup() == "" {
		err = netns.Do(namespace, func() error {
			conn, err = withoutKeepAlive.DialContext(ctx, "tcp", address)
			return err
		})
		return conn, err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(pair[0]) //nolint:errcheck // it is only read
	theirs, program := os.NewFile(uintptr(pair[1]), "handover"), h.lab.program("lab")
	defer theirs.Close()
	cmd := exec.CommandContext(ctx, program, "spawn", "--cgroup", h.ClientCgroup(), "--netns", namespace, "--", program, "connect", address)
	cmd.ExtraFiles = []*os.File{theirs}
	if text, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w: %s", err, text)
	}
	return takeOver(pair[0])
}

// ConnectAndHandOver is the command "lab connect".
func ConnectAndHandOver(ctx context.Context, address string) error {
	conn, err := withoutKeepAlive.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	file, err := conn.(*net.TCPConn).File() //nolint:forcetypeassert // dialled as TCP
	if err != nil {
		return err
	}
	defer file.Close()
	return unix.Sendmsg(handOverFD, []byte{0}, unix.UnixRights(int(file.Fd())), nil, 0)
}

// takeOver returns the connection that ConnectAndHandOver has sent.
func takeOver(socket int) (net.Conn, error) {
	control := make([]byte, unix.CmsgSpace(4))
	if _, _, _, _, err := unix.Recvmsg(socket, make([]byte, 1), control, unix.MSG_CMSG_CLOEXEC); err != nil {
		return nil, err
	}
	messages, err := unix.ParseSocketControlMessage(control)
	if err != nil {
		return nil, err
	}
	descriptors, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(descriptors[0]), "connection")
	defer file.Close()
	conn, err := net.FileConn(file) // it switches keep-alives on
	if err != nil {
		return nil, err
	}
	if err := conn.(*net.TCPConn).SetKeepAlive(false); err != nil { //nolint:forcetypeassert // dialled as TCP
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}
