// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package placement decides whether a pod that uses a guarded volume may start, and on which host.
package placement

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// WaitingPod is a pod that waits at the scheduling gate, with every other pod that names one of its guarded volumes.
// See docs/workloads/shared-volumes.md.
type WaitingPod struct {
	Pod *corev1.Pod
	// OfWorkload is true for a pod of the guarded workload. It starts before pods of other workloads.
	OfWorkload bool
	OtherUsers []VolumeUser
	// Volumes are its guarded volumes for one host, on which it may be a copy.
	Volumes []Volume
	// Shares are the guarded shares that it writes to.
	Shares []Share
	// Members are those of its app.
	Members Members
	// RuledOut is the Node that the pod may not run on, because its predecessor is moved from there. It may be empty.
	RuledOut string
	// Misses is the selector of a required pod affinity that no pod on a host matches, so that the pod cannot be scheduled. It
	// is empty if none is known.
	Misses string
	// HasTurn is true if it displaces a pod that gets no host. It then lets nobody go first, least of all that pod's successor.
	HasTurn bool
	// Held are its volumes that the API server attaches to no other host.
	Held []HeldVolume
}

// HeldVolume may still be mounted on a host with an open incident, although its pods there have ended.
type HeldVolume struct{ Claim, Node, Incident string }

// VolumeUser is another pod that may write to a volume of the waiting pod.
type VolumeUser struct {
	Pod        *corev1.Pod
	OfWorkload bool
	// Claim is a shared claim, by its name in the waiting pod's namespace. Common has all of them.
	Claim  string
	Common []string
	// OnePod is true if only one pod may mount the claim, and ManyHosts if pods on several hosts may.
	OnePod, ManyHosts bool
	// Admitted is true once the pod's admission is decided and recorded.
	Admitted bool
	// IsCopy is true if the pod waits as a copy. That may last for ever, so no pod lets it go first.
	IsCopy bool
	// Misses is true if the pod cannot be scheduled before a pod that its affinity requires. That may be the waiting pod, or one
	// that needs it in turn.
	Misses bool
}

// Hosts are the Nodes by name.
type Hosts map[string]Host

// Host is one Node.
type Host struct {
	// Label is the value of the label kubernetes.io/hostname.
	Label string
	// Problem says why no pod is admitted to the host. It is empty if the host is healthy.
	Problem string
	// Cordoned is true if the only problem is that the host accepts no new pods, for example while it is drained.
	Cordoned bool
	// SelectedBy reports whether it matches a pod's nodeSelector and required node affinity. If it is nil, it matches all.
	SelectedBy func(*corev1.Pod) bool
}

// Decision says whether a waiting pod may start, and on which host.
type Decision struct {
	Admitted bool
	// Host is the value of kubernetes.io/hostname that the pod is bound to. It is empty if any host will do.
	Host string
	// WaitReason names the pod or host that the pod waits for. It is empty if the pod is admitted.
	WaitReason string
	// Copy is set if the pod waits because it is a copy.
	Copy *Copy
}

// Decide says whether the waiting pod may start (invariant I10). Another pod that names one of its volumes is in the
// way unless it has finished or waits at the gate itself. If all others run on one healthy host, the waiting pod may
// start on that host, unless it is ruled out. The pods of two revisions of a guarded Deployment never share a claim for
// one host: the application expects to have it alone. For the same reason, a copy never joins its original.
// A share that is written on several healthy hosts already does not decide the host, and neither does one between [Members].
func (n WaitingPod) Decide(hosts Hosts) Decision {
	decision := n.decide(hosts)
	if !decision.Admitted && decision.Copy == nil {
		decision.WaitReason += n.ShareRemedy(hosts)
	}
	return decision
}

func (n WaitingPod) decide(hosts Hosts) Decision {
	others := slices.Clone(n.OtherUsers)
	slices.SortFunc(others, func(a, b VolumeUser) int { return strings.Compare(a.name(), b.name()) })
	if found := n.findCopy(others); found != nil {
		return Decision{WaitReason: found.waitReason(), Copy: found}
	}
	joins := ""
	spread := n.spreadShares(hosts)
	for _, o := range others {
		host, waits := n.hostToJoin(o, hosts, spread)
		switch {
		case waits != "":
			return Decision{WaitReason: fmt.Sprintf("for pod %s on claim %s: %s", o.name(), o.Claim, waits)}
		case host != "" && host == n.RuledOut:
			return Decision{WaitReason: fmt.Sprintf("for pod %s on claim %s: it is on node %s, which the app is moved away from", o.name(), o.Claim, host)}
		case host != "" && joins != "" && host != joins:
			return Decision{WaitReason: fmt.Sprintf("for pod %s on claim %s: it is on node %s, and another pod that uses the same volumes is on node %s", o.name(), o.Claim, host, joins)}
		case host != "":
			joins = host
		}
	}
	if len(n.Held) > 0 { // Kubernetes would ask for the refused attachment ten times a second
		held := n.Held[0]
		return Decision{WaitReason: fmt.Sprintf("for the volume of claim %s: it may still be mounted on node %s, which has the open incident %s. "+
			"The pod starts once that node has unmounted it, has rebooted, or is proven off", held.Claim, held.Node, held.Incident)}
	}
	if n.Misses != "" { // without the gate, it would be in the way of the pod that it needs
		return Decision{WaitReason: "for a pod with the labels " + n.Misses + ", which its podAffinity requires"}
	}
	return n.bindTo(joins, hosts)
}

// hostToJoin returns the host on which the waiting pod may share the volume with another user, or the reason to wait.
// Both are empty if the other user is not in the way.
func (n WaitingPod) hostToJoin(o VolumeUser, hosts Hosts, spread []Share) (host, waits string) {
	switch {
	case HasLeft(o.Pod):
		return "", ""
	case Gated(o.Pod) && !o.Admitted && !n.letsGoFirst(o):
		return "", ""
	case Gated(o.Pod):
		return "", "it goes first"
	case o.Pod.Labels[v1alpha1.LabelHold] != "":
		return "", "it is held by incident " + o.Pod.Labels[v1alpha1.LabelHold] + ", and may still write. This pod starts when that hold ends, and the app's condition Ready says how"
	case o.Pod.DeletionTimestamp != nil:
		return "", "it is terminating and its object is still there"
	case o.OnePod:
		return "", "the claim is for one pod at a time (ReadWriteOncePod)"
	case (n.OfWorkload || o.OfWorkload) && !o.ManyHosts && OtherRevision(o.Pod, n.Pod):
		return "", "it belongs to another revision of the same Deployment, and a rollout must not run both. If it is the older one, delete it. " +
			"With the strategy Recreate, rollouts do that themselves"
	}
	host = hosts.NodeOf(o.Pod)
	switch mayRunApart := o.hasOnly(spread) || n.IsFellow(o); {
	case mayRunApart && o.Pod.Spec.NodeName == "":
		return "", ""
	case host == "":
		return "", "it is on no node yet and may start on any"
	case (mayRunApart || migrates(o.Pod, n.Pod)) && hosts.isHealthy(host):
		return "", ""
	}
	if trouble := hosts[host].Problem; trouble != "" {
		return "", fmt.Sprintf("its node %s %s", host, trouble)
	}
	if hosts[host].Label == "" {
		return "", fmt.Sprintf("its node %s is unknown or has no label %s", host, corev1.LabelHostname)
	}
	if n.GivesUpOn(o) && !n.hasReasonToJoin(host, hosts) {
		return "", fmt.Sprintf("it is bound to node %s, and cannot be scheduled there", host)
	}
	return host, ""
}

// letsGoFirst reports whether the waiting pod leaves the choice of the host to another pod at the gate.
func (n WaitingPod) letsGoFirst(o VolumeUser) bool {
	if n.HasTurn || o.IsCopy || o.Misses {
		return false
	}
	return o.OfWorkload && !n.OfWorkload
}

// OtherRevision reports whether two pods belong to different ReplicaSets of one Deployment, whose names differ only in the
// hash after the last dash.
func OtherRevision(a, b *corev1.Pod) bool {
	x, y := metav1.GetControllerOfNoCopy(a), metav1.GetControllerOfNoCopy(b)
	deployment := func(set string) string { return set[:strings.LastIndex(set, "-")+1] }
	return x != nil && y != nil && x.Kind == "ReplicaSet" && y.Kind == "ReplicaSet" && x.UID != y.UID &&
		a.Namespace == b.Namespace && deployment(x.Name) == deployment(y.Name)
}

// migrationLabel is on the pod that KubeVirt creates as the target of a live migration.
const migrationLabel = "kubevirt.io/migrationJobUID"

// migrates reports whether KubeVirt moves a running virtual machine from one pod to the other. Both pods have the disk
// open for a while. The hypervisors make sure that the machine runs in one of them at a time.
func migrates(from, to *corev1.Pod) bool {
	was, is := metav1.GetControllerOf(from), metav1.GetControllerOf(to)
	return to.Labels[migrationLabel] != "" && was != nil && is != nil && was.UID == is.UID && is.Kind == "VirtualMachineInstance" &&
		strings.HasPrefix(is.APIVersion, "kubevirt.io/")
}

func (n WaitingPod) bindTo(host string, hosts Hosts) Decision {
	if host == "" {
		return Decision{Admitted: true}
	}
	label := hosts[host].Label
	if wants, ok := n.Pod.Spec.NodeSelector[corev1.LabelHostname]; ok && wants != label {
		return Decision{WaitReason: fmt.Sprintf("for node %s: its volumes are in use there, but its nodeSelector names node %s", host, wants)}
	}
	if named := NamedNode(n.Pod); named != "" && named != host {
		return Decision{WaitReason: fmt.Sprintf("for node %s: its volumes are in use there, but it has to run on node %s", host, named)}
	}
	if selectedBy := hosts[host].SelectedBy; selectedBy != nil && !selectedBy(n.Pod) {
		return Decision{WaitReason: fmt.Sprintf("for node %s: its volumes are in use there, but its nodeSelector or nodeAffinity excludes that node", host)}
	}
	return Decision{Admitted: true, Host: label}
}

func (o VolumeUser) name() string { return o.Pod.Namespace + "/" + o.Pod.Name }

// NodeOf returns the host that a pod runs on or, before it is scheduled, is bound to. It is empty if there is none.
func (h Hosts) NodeOf(p *corev1.Pod) string {
	if named := NamedNode(p); named != "" {
		return named
	}
	label := p.Spec.NodeSelector[corev1.LabelHostname]
	found := ""
	for name, host := range h {
		if label == "" || host.Label != label {
			continue
		}
		if found != "" {
			return "" // two Nodes have this label: it could be either
		}
		found = name
	}
	return found
}

// TerminalPhase reports whether a pod's phase is Succeeded or Failed. Only [Finished] tells whether the pod has really
// stopped.
func TerminalPhase(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed
}

// ReasonReleased is the reason of the conditions of a pod that Holdfast has released and given the phase Failed.
const ReasonReleased = "HoldfastReleased"

// Finished reports whether a pod has stopped, as its own kubelet reported. Only the kubelet and Holdfast can write the phase
// of a guarded pod. The pod garbage collector can write that of other pods, so their container statuses must agree.
func Finished(p *corev1.Pod) bool {
	byHoldfast := slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.ContainersReady && c.Reason == ReasonReleased // a kubelet replaces this condition with its next report
	})
	if !TerminalPhase(p) || byHoldfast {
		return false
	}
	statuses := slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses, p.Status.EphemeralContainerStatuses)
	if slices.ContainsFunc(statuses, func(s corev1.ContainerStatus) bool { return s.State.Running != nil }) {
		return false
	}
	return p.Labels[v1alpha1.LabelApp] != "" || p.Spec.NodeName == "" || len(statuses) > 0
}

// HasLeft reports whether a pod is in nobody's way any more. The volume of a finished pod may be mounted while the pod is held.
func HasLeft(p *corev1.Pod) bool { return neverStarts(p) || (Finished(p) && !isHeld(p)) }

func isHeld(p *corev1.Pod) bool { return p.Labels[v1alpha1.LabelHold] != "" }

// Gated reports whether a pod waits at Holdfast's scheduling gate.
func Gated(p *corev1.Pod) bool {
	return slices.Contains(p.Spec.SchedulingGates, corev1.PodSchedulingGate{Name: v1alpha1.GateNewcomer})
}

// RemoveGate removes Holdfast's scheduling gate from a pod, and leaves others.
func RemoveGate(p *corev1.Pod) {
	p.Spec.SchedulingGates = slices.DeleteFunc(p.Spec.SchedulingGates, func(g corev1.PodSchedulingGate) bool { return g.Name == v1alpha1.GateNewcomer })
}

// Admission is one entry of the annotation guard.holdfast.dev/admitted: the one waiting pod that is admitted to a
// claim. It counts while the pod waits. It is written under the Namespace's lock, so that two leaders cannot admit
// different pods.
type Admission struct {
	Claim string
	Pod   types.UID
}

// FormatAdmissions writes the annotation.
func FormatAdmissions(list []Admission) string {
	out := make([]string, 0, len(list))
	for _, a := range list {
		out = append(out, a.Claim+"="+string(a.Pod))
	}
	return strings.Join(out, ",")
}

// ParseAdmissions reads the annotation; entries without "=" are left out.
func ParseAdmissions(annotation string) []Admission {
	var out []Admission
	for e := range strings.SplitSeq(annotation, ",") {
		if claim, pod, ok := strings.Cut(strings.TrimSpace(e), "="); ok {
			out = append(out, Admission{Claim: claim, Pod: types.UID(pod)})
		}
	}
	return out
}
