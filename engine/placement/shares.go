// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
)

// Share is a guarded file system for many hosts. Nothing says that it tolerates several writers, because databases live on NFS too.
// See docs/workloads/shared-volumes.md#a-common-share.
type Share struct {
	// Claim and Claims are as in [Volume].
	Claim  string
	Claims []string
	// Apps guard it, as "namespace/name".
	Apps []string
}

// Members are the pods of one app that each keep their data on a claim of their own, such as the servers of a search cluster.
// They are meant to run at the same time, so a share that they have in common is not a database's.
type Members map[types.UID]bool

// Include reports whether both pods are members. A Deployment's next revision is none, even if it names another claim.
func (m Members) Include(a, b *corev1.Pod) bool { return m[a.UID] && m[b.UID] && !OtherRevision(a, b) }

// IsFellow reports whether two pods are members, and have nothing but shares in common.
func (n WaitingPod) IsFellow(o VolumeUser) bool {
	return n.Members.Include(n.Pod, o.Pod) && o.hasOnly(n.Shares)
}

// spreadShares returns the shares to which running pods on several healthy hosts write. No choice of a host protects those.
func (n WaitingPod) spreadShares(hosts Hosts) (spread []Share) {
	for _, share := range n.Shares {
		volume := Volume{Claims: share.Claims}
		writing := map[string]bool{}
		for _, o := range n.OtherUsers {
			runs := o.Pod.Status.Phase == corev1.PodRunning && o.Pod.DeletionTimestamp == nil && !isHeld(o.Pod)
			if runs && hosts.isHealthy(o.Pod.Spec.NodeName) && volume.IsWrittenBy(o.Pod) {
				writing[o.Pod.Spec.NodeName] = true
			}
			if len(writing) > 1 {
				spread = append(spread, share)
				break
			}
		}
	}
	return spread
}

// isHealthy is true for a cordoned host too.
func (h Hosts) isHealthy(name string) bool {
	host, known := h[name]
	return known && (host.Problem == "" || host.Cordoned)
}

// hasOnly reports whether the pod has nothing but some of these shares in common with the waiting one.
func (o VolumeUser) hasOnly(shares []Share) bool {
	for _, claim := range o.Common {
		if !slices.ContainsFunc(shares, func(s Share) bool { return s.Claim == claim }) {
			return false
		}
	}
	return len(o.Common) > 0
}

// ShareRemedy returns further sentences for a pod that would start if other workloads did not write to its shares, or "".
func (n WaitingPod) ShareRemedy(hosts Hosts) string {
	var rest []VolumeUser
	var claims, apps []string
	for _, o := range n.OtherUsers {
		if o.hasOnly(n.Shares) && !HasLeft(o.Pod) && OwnerOf(o.Pod) != OwnerOf(n.Pod) {
			claims = append(claims, o.Common...)
		} else {
			rest = append(rest, o)
		}
	}
	for _, share := range n.Shares {
		if slices.Contains(claims, share.Claim) {
			apps = append(apps, share.Apps...)
		}
	}
	n.OtherUsers = rest
	if len(apps) == 0 || !n.decide(hosts).Admitted {
		return ""
	}
	return ". " + ExclusionAdvice(claims, apps)
}

// ExclusionAdvice says how the writers of some shares stop waiting for each other. The apps guard those shares.
func ExclusionAdvice(claims, apps []string) string {
	list := func(names []string) string {
		return strings.Join(slices.Compact(slices.Sorted(slices.Values(names))), ", ")
	}
	return fmt.Sprintf("If several workloads may write at once, which no database survives, add %s to spec.excludeClaims of each of the apps %s. "+
		"During an incident that list cannot grow, so override the gate of the waiting pod: see docs/workloads/shared-volumes.md#a-common-share",
		list(claims), list(apps))
}
