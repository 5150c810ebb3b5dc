// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package netns creates and enters named network namespaces, in the directory of iproute2.
package netns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"

	"golang.org/x/sys/unix"
)

// Directory has one file per named network namespace.
const Directory = "/run/netns"

// Path returns the file of a named network namespace.
func Path(name string) string { return filepath.Join(Directory, name) }

// Make creates a network namespace and binds it to path.
func Make(path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_RDONLY|os.O_CREATE|os.O_EXCL, 0o444)
	if err != nil {
		return fmt.Errorf("network namespace %s: %w", path, err)
	}
	file.Close()
	return onOwnThread(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("new network namespace: %w", err)
		}
		if err := unix.Mount("/proc/thread-self/ns/net", path, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("bind network namespace to %s: %w", path, err)
		}
		return nil
	})
}

// Remove removes the name, also from the copies in other mount namespaces: removing the file unmounts it there. The
// namespace and all its links end with the last process in it. A missing name is no error.
func Remove(path string) error {
	for {
		err := unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)
		if errors.Is(err, unix.EINVAL) || errors.Is(err, unix.ENOENT) {
			break
		}
		if err != nil {
			return fmt.Errorf("unmount %s: %w", path, err)
		}
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// Do calls f on a thread that is in the network namespace. Goroutines that f starts are not in it.
func Do(path string, f func() error) error {
	return onOwnThread(func() error {
		if err := Enter(path); err != nil {
			return err
		}
		return f()
	})
}

// onOwnThread runs f on a thread that is ended afterwards, so that no other goroutine runs in the namespace. The main
// thread never ends, and its namespace is that of the process for others, such as nsenter. So f runs on another one.
func onOwnThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() != unix.Getpid() {
			done <- f()
			return
		}
		defer runtime.UnlockOSThread()
		done <- onOwnThread(f) // this goroutine keeps the main thread until then
	}()
	return <-done
}

// Enter moves the calling thread into the network namespace. The caller must have locked its goroutine to the thread.
func Enter(path string) error {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("network namespace %s: %w", path, err)
	}
	defer unix.Close(fd)
	if err := unix.Setns(fd, unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("enter network namespace %s: %w", path, err)
	}
	return nil
}

// DialFunc is the type of dial functions in net/http, gRPC and client-go.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// Dialer returns a function that dials from inside the network namespace. The address has to be an IP address and a
// port, because only pods look up names. The connection can be used in every namespace.
func Dialer(path string) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		if net.ParseIP(host) == nil {
			return nil, fmt.Errorf("dial %s: name an IP address, only pods look up names", address)
		}
		var conn net.Conn
		err = Do(path, func() error {
			var dialer net.Dialer
			var err error
			conn, err = dialer.DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
}

// Listen listens inside the network namespace.
func Listen(path, network, address string) (net.Listener, error) {
	var listener net.Listener
	err := Do(path, func() error {
		var err error
		listener, err = net.Listen(network, address)
		return err
	})
	return listener, err
}
