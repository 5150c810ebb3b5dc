// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package guest

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// pollInterval is long, because each question costs a guest CPU time.
const pollInterval = 500 * time.Millisecond

// Pause stops the guest's CPU and its clocks. To others it hangs, with its power on. Undo: Resume.
func (g Guest) Pause(ctx context.Context) error { return g.execute(ctx, "stop", nil, nil) }

// Resume undoes Pause.
func (g Guest) Resume(ctx context.Context) error { return g.execute(ctx, "cont", nil, nil) }

// PressPowerButton presses the ACPI button.
func (g Guest) PressPowerButton(ctx context.Context) error {
	return g.execute(ctx, "system_powerdown", nil, nil)
}

// Events are the events of a guest's hardware since Watch.
type Events struct{ *session }

// Watch begins to collect events, until ctx ends.
func (g Guest) Watch(ctx context.Context) (Events, error) {
	s, err := g.monitor(ctx, eventSocket)
	return Events{s}, err
}

// Names of events.
const (
	WatchdogFired = "WATCHDOG"
	Reset         = "RESET"
)

// Await returns the time at which the next event with that name happened. It skips the events before it.
func (e Events) Await(name string) (time.Time, error) {
	for {
		var m message
		if err := e.answers.Decode(&m); err != nil {
			return time.Time{}, fmt.Errorf("waiting for QEMU's event %s: %w", name, err)
		}
		if m.Event == name {
			return time.Unix(m.Timestamp.Seconds, m.Timestamp.Microseconds*1000), nil
		}
	}
}

func (g Guest) execute(ctx context.Context, command string, arguments, result any) error {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	s, err := g.monitor(ctx, commandSocket)
	if err != nil {
		return err
	}
	return s.call(command, arguments, result)
}

func (g Guest) monitor(ctx context.Context, socket string) (*session, error) {
	s, err := connect(ctx, g.path(socket))
	if err != nil {
		return nil, err
	}
	return s, s.call("qmp_capabilities", nil, nil)
}

// session is a connection in QMP, the protocol of QEMU's monitor and of its guest agent.
type session struct {
	conn    net.Conn
	answers *json.Decoder
}

// message is a greeting, an answer or an event.
type message struct {
	Return    json.RawMessage
	Error     *struct{ Desc string }
	Event     string
	Timestamp struct{ Seconds, Microseconds int64 }
}

// connect waits until QEMU listens. The session ends with ctx.
func connect(ctx context.Context, socket string) (*session, error) {
	var conn net.Conn
	err := await.Until(ctx, "QEMU to listen at "+socket, func() (bool, error) {
		conn, _ = net.Dial("unix", socket)
		return conn != nil, nil
	})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { conn.Close() })
	return &session{conn, json.NewDecoder(conn)}, nil
}

func (s *session) send(command string, arguments any) error {
	return json.NewEncoder(s.conn).Encode(struct {
		Execute   string `json:"execute"`
		Arguments any    `json:"arguments,omitempty"`
	}{command, arguments})
}

// call sends a command and waits for its answer. result may be nil.
func (s *session) call(command string, arguments, result any) error {
	if err := s.send(command, arguments); err != nil {
		return fmt.Errorf("send %s to QEMU: %w", command, err)
	}
	for {
		var m message
		switch err := s.answers.Decode(&m); {
		case err != nil:
			return fmt.Errorf("waiting for QEMU's answer to %s: %w", command, err)
		case m.Error != nil:
			return fmt.Errorf("QEMU refuses %s: %s", command, m.Error.Desc)
		case m.Return != nil && result == nil:
			return nil
		case m.Return != nil:
			return json.Unmarshal(m.Return, result)
		}
	}
}
