// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// StepTimeout is how long an incident may be at a step before it counts as stalled.
type StepTimeout struct {
	Step    evidence.IncidentStep
	Timeout time.Duration
}

// StepTimeouts lists all steps that are not an end. The comment on each goes into docs/reference/names.md.
func StepTimeouts() []StepTimeout {
	return []StepTimeout{
		// With the default settings, the step takes up to 22.5 s. The bound is longer by the app's
		// `onHostLoss.confirmAfterSeconds`.
		{evidence.StepSuspected, time.Minute},
		// The step lasts until the node is repaired, usually by a restart of its kubelet. The bound is two minutes if the
		// guarded pods have ended and only their volumes are held, or if a pod on Longhorn has left its Services, because those
		// applications are down meanwhile.
		{evidence.StepHolding, 10 * time.Minute},
		// The step takes about a second.
		{evidence.StepConfirmed, time.Minute},
		// The step takes as long as the fence device needs for one or two commands.
		{evidence.StepFencing, 2 * time.Minute},
		// The step takes a few seconds. The bound is longer by `restorePoint.withinSeconds`, which is how long the app
		// lets Holdfast wait for snapshots of its volumes. It is also longer by the app's
		// `onHostLoss.confirmAfterSeconds` if no fence device gave the proof, and by another five minutes if the proof
		// is Azure's report that the machine is gone.
		{evidence.StepReleasing, time.Minute},
		// The step lasts until the replacement pods serve.
		{evidence.StepRecovering, 5 * time.Minute},
		// The step lasts until the node is repaired and back.
		{evidence.StepResolved, 24 * time.Hour},
	}
}

// kubeletFollowsKernel is how long a host's kernel may answer without its kubelet in an ordinary boot or shutdown.
const kubeletFollowsKernel = 2 * time.Minute

// stalled says that a step takes too long. It is empty otherwise.
func stalled(f *facts) string {
	j := f.seen.Journal
	i := slices.IndexFunc(StepTimeouts(), func(b StepTimeout) bool { return b.Step == j.Step })
	if !j.Open() || i < 0 || f.todo.ClosesIncident() || len(f.todo.Only(plan.Advance)) > 0 {
		return ""
	}
	if r, _ := f.todo.RefusalOf(plan.IntentReturn); r.By == plan.CheckBannedByDriver || j.Step == evidence.StepFencing && f.AwaitsCSIAddons() {
		return "" // it ends at a known time
	}
	if r, _ := f.todo.RefusalOf(plan.IntentFence); r.By == plan.MayBeBooting || r.By == plan.Rebooting || r.By == plan.WritesAtStake || r.By == plan.SleepAnnounced {
		return "" // so do these waits, or they block the incident themselves
	}
	bound := StepTimeouts()[i].Timeout
	releasesOnStatement := j.Step == evidence.StepReleasing && j.Proof.IsStatement()
	if j.Step == evidence.StepSuspected || releasesOnStatement {
		bound += f.policy.ConfirmAfter
	}
	if j.Step == evidence.StepReleasing {
		bound += longestWait(f.seen.RestorePoints)
	}
	if j.Step == evidence.StepReleasing && j.Proof == evidence.ProofProviderGone {
		bound += verdict.DeletionTakes(f.seen.Host)
	}
	clientsAwaitKubelet := f.found.Class == verdict.KubeletDown && f.anyKeptFromClients()
	appsAreDown := j.Step == evidence.StepHolding && (f.volumesAwaitKubelet() || clientsAwaitKubelet)
	if appsAreDown {
		bound = kubeletFollowsKernel
	}
	running := j.StepFor
	if work := f.seen.Maintenance; work.Set && !f.FenceUnderway() {
		running = min(running, -work.Left) // no progress is expected before its end
	}
	_, fenceWaits := f.todo.RefusalOf(plan.IntentFence)
	awaitsRepair := appsAreDown || j.Step == evidence.StepHolding && !fenceWaits
	if running >= bound && !f.FenceUnderway() && !awaitsRepair {
		if ago, waited := plan.SinceRebootWait(f.Facts); waited {
			running = min(running, ago)
		}
	}
	if running >= bound {
		return fmt.Sprintf("%s for more than %s", j.Step, bound)
	}
	return ""
}

// longestWait returns how long the release may wait for snapshots.
func longestWait(all []evidence.RestorePoint) (longest time.Duration) {
	for _, point := range all {
		longest = max(longest, point.Within)
	}
	return longest
}
