// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// SwappedHost is the host with which a device may be swapped.
const SwappedHost = "other-1"

// powerOffTime is how long an orderly shutdown takes until the power is off.
const powerOffTime = 12 * time.Second

// Drill is the latest drill of the host.
type Drill struct {
	// Requests counts the drills that were requested or scheduled.
	Requests int
	// Plan is the drill's journal, and StepAt when it reached its step. Boot is the boot that it is about.
	drill.Plan
	StepAt time.Duration
	Boot   string
	// The other fields describe the request, and the cluster around it.
	Withdrawn, Scheduled, NoAgent, BarePod, OtherDrill, Deselected bool
}

// IsOpen reports whether a drill is requested or under way.
func (d *Drill) IsOpen() bool { return d.Requests > 0 && !d.Step.Over() }

func (w *World) requestDrill() {
	if d := &w.Drill; !d.IsOpen() && !w.Alone {
		d.Plan, d.Requests, d.Withdrawn, d.Boot = drill.Plan{}, d.Requests+1, false, w.Host.Node.BootID
	}
}

// CanDrill reports whether a manager can read what a drill depends on.
func (w *World) CanDrill() bool { return w.NodeReadable() && w.LeaseReadable() && w.ListsReadable() }

// JournalDrill stores the drill's journal.
func (w *World) JournalDrill(next drill.Plan) {
	d := &w.Drill
	if next.Step != d.Step {
		d.StepAt = w.Now
	}
	if next.Step != d.Step || next.Message != d.Message {
		w.Logf("drill %s: %s", next.Step, next.Message)
		w.Changed = true
	}
	d.Plan = next
}

func (w *World) neverInDrill(so bool, what string) {
	w.never(w.MaintenanceEnd > w.Now, "a drill acts during maintenance")
	w.never(so, "a drill acts "+what)
}

// EvictInDrill evicts a pod for the drill.
func (w *World) EvictInDrill(p *Pod) {
	w.neverInDrill(!p.Unguarded && !w.SettingsOf(p.App).Enforced(), "on a pod whose app is Paused or in mode Shadow")
	w.DeleteGracefully(p)
}

// ShutDownInDrill has the host's agent shut it down, and reports whether the agent answers.
func (w *World) ShutDownInDrill() bool {
	h, boot := &w.Host, w.Host.Boot
	w.neverInDrill(len(w.AllPods()) > 0, "by shutting down a host with pods")
	if !h.Agent || !h.Userspace || !h.Kernel || !h.Reachable {
		return false
	}
	w.shutDown(false)
	w.Schedule(powerOffTime, func() {
		if h.Powered && h.Boot == boot && h.ShuttingDown && !h.hangsInShutdown {
			w.losePower()
			h.SwitchedOff = true
		}
	})
	return true
}

// ReadingOfSwapped returns what the device says that the profile gives SwappedHost in place of this one.
func (w *World) ReadingOfSwapped(d *Device) evidence.PowerState {
	if !d.Swapped {
		return evidence.PowerOn
	}
	return (&Device{Power: d.Power}).actualState(w)
}

// CommandInDrill commands the device that the profile gives a host by this method.
func (w *World) CommandInDrill(action drill.Action, host string, d *Device) evidence.AttemptState {
	if w.leaderDiesBeforeCall() {
		return evidence.AttemptUnclear
	}
	effect := w.restorePower
	if action == drill.SwitchOff {
		w.neverInDrill(len(w.AllPods()) > 0, "by switching off a host with pods")
		effect = func() { w.applyOff(d, w.Host.Node.BootID, false) }
	}
	w.neverInDrill(d.Swapped && host != SwappedHost, "by the device of another machine")
	state := d.command(w, effect)
	w.Logf("drill %s by %s of %s: %s", action, d.Method, host, state)
	w.Changed = true
	return state
}
