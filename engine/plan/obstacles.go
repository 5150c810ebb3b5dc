// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Obstacle is what keeps a plan from going on, and that only a person can remove.
type Obstacle struct {
	Kind ObstacleKind
	// Method is the method that a check has refused, and Ban the class of a ban that is not lifted.
	Method, Ban string
	// Reboot says why no reboot takes the place of an Off command.
	Reboot RebootResult
}

// ObstacleKind names an obstacle.
type ObstacleKind uint8

// The kinds of obstacles.
const (
	NoObstacle ObstacleKind = iota

	// The verdict is open.
	NodeMissing
	NotObservable
	OtherMachine
	DeviceContradicted
	NodeRenamed

	// The host cannot be fenced, or may not be.
	OtherHostAbsent
	Asleep
	LastReplica
	ActionHold
	AwaitingApproval
	BudgetSpent
	NoMethod
	UnsettledAttempt

	// The pods or the host cannot leave the incident.
	ForeignFinalizer
	UndeletablePods
	CommandedBootRuns
	CutOffBootRuns
	BoundPodAwaitsBoot
	BanMustStay
	BanNotLifted
)

// RebootResult says what has become of a reboot.
type RebootResult uint8

// The results of a reboot that leave the obstacle.
const (
	NoReboot RebootResult = iota
	RebootedInEarlierIncident
	RebootedInVain
	RebootFailed
)

// NeedsPerson reports whether the plan has met an obstacle, or a write that keeps failing.
func (p Plan) NeedsPerson() bool {
	return p.Obstacle.Kind != NoObstacle || slices.ContainsFunc(p.Failing, Failure.Lasts)
}

var obstaclesByRule = map[string]ObstacleKind{
	verdict.RuleNodeMissing: NodeMissing, verdict.RuleNotObservable: NotObservable,
	verdict.RuleOtherMachine: OtherMachine, verdict.RuleDeviceContradicted: DeviceContradicted,
}

// obstacleOfUnknown depends on the rule that has left the verdict open.
func obstacleOfUnknown(f *Facts) ObstacleKind { return obstaclesByRule[f.found.Rule()] }

// obstacleOfBlindness is for a host that makes two late ones, which are half of a small cluster.
func obstacleOfBlindness(f *Facts) ObstacleKind {
	second := f.found.Rule() == verdict.RuleManyHostsLate && f.seen.Cluster.StaleHosts == 2
	return onlyIf(second && len(f.seen.Cluster.Absent) > 0 && f.longUnheard(), OtherHostAbsent)
}

// obstacleOfContrast is for a cluster whose third host is absent.
func obstacleOfContrast(f *Facts) ObstacleKind {
	c := &f.seen.Cluster
	noThird := c.Hosts-c.StaleHosts < 2
	return onlyIf(noThird && len(c.Absent) > 0 && f.longUnheard(), OtherHostAbsent)
}

// longUnheard reports whether the host would have been fenced by now beside others that report.
func (f *Facts) longUnheard() bool {
	unheard := min(f.seen.Journal.OpenFor, f.seen.At.Sub(f.seen.LastLifeNotBefore()))
	return unheard >= max(3*f.policy.Contrast(f.seen.Lease), f.policy.ConfirmAfter)
}

// obstacleOfFinalizer gives the owner of a finalizer time to remove it, as the Job controller does.
func obstacleOfFinalizer(f *Facts) ObstacleKind {
	return onlyIf(f.seen.Journal.StepFor >= evidence.FailingAfter, ForeignFinalizer)
}

// obstacleOfAttempt is for an attempt that no reading will settle.
func obstacleOfAttempt(f *Facts) ObstacleKind {
	a, yes := f.Attempts.FirstUnsettled()
	if !yes || f.Devices.State(a.Method) != evidence.PowerUnread || f.Devices.beingRead(a.Method) {
		return NoObstacle
	}
	unanswered := a.State != evidence.AttemptAccepted && a.CallEnded
	banIsDue := a.Blocklist && f.AwaitsCSIAddons()
	return onlyIf((a.EffectOverdue || unanswered) && !banIsDue, UnsettledAttempt)
}

// onlyIf returns the value, or else the zero value.
func onlyIf[T any](so bool, value T) (zero T) {
	if so {
		return value
	}
	return zero
}
