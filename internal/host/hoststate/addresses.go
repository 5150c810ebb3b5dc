// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/podcache"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// noOtherPodAnswers reports whether no other pod can answer the pod's probes. It returns false if that is unknown.
//
// No other pod may have its address. Pods on the host's network share the host's address, so there no other pod may
// declare a port that is probed.
func (r *Reader) noOtherPodAnswers(ctx context.Context, p *corev1.Pod) bool {
	if p.Status.PodIP == "" {
		return false
	}
	index, key := indexed.PodIP, p.Status.PodIP
	if p.Spec.HostNetwork {
		index, key = indexed.PodNode, p.Spec.NodeName
	}
	var list corev1.PodList
	if err := r.Cache.List(ctx, &list, client.MatchingFields{index: key}, client.UnsafeDisableDeepCopy); err != nil {
		return false
	}
	asked := r.Prober.ProbePorts(string(p.UID))
	others := r.OtherPods.ByAddress(p.Status.PodIP)
	if p.Spec.HostNetwork {
		others = r.OtherPods.ByHostPort(p.Spec.NodeName, asked)
	}
	if slices.ContainsFunc(others, func(other podcache.UncachedPod) bool { return !other.Ended }) {
		return false
	}
	return !slices.ContainsFunc(list.Items, func(other corev1.Pod) bool {
		if other.UID == p.UID || placement.TerminalPhase(&other) {
			return false
		}
		return !p.Spec.HostNetwork || slices.ContainsFunc(podcache.HostPorts(&other), func(port int32) bool {
			return slices.Contains(asked, port)
		})
	})
}

// ownAddresses returns the addresses that belong to the pod alone. A pod on the host's network has none: peers may
// probe the host at that address.
func ownAddresses(p *corev1.Pod) []string {
	if p.Spec.HostNetwork {
		return nil
	}
	hosts := []string{p.Status.HostIP}
	for _, h := range p.Status.HostIPs {
		hosts = append(hosts, h.IP)
	}
	return slices.DeleteFunc(podfacts.IPs(p), func(ip string) bool {
		address, err := netip.ParseAddr(ip)
		return slices.Contains(hosts, ip) || err != nil || !address.IsGlobalUnicast() || address.Is4In6()
	})
}

// gatherAddresses reads the state of the addresses of the pods in the journal.
func (l *look) gatherAddresses(ctx context.Context) {
	if l.Seen.Addresses = nil; l.Journal == nil || l.Resets == nil || l.observeOnly {
		return
	}
	for pod, a := range l.Journal.Addresses(&l.Seen, l.Now()) {
		progress, known := l.Resets.Progress(a.IP)
		if a.ResetStarted { // an earlier end belongs to another incident: the same pod may get the same address again
			a.StopReason = progress.EndReason
		}
		users, err := l.addressUsers(ctx, a.IP)
		a.Resetting, a.Unread = known && progress.EndReason == "", err != nil
		for _, user := range users {
			if string(user.uid) == pod {
				a.Gone = false
			} else {
				a.User = user.String()
			}
		}
		l.Seen.Addresses = append(l.Seen.Addresses, a)
	}
}

// PlanWithout notes that the objects of released pods are gone, and returns the plan for the state without them. It makes no request.
func (r *Reader) PlanWithout(ctx context.Context, s *State, uids ...string) plan.Plan {
	r.noteDeletedPods(uids)
	after := *s
	after.Seen = s.Seen.WithoutWriters(uids...)
	(&look{Reader: r, State: &after}).gatherAddresses(ctx)
	return plan.Make(s.Found, after.Seen, s.Budget)
}

// deletedPodKnownFor is how long a deleted pod is remembered. The cache lacks it long before.
const deletedPodKnownFor = 10 * time.Minute

// noteDeletedPods remembers pods that were deleted, and forgets old ones.
func (r *Reader) noteDeletedPods(uids []string) {
	now := r.Clock.Instant()
	r.deletedPods.Range(func(old, at any) bool {
		if now.Sub(at.(evidence.Instant)) > deletedPodKnownFor {
			r.deletedPods.Delete(old)
		}
		return true
	})
	for _, uid := range uids {
		r.deletedPods.Store(types.UID(uid), now)
	}
}

// addressUser is a pod object that has an address.
type addressUser struct {
	uid             types.UID // empty for a pod that the cache leaves out
	namespace, name string
}

func (u addressUser) String() string { return "pod " + u.namespace + "/" + u.name }

// addressUsers returns the pods that have an address, on any host and in any phase.
func (r *Reader) addressUsers(ctx context.Context, address string) (out []addressUser, err error) {
	var list corev1.PodList
	err = r.Cache.List(ctx, &list, client.MatchingFields{indexed.PodIP: address}, client.UnsafeDisableDeepCopy)
	for i := range list.Items {
		p := &list.Items[i]
		if _, ended := r.deletedPods.Load(p.UID); !ended {
			out = append(out, addressUser{p.UID, p.Namespace, p.Name})
		}
	}
	for _, p := range r.OtherPods.ByAddress(address) {
		out = append(out, addressUser{namespace: p.Namespace, name: p.Name})
	}
	return out, err
}

// PodsAt returns the pods that have an address as their own, and have not ended. There are none if the cache cannot be read.
func (r *Reader) PodsAt(ctx context.Context, address string) (pods []observation.PodAt) {
	var list corev1.PodList
	if r.Cache.List(ctx, &list, client.MatchingFields{indexed.PodIP: address}, client.UnsafeDisableDeepCopy) != nil {
		return nil
	}
	for i := range list.Items {
		if p := &list.Items[i]; !p.Spec.HostNetwork && !placement.TerminalPhase(p) {
			pods = append(pods, observation.PodAt{Name: p.Namespace + "/" + p.Name, Node: p.Spec.NodeName})
		}
	}
	for _, p := range r.OtherPods.ByAddress(address) {
		if !p.Ended {
			pods = append(pods, observation.PodAt{Name: p.Namespace + "/" + p.Name, Node: p.Node()})
		}
	}
	return pods
}

// AddressUser returns the name of a pod that has an address, or an empty string.
func (r *Reader) AddressUser(ctx context.Context, address string) (string, error) {
	users, err := r.addressUsers(ctx, address)
	if err != nil || len(users) == 0 {
		return "", err
	}
	return users[0].String(), nil
}
