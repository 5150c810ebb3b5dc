// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package iscsi serves files as disks, with Debian's tgt. Like most arrays, it lets any number of hosts write at once.
package iscsi

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// Server is one tgtd. It listens at all addresses of the network namespace that it is started in.
type Server struct {
	// Dir has its socket.
	Dir   string
	disks int
}

// Command returns the command that runs the server.
func (s *Server) Command() []string { return s.command("tgtd", "--foreground") }

// command keeps a program away from the socket of the machine's own tgtd.
func (s *Server) command(args ...string) []string {
	return append([]string{"env", "TGT_IPC_SOCKET=" + filepath.Join(s.Dir, "tgt")}, args...)
}

// Export serves the file as LUN 1 of a new target, and returns the target's name, which ends with the file's. It waits for a server that starts.
func (s *Server) Export(ctx context.Context, file string) (target string, err error) {
	err = await.Every(ctx, 100*time.Millisecond, "tgtd", func() (bool, error) { return s.admin(ctx, "--mode=system", "--op=show") == nil, nil })
	if err != nil {
		return "", err
	}
	s.disks++
	id := strconv.Itoa(s.disks)
	target = "iqn.2026-01.dev.holdfast:" + filepath.Base(file)
	for _, args := range [][]string{
		{"--mode=target", "--op=new", "--targetname=" + target},
		{"--mode=logicalunit", "--op=new", "--lun=1", "--backing-store=" + file},
		{"--mode=target", "--op=bind", "--initiator-address=ALL"},
	} {
		if err := s.admin(ctx, append(args, "--tid="+id)...); err != nil {
			return "", err
		}
	}
	return target, nil
}

func (s *Server) admin(ctx context.Context, args ...string) error {
	args = s.command(slices.Concat([]string{"tgtadm", "--lld=iscsi"}, args)...)
	if out, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}
