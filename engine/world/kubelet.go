// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"slices"
	"time"
)

// What the host's kubelet does with its pods and their volumes.

// runPod is the kubelet: it ends a terminating pod, and starts the others after a boot. A pod that does not tolerate a NoExecute
// taint then fails for good. A process that waits for lost storage cannot be ended.
func (w *World) runPod(p *Pod) {
	h := &w.Host
	if !h.Kubelet {
		p.endingSince = 0 // the next kubelet begins the grace period anew
	}
	switch {
	case !w.KubeletReports() || h.RuntimeDown || h.ShuttingDown || p.Finished && (p.Forced || !p.Terminating):
	case p.Terminating:
		p.Serves, p.endingSince = false, cmp.Or(p.endingSince, w.Now)
		if w.Now-p.endingSince >= p.timeToEnd() && !h.NoStorage || p.Boot != h.Boot {
			w.finish(p)
			w.deletePod(p)
		}
	case p.Boot == h.Boot:
	case p.startsAt == 0:
		w.admit(p)
	case w.Now < p.startsAt:
	case p.rejected:
		w.Logf("the kubelet fails %s, which does not tolerate a taint", p.Name)
		w.finish(p)
	default:
		p.Serves, p.Boot, p.startsAt = p.Controller != Job, h.Boot, 0
		w.attachAgain(p)
	}
}

// admit is the kubelet's first look at a pod.
func (w *World) admit(p *Pod) {
	h := &w.Host
	if p.rejected = p.KeptOutByTaint && (h.Node.FencedTaint || h.Node.OutOfService || h.TaintedAt > 0 && p.ToleratesFor == 0); p.rejected {
		p.startsAt = w.Now + endTime
		return
	}
	w.attach(p)
	p.startsAt = w.Now + StartTime
}

func (p *Pod) timeToEnd() time.Duration { return min(cmp.Or(p.endsIn, endTime), p.Grace()) }

// finish is the kubelet's report that a pod has ended for good.
func (w *World) finish(p *Pod) {
	if w.Alone && w.Host.Node.SystemUUID != w.Host.Machine {
		w.checkCannotWrite(p, "the kubelet of another machine calls it finished")
	}
	p.Finished, p.Serves, p.Running, w.Changed = true, false, false, true
	p.setReady(false)
	w.failOver(p)
}

// endPodsForShutdown is the kubelet's graceful shutdown of its node. It reports the pods that end while it runs.
func (w *World) endPodsForShutdown() {
	boot := w.Host.Boot
	for _, p := range slices.Clone(w.AllPods()) {
		w.Schedule(p.timeToEnd(), func() {
			if h := &w.Host; w.KubeletReports() && h.Boot == boot && !h.RuntimeDown && !h.NoStorage {
				w.finish(p)
			}
		})
	}
}

// killContainers ends the processes of all pods, and no kubelet notices.
func (w *World) killContainers() {
	for _, p := range w.AllPods() {
		p.Serves, p.Boot, p.startsAt = false, "", 0
	}
}

// unmountTime is how long a kubelet needs to unmount a volume, and to leave it out of its next status.
const unmountTime = 5 * time.Second

// hasUnmounted reports whether the kubelet tells the API server that it does not use the volume of a pod that has ended.
func (w *World) hasUnmounted(r *Replacement) bool {
	h := &w.Host
	unmounted := r.Boot != h.Boot || !h.NoStorage && w.Now-r.unwantedAt >= unmountTime
	return w.KubeletReports() && !h.RuntimeDown && !h.ShuttingDown && unmounted
}
