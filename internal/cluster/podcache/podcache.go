// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package podcache limits the manager's memory in large clusters. Most pods are not guarded and use no claim, so the
// manager's cache leaves them out. Of these pods, only the addresses and host ports are kept, at which they could
// answer the probes of a guarded pod.
package podcache

import (
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
)

// Cached reports whether the cache keeps a pod: it is guarded, has Holdfast's scheduling gate, or uses a claim.
func Cached(p *corev1.Pod) bool {
	return p.Labels[v1alpha1.LabelApp] != "" || p.Labels[v1alpha1.LabelHold] != "" || placement.Gated(p) ||
		slices.ContainsFunc(p.Spec.Volumes, func(v corev1.Volume) bool { return v.PersistentVolumeClaim != nil || v.Ephemeral != nil })
}

// UncachedPod is a pod that the cache leaves out.
type UncachedPod struct {
	Namespace, Name string
	// Ended reports whether it is in a terminal phase.
	Ended bool

	node string
	// addresses has the pod's own addresses. ports has the ports that it uses on its host.
	addresses []string
	ports     []int32
}

// Node returns the name of the pod's host.
func (p UncachedPod) Node() string { return p.node }

// UncachedPods has the pods that the cache leaves out. The zero value and nil have none.
type UncachedPods struct {
	mu    sync.RWMutex
	index *podIndex
}

// podIndex has the pods of one list and watch.
type podIndex struct {
	mu        sync.RWMutex
	pods      map[types.UID]*UncachedPod
	byAddress map[string][]*UncachedPod
	// byNode has the pods that use ports of their host, by Node.
	byNode map[string][]*UncachedPod
	// cached has the UIDs of the pods in the cache.
	cached map[types.UID]bool
}

func newPodIndex() *podIndex {
	return &podIndex{pods: map[types.UID]*UncachedPod{}, byAddress: map[string][]*UncachedPod{}, byNode: map[string][]*UncachedPod{}, cached: map[types.UID]bool{}}
}

// ByAddress returns the pods that have an address of their own with this value.
func (o *UncachedPods) ByAddress(address string) []UncachedPod {
	return o.find(func(all *podIndex) []*UncachedPod { return all.byAddress[address] })
}

// ByHostPort returns the pods that use any of these ports on a host.
func (o *UncachedPods) ByHostPort(node string, ports []int32) []UncachedPod {
	takes := func(p UncachedPod) bool {
		return slices.ContainsFunc(p.ports, func(port int32) bool { return slices.Contains(ports, port) })
	}
	return slices.DeleteFunc(o.find(func(all *podIndex) []*UncachedPod { return all.byNode[node] }), func(p UncachedPod) bool { return !takes(p) })
}

func (o *UncachedPods) find(in func(*podIndex) []*UncachedPod) []UncachedPod {
	if o == nil {
		return nil
	}
	o.mu.RLock()
	all := o.index
	o.mu.RUnlock()
	if all == nil {
		return nil
	}
	all.mu.RLock()
	defer all.mu.RUnlock()
	var out []UncachedPod
	for _, p := range in(all) {
		out = append(out, *p)
	}
	return out
}

func (o *UncachedPods) replace(all *podIndex) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.index = all
}

func (o *UncachedPods) current() *podIndex {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.index == nil {
		o.index = newPodIndex()
	}
	return o.index
}

// update records the latest state of a pod. It reports whether the cache keeps the pod, and whether the cache had it
// before.
func (o *podIndex) update(p *corev1.Pod) (keeps, had bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	keeps, had = Cached(p), o.cached[p.UID]
	o.forget(p.UID)
	if keeps {
		o.cached[p.UID] = true
		return keeps, had
	}
	other := newUncachedPod(p)
	o.pods[p.UID] = other
	for _, address := range other.addresses {
		o.byAddress[address] = append(o.byAddress[address], other)
	}
	if len(other.ports) > 0 {
		o.byNode[other.node] = append(o.byNode[other.node], other)
	}
	return keeps, had
}

// remove records the deletion of a pod, and reports whether the cache had it.
func (o *podIndex) remove(uid types.UID) (had bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	had = o.cached[uid]
	o.forget(uid)
	return had
}

// forget removes all records of a pod. o.mu must be held.
func (o *podIndex) forget(uid types.UID) {
	delete(o.cached, uid)
	p, known := o.pods[uid]
	if !known {
		return
	}
	delete(o.pods, uid)
	for _, address := range p.addresses {
		removePod(o.byAddress, address, p)
	}
	removePod(o.byNode, p.node, p)
}

func removePod(from map[string][]*UncachedPod, key string, p *UncachedPod) {
	if rest := slices.DeleteFunc(from[key], func(other *UncachedPod) bool { return other == p }); len(rest) > 0 {
		from[key] = rest
	} else {
		delete(from, key)
	}
}

// newUncachedPod returns the record of a pod. A pod on the host's network has no address of its own.
func newUncachedPod(p *corev1.Pod) *UncachedPod {
	out := &UncachedPod{Namespace: p.Namespace, Name: p.Name, Ended: placement.TerminalPhase(p), node: p.Spec.NodeName, ports: HostPorts(p)}
	if !p.Spec.HostNetwork {
		out.addresses = podfacts.IPs(p)
	}
	return out
}

// HostPorts returns the ports that a pod uses on its host: its hostPorts, and on the host's network all its container
// ports.
func HostPorts(p *corev1.Pod) []int32 {
	var out []int32
	for _, c := range slices.Concat(podfacts.Sidecars(p.Spec), p.Spec.Containers) {
		for _, port := range c.Ports {
			if port.HostPort != 0 {
				out = append(out, port.HostPort)
			}
			if p.Spec.HostNetwork && port.ContainerPort != port.HostPort {
				out = append(out, port.ContainerPort)
			}
		}
	}
	return out
}
