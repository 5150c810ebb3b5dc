// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package draw

import (
	"math/rand/v2"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Work is what an administrator does on an ordinary day.
type Work string

// Values of Work. Drains and reboots concern the application's node.
const (
	NoWork        Work = "no work"
	Drain         Work = "drain"
	Reboot        Work = "reboot"
	DrainedReboot Work = "drain and reboot"
	Rollout       Work = "rollout"
	ScaleUp       Work = "scale to 2 and back"
	ScaleDown     Work = "scale to 0 and back"
)

var works = []Work{NoWork, Drain, Reboot, DrainedReboot, Rollout, ScaleUp, ScaleDown}

// Routine is what a case has beside its faults.
type Routine struct {
	// Work comes before the faults.
	Work Work
	// WhenNotServing is the app's setting from the verdict's deadline on. Until then it is Hold, as the matrix assumes.
	WhenNotServing v1alpha1.WhenNotServing
}

// RoutineOf returns the routine of the n-th case of a seed. It depends neither on the case's faults nor on other cases.
func RoutineOf(seed, n uint64) Routine {
	random := rand.New(rand.NewPCG(^seed, n))
	settings := []v1alpha1.WhenNotServing{v1alpha1.NotServingHold, v1alpha1.NotServingFence}
	return Routine{Work: works[random.IntN(len(works))], WhenNotServing: settings[random.IntN(len(settings))]}
}
