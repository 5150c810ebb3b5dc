// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// TestCase3LeaderLost: the host hangs with its power on. Right after a step was written to the journal, the leader dies
// or is paused for longer than its lease. The next leader finishes the step, and the host loses its power once.
func TestCase3LeaderLost(t *testing.T) {
	var variants []variant
	for _, at := range []leaderLossPoint{ // a confirmation and the following intent are written to the journal together
		{"Suspected", stepIs(v1alpha1.StepSuspected), false},
		{"Intended", attemptIs(v1alpha1.AttemptIntended), false},
		{"Accepted", attemptIs(v1alpha1.AttemptAccepted, v1alpha1.AttemptSettled), true}, // with a fast device, the answer and its effect may be written together
		{"Settled", attemptIs(v1alpha1.AttemptSettled), true},
		{"proof", conditionIsTrue(v1alpha1.ConditionProofEstablished), true},
		{"Releasing", stepIs(v1alpha1.StepReleasing), true},
		{"Recovering", stepIs(v1alpha1.StepRecovering), true},
	} {
		variants = append(variants,
			variant{"killed at " + at.name, false, func(t *testing.T) { leaderLost(t, at, killLeader) }},
			variant{"paused at " + at.name, false, func(t *testing.T) { leaderLost(t, at, pauseLeader) }},
		)
	}
	variants = append(variants,
		variant{"an API server stops answering and comes back stale", false, staleAPIServer},
	)
	runCase(t, 3, variants...)
}

// leaderLossPoint is the state of the journal at which the leader is lost.
type leaderLossPoint struct {
	name    string
	reached func(*v1alpha1.HostIncident) bool
	// commandTaken reports whether the device has already accepted the command. Then there is exactly one attempt.
	commandTaken bool
}

func attemptIs(states ...v1alpha1.AttemptState) func(*v1alpha1.HostIncident) bool {
	return func(h *v1alpha1.HostIncident) bool {
		return slices.ContainsFunc(h.Status.Attempts, func(a v1alpha1.Attempt) bool { return slices.Contains(states, a.State) })
	}
}

func leaderLost(t *testing.T, at leaderLossPoint, lose func(*scenario, *corev1.Pod)) {
	s := startScenario(t, freeHost)
	leader, err := s.Leader(s.waitContext())
	s.Must(err)
	s.markFault()
	s.Must(s.host.Hang(s.ctx, lab.HangDead))
	hi := s.awaitIncident(at.name, at.reached)
	lose(s, leader)
	t.Logf("the leader was lost when the incident was %s, with attempts %+v", hi.Status.Step, hi.Status.Attempts)
	// An Off to a running host takes about as long as the driver waits before it repeats the request. The BMC obeys
	// both.
	end := s.checkFailoverWith(func(offs int) bool { return offs >= 1 })
	taken := slices.DeleteFunc(slices.Clone(end.Status.Attempts), func(a v1alpha1.Attempt) bool { return a.State == v1alpha1.AttemptFailed }) // a weak device had no free session
	if at.commandTaken && len(taken) != 1 {
		t.Errorf("the device had taken the command, and there are %d attempts: %+v", len(taken), end.Status.Attempts)
	}
	s.checkOnePowerLoss()
	s.checkWritesAfterFailover(s.host.Name(), 0)
	s.powerOnAndAwaitReturn()
}

// killLeader kills the leader's process.
func killLeader(s *scenario, leader *corev1.Pod) {
	s.Helper()
	process, err := s.ProcessOf(leader, "manager")
	s.Must(err)
	s.Must(process.Signal(unix.SIGKILL))
}

// pauseLeader stops the leader's process until another one leads. It then continues and still believes that it leads.
func pauseLeader(s *scenario, leader *corev1.Pod) {
	s.Helper()
	process, err := s.ProcessOf(leader, "manager")
	s.Must(err)
	s.Must(process.Stop(s.waitContext()))
	s.Cleanup(func() { _ = process.Signal(unix.SIGCONT) }) // the process may be gone
	next, err := s.AwaitLeader(s.waitContext(), leader.Name)
	s.Must(err)
	s.Must(process.Signal(unix.SIGCONT))
	s.Logf("%s was paused until %s led", leader.Name, next)
}

// staleAPIServer: one of two API servers stops answering at the fault, but accepts connections. It answers again with
// old data once the host is being released.
func staleAPIServer(t *testing.T) {
	s := startScenario(t, freeHost)
	s.markFault()
	s.Must(s.Lab.StopAPI(s.ctx, 2))
	s.Must(s.host.Hang(s.ctx, lab.HangDead))
	s.awaitIncident("proof", conditionIsTrue(v1alpha1.ConditionProofEstablished))
	s.Must(s.Lab.StartAPI(s.ctx, 2))
	s.checkFailoverWith(func(offs int) bool { return offs >= 1 })
	s.checkOnePowerLoss()
	s.checkWritesAfterFailover(s.host.Name(), 0)
	s.powerOnAndAwaitReturn()
}
