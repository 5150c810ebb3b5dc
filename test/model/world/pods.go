// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Controller is the kind of controller that owns a pod.
type Controller uint8

const (
	// StatefulSet deletes a pod that has finished, and replaces a pod once its object is gone.
	StatefulSet Controller = iota
	// Deployment replaces a pod as soon as it is terminating or has finished.
	Deployment
	// Job has a podFailurePolicy, and so keeps its finalizer on a pod until the phase is Failed or Succeeded. Its pod uses the
	// volume of an app, serves nobody, and is not followed further.
	Job
)

// Pod is the true state of a pod on the host.
type Pod struct {
	evidence.Writer
	// PinnedBy names the leader that has pinned the pod's endpoint.
	PinnedBy   string
	Controller Controller
	// ToleratesFence: it tolerates Holdfast's own taint, although it is KeptOutByTaint.
	ToleratesFence bool
	// ToleratesNotReady and ToleratesOutOfService: it tolerates these taints of Kubernetes without limit.
	ToleratesNotReady, ToleratesOutOfService bool
	// Failed: somebody else than its kubelet has given it the phase Failed.
	Failed bool
	// rejected: the kubelet has refused it for a taint, and is about to report that. replaced: it has a Replacement.
	rejected, replaced bool
	// ranWhenRejected: the kubelet has ended it for that taint, after a restart of its own.
	ranWhenRejected bool
	// creationRefused: the API server refuses its successor. imageVanished: only this host still has its image.
	creationRefused, imageVanished bool
	// VolumeDeleted: its PersistentVolume is marked for deletion, so no attacher attaches it again.
	VolumeDeleted bool
	// ComesBack: its successor gets this host whatever the Node's state, by its template if NamesHost is true.
	ComesBack bool
	// jobDone: the Job controller has removed its finalizer.
	jobDone bool
	// Boot is the boot in which the pod last started. Holdfast cannot observe it.
	Boot           string
	Serves, Probed bool
	// ProbesBlocked: a NetworkPolicy blocks the probes of the manager and the peers. TCPOnly: its probe only opens a
	// connection.
	ProbesBlocked, TCPOnly bool
	// hangs: its port stays open while it does not serve. InMesh: a proxy accepts the probes that it blocks.
	hangs, InMesh bool
	// NoReadinessProbe: the kubelet takes its container for ready as long as that runs.
	NoReadinessProbe bool
	// reportedUnready is the kubelet's last report on its container, which nobody else changes.
	reportedUnready bool
	// ContainersReady is the kubelet's report on the pod, or that of Holdfast in its place. Ready is the Ready
	// condition, which the node controller can take back too.
	ContainersReady, Ready bool
	// Stopped: Holdfast has taken it out of traffic. isFollower: the member serves, but is not Ready on purpose.
	Stopped, isFollower bool
	// declines: it answers its probes with an error. hasOwnProbes: its app names them, and they are not derived from the kubelet's.
	declines, hasOwnProbes bool
	Finalizer              bool // of another controller
	// Role is the label by which a Service selects it alone, and RoleTakenBy another pod that has that too.
	Role, RoleTakenBy string
	// detached: its first volume was taken from the host as a fence.
	detached bool
	// mountsFrom is its address at the storage, unless that is the usual one. unreported: the agent has missed its mounts.
	mountsFrom string
	unreported bool
	// HoldFinalizer: it has the finalizer of a hold. Forced: it was deleted with grace period 0.
	HoldFinalizer, Forced bool
	// gracePeriod is its terminationGracePeriodSeconds, and endsIn what it needs of that. Zero stands for the defaults.
	gracePeriod, endsIn time.Duration
	// Unlabelled: it lacks the label of its app. ToleratesFor is its toleration of ForeignTaint.
	Unlabelled   bool
	ToleratesFor time.Duration
	// endingSince is when the running kubelet began to end it.
	endingSince time.Duration
	// User is another pod that has its address.
	User string
	// RestorePointWithin is how long its release may wait for snapshots. Zero means that its app wants none.
	RestorePointWithin time.Duration
	// Unguarded: no app guards the pod. startsAt is when its kubelet will have started it in this boot, if it is about
	// to. DeletedAt is when it became terminating.
	Unguarded           bool
	startsAt, DeletedAt time.Duration
}

// HasEnded reports whether the pod's phase is Failed or Succeeded, whoever says so.
func (p *Pod) HasEnded() bool { return p.Finished || p.Failed }

// OnShare reports whether the pod's first volume needs no attachment.
func (p *Pod) OnShare() bool { return p.Volumes[0].Driver == FileShareDriver || p.LooseClaim != "" }

// Uncut reports whether the pod has a volume that another host can use without an attachment.
func (p *Pod) Uncut() bool {
	return slices.ContainsFunc(p.Volumes, func(v evidence.Volume) bool { return v.Driver == FileShareDriver || v.Inline })
}

// attachmentName returns the name of the attachment of the pod's first volume.
func (p *Pod) attachmentName() string {
	return "att-" + strings.TrimPrefix(p.Volumes[0].Claim, "data-")
}

// setReady reports the pod's readiness as its kubelet does.
func (p *Pod) setReady(ready bool) { p.ContainersReady, p.Ready, p.Stopped = ready, ready, false }

// SetServing is Holdfast's patch of the pod's readiness.
func (p *Pod) SetServing(serving bool) {
	p.ContainersReady, p.Ready, p.Stopped = serving, serving, !serving
}

// UnreadyByOthers reports whether the pod is not Ready, and Holdfast did not cause that.
func (p *Pod) UnreadyByOthers() bool { return !p.Ready && !p.Stopped }

// AddPod puts a guarded pod on the host, with one volume for each driver.
func (w *World) AddPod(name string, drivers ...string) {
	uid := fmt.Sprintf("uid-%s", name)
	var volumes []evidence.Volume
	for i, driver := range drivers {
		claim := "data-" + name
		if i > 0 {
			claim = fmt.Sprintf("data%d-%s", i+1, name)
		}
		volumes = append(volumes, newVolume(claim, driver, "vol-"+name))
	}
	w.placePod(&Pod{Serves: true, Probed: true, ContainersReady: true, Ready: true,
		Boot: w.Host.Boot,
		Writer: evidence.Writer{App: AppOf(name), Namespace: "shop", Name: name, UID: uid, Volumes: volumes, Running: true, KeptOutByTaint: true,
			Addresses: []string{fmt.Sprintf("10.1.0.%d", len(w.Workloads)+1)}}})
}

func (w *World) addUnguarded(name, driver string) {
	w.placePod(&Pod{Unguarded: true, Serves: true, Ready: true, Boot: w.Host.Boot,
		Writer: evidence.Writer{App: AppOf(name), Namespace: "shop", KeptOutByTaint: true, Name: name, UID: "uid-" + name,
			Volumes: []evidence.Volume{newVolume("data-"+name, driver, "")}}})
}

func newVolume(claim, driver, handle string) evidence.Volume {
	return evidence.Volume{Claim: claim, Driver: driver, Handle: handle, Name: strings.Replace(claim, "data", "vol", 1), OneHost: true,
		Unattached: driver == FileShareDriver}
}

// addJob starts the pod of a Job on the volume of another pod.
func (w *World) addJob(name string, beside *Pod) {
	if w.Pod("uid-"+name) != nil || !w.answers(beside) || w.gateKeepsJob(name, beside) {
		return
	}
	w.Pods = append(w.Pods, &Pod{Controller: Job, Boot: w.Host.Boot, Writer: evidence.Writer{
		App: beside.App, Namespace: beside.Namespace, Name: name, UID: "uid-" + name, Volumes: beside.Volumes, Running: true, KeptOutByTaint: true,
		Addresses: []string{fmt.Sprintf("10.1.1.%d", len(w.Pods)+1)}}})
	w.sortPods()
}

// AppOf returns the name of a simulated pod's app. Each pod has an app of its own.
func AppOf(pod string) string { return "shop/" + pod }

// placePod puts a pod on the host, and attaches its volumes.
func (w *World) placePod(p *Pod) {
	w.Workloads = append(slices.DeleteFunc(w.Workloads, func(before *Pod) bool { return before.App == p.App }), p)
	if p.Unguarded {
		w.Unguarded = append(w.Unguarded, p)
		return
	}
	w.Pods = append(w.Pods, p)
	w.sortPods()
	w.attach(p)
}

// sortPods orders the guarded pods by name, as an API server lists them.
func (w *World) sortPods() {
	slices.SortStableFunc(w.Pods, func(a, b *Pod) int { return strings.Compare(a.Name, b.Name) })
}

// attach attaches the first volume of a guarded pod to the host, unless it is.
func (w *World) attach(p *Pod) {
	if p.Unguarded || p.OnShare() || p.Controller == Job {
		return
	}
	w.mounts[p.attachmentName()] = mount{boot: w.Host.Boot}
	if a := w.Attachment(p.attachmentName()); a != nil {
		a.Unmounted = false
		return
	}
	w.Attached = append(w.Attached, evidence.Attachment{Name: p.attachmentName(), Volume: "vol-" + p.Name,
		Driver: p.Volumes[0].Driver, Handle: p.Volumes[0].Handle,
		Claim: p.Namespace + "/" + p.Volumes[0].Claim, App: p.App, Attached: true, OneHost: true, AttachedOnly: true, DriverFinalizer: true})
	slices.SortStableFunc(w.Attached, func(a, b evidence.Attachment) int { return strings.Compare(a.Name, b.Name) })
}

// AllPods returns the guarded and the unguarded pods on the host.
func (w *World) AllPods() []*Pod {
	if len(w.Unguarded) == 0 {
		return w.Pods
	}
	return slices.Concat(w.Pods, w.Unguarded)
}

// Pod returns the guarded pod with this UID, or nil.
func (w *World) Pod(uid string) *Pod {
	for _, p := range w.Pods {
		if p.UID == uid {
			return p
		}
	}
	return nil
}

// MayWrite reports the truth about a pod: its process exists, running or frozen, and at least one of its volumes is not
// cut.
func (w *World) MayWrite(p *Pod) bool { return w.mayWriteExcept(p, w.bannedDrivers(p)) }

func (w *World) mayWriteExcept(p *Pod, banned []string) bool {
	return w.Host.Boot == p.Boot && !p.Finished && w.reachesVolumes(p, banned)
}

// reachesVolumes reports whether the host has power, and can write to a volume of the pod.
func (w *World) reachesVolumes(p *Pod, banned []string) bool {
	var cutting []evidence.Power
	if len(banned) > 0 {
		cutting = append(cutting, evidence.Power{CoversDrivers: banned})
	}
	for _, d := range w.Devices {
		if w.cutBy[d.Method] {
			cutting = append(cutting, d.Power)
		}
	}
	if p.detached || w.detachedByKubernetes(p) {
		cutting = append(cutting, evidence.Power{CoversDrivers: []string{p.Volumes[0].Driver}})
	}
	return w.Host.Powered && !w.Host.NoStorage && evidence.UncutVolume([]evidence.Writer{p.Writer}, cutting) != ""
}

// volumesTaken is what the out-of-service taint does to a pod.
const volumesTaken = "its volumes were taken away"

// checkCannotWrite records a violation if the pod may still write.
func (w *World) checkCannotWrite(p *Pod, what string) {
	if w.Journal.Proof.ByBan() && w.mayWriteExcept(p, nil) {
		w.Blocklist.stopsBoot = p.Boot
	}
	// A machine that is being deleted keeps its attachments to the end, and a held pod that stays gets no successor.
	keepsShare := what == volumesTaken && p.OnShare() && p.Protected() && p.Boot != w.IncidentHost.BootID // no attachment ends, and admission keeps the pod
	if w.MayWrite(p) && !keepsShare && !(w.Cloud.deletes && (w.AttachedOnly(p) || what == volumesTaken)) {
		w.Violations = append(w.Violations, fmt.Sprintf("%s: pod %s may still write, but %s", w.Clock(), p.Name, what))
	}
}

// endPodKeepVolume removes a pod that has ended, as its kubelet reports. Its volume stays attached.
func (w *World) endPodKeepVolume(p *Pod) {
	w.finish(p)
	w.forget(p)
}

// Grace returns the pod's grace period.
func (p *Pod) Grace() time.Duration { return cmp.Or(p.gracePeriod, defaultGrace) }

// Protected reports whether Holdfast's admission policies find the pod, which they do by its labels.
func (p *Pod) Protected() bool { return !p.Unguarded && (!p.Unlabelled || p.HeldBy != "") }

// InServices reports whether the pod's endpoint is ready.
func (p *Pod) InServices() bool { return p.Ready && !p.Terminating }

// HasForeignFinalizer reports whether the pod has the finalizer of another controller than Holdfast.
func (p *Pod) HasForeignFinalizer() bool { return p.Finalizer || p.Controller == Job && !p.jobDone }

// Phase returns the pod's phase. The simulated application exits with 0 when it is asked to end.
func (p *Pod) Phase() string {
	switch {
	case p.Failed || p.Finished && p.rejected && !p.ranWhenRejected:
		return "Failed"
	case p.Finished:
		return "Succeeded"
	default:
		return "Running"
	}
}
