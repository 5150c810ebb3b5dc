// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package logind

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/agent/unit/fake"
)

func TestPowerOff(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "bus")
	if err := (Host{Socket: socket}).PowerOff(t.Context()); !errors.Is(err, errNoLogind) {
		t.Errorf("without a bus: %v", err)
	}
	logind, orders := fake.NewLogind(longTimeout), 0
	logind.PowerOff = func() error {
		orders++
		if orders > 1 {
			return errors.New("there is already an operation in progress")
		}
		return nil
	}
	defer serve(t, socket, logind)()
	if err := (Host{Socket: socket}).PowerOff(t.Context()); err != nil || orders != 1 {
		t.Errorf("%d orders, %v", orders, err)
	}
	if err := (Host{Socket: socket}).PowerOff(t.Context()); err == nil || !strings.Contains(err.Error(), "in progress") {
		t.Errorf("a refusal of logind: %v", err)
	}
}
