// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// The paths of these tests' sockets are too long for macOS.
//go:build linux

package systembus_test

import (
	"errors"
	"net"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/godbus/dbus/v5"

	"github.com/holdfast-dev/holdfast/test/doubles/systembus"
)

const (
	login   = "org.freedesktop.login1"
	manager = login + ".Manager"
	path    = dbus.ObjectPath("/org/freedesktop/login1")
)

// host has a logind and no units.
type host struct{ logind *systembus.Logind }

func (host) State(string) systembus.State { return systembus.NotFound() }
func (host) Restart(string) string        { return "failed" }
func (h host) Logind() *systembus.Logind  { return h.logind }

// client connects to the bus like a kubelet, with support for file descriptors.
func client(t *testing.T, socket string) *dbus.Conn {
	t.Helper()
	conn, err := dbus.Dial("unix:path=" + socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() }) // the test may have closed it
	if err := errors.Join(conn.Auth(nil), conn.Hello()); err != nil {
		t.Fatal(err)
	}
	return conn
}

func serve(t *testing.T, delay time.Duration) (*systembus.Logind, string) {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "bus")
	l, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	over := make(chan error)
	logind := systembus.NewLogind(delay)
	go func() { over <- systembus.Serve(l, host{logind}) }()
	t.Cleanup(func() {
		_ = l.Close()
		if err := <-over; !errors.Is(err, net.ErrClosed) {
			t.Error(err)
		}
	})
	return logind, socket
}

func inhibit(conn *dbus.Conn, who string) (lock int, err error) {
	var fd dbus.UnixFD
	err = conn.Object(login, path).Call(manager+".Inhibit", 0, "shutdown", who, "it needs time", "delay").Store(&fd)
	return int(fd), err
}

func listen(t *testing.T, conn *dbus.Conn, member string) <-chan *dbus.Signal {
	t.Helper()
	if err := conn.AddMatchSignal(dbus.WithMatchInterface(manager), dbus.WithMatchMember(member), dbus.WithMatchObjectPath(path)); err != nil {
		t.Fatal(err)
	}
	signals := make(chan *dbus.Signal, 8)
	conn.Signal(signals)
	return signals
}

func TestShutdownWaitsForLocks(t *testing.T) {
	logind, socket := serve(t, time.Hour)
	kubelet := client(t, socket)
	if delay, err := kubelet.Object(login, path).GetProperty(manager + ".InhibitDelayMaxUSec"); err != nil || delay.Value() != uint64(time.Hour/time.Microsecond) {
		t.Errorf("InhibitDelayMaxUSec is %v, %v", delay, err)
	}
	lock, err := inhibit(kubelet, "kubelet")
	if err != nil {
		t.Fatal(err)
	}
	heard := listen(t, kubelet, "PrepareForShutdown")
	gone := make(chan []string)
	go func() { gone <- logind.PrepareForShutdown("reboot") }()
	if s := <-heard; s.Name != manager+".PrepareForShutdown" || !slices.Equal(s.Body, []any{true}) {
		t.Errorf("heard %+v", s)
	}
	if _, err := inhibit(kubelet, "another"); err == nil {
		t.Error("a lock was issued during a shutdown")
	}
	select {
	case late := <-gone:
		t.Fatalf("the shutdown went on with the lock held; late: %v", late)
	default:
	}
	if err := syscall.Close(lock); err != nil {
		t.Fatal(err)
	}
	if late := <-gone; len(late) != 0 {
		t.Errorf("late are %v, want none", late)
	}
	logind.CancelShutdown("reboot")
	if s := <-heard; !slices.Equal(s.Body, []any{false}) {
		t.Errorf("received %+v, want the shutdown cancelled", s)
	}
	if _, err := inhibit(kubelet, "kubelet"); err != nil {
		t.Errorf("after a cancelled shutdown: %v", err)
	}
}

func TestShutdownWaitsAtMostDelay(t *testing.T) {
	logind, socket := serve(t, 50*time.Millisecond)
	if _, err := inhibit(client(t, socket), "kubelet"); err != nil {
		t.Fatal(err)
	}
	if late := logind.PrepareForShutdown("poweroff"); !slices.Equal(late, []string{"kubelet"}) {
		t.Errorf("late are %v, want the kubelet", late)
	}
}

func TestShutdownSignalHasAction(t *testing.T) {
	logind, socket := serve(t, time.Hour)
	heard := listen(t, client(t, socket), "PrepareForShutdownWithMetadata")
	deaf := listen(t, client(t, socket), "PrepareForSleep")
	logind.PrepareForShutdown("poweroff")
	s := <-heard
	if about, _ := s.Body[1].(map[string]dbus.Variant); s.Body[0] != true || about["type"].Value() != "poweroff" {
		t.Errorf("heard %+v", s)
	}
	if len(deaf) != 0 {
		t.Errorf("a client that matches another signal received %+v", <-deaf)
	}
}
