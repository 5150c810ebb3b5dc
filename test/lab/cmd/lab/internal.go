// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"

	"github.com/spf13/cobra"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// Commands that the lab runs itself.
func init() {
	register(newSpawn)
	register(newHostInit)
	register(newForward)
	register(newConnect)
	register(newBMCControl)
	register(newBMCRedfish)
	register(newBMCRelay)
	register(newDNS)
}

func newSpawn() *cobra.Command {
	var shim lab.Shim
	cmd := &cobra.Command{
		Use:    "spawn -- PROGRAM [ARGUMENT...]",
		Short:  "Record this process in the journal and become the program",
		Hidden: true,
		Args:   cobra.MinimumNArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			shim.Args = args
			return shim.Run()
		},
	}
	cmd.Flags().StringVar(&shim.Journal, "journal", "", "path of resources.jsonl")
	cmd.Flags().StringVar(&shim.Name, "name", "", "name of the process in the journal")
	cmd.Flags().StringVar(&shim.KernelBoot, "kernel-boot", "", "boot ID of the machine")
	cmd.Flags().StringVar(&shim.NetNS, "netns", "", "path of the network namespace to enter")
	cmd.Flags().StringVar(&shim.Cgroup, "cgroup", "", "cgroup to join")
	cmd.Flags().StringVar(&shim.Hostname, "hostname", "", "hostname in a new UTS namespace")
	return cmd
}

func newHostInit() *cobra.Command {
	return &cobra.Command{
		Use:    "host-init --lab NAME HOST",
		Short:  "Be PID 1 of a host",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := openHost(cmd, args)
			if err != nil {
				return err
			}
			return h.Boot()
		},
	}
}

func newConnect() *cobra.Command {
	return &cobra.Command{
		Use:    "connect ADDRESS",
		Short:  "Open a TCP connection, and hand it to the caller",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE:   func(cmd *cobra.Command, args []string) error { return lab.ConnectAndHandOver(cmd.Context(), args[0]) },
	}
}

func newForward() *cobra.Command {
	var fd int
	var namespace, target string
	cmd := &cobra.Command{
		Use:    "forward --listener-fd N --netns PATH --to ADDRESS",
		Short:  "Carry connections from a port of the machine into a network namespace",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			listener, err := net.FileListener(os.NewFile(uintptr(fd), "listener"))
			if err != nil {
				return fmt.Errorf("--listener-fd %d: %w", fd, err)
			}
			return forward(listener, func() (net.Conn, error) {
				return netns.Dialer(namespace)(cmd.Context(), "tcp", target)
			})
		},
	}
	cmd.Flags().IntVar(&fd, "listener-fd", 0, "descriptor of the listening socket")
	cmd.Flags().StringVar(&namespace, "netns", "", "path of the network namespace")
	cmd.Flags().StringVar(&target, "to", "", "address in that namespace")
	return cmd
}

func forward(listener net.Listener, dial func() (net.Conn, error)) error {
	for {
		client, err := listener.Accept()
		if err != nil {
			return err
		}
		go func() {
			defer client.Close()
			server, err := dial()
			if err != nil {
				fmt.Fprintln(os.Stderr, err)
				return
			}
			defer server.Close()
			copyBothWays(client, server)
		}()
	}
}

// copyBothWays copies in both directions until both have ended. The end of one direction is passed on.
func copyBothWays(a, b net.Conn) {
	done := make(chan error, 2)
	for _, pair := range [][2]net.Conn{{a, b}, {b, a}} {
		go func() {
			_, err := io.Copy(pair[0], pair[1])
			if half, ok := pair[0].(*net.TCPConn); ok && err == nil {
				err = half.CloseWrite()
			}
			if err != nil { // neither direction can continue
				err = errors.Join(err, a.Close(), b.Close())
			}
			done <- err
		}()
	}
	<-done
	<-done
}

func newBMCControl() *cobra.Command {
	return &cobra.Command{
		Use:    "bmc-control --lab NAME HOST REQUEST...",
		Short:  "Handle a request to the host's BMC",
		Hidden: true,
		Args:   cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			h, err := openHost(cmd, args)
			if err != nil {
				return err
			}
			return h.BMCControl().Run(cmd.Context(), args[1:], cmd.OutOrStdout())
		},
	}
}

func newBMCRedfish() *cobra.Command {
	return &cobra.Command{
		Use:    "bmc-redfish --lab NAME",
		Short:  "Serve the Redfish side of all BMCs",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			return l.ServeRedfish(cmd.Context())
		},
	}
}

func newDNS() *cobra.Command {
	return &cobra.Command{
		Use:    "dns --lab NAME",
		Short:  "Be the cluster's name server",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			l, err := openLab(cmd)
			if err != nil {
				return err
			}
			return l.ServeDNS(cmd.Context())
		},
	}
}

func newBMCRelay() *cobra.Command {
	var fd int
	var device string
	cmd := &cobra.Command{
		Use:    "bmc-relay --socket-fd N --device ADDRESS",
		Short:  "Make a BMC slow and short of sessions",
		Hidden: true,
		Args:   cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			address, err := netip.ParseAddrPort(device)
			if err != nil {
				return fmt.Errorf("--device: %w", err)
			}
			socket, err := net.FilePacketConn(os.NewFile(uintptr(fd), "socket"))
			if err != nil {
				return fmt.Errorf("--socket-fd %d: %w", fd, err)
			}
			front, ok := socket.(*net.UDPConn)
			if !ok {
				return fmt.Errorf("--socket-fd %d: not a UDP socket", fd)
			}
			return (&bmc.Relay{Device: address, Delay: bmc.AnswerDelay, Gap: bmc.SessionGap}).Serve(front)
		},
	}
	cmd.Flags().IntVar(&fd, "socket-fd", 0, "descriptor of the socket that clients send to")
	cmd.Flags().StringVar(&device, "device", "", "address of the BMC")
	return cmd
}
