// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package apidial

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func onSocket(t *testing.T, conn net.Conn, do func(fd int) error) {
	t.Helper()
	raw, err := conn.(syscall.Conn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failed error
	if err := errors.Join(raw.Control(func(fd uintptr) { failed = do(int(fd)) }), failed); err != nil {
		t.Fatal(err)
	}
}

// dialDeafServer returns a connection whose server drops every packet. Current kernels let only root filter a TCP socket.
func dialDeafServer(t *testing.T) net.Conn {
	t.Helper()
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	listener, err := config.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, err := Dial(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	onSocket(t, server, func(fd int) error {
		return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET}})
	})
	return client
}

// TestConnectionEndsOnlyAfterASecondLostPacket asks the kernel how often it has tried.
func TestConnectionEndsOnlyAfterASecondLostPacket(t *testing.T) {
	for name, sends := range map[string]bool{"an idle connection": false, "a connection that sends": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			conn := dialDeafServer(t)
			err := conn.SetDeadline(time.Now().Add(time.Minute))
			if sends && err == nil {
				_, err = conn.Write([]byte("request"))
			}
			if err == nil {
				_, err = conn.Read(make([]byte, 1))
			}
			if !errors.Is(err, syscall.ETIMEDOUT) {
				t.Fatalf("the connection ended with %v", err)
			}
			onSocket(t, conn.(*limitedConn).Conn, func(fd int) error {
				info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
				if err == nil && info.Probes < 2 && info.Total_retrans == 0 {
					t.Errorf("it ended after %d probes, and no retransmission", info.Probes)
				}
				return err
			})
		})
	}
}
