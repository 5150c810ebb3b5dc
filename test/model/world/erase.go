// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

var erasePhrases = []Phrase{
	{"device <method> erases the local disks", onDevice(func(d *Device) { d.Erases = "the local disks" })},
	{"device <method> can reboot the host", onDevice(func(d *Device) { d.Reboots = true })},
	{"host has a local volume", noArgs(func(w *World) { w.Host.HasLocalVolume = true })},
}

// OnLocalVolume reports whether it is the pod's volume that ties it to the host.
func (p *Pod) OnLocalVolume() bool { return p.NoOtherHost != "" && !p.NamesHost && !p.VolumeDeleted }

// LocalVolume returns the name of a PersistentVolume on the host's own disks, if there is one.
func (w *World) LocalVolume() string {
	if i := slices.IndexFunc(w.Workloads, (*Pod).OnLocalVolume); i >= 0 {
		return "vol-" + w.Workloads[i].Name
	}
	if w.Host.HasLocalVolume {
		return "vol-local"
	}
	return ""
}

// FenceErases reports whether the Off command of one of the host's devices erases its disks.
func (w *World) FenceErases() bool {
	return slices.ContainsFunc(w.Devices, func(d *Device) bool { return d.Erases != "" })
}

// checkErasure is what an Off command has to be worth if it erases disks. The end of a boot that was declared lost is worth anything.
func (w *World) checkErasure(d *Device) {
	if d.Erases == "" || !w.Host.Powered || w.Journal.ProofRecorded {
		return
	}
	moves := slices.ContainsFunc(w.Pods, func(p *Pod) bool { return p.NoOtherHost == "" }) ||
		slices.ContainsFunc(w.Replacements, func(r *Replacement) bool { return r.NoOtherHost == "" })
	w.never(!moves, "the local disks are erased, and no pod can move")
	w.never(w.Policy.KeepLocalVolumes && w.LocalVolume() != "", "a local volume is erased although the profile does not allow that")
	w.never(w.Policy.KeepLocalVolumes && (w.longhorn.hasDetached || w.HasLastGoodReplica() && len(w.longhornVolumes()) > 0),
		"the only good replica of a volume is erased although the profile does not allow that")
}

// resetAfter is how long a cloud waits for a machine to shut down before it resets it.
const resetAfter = 4 * time.Minute

// CommandReboot is the session of an incident's command to reboot the host.
func (w *World) CommandReboot(d *Device, permit func() error) memory.Answer {
	w.never(w.Journal.Reboot.State != evidence.AttemptIntended, "rebooted without an entry in the journal")
	if err := permit(); err != nil {
		return memory.Answer{State: evidence.AttemptFailed, Message: err.Error()}
	}
	if w.leaderDiesBeforeCall() {
		return memory.Answer{State: evidence.AttemptUnclear, Called: true}
	}
	boot := w.Host.Boot
	state := d.command(w, func() {
		w.Schedule(resetAfter, func() {
			if w.Host.Powered && w.Host.Boot == boot {
				w.Logf("the node is reset by command")
				w.Host.Interruptions++
				w.Reboot()
			}
		})
	})
	w.Logf("%s answers the command to reboot the node: %s", d.Method, state)
	if state != evidence.AttemptAccepted {
		return memory.Answer{State: state, Message: "no answer", Called: true}
	}
	return memory.Answer{State: state, Called: true}
}
