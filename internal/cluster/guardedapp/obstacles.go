// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/kubeevents"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// This file says why a pod of an app does not start, in Kubernetes' own words. lost has the names of the app's pods in an incident.

// SuccessorObstacle says why a successor of the lost pods is missing or has not started, also if that is a usual wait. It is empty
// if all have started.
func (a App) SuccessorObstacle(ctx context.Context, cache client.Reader, lost []string, failed kubeevents.FailedCreates) string {
	_, awaited := a.unattachedVolume(ctx, cache)
	return cmp.Or(a.GatedPod(), a.StartFailure(ctx, cache, lost, failed), a.awaitedOrdinal(lost), awaited, a.waitingContainer(isUsualWait), a.missingPod())
}

// NotServing names a pod that has a host, and is not Ready or does not serve. It is empty if there is none.
func (a App) NotServing(lostHost string, serving Serving) string {
	for i := range a.Pods {
		switch p := &a.Pods[i]; {
		case p.Spec.NodeName == "" || p.Spec.NodeName == lostHost || placement.TerminalPhase(p):
		case !podfacts.ConditionTrue(p, corev1.PodReady):
			return fmt.Sprintf("pod %s/%s is on node %s and is not Ready: see its events and logs", p.Namespace, p.Name, p.Spec.NodeName) + a.lockFileHint(p)
		case serving(p) != evidence.ServingYes:
			return fmt.Sprintf("pod %s/%s is on node %s and does not pass its probes yet: see its events and logs", p.Namespace, p.Name, p.Spec.NodeName)
		}
	}
	return ""
}

// lockFileHint is for a Deployment's pod that crashes. Some programs refuse a lock file with the host name of the pod before them.
func (a App) lockFileHint(p *corev1.Pod) string {
	crashes := slices.ContainsFunc(p.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return c.RestartCount > 0 })
	if !crashes || p.Spec.Hostname != "" || a.Workload == nil || a.Workload.Kind != workloads.KindDeployment {
		return ""
	}
	return ". If it refuses the lock file of the old pod, delete that file, and set spec.hostname in the pod template"
}

// StartFailure says what Kubernetes has tried in vain to start a pod of the app. It is empty if nothing is known to have failed.
func (a App) StartFailure(ctx context.Context, cache client.Reader, lost []string, failed kubeevents.FailedCreates) string {
	isFailure := func(reason string) bool { return !isUsualWait(reason) }
	unattached, _ := a.unattachedVolume(ctx, cache)
	return cmp.Or(a.unschedulablePod(), a.waitingContainer(isFailure), unattached, a.refusedPod(lost, failed))
}

// LacksPods reports whether the workload has fewer pods than it wants.
func (a App) LacksPods() bool {
	if a.Workload == nil || a.Workload.Terminating {
		return false
	}
	present := 0
	for i := range a.Pods {
		if !placement.TerminalPhase(&a.Pods[i]) {
			present++
		}
	}
	return present < max(a.Workload.ReplicasOfParts(), a.Workload.Replicas)
}

// GatedPod says for what a pod that the app needs waits at the gate. It is empty if none does.
func (a App) GatedPod() string {
	onlyCopies := len(a.waitingCopies()) == len(a.Pods)
	for i := range a.Pods {
		p := &a.Pods[i]
		awaited := onlyCopies || !placement.WaitsAsCopy(p)
		if c := unmetBeforeBinding(p, v1alpha1.ConditionLetIn); c != nil && awaited {
			return fmt.Sprintf("pod %s/%s waits at Holdfast's scheduling gate: %s", p.Namespace, p.Name, foreign.Quoted(c.Message))
		}
	}
	return ""
}

func (a App) unschedulablePod() string {
	for i := range a.Pods {
		p := &a.Pods[i]
		if c := unmetBeforeBinding(p, corev1.PodScheduled); c != nil && c.Reason == corev1.PodReasonUnschedulable {
			why, _, _ := strings.Cut(c.Message, " preemption: ") // which repeats the causes
			return fmt.Sprintf("the scheduler finds no node for pod %s/%s: %s", p.Namespace, p.Name, foreign.Quoted(why))
		}
	}
	return ""
}

// unmetBeforeBinding returns a condition if it is False and the pod has no node, or nil.
func unmetBeforeBinding(p *corev1.Pod, kind corev1.PodConditionType) *corev1.PodCondition {
	i := slices.IndexFunc(p.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == kind && c.Status == corev1.ConditionFalse })
	if i < 0 || p.Spec.NodeName != "" {
		return nil
	}
	return &p.Status.Conditions[i]
}

// isUsualWait reports whether every container that starts waits for this reason.
func isUsualWait(reason string) bool {
	return reason == "ContainerCreating" || reason == "PodInitializing"
}

func (a App) waitingContainer(counts func(reason string) bool) string {
	for i := range a.Pods {
		p := &a.Pods[i]
		if p.Status.Phase != corev1.PodPending || p.DeletionTimestamp != nil {
			continue
		}
		for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
			if waits := c.State.Waiting; waits != nil && counts(waits.Reason) {
				why := foreign.Quoted(strings.TrimSuffix(waits.Reason+": "+waits.Message, ": "))
				return fmt.Sprintf("container %s of pod %s/%s has not started on node %s: %s", foreign.Text(c.Name), p.Namespace, p.Name, p.Spec.NodeName, why)
			}
		}
	}
	return ""
}

// unattachedVolume quotes the CSI driver that fails to attach a volume for a new pod, or else names one that has not answered. The
// reader must have [indexers.All].
func (a App) unattachedVolume(ctx context.Context, cache client.Reader) (failure, awaited string) {
	for i := range a.Pods {
		p := &a.Pods[i]
		if p.Status.Phase != corev1.PodPending || p.DeletionTimestamp != nil || p.Spec.NodeName == "" {
			continue
		}
		for _, is := range attachmentsFor(ctx, cache, p) {
			switch {
			case is.Spec.NodeName != p.Spec.NodeName || is.Status.Attached:
			case is.Status.AttachError != nil:
				return fmt.Sprintf("the volume of pod %s/%s cannot be attached to node %s: %s", p.Namespace, p.Name, p.Spec.NodeName, foreign.Quoted(is.Status.AttachError.Message)), ""
			default:
				awaited = fmt.Sprintf("pod %s/%s waits for the attacher of driver %s, which has to run on a healthy node", p.Namespace, p.Name, is.Spec.Attacher)
			}
		}
	}
	return "", awaited
}

// StillAttachedTo says that a new pod's volume has not left a lost node, with the CSI driver's error. It is empty if all have. The
// reader must have [indexers.All].
func (a App) StillAttachedTo(ctx context.Context, cache client.Reader, node string) (words string) {
	for i := range a.Pods {
		for _, is := range attachmentsFor(ctx, cache, &a.Pods[i]) {
			switch {
			case is.Spec.NodeName != node || a.Pods[i].Spec.NodeName == node:
			case is.Status.DetachError != nil:
				return fmt.Sprintf("driver %s cannot detach its volume from %s: %s", is.Spec.Attacher, node, foreign.Quoted(is.Status.DetachError.Message))
			default:
				words = "its volume is still attached to " + node
			}
		}
	}
	return words
}

// attachmentsFor returns the attachments of a pod's volumes to any node. They are shared with the cache.
func attachmentsFor(ctx context.Context, cache client.Reader, p *corev1.Pod) (all []storagev1.VolumeAttachment) {
	for _, v := range storage.VolumesOf(ctx, cache, p) {
		var list storagev1.VolumeAttachmentList
		_ = cache.List(ctx, &list, client.MatchingFields{indexed.AttachmentVolume: v.Name}, client.UnsafeDisableDeepCopy) // the message is a courtesy
		all = append(all, list.Items...)
	}
	return all
}

func (a App) refusedPod(lost []string, failed kubeevents.FailedCreates) string {
	if !a.LacksPods() {
		return "" // an Event outlasts its cause
	}
	for _, f := range failed {
		// Only a name tells whose the pods of a selector were.
		namedAfterIt := func(pod string) bool { return pod[:strings.LastIndex(pod, "-")+1] == f.Name+"-" }
		ownedLostPod := a.Workload.IsBySelector() && slices.ContainsFunc(lost, namedAfterIt)
		if ownedLostPod || a.Workload.CreatesBy(f.Owner) {
			return fmt.Sprintf("%s %s/%s reports %s: %s", f.Kind, a.Namespace, f.Name, kubeevents.ReasonFailedCreate, f.Message)
		}
	}
	return ""
}

func (a App) awaitedOrdinal(lost []string) string {
	for _, name := range lost {
		if lower := a.LowerPodNotReady(name); lower != "" && !slices.ContainsFunc(a.Pods, func(p corev1.Pod) bool { return p.Name == name }) {
			return fmt.Sprintf("StatefulSet %s/%s creates pod %s only after pod %s is ready (podManagementPolicy OrderedReady)", a.Namespace, a.Workload.Name, name, lower)
		}
	}
	return ""
}

func (a App) missingPod() string {
	if !a.LacksPods() {
		return ""
	}
	return "the workload of app " + a.Key() + " has not created a new pod yet"
}
