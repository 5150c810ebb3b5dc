// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package bmc runs the lab's management controllers: one ipmi_sim per host. Each is a real IPMI 2.0 LAN endpoint that
// switches the host's power and has the host's machine ID as its GUID. The package also applies faults to them.
package bmc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// Port is the UDP port of IPMI over LAN.
const Port = 623

// StartTimeout bounds the time until a started BMC answers.
const StartTimeout = 10 * time.Second

// Spawn starts argv in the network namespace at the path netns, appends its output to the file log, and returns the PID
// that argv runs under. It records the process under name before the process runs.
type Spawn func(ctx context.Context, name, netns string, argv []string, log string) (pid int, err error)

// BMC describes the management controller of one host. Its state is in Dir: two values with the same Dir are the same
// BMC, also in different processes.
type BMC struct {
	// Host names the host, for example host-1.
	Host string
	// MachineID is the host's machine ID, 32 hexadecimal digits; see WireGUID.
	MachineID string
	// Address is the address that it listens on, inside the namespace NetNS.
	Address netip.AddrPort
	// NetNS is the path of the network namespace it runs in.
	NetNS string
	// Dir is the absolute path of its directory, which is created if needed.
	Dir string
	// Control is the command that ipmi_sim runs for every chassis request, with the request as further arguments. It
	// calls Control.Run.
	Control []string
	// Log is the file for ipmi_sim's output.
	Log string
	// Spawn starts ipmi_sim.
	Spawn Spawn
}

// Start runs the BMC in the mode of its fault file, and returns once it answers (in mode Dead: at once). It is
// idempotent. A BMC that died or has another configuration is restarted.
func (b *BMC) Start(ctx context.Context) error {
	return b.withLock(func() error {
		mode, err := ReadMode(b.Dir)
		if err != nil {
			return err
		}
		return b.applyMode(ctx, mode)
	})
}

// SetMode applies a fault, which replaces the previous one. Clear undoes it. It returns once the BMC behaves that way,
// and is idempotent. Sessions end when the mode changes to or from WrongPassword or WrongIdentity, or from Dead.
func (b *BMC) SetMode(ctx context.Context, mode Mode) error {
	if _, err := ParseMode(string(mode)); err != nil {
		return err
	}
	return b.withLock(func() error {
		if err := writeMode(b.Dir, mode); err != nil {
			return err
		}
		return b.applyMode(ctx, mode)
	})
}

// Process returns the running ipmi_sim. ok is false if there is none.
func (b *BMC) Process() (id process.ID, ok bool) {
	run, err := b.lastRun()
	return run.ID, err == nil && run.Alive()
}

// processRecord is the content of process.json: the last ipmi_sim and its configuration.
type processRecord struct {
	process.ID
	Configuration string `json:"configuration"`
}

func (b *BMC) lastRun() (processRecord, error) {
	raw, err := os.ReadFile(b.processFile())
	if errors.Is(err, os.ErrNotExist) {
		return processRecord{}, nil
	}
	if err != nil {
		return processRecord{}, err
	}
	var r processRecord
	if err := json.Unmarshal(raw, &r); err != nil {
		return processRecord{}, fmt.Errorf("%s: %w", b.processFile(), err)
	}
	return r, nil
}

func (b *BMC) processFile() string { return filepath.Join(b.Dir, "process.json") }

func (b *BMC) withLock(work func() error) error {
	if err := b.validate(); err != nil {
		return err
	}
	if err := os.MkdirAll(b.Dir, 0o755); err != nil {
		return err
	}
	lock, err := os.OpenFile(filepath.Join(b.Dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return err
	}
	defer lock.Close() // releases the lock
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", lock.Name(), err)
	}
	if err := work(); err != nil {
		return fmt.Errorf("BMC of %s: %w", b.Host, err)
	}
	return nil
}

// applyMode changes the process to the mode.
func (b *BMC) applyMode(ctx context.Context, mode Mode) error {
	now, err := b.lastRun()
	if err != nil {
		return err
	}
	if mode == Dead {
		if !now.Alive() {
			return nil
		}
		return now.Stop(ctx)
	}
	conf, err := b.configuration(mode)
	if err != nil {
		return err
	}
	if now.Alive() && !now.Stopped() && now.Configuration == conf.digest() {
		return nil
	}
	if err := now.Kill(ctx); err != nil {
		return err
	}
	return b.spawn(ctx, conf)
}

func (b *BMC) spawn(ctx context.Context, conf configuration) error {
	simulator, err := exec.LookPath("ipmi_sim")
	if err != nil {
		return fmt.Errorf("%w; run hack/debian-packages (it is in the Debian package openipmi)", err)
	}
	if err := conf.write(b.Dir); err != nil {
		return err
	}
	argv := []string{simulator, "-c", filepath.Join(b.Dir, "lan.conf"), "-f", filepath.Join(b.Dir, "commands"),
		"-s", filepath.Join(b.Dir, "state"), "-n"}
	pid, err := b.Spawn(ctx, "bmc-"+b.Host, b.NetNS, argv, b.Log)
	if err != nil {
		return err
	}
	id, err := process.Find(pid)
	if err != nil {
		return fmt.Errorf("ipmi_sim ended at once, see %s: %w", b.Log, err)
	}
	raw, err := json.Marshal(processRecord{ID: id, Configuration: conf.digest()})
	if err != nil {
		return err
	}
	if err := os.WriteFile(b.processFile(), append(raw, '\n'), 0o644); err != nil {
		return err
	}
	return b.awaitAnswer(ctx, id)
}

func (b *BMC) awaitAnswer(ctx context.Context, id process.ID) error {
	ctx, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	conn, err := netns.Dialer(b.NetNS)(ctx, "udp", b.Address.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	return await.Until(ctx, fmt.Sprintf("%s to answer, see %s", b.Address, b.Log), func() (bool, error) {
		if !id.Alive() {
			return false, fmt.Errorf("ipmi_sim ended, see %s", b.Log)
		}
		return answersPing(conn), nil
	})
}
