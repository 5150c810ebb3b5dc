// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// This file has the questions that the exceptions ask about a run.

// losesMachine reports whether the host's instance is terminated, or its owner wants that.
func (w *run) losesMachine() bool {
	return w.Cloud.ProviderID != "" && (w.Host.Destroyed || w.Cloud.Removes)
}

func (w *run) fenceHasBegun() bool {
	return len(w.Journal.Attempts) > 0 || w.Journal.ProofRecorded
}

// commandedDevice reports whether a device that was commanded in the open incident passes the test. One that has left
// the profile is nil.
func (w *run) commandedDevice(test func(*world.Device) bool) bool {
	return slices.ContainsFunc(w.Journal.Attempts, func(a evidence.Attempt) bool { return test(w.Device(a.Method)) })
}

// hasExecuted reports whether a sentence so far had one of these texts.
func (w *run) hasExecuted(texts ...string) bool {
	return slices.ContainsFunc(w.Executed, func(x world.TimedSentence) bool {
		return slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(x.Sentence, s) })
	})
}

func works(d *world.Device) bool {
	return d.OnCommand == nil && d.Identity == evidence.IdentityMatches && d.OnRead(evidence.PowerOn) == evidence.PowerOn &&
		d.OnRead(evidence.PowerOff) == evidence.PowerOff
}

// firstExecuted returns when a sentence first had one of these texts, or the present if none has.
func (w *run) firstExecuted(texts ...string) time.Duration {
	for _, x := range w.Executed {
		if slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(x.Sentence, s) }) {
			return x.At
		}
	}
	return w.Now
}

// settingAsksFor reports whether a setting that is not the default causes the harm.
func (w *run) settingAsksFor(what harm) bool {
	p, usual := w.Policy, world.DefaultPolicy
	if what.kind == appDown && w.losesMachine() { // no other app has a say then, and mode Shadow keeps no pod
		p.Settings = w.SettingsOf(what.app)
		p.Shadow = false
	}
	if what.kind == hostOff { // the power is common to all apps
		p.Paused = w.PolicyNow().Paused
	}
	stops := p.Paused || p.Shadow || p.OnLoss != usual.OnLoss || (p.StayOff && w.fenceHasBegun())
	snapshots := slices.ContainsFunc(w.Pods, func(p *world.Pod) bool { return p.RestorePointWithin > 0 })
	delays := p.ManualApproval || p.ConfirmAfter > usual.ConfirmAfter || snapshots
	return stops || (what.kind == appDown && delays)
}

// failureInDoubt reports whether no manager can have told a pod's failure from a blocked probe. It goes by what has happened, and
// not by the manager's evidence.
func (w *run) failureInDoubt(p *world.Pod) bool {
	if p.ProbesBlocked || w.LeaderCameLate() {
		return true
	}
	failedAt := w.firstExecuted(p.Name+" hangs", p.Name+" stops serving")
	frozeAt := w.firstExecuted("userspace freezes", "kubelet freezes")
	if failedAt >= w.Host.Renewed {
		return false
	}
	signAt := w.Host.Renewed
	if p.NoReadinessProbe {
		signAt = frozeAt + probesTake
		kubeletWasThere := frozeAt < w.firstExecuted("kubelet dies", "host hangs")
		if !w.hasExecuted(p.Name+" hangs") || p.InMesh || !kubeletWasThere || frozeAt-failedAt > 5*time.Minute {
			return true
		}
	}
	return w.Leader.Since >= failedAt-world.ProbeEvery && w.Leader.Since <= signAt
}

// hasMoved reports whether an app has a successor on another host.
func (w *run) hasMoved(app string) bool {
	return slices.ContainsFunc(w.Successors, func(s evidence.Successor) bool { return s.App == app })
}

// heldPastEviction reports whether an earlier incident has kept the host's pods for so long that Kubernetes alone evicts them.
func (w *run) heldPastEviction() bool {
	return slices.ContainsFunc(w.Incidents, func(h *v1alpha1.HostIncident) bool {
		keptPods := h.Spec.NodeName == w.Host.Name && h.Status.Step.Over() && h.Status.Proof == nil
		return keptPods && journal.EndedAt(h).Sub(h.CreationTimestamp.Time) >= world.EvictAfter
	})
}
