// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bmc

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// discardRequests discards the datagrams that wait for the BMC with this process ID. ipmi_sim does not recognise
// retransmissions: each one that arrived during a slow request would take SlowDelay again.
func discardRequests(id process.ID) error {
	sockets, err := udpSockets(id)
	if err != nil {
		return err
	}
	pidfd, err := unix.PidfdOpen(id.PID, 0)
	if err != nil {
		return fmt.Errorf("open process of the BMC: %w", err)
	}
	defer unix.Close(pidfd)
	for _, socket := range sockets {
		fd, err := unix.PidfdGetfd(pidfd, socket, 0)
		if err != nil {
			return fmt.Errorf("socket of the BMC: %w", err)
		}
		err = discardDatagrams(fd)
		unix.Close(fd)
		if err != nil {
			return fmt.Errorf("socket of the BMC: %w", err)
		}
	}
	return nil
}

func discardDatagrams(fd int) error {
	buffer := make([]byte, 2048)
	for {
		_, _, err := unix.Recvfrom(fd, buffer, unix.MSG_DONTWAIT)
		switch {
		case errors.Is(err, unix.EAGAIN):
			return nil
		case err != nil && !errors.Is(err, unix.EINTR):
			return err
		}
	}
}

// udpSockets returns the file descriptors of the process that are UDP sockets.
func udpSockets(id process.ID) ([]int, error) {
	proc := filepath.Join("/proc", strconv.Itoa(id.PID))
	table, err := os.ReadFile(filepath.Join(proc, "net/udp"))
	if err != nil {
		return nil, err
	}
	inodes := map[string]bool{}
	for line := range strings.Lines(string(table)) {
		const inode = 9
		if fields := strings.Fields(line); len(fields) > inode {
			inodes["socket:["+fields[inode]+"]"] = true
		}
	}
	open, err := os.ReadDir(filepath.Join(proc, "fd"))
	if err != nil {
		return nil, err
	}
	var sockets []int
	for _, entry := range open {
		target, err := os.Readlink(filepath.Join(proc, "fd", entry.Name()))
		if err != nil || !inodes[target] {
			continue // closed meanwhile, or not a socket
		}
		fd, err := strconv.Atoi(entry.Name())
		if err != nil {
			return nil, err
		}
		sockets = append(sockets, fd)
	}
	return sockets, nil
}
