// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package logind

import (
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/holdfast-dev/holdfast/test/doubles/systembus"
)

func TestPowerOff(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "bus")
	if err := (Host{Socket: socket}).PowerOff(t.Context()); !errors.Is(err, errNoLogind) {
		t.Errorf("without a bus: %v", err)
	}
	logind, orders := systembus.NewLogind(longTimeout), new(atomic.Int32)
	logind.PowerOff = func() error {
		if orders.Add(1) > 1 {
			return errors.New("there is already an operation in progress")
		}
		return nil
	}
	defer serve(t, socket, logind)()
	if err := (Host{Socket: socket}).PowerOff(t.Context()); err != nil || orders.Load() != 1 {
		t.Errorf("%d orders, %v", orders.Load(), err)
	}
	if err := (Host{Socket: socket}).PowerOff(t.Context()); err == nil || !strings.Contains(err.Error(), "in progress") {
		t.Errorf("a refusal of logind: %v", err)
	}
}
