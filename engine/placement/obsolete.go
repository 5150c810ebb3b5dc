// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// ConstrainedPod is a [Replaceable] pod to which Holdfast has added constraints.
type ConstrainedPod struct {
	Pod   *corev1.Pod
	Added Constraints
	// MovedFrom is the Node that an open move takes the pod's predecessor from. It is empty without such a move.
	MovedFrom string
	// OtherUsers are the other pods on its guarded volumes, without those of [WaitingPod.GivesUpOn]. Two pods
	// would otherwise keep each other on a host that has no room for them.
	OtherUsers []*corev1.Pod
	// StrandedFor is how long the pod has been [Stranded].
	StrandedFor time.Duration
}

// WhyObsolete says why a constraint of the pod no longer holds, so that the pod has to be replaced. It returns "" while all
// hold. [WaitingPod.Decide] does not give the next pod a constraint that is obsolete for the same reason.
func (c ConstrainedPod) WhyObsolete(hosts Hosts) string {
	if c.Added.RuledOut != "" && c.Added.RuledOut != c.MovedFrom {
		return fmt.Sprintf("node %s is ruled out for it, and no move from there is open for it", c.Added.RuledOut)
	}
	if c.Added.Prefers && c.StrandedFor >= schedulerPatience {
		return "it cannot be scheduled, and an autoscaler may add no node for a pod that prefers hostnames"
	}
	if c.Added.Host == "" {
		return ""
	}
	node := hosts.NodeOf(c.Pod)
	stays := func(p *corev1.Pod) bool {
		return !Finished(p) && !neverStarts(p) && !Gated(p) && hosts.NodeOf(p) == node
	}
	switch {
	case !hosts.haveLabel(c.Added.Host):
		return fmt.Sprintf("it is bound to node %s, which is gone", c.Added.Host)
	case node == "": // two Nodes have the label
		return ""
	case node == c.Added.RuledOut:
		return fmt.Sprintf("it is bound to node %s, which is also ruled out for it", node)
	case hosts[node].Problem != "":
		return fmt.Sprintf("it is bound to node %s, which %s", node, hosts[node].Problem)
	case Unschedulable(c.Pod) && !slices.ContainsFunc(c.OtherUsers, stays):
		return fmt.Sprintf("it cannot be scheduled on node %s, and the pods that it was to join there have gone", node)
	default:
		return ""
	}
}

func (h Hosts) haveLabel(label string) bool {
	for _, host := range h {
		if host.Label == label {
			return true
		}
	}
	return false
}

// Stranded reports whether the scheduler has found no host for a pod, and evicts nobody to make room for it.
func Stranded(p *corev1.Pod) bool { return Unschedulable(p) && p.Status.NominatedNodeName == "" }

// Unschedulable reports whether the scheduler has found no host for a pod.
func Unschedulable(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse && c.Reason == corev1.PodReasonUnschedulable
	})
}
