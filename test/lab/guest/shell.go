// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package guest

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// Run runs a script of bash as root in the guest, and returns its output. It waits for a guest that boots. The script
// goes through QEMU's guest agent, so it needs no network. It ends at the first command that fails.
func (g Guest) Run(ctx context.Context, script string) (string, error) {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	s, pid, err := g.start(ctx, script)
	if err != nil {
		return "", err
	}
	var status struct {
		Exited           bool
		ExitCode, Signal int
		Output           []byte `json:"out-data"`
	}
	err = await.Every(ctx, pollInterval, "its end", func() (bool, error) {
		err := s.call("guest-exec-status", map[string]int{"pid": pid}, &status)
		return status.Exited, err
	})
	if err == nil && (status.ExitCode != 0 || status.Signal != 0) {
		err = fmt.Errorf("exit code %d, signal %d: %s", status.ExitCode, status.Signal, status.Output)
	}
	if err != nil {
		return "", fmt.Errorf("run %q in the guest: %w", script, err)
	}
	return strings.TrimSpace(string(status.Output)), nil
}

// Launch is Run for a script that ends the guest's boot, so that no answer comes. It returns once the script is sent.
func (g Guest) Launch(ctx context.Context, script string) error {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	// The script waits, so that it cannot end the guest agent before that has answered.
	s, _, err := g.start(ctx, "until rm /run/launch 2>/dev/null; do :; done\n"+script)
	if err != nil {
		return err
	}
	return s.send("guest-file-open", map[string]string{"path": "/run/launch", "mode": "w"})
}

func (g Guest) start(ctx context.Context, script string) (s *session, pid int, err error) {
	if s, err = connect(ctx, g.path(shellSocket)); err != nil {
		return nil, 0, err
	}
	if err := s.awaitAgent(); err != nil {
		return nil, 0, fmt.Errorf("waiting for the guest agent, to run %q: %w", script, errors.Join(err, ctx.Err()))
	}
	var started struct{ PID int }
	err = s.call("guest-exec", map[string]any{"path": "/bin/bash", "arg": []string{"-ec", "exec 2>&1\n" + script}, "capture-output": true}, &started)
	return s, started.PID, err
}

// awaitAgent repeats a question until the guest agent answers it. The agent does not notice connections, so it may
// still send answers to an earlier client, and it never gets what was sent before a reset.
func (s *session) awaitAgent() error {
	lines := bufio.NewReader(s.conn)
	for {
		id := rand.Int32()
		if err := errors.Join(s.conn.SetReadDeadline(time.Now().Add(5*time.Second)), s.send("guest-sync", map[string]int32{"id": id})); err != nil {
			return err
		}
		var line string
		var err error
		for err == nil && !strings.Contains(line, strconv.Itoa(int(id))) {
			line, err = lines.ReadString('\n')
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			s.answers = json.NewDecoder(lines)
			return errors.Join(err, s.conn.SetReadDeadline(time.Time{}))
		}
	}
}

// Diagnose returns the ends of the guest's console and of its journal, for the message of a failed test.
func (g Guest) Diagnose(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	console, consoleErr := g.Console()
	journal, journalErr := g.Run(ctx, "journalctl --no-pager --no-hostname --lines=1000 | grep -v -e qemu-ga -e '^ ' | tail -n 60 | cut -c 1-400")
	return fmt.Sprintf("the console in %s:\n%s\nthe journal:\n%s\nerrors of reading them: %v",
		g.Dir, console[max(0, len(console)-4000):], journal, errors.Join(consoleErr, journalErr))
}

// ConfigureSystemd is a script that sets options of systemd-system.conf(5) and forbids sleep, as
// docs/guides/without-device.md#hardware-watchdog says.
func ConfigureSystemd(options ...string) string {
	return "mkdir -p /etc/systemd/system.conf.d\nprintf '%s\\n' [Manager] " + strings.Join(options, " ") +
		" >/etc/systemd/system.conf.d/holdfast.conf\nsystemctl mask sleep.target\nsystemctl daemon-reexec"
}
