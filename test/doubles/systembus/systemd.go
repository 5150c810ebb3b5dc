// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package systembus

import (
	"fmt"
	"strings"

	"github.com/godbus/dbus/v5"
)

const (
	systemd        = "org.freedesktop.systemd1"
	systemdManager = systemd + ".Manager"
	systemdPath    = "/org/freedesktop/systemd1"
	unitPath       = systemdPath + "/unit/"
)

// Units are the units of the fake systemd. Its methods may be called concurrently.
type Units interface {
	// State returns the unit's present state.
	State(unit string) State
	// Restart restarts the unit and returns when that has ended. The result is that of a systemd job: "done" if it
	// succeeded. For a service of the type simple, that says only that a process was forked.
	Restart(unit string) (result string)
}

// State is the state of a service unit: org.freedesktop.systemd1(5).
type State struct {
	// Load, Active, Sub and Result are its LoadState, ActiveState, SubState and Result.
	Load, Active, Sub, Result string
	// StopQueued is true while the unit has a job that stops it. The unit stays active until that job runs.
	StopQueued bool
	// MainStarted and MainExited are when the last main process started and exited. ActiveExited is when the unit last
	// ceased to be active. They are microseconds of a monotonic clock, and zero for what has not happened.
	MainStarted, MainExited, ActiveExited uint64
	// Command is its ExecStart, and KillMode its KillMode.
	Command  []string
	KillMode string
}

// NotFound is the state of a unit without a file.
func NotFound() State {
	return State{Load: "not-found", Active: "inactive", Sub: "dead", Result: "success"}
}

// ManagerHost are Units whose systemd has properties of its own. Without it, systemd has none.
type ManagerHost interface {
	// Manager returns the properties of org.freedesktop.systemd1.Manager.
	Manager() map[string]any
}

// execStart is a command in a unit's ExecStart, with the signature (sasbttttuii).
type execStart struct {
	Path      string
	Arguments []string
	Ignore    bool
	// Times of its start and end, by two clocks, and its exit code. Nothing reads them.
	Started, StartedMonotonic, Ended, EndedMonotonic uint64

	PID          uint32
	Code, Status int32
}

// properties returns the unit's properties in one of its interfaces.
func (s State) properties(of string) map[string]any {
	switch of {
	case systemd + ".Unit":
		return map[string]any{"LoadState": s.Load, "ActiveState": s.Active, "SubState": s.Sub, "ActiveExitTimestampMonotonic": s.ActiveExited}
	case systemd + ".Service":
		start := []execStart{}
		if len(s.Command) > 0 {
			start = append(start, execStart{Path: s.Command[0], Arguments: s.Command})
		}
		return map[string]any{"Result": s.Result, "ExecStart": start, "KillMode": s.KillMode,
			"ExecMainStartTimestampMonotonic": s.MainStarted, "ExecMainExitTimestampMonotonic": s.MainExited}
	default:
		return nil
	}
}

// answerAsSystemd answers a call to systemd.
func (c *busClient) answerAsSystemd(m *dbus.Message, method string) error {
	switch method {
	case systemdManager + ".Subscribe":
		return c.reply(m)
	case systemdManager + ".LoadUnit":
		return c.reply(m, dbus.ObjectPath(unitPath+escape(text(m, 0))))
	case "org.freedesktop.DBus.Properties.Get":
		value, known := c.properties(header(m, dbus.FieldPath), text(m, 0))[text(m, 1)]
		if !known {
			return c.refuse(m, "org.freedesktop.DBus.Error.UnknownProperty", fmt.Sprintf("Unknown interface %s or property %s.", text(m, 0), text(m, 1)))
		}
		return c.reply(m, dbus.MakeVariant(value))
	case systemdManager + ".RestartUnit":
		return c.restartUnit(m)
	default:
		return c.refuse(m, "org.freedesktop.DBus.Error.UnknownMethod", method+" is not supported by this fake")
	}
}

// properties returns the properties of an object in one of its interfaces.
func (c *busClient) properties(path, of string) map[string]any {
	if unit, ok := strings.CutPrefix(path, unitPath); ok {
		return c.units.State(unescape(unit)).properties(of)
	}
	if host, ok := c.units.(ManagerHost); ok && path == systemdPath && of == systemdManager {
		return host.Manager()
	}
	return nil
}

// restartUnit implements RestartUnit(name, mode). The mode fail keeps a job that stops the unit, and the mode replace
// cancels it.
func (c *busClient) restartUnit(m *dbus.Message) error {
	unit, mode := text(m, 0), text(m, 1)
	switch state := c.units.State(unit); {
	case state.Load == "masked":
		return c.refuse(m, systemd+".UnitMasked", "Unit "+unit+" is masked.")
	case state.Load == "not-found":
		return c.refuse(m, systemd+".NoSuchUnit", "Unit "+unit+" not found.")
	case state.StopQueued && mode == "fail":
		return c.refuse(m, systemd+".TransactionIsDestructive", "Transaction for "+unit+"/restart is destructive.")
	}
	c.jobs++
	id, job := c.jobs, dbus.ObjectPath(fmt.Sprintf("%s/job/%d", systemdPath, c.jobs))
	err := c.reply(m, job)
	go func() {
		result := c.units.Restart(unit)
		_ = c.send(signalOf(systemd, systemdPath, systemdManager, "JobRemoved", id, job, unit, result)) // the client may have left
	}()
	return err
}

// escape encodes a unit's name as the last part of its path, and unescape decodes it. All characters but letters and
// digits become _ and two hexadecimal digits.
func escape(name string) string {
	var out strings.Builder
	for _, b := range []byte(name) {
		if b >= '0' && b <= '9' || b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z' {
			out.WriteByte(b)
		} else {
			fmt.Fprintf(&out, "_%02x", b)
		}
	}
	return out.String()
}

func unescape(path string) string {
	var out strings.Builder
	for n := 0; n < len(path); n++ {
		var b byte
		if _, err := fmt.Sscanf(path[n:], "_%02x", &b); err == nil {
			out.WriteByte(b)
			n += 2
		} else {
			out.WriteByte(path[n])
		}
	}
	return out.String()
}
