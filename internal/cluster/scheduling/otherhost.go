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

	corev1 "k8s.io/api/core/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/nodefacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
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

// WhyNone says why the successor of a pod could run on no other host than the pod's own. It returns "" if one fits. The
// scheduler knows more rules, so a successor may still find no host. workload is nil if the pod has none.
func (o OtherHosts) WhyNone(ctx context.Context, pod *corev1.Pod, workload *workloads.Workload) (string, error) {
	if why := o.whyBound(ctx, pod, workload); why != "" {
		return why, nil
	}
	next, err := o.successorOf(ctx, pod, workload)
	if err != nil {
		return "", err
	}
	if o.Nodes, err = o.nodes(ctx); err != nil || o.suitsMany(next) {
		return "", err
	}
	host, unfit, err := o.firstFit(ctx, next, nil)
	if host != "" || err != nil {
		return "", err
	}
	return unfit.String(), nil
}

// whyBound says what ties a pod to its host, whatever the others offer.
func (o OtherHosts) whyBound(ctx context.Context, pod *corev1.Pod, workload *workloads.Workload) string {
	if named := workloads.NodeOfTemplate(ctx, o.Cache, pod); named != "" && named == pod.Spec.NodeName {
		return "its template names this one in spec.nodeName"
	}
	if storage.VolumeNeverAttachedAgain(ctx, o.Cache, pod) != "" {
		return "its volume is marked for deletion"
	}
	if storage.LooseClaim(ctx, o.Cache, pod) != "" {
		return "its files are in a hostPath volume on this one"
	}
	if device := OwnDevice(pod, workload); device != "" {
		return "it mounts the device " + device + " of this one"
	}
	return ""
}

// successor is the pod that replaces one of a lost host.
type successor struct {
	demand
	// from is the lost host, and named is the one that the pod's template names.
	from, named string
	needs       Needs
	preempts    bool
	// pod is nil for one without claims, of which only the fields above are kept.
	pod *corev1.Pod
	// drivers has the CSI driver of each of its volumes, once it has arrived on a host.
	drivers []string
}

func newSuccessor(pod *corev1.Pod, volumes []*corev1.NodeSelector) successor {
	return successor{demand: demandOf(pod), from: pod.Spec.NodeName, needs: NeedsOf(pod, volumes),
		preempts: ptr.Deref(pod.Spec.PreemptionPolicy, corev1.PreemptLowerPriority) == corev1.PreemptLowerPriority}
}

func (o OtherHosts) successorOf(ctx context.Context, pod *corev1.Pod, workload *workloads.Workload) (successor, error) {
	volumes, err := VolumeAffinities(ctx, o.Cache, pod)
	if err != nil {
		return successor{}, err
	}
	pod = WithoutGateRules(pod, workload)
	next := newSuccessor(pod, volumes)
	next.named = workloads.NodeOfTemplate(ctx, o.Cache, pod)
	next.pod = pod
	return next, nil
}

// firstFit returns the first host that takes a pod beside those that have arrived before it, or else why none does.
func (o OtherHosts) firstFit(ctx context.Context, next successor, arrived map[string][]successor) (host string, unfit unfitHosts, err error) {
	nodes, err := o.nodes(ctx)
	if err != nil {
		return "", unfit, err
	}
	asked := 0
	for i := range nodes {
		n := &nodes[i]
		if n.Name == next.from {
			continue
		}
		why := misfit{why: o.whyUnsuited(n, next)}
		if why.why == "" && asked < maxFullHosts {
			asked++
			if why, err = o.unfitBeside(ctx, n.Name, next, arrived[n.Name]); err != nil {
				return "", unfit, err
			}
		}
		if why.why == "" {
			return n.Name, unfit, nil
		}
		unfit.add(n.Name, why)
	}
	return "", unfit, nil
}

func (o OtherHosts) nodes(ctx context.Context) ([]corev1.Node, error) {
	if o.Nodes != nil {
		return o.Nodes, nil
	}
	var all corev1.NodeList
	err := o.Cache.List(ctx, &all, client.UnsafeDisableDeepCopy)
	return all.Items, err
}

// whyUnsuited says why a host would not take a pod, whatever room it has.
func (o OtherHosts) whyUnsuited(n *corev1.Node, next successor) string {
	if next.named != "" && n.Name != next.named {
		return "is not the node that its template names"
	}
	why := next.needs.WhyUnfit(n)
	if why == "" && o.HasIncident(n.Name) {
		return "has an open incident"
	}
	return why
}

// suitsMany reports whether more hosts suit a pod than are asked for their room. No answer of theirs would then change the result.
func (o OtherHosts) suitsMany(next successor) bool {
	suited := 0
	for i := 0; i < len(o.Nodes) && suited <= maxFullHosts; i++ {
		if n := &o.Nodes[i]; n.Name != next.from && o.whyUnsuited(n, next) == "" {
			suited++
		}
	}
	return suited > maxFullHosts
}

// misfit says why a host does not take a pod. The zero value means that it does.
type misfit struct {
	why string
	// full is true if it would take the pod without its other pods.
	full bool
}

// unfitHosts counts the hosts that do not suit a pod, and keeps the reasons of the first few by name.
type unfitHosts struct {
	first []unfitHost
	count int
	// someAreFull is true if one of them only lacks room.
	someAreFull bool
}

type unfitHost struct{ name, why string }

func (u *unfitHosts) add(name string, m misfit) {
	u.count++
	u.someAreFull = u.someAreFull || m.full
	at, _ := slices.BinarySearchFunc(u.first, name, func(h unfitHost, name string) int { return strings.Compare(h.name, name) })
	if at < maxNamedHosts {
		u.first = slices.Insert(u.first, at, unfitHost{name, m.why})[:min(u.count, maxNamedHosts)]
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
