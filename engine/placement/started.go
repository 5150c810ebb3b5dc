// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// maxCompared is how many started pods on one volume are compared with each other.
const maxCompared = 32

// StartedCopies returns the copies among the pods on the volume that have a host. Of two pods, the one from outside the workload
// is the copy, or else the younger.
func (v Volume) StartedCopies(pods []*corev1.Pod) (copies []*Copy) {
	pods = started(pods)
	for _, w := range v.Workloads {
		if w.AllowsCopies {
			continue
		}
		s := sharing{v, w}
		for i, p := range pods {
			for j, original := range pods {
				givesWay := s.isOutside(p, original) || (j < i && !s.isOutside(original, p))
				if !givesWay || !s.areAlike(p, original) {
					continue
				}
				found := s.judge(p, original)
				found.Bond = s.bond(p, original)
				if found.Bond != ByUser {
					copies = append(copies, found)
					break
				}
			}
		}
	}
	return copies
}

// Describe names a started copy and its original.
func (c *Copy) Describe() string {
	return fmt.Sprintf("pod %s/%s is a copy of pod %s/%s: both have the same program and the same files of claim %s",
		c.Pod.Namespace, c.Pod.Name, c.Original.Namespace, c.Original.Name, c.Claim)
}

// Outlook says what the gate does when one of a started pair is replaced. The gate stops whichever comes second.
func (c *Copy) Outlook() string {
	switch {
	case c.Bond == ByZone:
		return "the copy would start next time too, as with Kubernetes alone, because only one node can use their volume"
	case c.Outside:
		return "the copy would wait next time, and the application itself would not start again while the copy runs"
	default:
		return "the copy would wait next time"
	}
}

// LastingWriters returns the long-running workloads whose started pods mount the volume writable, as "kind name", sorted.
func (v Volume) LastingWriters(pods []*corev1.Pod) (workloads []string) {
	for _, p := range started(pods) {
		owner := OwnerOf(p)
		if owner.Name != "" && !EndsByItself(p) && v.IsWrittenBy(p) {
			workloads = append(workloads, owner.Kind+" "+owner.Name)
		}
	}
	slices.Sort(workloads)
	return slices.Compact(workloads)
}

// EndsByItself reports whether a pod is meant to run to completion, as that of a Job is.
func EndsByItself(p *corev1.Pod) bool {
	return p.Spec.RestartPolicy == corev1.RestartPolicyNever || p.Spec.RestartPolicy == corev1.RestartPolicyOnFailure
}

// started returns the pods that have a host and are meant to stay, the oldest first.
func started(pods []*corev1.Pod) []*corev1.Pod {
	pods = slices.DeleteFunc(slices.Clone(pods), func(p *corev1.Pod) bool {
		return p.Spec.NodeName == "" || p.DeletionTimestamp != nil || TerminalPhase(p)
	})
	slices.SortFunc(pods, func(a, b *corev1.Pod) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	pods = slices.Compact(pods) // a pod may name a claim twice
	return pods[:min(len(pods), maxCompared)]
}
