// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// awaitsScheduler reports whether a pod is past the gate and has no host. It may get one at any moment, also after the
// scheduler has called it unschedulable.
func awaitsScheduler(p *corev1.Pod) bool {
	return p.Spec.NodeName == "" && p.DeletionTimestamp == nil && !Gated(p) && !TerminalPhase(p)
}

// neverStarts reports whether a pod was deleted before it had a host. The API server refuses to bind it, however long a
// finalizer keeps it.
func neverStarts(p *corev1.Pod) bool { return p.Spec.NodeName == "" && p.DeletionTimestamp != nil }

const (
	// schedulerPatience is how long the scheduler gets to place a pod. It pauses for up to 10 s between two attempts.
	schedulerPatience = 15 * time.Second
	// turnLength is how long a pod that gets no host keeps an equal waiting. That one may get none either, and an autoscaler needs
	// time to add a host for both.
	turnLength = 2 * time.Minute
)

// Displacement has the pods without a host that alone keep another pod from starting. A gate cannot be put back, so they are out
// of its way only once they are deleted.
type Displacement struct {
	Pods []*corev1.Pod
	// After is how long they may be in the way.
	After time.Duration
	// NeedsTurn is true if their successors could get ahead of the waiting pod again. See [WaitingPod.HasTurn].
	NeedsTurn bool
}

// Displaces returns the pods that have to make way for one that is at the gate, or that Holdfast has bound to a host for their sake.
func (n WaitingPod) Displaces(hosts Hosts) Displacement {
	pods, then := n.without(hosts, n.outranks)
	if !Gated(n.Pod) {
		keptOnFullHost := Unschedulable(n.Pod) && RecordedConstraints(n.Pod).Host != "" && then.Host == ""
		if keptOnFullHost && then.Admitted {
			return Displacement{Pods: pods, After: schedulerPatience}
		}
		return Displacement{}
	}
	if n.Decide(hosts).Admitted {
		return Displacement{}
	}
	if then.Admitted {
		return Displacement{Pods: pods, After: schedulerPatience}
	}
	n.HasTurn = true
	if pods, then = n.without(hosts, n.outranks, cameTooEarly); then.Admitted {
		return Displacement{Pods: pods, After: schedulerPatience, NeedsTurn: true}
	}
	if pods, then = n.without(hosts, n.outranks, cameTooEarly, n.takesTurnsWith); then.Admitted {
		return Displacement{Pods: pods, After: turnLength, NeedsTurn: true}
	}
	return Displacement{}
}

// without returns the pods that await the scheduler and meet one of the rules, and the decision if they were gone.
func (n WaitingPod) without(hosts Hosts, rules ...func(VolumeUser) bool) (pods []*corev1.Pod, then Decision) {
	var rest []VolumeUser
	for _, o := range n.OtherUsers {
		applies := func(rule func(VolumeUser) bool) bool { return rule(o) }
		if awaitsScheduler(o.Pod) && slices.ContainsFunc(rules, applies) {
			pods = append(pods, o.Pod)
		} else {
			rest = append(rest, o)
		}
	}
	if len(pods) == 0 {
		return nil, Decision{}
	}
	n.OtherUsers = rest
	return pods, n.Decide(hosts)
}

// GivesUpOn reports whether another pod is no reason to bind this one to its host, because it cannot be scheduled there and will
// make way. A pod that is outranked is joined all the same: it is deleted only if that fails.
func (n WaitingPod) GivesUpOn(o VolumeUser) bool {
	switch {
	case !Replaceable(o.Pod), !Unschedulable(o.Pod):
		return false
	case RecordedConstraints(o.Pod).Host != "":
		return true
	default:
		return !n.outranks(o) && (cameTooEarly(o) || n.takesTurnsWith(o))
	}
}

func (n WaitingPod) hasReasonToJoin(host string, hosts Hosts) bool {
	return slices.ContainsFunc(n.OtherUsers, func(o VolumeUser) bool {
		mayWrite := !HasLeft(o.Pod) && !Gated(o.Pod)
		return mayWrite && hosts.NodeOf(o.Pod) == host && !n.GivesUpOn(o)
	})
}

func (n WaitingPod) outranks(o VolumeUser) bool { return n.OfWorkload && !o.OfWorkload }

// cameTooEarly reports whether a pod is past the gate without the pod that it requires. Its successor will wait for that one.
func cameTooEarly(o VolumeUser) bool { return o.Misses && Replaceable(o.Pod) }

// takesTurnsWith reports whether the waiting pod may try where the scheduler finds no host for another. A pod from outside the
// guarded workloads may only if somebody could depend on it: two Jobs would use up each other's attempts for nothing.
func (n WaitingPod) takesTurnsWith(o VolumeUser) bool {
	if !Replaceable(o.Pod) || !Unschedulable(o.Pod) || OwnerOf(o.Pod) == OwnerOf(n.Pod) {
		return false
	}
	workloadMisses := slices.ContainsFunc(n.OtherUsers, func(u VolumeUser) bool { return u.OfWorkload && u.Misses })
	return n.OfWorkload || workloadMisses || len(RequiredPods(o.Pod)) > 0
}

// RequiredPods returns the terms of a pod's required pod affinity.
func RequiredPods(p *corev1.Pod) []corev1.PodAffinityTerm {
	if p.Spec.Affinity == nil || p.Spec.Affinity.PodAffinity == nil {
		return nil
	}
	return p.Spec.Affinity.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution
}
