// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package draw

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
)

// Excuse is a reason for which the application may stay down while the faults last.
type Excuse string

// Values of Excuse.
const (
	NoExcuse      Excuse = ""
	NodeIsHealthy Excuse = "the application fails on a healthy node"
	DeviceFails   Excuse = "the fence device cannot prove the node off"
	InDoubt       Excuse = "the evidence is inconclusive"
	SettingHolds  Excuse = "the node lives, and the app has whenNotServing: Hold"
)

// Unharmed reports whether the application still runs and reaches its volume.
func (f Faults) Unharmed() bool { return f.Host == NoFault && !f.App && !f.Storage }

// Excuse says why the application may stay down under these faults. verdict is one that the matrix allows for them.
func (f Faults) Excuse(verdict string, setting v1alpha1.WhenNotServing) Excuse {
	healthy := verdict == "Healthy" || verdict == "AppDown"
	keepsServing := f.Unharmed() && (f.Peers == 0 || healthy)
	switch {
	case keepsServing, verdict == "Lost":
		return NoExcuse
	case healthy:
		return NodeIsHealthy
	case f.Device != bmc.Clear:
		return DeviceFails
	case verdict == "Unknown":
		return InDoubt
	case verdict != "Silent" && setting != v1alpha1.NotServingFence:
		return SettingHolds
	}
	return NoExcuse
}
