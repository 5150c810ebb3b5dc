// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"maps"
	"slices"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// This file plays the kubelets, and the controllers of Kubernetes that notice a failed node.

const (
	renewEvery = 10 * time.Second
	// notReadyAfter is the default of the controller manager's --node-monitor-grace-period.
	notReadyAfter = 50 * time.Second
)

// runKubernetes does one second's work. Most of it is needed only after a write.
func (w *world) runKubernetes() {
	due := w.written.Swap(false)
	for _, m := range w.machines {
		if w.renewLease(m) {
			due = true
		}
		w.monitorNode(m)
	}
	if !due {
		return
	}
	w.removeFailedPods()
	w.StartPods()
	w.SchedulePods(w.isBest)
	w.AttachVolumes()
	w.confirmAttachments()
	for _, m := range w.machines {
		w.runKubelet(m)
	}
}

// changeStatus updates the status of an object, if it exists.
func (w *world) changeStatus(o client.Object, do func()) {
	for w.Get(o) {
		do()
		if err := w.API.Status().Update(w.T.Context(), o); !apierrors.IsConflict(err) {
			w.Must(client.IgnoreNotFound(err))
			return
		}
	}
}

// view returns the API server's own objects of a kind, which nobody may change.
func view[L client.ObjectList](w *world, into L) L {
	w.Must(w.API.List(w.T.Context(), into, client.UnsafeDisableDeepCopy))
	return into
}

func (w *world) podsOn(node string) []corev1.Pod {
	return slices.DeleteFunc(view(w, &corev1.PodList{}).Items, func(p corev1.Pod) bool { return p.Spec.NodeName != node })
}

func (w *world) node(name string) *corev1.Node {
	nodes := view(w, &corev1.NodeList{}).Items
	return &nodes[slices.IndexFunc(nodes, func(n corev1.Node) bool { return n.Name == name })]
}

// truth returns a copy of a machine as it is now.
func (w *world) truth(m *machine) machine {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := *m
	now.processes = maps.Clone(m.processes)
	return now
}

// renewLease lets a kubelet renew its Lease if that is due, and reports whether it has been away.
func (w *world) renewLease(m *machine) (isBack bool) {
	w.mu.Lock()
	age := time.Since(m.renewedAt)
	renews := m.reports() || m.crashes
	if !renews || age < renewEvery {
		w.mu.Unlock()
		return false
	}
	if m.renewedBoot != m.boots {
		m.silentSince = m.renewedAt
		m.rebootedAt = time.Now()
		w.changedAt = time.Now()
	}
	m.renewedAt = time.Now()
	m.renewedBoot = m.boots
	w.mu.Unlock()
	lease := &coordinationv1.Lease{ObjectMeta: Named(corev1.NamespaceNodeLease, m.name)}
	w.Change(lease, func() { lease.Spec.RenewTime = new(metav1.NowMicro()) })
	return age > renewEvery
}

func isUnreachable(t corev1.Taint) bool { return t.Key == corev1.TaintNodeUnreachable }

// monitorNode is the node lifecycle controller. It evicts no pod, because the admission policies refuse that for a held one.
func (w *world) monitorNode(m *machine) {
	isLate := time.Since(m.renewedAt) >= notReadyAfter
	if isLate == w.unreachable[m.name] {
		return
	}
	w.unreachable[m.name] = isLate
	n := &corev1.Node{ObjectMeta: Named("", m.name)}
	if !isLate {
		w.Change(n, func() { n.Spec.Taints = slices.DeleteFunc(n.Spec.Taints, isUnreachable) })
		return
	}
	w.changeStatus(n, func() { readyOf(n).Status = corev1.ConditionUnknown })
	w.Change(n, func() {
		n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: corev1.TaintNodeUnreachable, Effect: corev1.TaintEffectNoExecute, TimeAdded: new(metav1.Now())})
	})
	for _, listed := range w.podsOn(m.name) {
		p := listed.DeepCopy()
		w.changeStatus(p, func() { setCondition(p, corev1.PodReady, corev1.ConditionFalse) })
	}
}

func readyOf(n *corev1.Node) *corev1.NodeCondition {
	return &n.Status.Conditions[slices.IndexFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool { return c.Type == corev1.NodeReady })]
}

func setCondition(p *corev1.Pod, kind corev1.PodConditionType, status corev1.ConditionStatus) {
	p.Status.Conditions = slices.DeleteFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == kind })
	p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: kind, Status: status, LastTransitionTime: metav1.Now()})
}

func isReady(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

func hasEnded(p *corev1.Pod) bool {
	return p.DeletionTimestamp != nil || p.Status.Phase == corev1.PodFailed
}

// removeFailedPods deletes them as their workloads would, unless they are held.
func (w *world) removeFailedPods() {
	for _, p := range view(w, &corev1.PodList{}).Items {
		mayBeDeleted := p.DeletionTimestamp == nil && p.Labels[v1alpha1.LabelHold] == ""
		if p.Status.Phase == corev1.PodFailed && mayBeDeleted {
			w.Remove(p.DeepCopy())
		}
	}
}

// isBest is the scheduler's choice: a node that fits, and has the fewest pods.
func (w *world) isBest(p *corev1.Pod, n *corev1.Node) bool {
	isBetter := func(other corev1.Node) bool {
		return w.fits(p, &other) && len(w.podsOn(other.Name)) < len(w.podsOn(n.Name))
	}
	return w.fits(p, n) && !slices.ContainsFunc(view(w, &corev1.NodeList{}).Items, isBetter)
}

// fits is the scheduler's test. Like the real one, it does not know that a node has just failed.
func (w *world) fits(p *corev1.Pod, n *corev1.Node) bool {
	matches, err := nodeaffinity.GetRequiredNodeAffinity(p).Match(n)
	w.Must(err)
	return matches && w.ailmentOf(p) != findsNoNode && len(n.Spec.Taints) == 0 && w.hasRoom(n.Name)
}

func (w *world) ailmentOf(p *corev1.Pod) ailment {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ailments[p.Name]
}

func (w *world) hasRoom(node string) bool { return len(w.podsOn(node)) < w.machine(node).room }

// confirmAttachments is the CSI driver. As a share does, it attaches a volume to any number of nodes.
func (w *world) confirmAttachments() {
	for _, listed := range view(w, &storagev1.VolumeAttachmentList{}).Items {
		if !listed.Status.Attached {
			a := listed.DeepCopy()
			w.changeStatus(a, func() { a.Status.Attached = true })
		}
	}
}

// runKubelet stops and starts the applications of a node, and reports on them and on the node.
func (w *world) runKubelet(m *machine) {
	if now := w.truth(m); !now.reports() {
		return
	}
	pods := slices.DeleteFunc(w.podsOn(m.name), func(p corev1.Pod) bool { return hasEnded(&p) })
	w.mu.Lock()
	maps.DeleteFunc(m.processes, func(uid types.UID, _ process) bool {
		return !slices.ContainsFunc(pods, func(p corev1.Pod) bool { return p.UID == uid })
	})
	w.mu.Unlock()
	for i := range pods {
		w.runPod(m, &pods[i])
	}
	now := w.truth(m)
	boot := fmt.Sprint(m.name, "-boot-", now.boots)
	var inUse []corev1.UniqueVolumeName
	for _, p := range now.processes {
		inUse = append(inUse, corev1.UniqueVolumeName("kubernetes.io/csi/"+storageDriver+"^"+p.claim))
	}
	slices.Sort(inUse)
	n := w.node(m.name)
	isCurrent := n.Status.NodeInfo.BootID == boot && readyOf(n).Status == corev1.ConditionTrue
	if isCurrent && slices.Equal(n.Status.VolumesInUse, inUse) {
		return
	}
	n = n.DeepCopy()
	w.changeStatus(n, func() {
		n.Status.NodeInfo.BootID = boot
		n.Status.VolumesInUse = inUse
		*readyOf(n) = corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastHeartbeatTime: metav1.Now()}
	})
}

// runPod starts a pod. As a real kubelet does, it rejects one that does not tolerate a taint of the node.
func (w *world) runPod(m *machine, listed *corev1.Pod) {
	running, runs := w.truth(m).processes[listed.UID]
	staysUnready := w.ailmentOf(listed) == isNeverReady
	if runs && (isReady(listed) || staysUnready) {
		return
	}
	p := listed.DeepCopy()
	rejects := func(t corev1.Taint) bool { return t.Effect == corev1.TaintEffectNoExecute && !isUnreachable(t) }
	if !runs && slices.ContainsFunc(w.node(m.name).Spec.Taints, rejects) {
		w.changeStatus(p, func() {
			p.Status.Phase = corev1.PodFailed
			p.Status.ContainerStatuses = nil
			setCondition(p, corev1.PodReady, corev1.ConditionFalse)
			setCondition(p, corev1.ContainersReady, corev1.ConditionFalse)
		})
		return
	}
	if !runs {
		running = w.startProcess(m, p)
	}
	w.changeStatus(p, func() {
		p.Status.Phase = corev1.PodRunning
		p.Status.PodIP = running.address
		if !runs {
			p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: container, Ready: true,
				State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}}}}
		}
		setCondition(p, corev1.PodScheduled, corev1.ConditionTrue)
		if !staysUnready {
			setCondition(p, corev1.ContainersReady, corev1.ConditionTrue)
			setCondition(p, corev1.PodReady, corev1.ConditionTrue)
		}
	})
}

func (w *world) startProcess(m *machine, p *corev1.Pod) process {
	w.mu.Lock()
	defer w.mu.Unlock()
	started := process{pod: p.Name, claim: ClaimOf(p), address: fmt.Sprint("198.51.100.", len(w.machineAt))}
	w.Note("%s starts on %s", p.Name, m.name)
	w.machineAt[started.address] = m
	m.processes[p.UID] = started
	return started
}
