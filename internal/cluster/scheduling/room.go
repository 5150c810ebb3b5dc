// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scheduling

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/component-helpers/resource"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
)

// Rooms remembers what hosts have room for. The zero value is ready to use.
type Rooms struct{ byHost, volumeLimits sync.Map }

// room is the resources of a host, and the pods that use them.
type room struct {
	allocatable corev1.ResourceList
	residents   []resident
}

// demand is what a pod takes of a host.
type demand struct {
	priority int32
	requests corev1.ResourceList
}

func demandOf(p *corev1.Pod) demand {
	return demand{scheduling.PodPriority(p), resource.PodRequests(p, resource.PodResourcesOptions{})}
}

// resident is a pod that has not ended.
type resident struct {
	demand
	namespace, name string
	labels          map[string]string
}

// roomOf reads a host once, also for callers who ask at the same time. A failure is not remembered.
func (o OtherHosts) roomOf(ctx context.Context, host string) (room, error) {
	read := func() (room, error) { return o.readRoom(ctx, host) }
	if o.Rooms == nil {
		return read()
	}
	once, _ := o.Rooms.byHost.LoadOrStore(host, sync.OnceValues(read))
	found, err := once.(func() (room, error))()
	if err != nil {
		o.Rooms.byHost.Delete(host)
	}
	return found, err
}

func (o OtherHosts) readRoom(ctx context.Context, host string) (room, error) {
	var n corev1.Node
	var pods corev1.PodList
	nodeRead := make(chan error, 1)
	go func() { nodeRead <- o.Live.Get(ctx, client.ObjectKey{Name: host}, &n) }()
	if err := errors.Join(o.Live.List(ctx, &pods, client.MatchingFields{indexed.PodNode: host}, client.UnsafeDisableDeepCopy), <-nodeRead); err != nil {
		return room{}, err
	}
	found := room{allocatable: n.Status.Allocatable}
	for i := range pods.Items {
		if p := &pods.Items[i]; !placement.TerminalPhase(p) {
			found.residents = append(found.residents, resident{demandOf(p), p.Namespace, p.Name, p.Labels})
		}
	}
	return found, nil
}

// unfitBeside says why a pod does not fit beside those that a host has, and those that have arrived before it. Pods that it could
// preempt do not count.
func (o OtherHosts) unfitBeside(ctx context.Context, host string, next successor, arrived []successor) (misfit, error) {
	has, err := o.roomOf(ctx, host)
	if err != nil {
		return misfit{}, err
	}
	var staying []corev1.ResourceList
	for _, p := range has.residents {
		if next.preempts && p.priority < next.priority {
			continue
		}
		if next.pod != nil && keepsAway(next.pod, p) {
			return misfit{why: "has pod " + p.name + ", which the pod's podAntiAffinity rules out"}, nil
		}
		staying = append(staying, p.requests)
	}
	for _, p := range arrived {
		staying = append(staying, p.requests)
	}
	if lack := has.lackBeside(next, staying); lack.why != "" || !o.CountsVolumes || next.pod == nil {
		return lack, nil
	}
	why := o.fullOfVolumes(ctx, host, next.pod, arrived)
	return misfit{why: why, full: why != ""}, nil
}

// lackBeside names a resource that a pod would lack beside others. One that even the empty host lacks comes first.
func (r room) lackBeside(next successor, others []corev1.ResourceList) (lack misfit) {
	if most, isListed := r.allocatable[corev1.ResourcePods]; isListed && int64(len(others)) >= most.Value() {
		lack = misfit{why: "has as many pods as it may have", full: true}
	}
	for _, name := range slices.Sorted(maps.Keys(next.requests)) {
		wanted := next.requests[name]
		left := r.allocatable[name].DeepCopy()
		byScheduler := left.IsZero() && next.pod != nil && fromDeviceClass(next.pod, name) // it looks in the host's ResourceSlices
		if wanted.Sign() <= 0 || byScheduler {
			continue
		}
		if left.Cmp(wanted) < 0 {
			return misfit{why: "has too little " + string(name)}
		}
		for _, used := range others {
			left.Sub(used[name])
		}
		if left.Cmp(wanted) < 0 && lack.why == "" {
			lack = misfit{why: "has too little " + string(name), full: true}
		}
	}
	return lack
}

// fromDeviceClass reports whether dynamic resource allocation supplies an extended resource of the pod.
func fromDeviceClass(pod *corev1.Pod, name corev1.ResourceName) bool {
	claim := ptr.Deref(pod.Status.ExtendedResourceClaimStatus, corev1.PodExtendedResourceClaimStatus{})
	return strings.HasPrefix(string(name), resourcev1.ResourceDeviceClassPrefix) ||
		slices.ContainsFunc(claim.RequestMappings, func(m corev1.ContainerExtendedResourceRequest) bool { return m.ResourceName == string(name) })
}

// keepsAway reports whether a rule of the pod forbids the other pod on its host. Rules over zones are left to the
// scheduler.
func keepsAway(pod *corev1.Pod, other resident) bool {
	if pod.Spec.Affinity == nil || pod.Spec.Affinity.PodAntiAffinity == nil || pod.Namespace != other.namespace {
		return false
	}
	for _, term := range pod.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
		if term.TopologyKey == corev1.LabelHostname && selectors.Selects(term.LabelSelector, other.labels) && selectors.Check(term.LabelSelector) == nil {
			return true
		}
	}
	return false
}
