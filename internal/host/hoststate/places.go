// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/podsecurity"
	"github.com/holdfast-dev/holdfast/internal/cluster/scheduling"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/internal/manager/liveread"
)

// placeMaxAge is how long an answer to the question whether a pod has another host to go to is used.
const placeMaxAge = 5 * time.Second

// place says whether a pod has another host to go to, and why not.
type place struct {
	fits   evidence.Fact
	whyNot string
}

// gatherPlaces finds out whether a fence would move anything. That counts for a silent host, and for every detach.
func (l *look) gatherPlaces(ctx context.Context, writers []evidence.Writer) {
	answers := func(a evidence.App) bool { return a.Exclusive && a.Serving == evidence.ServingYes && a.Answered > 0 }
	lives := l.Seen.Port.Answer.Rank() > evidence.RankRefused || slices.ContainsFunc(l.Seen.Apps, answers)
	if l.profile == nil || (lives || l.Seen.Journal.ProofRecorded) && len(l.storageMethods()) == 0 {
		return
	}
	l.findPlaces(ctx, writers)
}

// gatherErasure finds out what a fence that erases disks would move, and what it may destroy.
func (l *look) gatherErasure(ctx context.Context) {
	if !slices.ContainsFunc(l.devices, func(d power.Device) bool { return d.Erases() != "" }) {
		return
	}
	l.findPlaces(ctx, l.Seen.Writers)
	local, err := storage.LocalVolumesOn(ctx, l.Cache, l.Node)
	l.Seen.Machine.NoLocalVolume, l.Seen.Machine.LocalVolume = err == nil && len(local) == 0, cmp.Or(local...)
	l.Seen.Machine.VolumeWanted = l.leftVolumeIsWanted(ctx)
}

// leftVolumeIsWanted returns [evidence.Machine.VolumeWanted]. It asks about the successors that wait for a volume, and about
// the ended pods that have none yet because they are still there.
func (l *look) leftVolumeIsWanted(ctx context.Context) bool {
	writers := l.Policy.ToFenceFor(l.Seen)
	if slices.ContainsFunc(writers, evidence.Writer.IsPod) {
		return false
	}
	ctx, done := context.WithTimeout(ctx, 2*liveread.Timeout)
	defer done()
	others := l.otherHosts()
	for _, a := range l.Seen.Attachments {
		if !slices.ContainsFunc(writers, func(w evidence.Writer) bool { return w.Uses(a) }) {
			continue
		}
		users, err := storage.PodsUsing(ctx, l.Cache, []string{a.Claim})
		if err != nil {
			logf.FromContext(ctx).Error(err, "Cannot tell whether a pod waits for a volume, retrying", "volume", a.Volume)
		}
		for _, p := range users {
			waits := p.Status.Phase == corev1.PodPending && p.Spec.NodeName != l.Seen.Host.Node
			ended := slices.ContainsFunc(l.Seen.Writers, func(w evidence.Writer) bool { return w.UID == string(p.UID) && !w.Gone() })
			if waits && p.Spec.NodeName != "" || (waits || ended) && l.placeOf(ctx, others, p, a.App).fits == evidence.Yes {
				return true
			}
		}
	}
	return false
}

// findPlaces stops at the first pod that would move, so it must skip those that the plan does not count. All pods share its
// requests and its time limit.
func (l *look) findPlaces(ctx context.Context, writers []evidence.Writer) {
	ctx, done := context.WithTimeout(ctx, 2*liveread.Timeout)
	defer done()
	others := l.otherHosts()
	for i := range writers {
		writer := &writers[i]
		if !l.Seen.MayWrite(writer) || l.Policy.Stays(writer.App) {
			continue
		}
		found := l.placeOf(ctx, others, l.Pods[writer.UID], writer.App)
		writer.FitsElsewhere, writer.NoOtherHost = found.fits, found.whyNot
		writer.SuccessorRefusal = l.whyNoSuccessor(ctx, l.Pods[writer.UID])
		if writer.WouldMove() && !l.observeOnly { // the observer records for each pod whether it would move
			return
		}
	}
}

// whyNoSuccessor returns [evidence.Writer.SuccessorRefusal]. It does not ask who would create a foreign pod again, such as that of a
// backup: to wait for it would keep the app from its volume.
func (l *look) whyNoSuccessor(ctx context.Context, pod *corev1.Pod) string {
	refusal := podsecurity.SuccessorRefusal(ctx, l.Cache, pod)
	if l.isForeign(pod) {
		return refusal
	}
	ask := func() string { return workloads.WhyNotCreatedAgain(ctx, l.Live, pod) }
	return cmp.Or(l.orphans.Get(string(pod.UID), l.Clock.Instant(), placeMaxAge, ask), refusal)
}

// isForeign reports whether a pod uses the volume of an app, and is known to be no app's own.
func (s *State) isForeign(pod *corev1.Pod) (foreign bool) {
	isIt := func(p corev1.Pod) bool { return p.UID == pod.UID }
	for i := range s.Apps {
		if slices.ContainsFunc(s.Apps[i].Pods, isIt) {
			return false
		}
		foreign = foreign || slices.ContainsFunc(s.Apps[i].ForeignPods, isIt)
	}
	return foreign
}

func (l *look) otherHosts() scheduling.OtherHosts {
	return scheduling.OtherHosts{Cache: l.Cache, Live: l.Live, HasIncident: l.Incidents.KeepsPodsAway, Rooms: &scheduling.Rooms{}}
}

func (l *look) placeOf(ctx context.Context, others scheduling.OtherHosts, pod *corev1.Pod, app string) place {
	return l.places.Get(string(pod.UID), l.Clock.Instant(), placeMaxAge, func() place { return findPlace(ctx, others, pod, l.workloadOf(app)) })
}

func findPlace(ctx context.Context, others scheduling.OtherHosts, pod *corev1.Pod, workload *workloads.Workload) place {
	whyNot, err := others.WhyNone(ctx, pod, workload)
	if errors.Is(err, scheduling.ErrNoVolume) {
		return place{fits: evidence.Yes} // the pod cannot start again where it is, so nothing is gained by waiting for its host
	}
	if err != nil {
		logf.FromContext(ctx).Error(err, "Cannot tell whether a pod could run on another host, retrying", "pod", pod.Namespace+"/"+pod.Name)
		return place{}
	}
	return place{evidence.FactOf(whyNot == ""), whyNot}
}

func (s *State) workloadOf(app string) *workloads.Workload {
	for i := range s.Apps {
		if s.Apps[i].Key() == app {
			return s.Apps[i].Workload
		}
	}
	return nil
}
