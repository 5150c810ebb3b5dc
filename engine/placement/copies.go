// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// A copy is a pod that would run the same program on the same files as another, its original.
// See docs/workloads/shared-volumes.md#a-copy-waits.

// Volume is a guarded volume for one host.
type Volume struct {
	// Claim is its name in messages. Claims are all claims on it, as "namespace/claim".
	Claim  string
	Claims []string
	// OnePod is true if only one pod may mount it.
	OnePod    bool
	Workloads []Workload
	// BondOf says whether their own rules and volumes put two pods on one host. If it is nil, nothing does.
	BondOf func(a, b *corev1.Pod) Bond
}

// Bond is what puts two pods on one host with Kubernetes alone. With any bond, neither waits as a copy.
type Bond uint8

const (
	// NoBond means that the scheduler is free to part them.
	NoBond Bond = iota
	// ByZone means that their volume happens to reach only one host. Nobody may have meant them to run together.
	ByZone
	// ByUser means an affinity, a selector or a local volume.
	ByUser
)

// Workload is a guarded workload on a volume.
type Workload struct {
	// App is "namespace/name". It is empty for a workload that is not guarded yet.
	App          string
	AllowsCopies bool
	Owns         func(*corev1.Pod) bool
	// Next has the pods that its templates would put on the volume. They have no name.
	Next []*corev1.Pod
	// MayReturn is true if it has no template that tells whether another pod will come.
	MayReturn bool
}

// Copy is the judgement that a pod is a copy.
type Copy struct {
	// Original has no name if it is the next pod of the workload.
	Pod, Original *corev1.Pod
	Claim         string
	// App could allow it, unless the claim is for one pod.
	App    string
	OnePod bool
	// Outside is true if the pod is not of that app's workload. The caller records this with [v1alpha1.ConditionCopyOf].
	Outside bool
	// Bond is ByZone for a started copy that would start again.
	Bond Bond
}

// findCopy returns why the waiting pod is a copy, or nil. A judgement that has to be recorded comes before any other.
func (n WaitingPod) findCopy(others []VolumeUser) (found *Copy) {
	for _, v := range n.Volumes {
		users := slices.DeleteFunc(slices.Clone(others), func(o VolumeUser) bool { return HasLeft(o.Pod) || !v.isUsedBy(o.Pod) })
		for _, w := range v.Workloads {
			if w.AllowsCopies {
				continue
			}
			s := sharing{v, w}
			if original := s.copiedFromOutside(n.Pod, users); original != nil {
				return s.judge(n.Pod, original)
			}
			if original := s.wouldJoin(n.Pod, users); original != nil && found == nil {
				found = s.judge(n.Pod, original)
			}
		}
	}
	return found
}

// sharing is one guarded workload on one volume.
type sharing struct {
	Volume
	Workload
}

func (s sharing) judge(p, original *corev1.Pod) *Copy {
	return &Copy{Pod: p, Original: original, Claim: s.Claim, App: s.App, OnePod: s.OnePod, Outside: s.isOutside(p, original)}
}

// copiedFromOutside returns the pod of the workload that a pod from outside copies, or nil. Pods that have not started count too,
// so that the copy does not take the volume between two of them.
func (s sharing) copiedFromOutside(p *corev1.Pod, users []VolumeUser) *corev1.Pod {
	var started, coming []*corev1.Pod
	for _, o := range users {
		switch {
		case !s.isMember(o.Pod):
		case o.mayRun():
			started = append(started, o.Pod)
		default:
			coming = append(coming, o.Pod)
		}
	}
	originals := started
	leavesGap := s.leavesGap(p, coming)
	if leavesGap {
		originals = slices.Concat(started, coming, s.Next)
	}
	for _, original := range originals {
		if s.isOutside(p, original) && s.areCopies(p, original) {
			return original
		}
	}
	if leavesGap && s.MayReturn && s.isKnownCopy(p) {
		return &corev1.Pod{}
	}
	return nil
}

// leavesGap reports whether a pod gives way to pods of the workload that have not started. Guarded workloads that copy each other
// would all wait. So a pod of one gives way only to the workload that it has seen on the volume, unless that gives way too.
func (s sharing) leavesGap(p *corev1.Pod, coming []*corev1.Pod) bool {
	guardedItself := slices.ContainsFunc(s.Workloads, func(w Workload) bool { return w.App != s.App && w.Owns(p) })
	if !guardedItself {
		return true
	}
	givesWay := func(next *corev1.Pod) bool { return CopyOf(next) != "" }
	return s.isKnownCopy(p) && !slices.ContainsFunc(coming, givesWay)
}

// wouldJoin returns an original beside which the pod would start, or nil. A pod that follows one which is ending, held or of
// another revision is a successor, and waits by the rules for those.
func (s sharing) wouldJoin(p *corev1.Pod, users []VolumeUser) *corev1.Pod {
	for _, o := range users {
		switch {
		case !o.mayRun() && !hasLowerOrdinal(o.Pod, p):
		case o.Pod.DeletionTimestamp != nil, isHeld(o.Pod):
		case o.OfWorkload && OtherRevision(o.Pod, p):
		case s.areCopies(p, o.Pod):
			return o.Pod
		}
	}
	return nil
}

func (o VolumeUser) mayRun() bool { return !Gated(o.Pod) || o.Admitted }

// areCopies reports whether two pods on the volume must not run together. Their order does not matter.
func (s sharing) areCopies(a, b *corev1.Pod) bool { return s.areAlike(a, b) && s.bond(a, b) == NoBond }

func (s sharing) areAlike(a, b *corev1.Pod) bool {
	concerned := func(p *corev1.Pod) bool { return s.isMember(p) || s.isKnownCopy(p) }
	if !concerned(a) && !concerned(b) {
		return false
	}
	judgedBefore := func(p, original *corev1.Pod) bool { return s.isKnownCopy(p) && s.isMember(original) }
	return judgedBefore(a, b) || judgedBefore(b, a) || s.runAlike(a, b) || s.repeatsInit(a, b) || s.repeatsInit(b, a)
}

// repeatsInit reports whether a pod without an owner has a writing init container of a member, which kubectl debug keeps.
// Such a container takes the application for stopped.
func (s sharing) repeatsInit(p, original *corev1.Pod) bool {
	if !isBare(p) || !s.isMember(original) {
		return false
	}
	theirs := s.allWritesBy(original)
	return slices.ContainsFunc(s.allWritesBy(p), func(w write) bool { return w.Stage != mainStage && slices.ContainsFunc(theirs, w.repeats) })
}

func (v Volume) runAlike(a, b *corev1.Pod) bool {
	needed := sameApplication
	switch {
	case areReplicas(a, b):
		needed = sameFiles
	case isBare(a) || isBare(b): // kubectl debug changes any one container, and keeps the others
		needed = sameSidecar
	}
	return compare(v.writesBy(a), v.writesBy(b)) >= needed
}

// bond says what makes two pods run together. A pod without a controller has only inherited its rules.
func (v Volume) bond(a, b *corev1.Pod) Bond {
	if migrates(a, b) || migrates(b, a) {
		return ByUser
	}
	controlled := metav1.GetControllerOfNoCopy(a) != nil && metav1.GetControllerOfNoCopy(b) != nil
	if !controlled || v.BondOf == nil {
		return NoBond
	}
	return v.BondOf(a, b)
}

func (w Workload) isMember(p *corev1.Pod) bool {
	return p.Name == "" || (w.Owns(p) && !w.isKnownCopy(p))
}

// isKnownCopy reports whether a pod was judged a copy from outside, and the workload has not adopted it since.
func (w Workload) isKnownCopy(p *corev1.Pod) bool {
	return w.App != "" && CopyOf(p) == w.App && (isBare(p) || !w.Owns(p))
}

// isOutside reports whether only the original is of the workload. A debugging copy may have the labels, or a name that fits.
func (w Workload) isOutside(p, original *corev1.Pod) bool {
	imitates := isBare(p) && !isBare(original)
	return w.isMember(original) && (imitates || !w.isMember(p))
}

func (v Volume) isUsedBy(p *corev1.Pod) bool { return len(v.namesIn(p)) > 0 }

// namesIn returns the names that the volume has in a pod.
func (v Volume) namesIn(p *corev1.Pod) (names []string) {
	for _, in := range p.Spec.Volumes {
		if source := in.PersistentVolumeClaim; source != nil && slices.Contains(v.Claims, p.Namespace+"/"+source.ClaimName) {
			names = append(names, in.Name)
		}
	}
	return names
}

// writesBy returns what a pod writes while it runs. Sidecars among its init containers are not told apart.
func (v Volume) writesBy(p *corev1.Pod) []write {
	writes := slices.DeleteFunc(v.allWritesBy(p), func(w write) bool { return w.Stage == initStage })
	for i := range writes {
		if writes[i].Stage == sidecarStage {
			writes[i].Program = ""
		}
	}
	return writes
}

// IsWrittenBy reports whether a container that goes on running mounts the volume writable.
func (v Volume) IsWrittenBy(p *corev1.Pod) bool { return len(v.writesBy(p)) > 0 }

func (v Volume) allWritesBy(p *corev1.Pod) []write {
	names := v.namesIn(p)
	return slices.DeleteFunc(writesOf(p), func(w write) bool { return !slices.Contains(names, w.Volume) })
}

// CopyOf returns the app of whose workload a pod was judged a copy from outside, or "".
func CopyOf(p *corev1.Pod) string {
	for _, c := range p.Status.Conditions {
		if c.Type == v1alpha1.ConditionCopyOf {
			return c.Message
		}
	}
	return ""
}

// WaitsAsCopy reports whether a pod is at the gate, and its condition says that it is a copy.
func WaitsAsCopy(p *corev1.Pod) bool {
	return Gated(p) && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == v1alpha1.ConditionLetIn && c.Reason == v1alpha1.ReasonCopy
	})
}

// Record returns the conditions by which later decisions know of the judgement. c may be nil.
func (c *Copy) Record() []corev1.PodCondition {
	if c == nil || !c.Outside {
		return nil
	}
	if isBare(c.Original) && !isBare(c.Pod) { // it may be the original that was copied by hand
		return nil
	}
	return []corev1.PodCondition{{Type: v1alpha1.ConditionCopyOf, Status: corev1.ConditionTrue, Reason: v1alpha1.ReasonCopy, Message: c.App}}
}

func (c *Copy) waitReason() string {
	original := "pod " + c.Original.Namespace + "/" + c.Original.Name
	if c.Original.Name == "" {
		original = "the next pod of app " + c.App
	}
	return fmt.Sprintf("for %s on claim %s: this pod is a copy, which would run the same program on the same files. %s", original, c.Claim, c.Remedy())
}

// Remedy says how to allow the copy.
func (c *Copy) Remedy() string {
	if c.OnePod {
		return "The claim is for one pod at a time (ReadWriteOncePod), so " + v1alpha1.AnnotationAllowCopies + " would not let it start"
	}
	app := strings.TrimSpace("GuardedStatefulApp " + c.App)
	allow := fmt.Sprintf("Only if the program is made for that, annotate the %s with %s=true", app, v1alpha1.AnnotationAllowCopies)
	switch {
	case areReplicas(c.Pod, c.Original):
		return allow
	case isBare(c.Pod) || isBare(c.Original):
		return "For a shell, give kubectl debug --keep-init-containers=false. " + allow
	default:
		return "If their tasks differ, give the worker an environment variable of its own, with a literal value. " + allow
	}
}
