// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bmc

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// Mode is the fault of a BMC. A BMC has one mode at a time.
type Mode string

const (
	// Clear is no fault, and undoes every other mode.
	Clear Mode = "clear"
	// Dead: the process is stopped and does not answer. Datagrams that arrive meanwhile are discarded when the fault is
	// cleared.
	Dead Mode = "dead"
	// Slow: every chassis request is answered SlowDelay after it arrived, and datagrams that arrive meanwhile are lost.
	// An Off whose caller has given up still takes effect.
	Slow Mode = "slow"
	// WrongPassword: the user admin has another password.
	WrongPassword Mode = "wrong-password"
	// Ignore: Off and Reset are accepted without an effect. The reading of the power is true.
	Ignore Mode = "ignore"
	// LieOff: the power always reads Off. Off and Reset are accepted without an effect.
	LieOff Mode = "lie-off"
	// WrongIdentity: the GUID is that of another machine.
	WrongIdentity Mode = "wrong-identity"
)

// Modes has all faults, and Clear.
var Modes = []Mode{Dead, Slow, WrongPassword, Ignore, LieOff, WrongIdentity, Clear}

// ParseMode parses a mode that a user wrote.
func ParseMode(s string) (Mode, error) {
	if mode := Mode(s); slices.Contains(Modes, mode) {
		return mode, nil
	}
	return "", fmt.Errorf("mode %q is none of %v", s, Modes)
}

func faultFile(dir string) string { return filepath.Join(dir, "fault") }

// ReadMode returns the mode of the BMC whose directory is dir. Without a fault file it is Clear.
func ReadMode(dir string) (Mode, error) {
	raw, err := os.ReadFile(faultFile(dir))
	if errors.Is(err, os.ErrNotExist) {
		return Clear, nil
	}
	if err != nil {
		return "", err
	}
	mode, err := ParseMode(strings.TrimSpace(string(raw)))
	if err != nil {
		return "", fmt.Errorf("%s: %w", faultFile(dir), err)
	}
	return mode, nil
}

// writeMode replaces the fault file atomically.
func writeMode(dir string, mode Mode) error {
	fresh := faultFile(dir) + ".new"
	if err := os.WriteFile(fresh, []byte(mode+"\n"), 0o644); err != nil {
		return err
	}
	return os.Rename(fresh, faultFile(dir))
}
