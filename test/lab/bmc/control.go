// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bmc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/jsonl"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// SlowDelay is the duration of a chassis request in mode Slow.
const SlowDelay = 8 * time.Second

// Call is one chassis request as the BMC received it: a line of calls.jsonl, written after the answer and stamped with
// the time of arrival.
type Call struct {
	mono.Stamp
	Host string `json:"host"`
	// Op is get, set or reset.
	Op string `json:"op"`
	// Value is on or off: the answer to get, or the argument of set. Reset has none.
	Value string `json:"value,omitempty"`
	// Actual is the host's power, on or off, when get read it.
	Actual string `json:"actual,omitempty"`
	// Fault is the mode of the BMC at that time.
	Fault Mode `json:"fault"`
	// Took is the time until the answer, in nanoseconds.
	Took int64 `json:"took"`
	// Error is the reason for a failed request.
	Error string `json:"error,omitempty"`
}

// CallsFile returns the path of the journal of the BMC whose directory is dir.
func CallsFile(dir string) string { return filepath.Join(dir, "calls.jsonl") }

// Power switches the host of the BMC. Set is idempotent. It returns once the host is off, or has begun to start.
type Power interface {
	On(ctx context.Context) (bool, error)
	Set(ctx context.Context, on bool) error
}

// Control handles the requests that ipmi_sim passes to its chassis_control command.
type Control struct {
	Host string
	// Dir is the BMC's directory with the fault file and the journal.
	Dir   string
	Power Power
	// Delay is used in place of SlowDelay if it is set.
	Delay time.Duration
}

// Run handles one request, such as `get power`, `set power 0` or `set reset 1`, and writes ipmi_sim's expected output
// to out. After an error the client gets an error completion code.
func (c Control) Run(ctx context.Context, args []string, out io.Writer) error {
	if len(args) < 2 {
		return fmt.Errorf("chassis control %q: want get NAME… or set NAME VALUE…", args)
	}
	verb, rest := args[0], args[1:]
	for len(rest) > 0 {
		var err error
		switch {
		case verb == "get" && rest[0] == "power":
			err, rest = c.printPower(ctx, out), rest[1:]
		case verb == "set" && rest[0] == "power" && len(rest) > 1 && (rest[1] == "0" || rest[1] == "1"):
			err, rest = c.set(ctx, rest[1] == "1"), rest[2:]
		case verb == "set" && rest[0] == "reset" && len(rest) > 1:
			err, rest = c.reset(ctx), rest[2:]
		default:
			err = fmt.Errorf("chassis control %q: the lab's BMCs only get power, set power 0|1 and set reset 1", args)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c Control) printPower(ctx context.Context, out io.Writer) error {
	on, err := c.get(ctx)
	if err != nil {
		return err
	}
	digit := map[bool]string{false: "0", true: "1"}[on]
	_, err = fmt.Fprintf(out, "power:%s\n", digit)
	return err
}

// get returns the power that the BMC reports.
func (c Control) get(ctx context.Context) (on bool, err error) {
	err = c.withJournal(ctx, Call{Op: "get"}, func(call *Call) error {
		if on, err = c.Power.On(ctx); err != nil {
			return err
		}
		call.Actual = onOff(on)
		on = on && call.Fault != LieOff
		call.Value = onOff(on)
		return nil
	})
	return on, err
}

func (c Control) set(ctx context.Context, on bool) error {
	return c.withJournal(ctx, Call{Op: "set", Value: onOff(on)}, func(call *Call) error {
		if !on && call.Fault.refusesOff() {
			return nil
		}
		return c.Power.Set(ctx, on)
	})
}

func (c Control) reset(ctx context.Context) error {
	return c.withJournal(ctx, Call{Op: "reset"}, func(call *Call) error {
		if call.Fault.refusesOff() {
			return nil
		}
		on, err := c.Power.On(ctx)
		if err != nil {
			return err
		}
		if !on {
			return errors.New("reset of a host that is off")
		}
		if err := c.Power.Set(ctx, false); err != nil {
			return err
		}
		return c.Power.Set(ctx, true)
	})
}

func (m Mode) refusesOff() bool { return m == Ignore || m == LieOff }

// withJournal handles one request in the present mode, and writes it to the journal.
func (c Control) withJournal(ctx context.Context, call Call, act func(*Call) error) error {
	call.Stamp, call.Host = mono.Now(), c.Host
	err := func() (err error) {
		if call.Fault, err = ReadMode(c.Dir); err != nil {
			return err
		}
		if call.Fault == Slow {
			if err := c.delay(ctx); err != nil {
				return err
			}
		}
		return act(&call)
	}()
	if err != nil {
		call.Error = err.Error()
	}
	call.Took = mono.Nanoseconds() - call.Mono
	return errors.Join(err, jsonl.Append(CallsFile(c.Dir), call))
}

// delay waits as mode Slow does, and discards everything that is sent to the BMC meanwhile.
func (c Control) delay(ctx context.Context) error {
	timer := time.NewTimer(cmp.Or(c.Delay, SlowDelay))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
		return ctx.Err()
	}
	id, ok := (&BMC{Dir: c.Dir}).Process()
	if !ok {
		return errors.New("the BMC ended during a slow request")
	}
	return discardRequests(id)
}

func onOff(on bool) string {
	if on {
		return "on"
	}
	return "off"
}
