// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package scheduling tells on which hosts a pod can run, by the rules that the scheduler follows.
package scheduling

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/component-helpers/resource"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

const (
	// maxNamedHosts limits the hosts in a message.
	maxNamedHosts = 3
	// maxFullHosts is how many hosts are asked for their free resources. If more suit the pod, one is assumed to have room.
	maxFullHosts = 10
)

// OtherHosts tells whether a pod could run on another host.
type OtherHosts struct {
	// Cache has the Nodes and volumes. Live is asked for resources and for the pods of a host, which the cache lacks.
	Cache, Live client.Reader
	// HasIncident reports whether a host has an open incident.
	HasIncident func(host string) bool
	// Nodes and Rooms spare a caller who asks about many pods the requests for each. Both may be nil.
	Nodes []corev1.Node
	Rooms *Rooms
	// CountsVolumes is for the forecast. No fence waits for those requests.
	CountsVolumes bool
}

// Rooms remembers what hosts have room for. The zero value is ready to use.
type Rooms struct{ byHost, volumeLimits sync.Map }

// room is the resources of a host, and its pods.
type room struct {
	allocatable corev1.ResourceList
	pods        []corev1.Pod
}

func (o OtherHosts) roomOf(ctx context.Context, host string) (room, error) {
	rooms := cmp.Or(o.Rooms, &Rooms{})
	if known, ok := rooms.byHost.Load(host); ok {
		return known.(room), nil
	}
	var n corev1.Node
	var pods corev1.PodList
	nodeRead := make(chan error, 1)
	go func() { nodeRead <- o.Live.Get(ctx, client.ObjectKey{Name: host}, &n) }()
	if err := errors.Join(o.Live.List(ctx, &pods, client.MatchingFields{indexed.PodNode: host}), <-nodeRead); err != nil {
		return room{}, err
	}
	for i := range pods.Items {
		pods.Items[i].ManagedFields = nil
		trim.IfLarge(&pods.Items[i])
	}
	found := room{n.Status.Allocatable, pods.Items}
	rooms.byHost.Store(host, found)
	return found, nil
}

// WhyNone says why the successor of a pod could run on no other host than the pod's own. It returns "" if one fits. The
// scheduler knows more rules, so a successor may still find no host. workload is nil if the pod has none.
func (o OtherHosts) WhyNone(ctx context.Context, pod *corev1.Pod, workload *workloads.Workload) (string, error) {
	named := workloads.NodeOfTemplate(ctx, o.Cache, pod)
	if named != "" && named == pod.Spec.NodeName {
		return "its template names this one in spec.nodeName", nil
	}
	if storage.VolumeNeverAttachedAgain(ctx, o.Cache, pod) != "" {
		return "its volume is marked for deletion", nil
	}
	if storage.LooseClaim(ctx, o.Cache, pod) != "" {
		return "its files are in a hostPath volume on this one", nil
	}
	if device := OwnDevice(pod, workload); device != "" {
		return "it mounts the device " + device + " of this one", nil
	}
	nodes := corev1.NodeList{Items: o.Nodes}
	if o.Nodes == nil {
		if err := o.Cache.List(ctx, &nodes, client.UnsafeDisableDeepCopy); err != nil {
			return "", err
		}
	}
	volumes, err := VolumeAffinities(ctx, o.Cache, pod)
	if err != nil {
		return "", err
	}
	pod = WithoutGateRules(pod, workload)
	needs, full := NeedsOf(pod, volumes), 0
	var unfit unfitHosts
	for i := range nodes.Items {
		n := &nodes.Items[i]
		if n.Name == pod.Spec.NodeName {
			continue
		}
		why := needs.WhyUnfit(n)
		if named != "" && n.Name != named {
			why = "is not the node that its template names"
		}
		if why == "" && o.HasIncident(n.Name) {
			why = "has an open incident"
		}
		if why == "" && full < maxFullHosts {
			full++
			if why, err = o.unfitBeside(ctx, n.Name, pod); err != nil {
				return "", err
			}
			if why == "" && o.CountsVolumes {
				why = o.fullOfVolumes(ctx, n.Name, pod)
			}
		}
		if why == "" {
			return "", nil
		}
		unfit.add(n.Name, why)
	}
	return unfit.String(), nil
}

// unfitHosts counts the hosts that do not suit a pod, and keeps the reasons of the first few by name.
type unfitHosts struct {
	first []unfitHost
	count int
}

type unfitHost struct{ name, why string }

func (u *unfitHosts) add(name, why string) {
	u.count++
	at, _ := slices.BinarySearchFunc(u.first, name, func(h unfitHost, name string) int { return strings.Compare(h.name, name) })
	if at < maxNamedHosts {
		u.first = slices.Insert(u.first, at, unfitHost{name, why})[:min(u.count, maxNamedHosts)]
	}
}

func (u *unfitHosts) String() string {
	var reasons []string
	for _, h := range u.first {
		reasons = append(reasons, h.name+" "+h.why)
	}
	if more := u.count - len(u.first); more > 0 {
		reasons = append(reasons, fmt.Sprintf("%d more do not fit either", more))
	}
	return cmp.Or(strings.Join(reasons, ", "), "there is none")
}

// WithoutGateRules returns the pod without the rules that the scheduling gate may have added. Its successor will not
// have them.
func WithoutGateRules(pod *corev1.Pod, workload *workloads.Workload) *corev1.Pod {
	if !podfacts.ConditionTrue(pod, v1alpha1.ConditionLetIn) {
		return pod
	}
	var template corev1.PodSpec
	if workload != nil && workload.Kind != workloads.KindPods && workload.Owns(pod) {
		template = workload.Template.Spec
	}
	pod = pod.DeepCopy()
	if template.NodeSelector[corev1.LabelHostname] == "" {
		delete(pod.Spec.NodeSelector, corev1.LabelHostname)
	}
	if pod.Spec.Affinity != nil {
		pod.Spec.Affinity.NodeAffinity = ptr.Deref(template.Affinity, corev1.Affinity{}).NodeAffinity
	}
	return pod
}

// ErrNoVolume means that a pod's claim is gone or has no volume. Asking again does not help.
var ErrNoVolume = errors.New("the pod's volume does not exist")

// VolumeAffinities returns the rules on which hosts can use the pod's volumes.
func VolumeAffinities(ctx context.Context, c client.Reader, pod *corev1.Pod) ([]*corev1.NodeSelector, error) {
	var out []*corev1.NodeSelector
	for _, claim := range podfacts.ClaimsOf(pod) {
		pv, err := storage.VolumeOf(ctx, c, pod.Namespace, claim)
		if storage.HasNoVolume(err) {
			return nil, fmt.Errorf("%w: %w", ErrNoVolume, err)
		}
		if err != nil {
			return nil, err
		}
		if pv.Spec.NodeAffinity != nil && pv.Spec.NodeAffinity.Required != nil {
			out = append(out, pv.Spec.NodeAffinity.Required)
		}
	}
	return out, nil
}

// Needs is what a pod and its volumes ask of a host. Their rules are parsed once, because a cluster has thousands of hosts.
type Needs struct {
	volumes     []*nodeaffinity.LazyErrorNodeSelector
	tolerations []corev1.Toleration
	affinity    nodeaffinity.RequiredNodeAffinity
}

// NeedsOf returns the needs of a pod whose volumes have these rules.
func NeedsOf(pod *corev1.Pod, volumes []*corev1.NodeSelector) Needs {
	needs := Needs{tolerations: pod.Spec.Tolerations, affinity: nodeaffinity.GetRequiredNodeAffinity(pod)}
	for _, v := range volumes {
		needs.volumes = append(needs.volumes, nodeaffinity.NewLazyErrorNodeSelector(v))
	}
	return needs
}

// WhyUnfit says why a host itself does not suit the pod.
func (needs Needs) WhyUnfit(n *corev1.Node) string {
	for _, v := range needs.volumes { // first, because it is the reason that lasts
		if fits, err := v.Match(n); err != nil || !fits {
			return "cannot use its volume"
		}
	}
	if !nodefacts.Ready(n) {
		return "is not Ready"
	}
	if n.Spec.Unschedulable {
		return "is cordoned"
	}
	for i := range n.Spec.Taints {
		taint := &n.Spec.Taints[i]
		if taint.Effect != corev1.TaintEffectPreferNoSchedule && !scheduling.TolerationsTolerateTaint(klog.Background(), needs.tolerations, taint, false) {
			return "has the taint " + taint.Key
		}
	}
	if fits, err := needs.affinity.Match(n); err != nil || !fits {
		return "does not match the pod's nodeSelector or nodeAffinity"
	}
	return ""
}

// unfitBeside says why the pod does not fit beside the pods that a host has. Those that it could preempt do not count.
func (o OtherHosts) unfitBeside(ctx context.Context, host string, pod *corev1.Pod) (string, error) {
	has, err := o.roomOf(ctx, host)
	if err != nil {
		return "", err
	}
	preempts := ptr.Deref(pod.Spec.PreemptionPolicy, corev1.PreemptLowerPriority) == corev1.PreemptLowerPriority
	free, staying := has.allocatable.DeepCopy(), int64(0)
	for i := range has.pods {
		p := &has.pods[i]
		if placement.TerminalPhase(p) || preempts && scheduling.PodPriority(p) < scheduling.PodPriority(pod) {
			continue
		}
		if keepsAway(pod, p) {
			return "has pod " + p.Name + ", which the pod's podAntiAffinity rules out", nil
		}
		staying++
		for name, used := range resource.PodRequests(p, resource.PodResourcesOptions{}) {
			left := free[name]
			left.Sub(used)
			free[name] = left
		}
	}
	if most, isListed := has.allocatable[corev1.ResourcePods]; isListed && staying >= most.Value() {
		return "has as many pods as it may have", nil
	}
	for name, wanted := range resource.PodRequests(pod, resource.PodResourcesOptions{}) {
		if listed := has.allocatable[name]; listed.IsZero() && fromDeviceClass(pod, name) {
			continue // the scheduler looks for the device in the host's ResourceSlices
		}
		if left := free[name]; wanted.Sign() > 0 && left.Cmp(wanted) < 0 {
			return "has too little " + string(name), nil
		}
	}
	return "", nil
}

// fromDeviceClass reports whether dynamic resource allocation supplies an extended resource of the pod.
func fromDeviceClass(pod *corev1.Pod, name corev1.ResourceName) bool {
	claim := ptr.Deref(pod.Status.ExtendedResourceClaimStatus, corev1.PodExtendedResourceClaimStatus{})
	return strings.HasPrefix(string(name), resourcev1.ResourceDeviceClassPrefix) ||
		slices.ContainsFunc(claim.RequestMappings, func(m corev1.ContainerExtendedResourceRequest) bool { return m.ResourceName == string(name) })
}

// keepsAway reports whether a rule of the pod forbids the other pod on its host. Rules over zones are left to the
// scheduler.
func keepsAway(pod, other *corev1.Pod) bool {
	if pod.Spec.Affinity == nil || pod.Spec.Affinity.PodAntiAffinity == nil || pod.Namespace != other.Namespace {
		return false
	}
	for _, term := range pod.Spec.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
		if term.TopologyKey == corev1.LabelHostname && selectors.Selects(term.LabelSelector, other.Labels) && selectors.Check(term.LabelSelector) == nil {
			return true
		}
	}
	return false
}
