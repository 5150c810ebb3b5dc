// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// exception is a state in which the second law does not hold. docs/limits.md gives the reason for each.
type exception struct {
	name string
	// applies gets the cluster with Holdfast, and the one without.
	applies func(w, alone *run) bool
}

var exceptions = []exception{
	{"LivingNodeHeld", func(w, alone *run) bool {
		return alone.MovedOnTimeout && w.Host.Powered && w.Host.Kernel && w.Journal.Step == evidence.StepHolding
	}},
	{"RebootAwaited", func(w, alone *run) bool {
		waits := []plan.CheckName{plan.ShutdownAnnounced, plan.CommonOutage, plan.SuccessorRefused, plan.Drained, plan.MayBeBooting, plan.Rebooting}
		return alone.MovedOnTimeout && slices.ContainsFunc(w.Last.Plan.Refusals, func(r plan.Refusal) bool { return slices.Contains(waits, r.By) })
	}},
	{"LossNotProven", func(w, alone *run) bool {
		return alone.MovedOnTimeout && !w.Journal.ProofRecorded && w.Last.Plan.Blocked != ""
	}},
	{"NotEvicted", func(w, alone *run) bool {
		h := w.Host
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			moved := slices.ContainsFunc(alone.Successors, func(s evidence.Successor) bool { return s.App == p.App }) ||
				slices.ContainsFunc(alone.Pods, func(now *world.Pod) bool { return now.App == p.App && now.UID != p.UID })
			cameBack := !alone.MovedOnTimeout || w.KubeletReports()
			broken := !w.KubeletReports() || h.RuntimeDown || !h.Reachable || h.NoStorage || !p.Serves
			return moved && cameBack && broken && !p.Finished && !h.SwitchedOff && !w.losesMachine()
		})
	}},
	{"ProviderNotBelieved", func(w, _ *run) bool {
		s := w.Last.Seen
		young := w.Cloud.NodeAge+w.Now < w.Policy.MinNodeAge
		return w.losesMachine() && len(w.Pods) > 0 &&
			(!w.Policy.Trusts(s.Host) || young || w.Journal.Distrusts(evidence.MethodProvider) || w.Cloud.NoNodeClaim ||
				len(s.SilentSources()) == 0 && w.Host.Destroyed || w.hasExecuted("says On"))
	}},
	{"DrainRefused", func(w, _ *run) bool {
		return w.Cloud.Removes && !w.Host.Destroyed && slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			return !p.Running || p.Serves && w.Host.Reachable && w.Host.Userspace && w.Host.Kernel ||
				len(w.Last.Seen.SilentSources()) == 0 && p.ProbesBlocked
		})
	}},
	{"NodeChanged", func(w, _ *run) bool {
		n := w.Host.Node
		return w.fenceHasBegun() && (n.Missing || n.UID != w.IncidentHost.NodeUID || n.SystemUUID != w.IncidentHost.SystemUUID ||
			w.Journal.ProofRecorded && !n.FencedTaint)
	}},
	{"APIFails", func(w, _ *run) bool {
		h := w.Host
		return w.fenceHasBegun() && (w.Cluster.APISilent || h.NodeUnread || h.LeaseUnread || h.ListsUnread)
	}},
	{"DeviceFails", func(w, _ *run) bool {
		j := w.Journal
		fooled := j.PowerBack.SeenOn && w.hasExecuted("says On")
		return fooled || j.PowerBack.Commands >= 4 || len(j.Distrusted) > 0 ||
			w.commandedDevice(func(d *world.Device) bool { return d == nil || !works(d) })
	}},
	{"DeviceSlow", func(w, _ *run) bool {
		return !w.Journal.ProofRecorded && w.commandedDevice(func(d *world.Device) bool { return d.Duration >= 30*time.Second })
	}},
	{"OffUnnoticed", func(w, _ *run) bool { return w.Host.SwitchedOff && w.Host.OffUnnoticed }},
	{"StorageDaemonKeptAway", func(w, _ *run) bool { return w.DaemonKeptAway() && w.Host.Powered }},
	{"BannedByDriver", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Last.Plan.Refusals, func(r plan.Refusal) bool { return r.By == plan.CheckBannedByDriver })
	}},
	{"DetachFails", func(w, _ *run) bool { return w.StuckVolumes && len(w.Replacements) > 0 && w.Host.Powered }},
	{"SuccessorCannotStart", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Replacements, func(r *world.Replacement) bool {
			// Holdfast has no excuse if it could foresee the refusal, and has neither waited nor moved another pod.
			hasty := r.SuccessorRefusal != "" && len(w.Successors) == 0 && r.Since-w.OpenedAt < w.Policy.AwaitReboot-world.LeaseDuration
			return r.StartFailure() != "" && !hasty
		})
	}},
	{"DetachedHost", func(w, _ *run) bool {
		_, detached := w.Journal.LastDetach()
		_, banned := w.Journal.LastBan()
		return (detached || banned) && (w.Host.Boot == w.IncidentHost.BootID || w.StuckVolumes)
	}},
	{"DrillFails", func(w, _ *run) bool {
		unfit := func(d *world.Device) bool { return !works(d) || d.Swapped }
		return w.Drill.Requests > 0 && (w.Drill.Step == drill.Failed || !w.CanDrill() || slices.ContainsFunc(w.Devices, unfit))
	}},
	{"ForeignFinalizer", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool { return p.Removed })
	}},
	{"NodeOrIncidentRefused", func(w, _ *run) bool {
		return (w.fenceHasBegun() || w.losesMachine()) &&
			(w.Fails("update", "Node", w.Host.Name) || w.Fails("create", "HostIncident", "") || w.Fails("update", "HostIncident/status", ""))
	}},
	{"DeletionRefused", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			return w.Fails("delete", "Pod", p.Name) && (w.fenceHasBegun() && w.Cloud.Removes || p.Finished)
		})
	}},
	{"RefusedAfterHold", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			return p.HoldFinalizer && (p.Forced || w.Cloud.Removes) && w.Fails("update", "Pod", p.Name)
		}) ||
			slices.ContainsFunc(w.Attached, func(a evidence.Attachment) bool {
				return a.OwnFinalizer && w.Fails("update", "VolumeAttachment", a.Name)
			})
	}},
}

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

// endpointExceptions are the states in which a dead endpoint stays for longer than with Kubernetes alone.
var endpointExceptions = []exception{
	{"ReadinessNotWritten", func(w, _ *run) bool {
		h := w.Host
		return w.Cluster.APISilent || h.ListsUnread || slices.ContainsFunc(w.Pods, func(p *world.Pod) bool { return w.Fails("update", "Pod/status", p.Name) })
	}},
	{"ProbesCannotTell", func(w, _ *run) bool {
		unnoticed := !w.Host.Kubelet || w.Leader.Number > 1 // the manager has not seen the kubelet's port fall mute
		frozen := w.Host.Kernel && !w.Host.Userspace && unnoticed
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			return p.TCPOnly && frozen || p.ProbesBlocked && w.hasExecuted("is drained", "is rolled out")
		})
	}},
}
