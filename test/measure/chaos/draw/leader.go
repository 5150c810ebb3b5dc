// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package draw

import (
	"math/rand/v2"
	"slices"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// LeaderFault is what happens to the leading manager.
type LeaderFault string

// Values of LeaderFault. The last two are undone when another manager leads, and the old leader then still believes that it does.
const (
	Killed LeaderFault = "killed"
	Frozen LeaderFault = "frozen"
	CutOff LeaderFault = "cut off from the API"
)

// LeaderLoss is the loss of the leader when an incident has reached a step.
type LeaderLoss struct {
	Fault LeaderFault
	At    v1alpha1.IncidentStep
}

func (l LeaderLoss) String() string { return "leader " + string(l.Fault) + " at " + string(l.At) }

// failoverSteps are the steps of a failover that the journal shows, in order.
var failoverSteps = []v1alpha1.IncidentStep{
	v1alpha1.StepSuspected, v1alpha1.StepFencing, v1alpha1.StepReleasing, v1alpha1.StepRecovering, v1alpha1.StepResolved,
}

// IsDue reports whether an incident at this step has reached or passed that of the loss.
func (l LeaderLoss) IsDue(step v1alpha1.IncidentStep) bool {
	reached := v1alpha1.StepSuspected
	for _, s := range failoverSteps {
		if step == s || step.Over() {
			reached = s
		}
	}
	return slices.Index(failoverSteps, reached) >= slices.Index(failoverSteps, l.At)
}

// CaseWithLeaderLoss returns the n-th case of a seed in which the leader is lost too. It draws faults until they are certain to open an
// incident. In three cases of four they must also lead to a failover, because only that has more than one step.
func CaseWithLeaderLoss(seed, n uint64) (Faults, LeaderLoss) {
	random := rand.New(rand.NewPCG(seed, ^n))
	leaderFaults := []LeaderFault{Killed, Frozen, CutOff}
	loss := LeaderLoss{Fault: leaderFaults[n%uint64(len(leaderFaults))], At: v1alpha1.StepSuspected}
	wanted := Faults.opensIncident
	if n%4 != 3 {
		wanted = Faults.failsOver
	}
	f := Case(seed, random.Uint64())
	for !wanted(f) {
		f = Case(seed, random.Uint64())
	}
	if f.failsOver() {
		loss.At = failoverSteps[random.IntN(len(failoverSteps))]
	}
	return f, loss
}

func (f Faults) opensIncident() bool { return f.Host != NoFault || f.Kubelet || f.API == fault.Both }

func (f Faults) failsOver() bool {
	silent := f.Host == PowerLost || f.Host == HangDead
	return silent && f.Device == bmc.Clear
}
