// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"fmt"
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
	case h.statusOwed && h.Node.BootID != h.Boot && !p.OnShare(): // an attached volume is mounted only after a status has listed it
	case p.startsAt == 0:
		w.admit(p)
	case w.Now < p.startsAt:
	case !p.rejected && w.deviceCutsOff(p): // its volume cannot be mounted
	case p.rejected:
		w.Logf("the kubelet fails %s, which does not tolerate a taint", p.Name)
		w.finish(p)
	default:
		p.Serves, p.Boot, p.startsAt = p.Controller != Job, h.Boot, 0
		w.attachAgain(p)
		if p.ComesBack && !p.Probed {
			w.restarts++
			p.Running, p.Probed, p.Addresses = true, true, []string{fmt.Sprintf("10.1.%d.%d", 2+w.restarts/256, w.restarts%256)}
		}
	}
}

// admit is the kubelet's first look at a pod.
func (w *World) admit(p *Pod) {
	if p.rejected = w.isRejected(p); p.rejected {
		p.startsAt = w.Now + endTime
		return
	}
	w.attach(p)
	p.startsAt = w.Now + StartTime
}

// deviceCutsOff reports whether a device keeps the host from the pod's first volume.
func (w *World) deviceCutsOff(p *Pod) bool {
	return slices.ContainsFunc(w.Devices, func(d *Device) bool { return w.cutBy[d.Method] && d.Covers(p.Volumes[0].Driver) })
}

// isRejected reports whether the Node has a NoExecute taint that the pod does not tolerate at all.
func (w *World) isRejected(p *Pod) bool {
	h := &w.Host
	return p.KeptOutByTaint && (w.fenceExpels(p) || h.TaintedAt > 0 && p.ToleratesFor == 0)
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

// kill ends the pod's processes. A kubelet that works starts them again.
func (p *Pod) kill() {
	p.stopListening()
	p.Boot, p.startsAt = "", 0
}

// startKubelet lets the kubelet work again. One that starts anew looks at its running pods as after a boot.
func (w *World) startKubelet() {
	h := &w.Host
	if !h.Kubelet && h.Kernel && !h.Userspace {
		return // nothing starts on a frozen host
	}
	for _, p := range w.AllPods() {
		if !h.Kubelet && h.Powered && h.reachesAPI && w.isRejected(p) {
			p.ranWhenRejected = p.Boot == h.Boot
			p.kill()
		}
	}
	h.Kubelet, h.apiConnectionHangs, h.kubeletFrozen, h.kubeletCrashes = h.Powered, false, false, false
	w.postStatus()
}

// restartEvery is RestartSec of kubeadm's unit, and the second for which a kubelet lives that crashes.
const restartEvery = 11 * time.Second

// restartCrashingKubelet is systemd.
func (w *World) restartCrashingKubelet() {
	h := &w.Host
	starts := h.kubeletCrashes && !h.Kubelet && h.Powered && h.Kernel && h.Userspace
	if starts && h.reachesAPI && !h.LeaseDeleted && w.Now-h.LastRenewal >= restartEvery {
		h.LastRenewal, h.Renewed = w.Now, w.Now
		h.renewals++
	}
}

// runtimeHangsFor is how long a kubelet needs to notice that its runtime hangs.
const runtimeHangsFor = 2 * time.Minute

func (w *World) hangRuntime() {
	if h := &w.Host; !h.RuntimeDown {
		h.RuntimeDown, h.runtimeNoticedAt = true, w.Now+runtimeHangsFor
	}
}

func (w *World) mendRuntime() {
	w.Host.RuntimeDown, w.Host.runtimeNoticedAt = false, 0
	w.postStatus()
}

// knowsRuntimeDown reports whether the kubelet has noticed that its runtime does not answer.
func (w *World) knowsRuntimeDown() bool {
	return w.Host.RuntimeDown && w.Now >= w.Host.runtimeNoticedAt
}
