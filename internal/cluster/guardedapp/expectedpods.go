// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// An expected pod is one that must run again after a pod is lost. Its name is "namespace/app/pod". Pods of a
// StatefulSet keep their names, so each name is an expected pod. Pods of a Deployment do not: its expected pods are
// numbered from 1 to its replicas, and any of its pods that runs on another host counts as one. Pods found by a
// selector have one expected pod, because their wanted number is unknown.

// ExpectedPods returns the pods that must run again after a loss. There are none if no
// successor is wanted: the workload is deleted or being deleted, the app is being deleted, the StatefulSet was scaled
// down below the name, or the pod was not the workload's own. A pod that waits as a copy is not expected.
// Where the lost pods have no names, only as many are expected as used to serve, because the others may never have run.
func (a App) ExpectedPods(loss evidence.Loss) []string {
	if a.Workload == nil || a.Workload.Terminating || a.DeletionTimestamp != nil {
		return nil
	}
	var out []string
	lost := loss.Pods
	if a.Workload.Kind == workloads.KindStatefulSet {
		if loss.EndedPods {
			lost = a.usualOrdinals(loss)
		}
		copies := a.waitingCopies()
		for _, name := range lost {
			waits := slices.ContainsFunc(copies, func(p *corev1.Pod) bool { return p.Name == name })
			if a.Workload.HasOrdinal(name) && !waits {
				out = append(out, a.Key()+"/"+name)
			}
		}
		return out
	}
	if a.Workload.Kind == workloads.KindDeployment && !loss.EndedPods && !slices.ContainsFunc(lost, func(name string) bool { return strings.HasPrefix(name, a.Workload.Name+"-") }) {
		return nil
	}
	// A Deployment may ask for billions. Any number above that of its pods says just as well that some are missing.
	wanted := min(a.RunnableReplicas(), len(a.Pods)+max(len(lost), 1))
	for n := range min(wanted, cmp.Or(a.usual(loss), wanted)) {
		out = append(out, a.replicaName(n))
	}
	return out
}

// usual returns how many members served before a loss. It is zero if that is not known.
func (a App) usual(loss evidence.Loss) int {
	return cmp.Or(loss.ServedBefore, int(a.Status.UsuallyServing))
}

// usualOrdinals returns the names of a StatefulSet's pods that run or were lost, and further ones up to the usual number. One more
// than it has pods says that some are missing.
func (a App) usualOrdinals(loss evidence.Loss) (names []string) {
	var idle []string
	for n := range min(a.Workload.Replicas, len(a.Pods)+1) {
		name := a.Workload.Name + "-" + strconv.Itoa(a.Workload.FirstOrdinal+n)
		isRunning := slices.ContainsFunc(a.Pods, func(p corev1.Pod) bool { return p.Name == name && runs(&p) })
		if isRunning || slices.Contains(loss.Pods, name) {
			names = append(names, name)
		} else {
			idle = append(idle, name)
		}
	}
	if usual := a.usual(loss); usual > 0 {
		idle = idle[:min(len(idle), max(0, usual-len(names)))]
	}
	return append(names, idle...)
}

func (a App) replicaName(n int) string { return a.Key() + "/" + strconv.Itoa(n+1) }

// Serving says whether a pod that is Ready serves.
type Serving func(*corev1.Pod) evidence.Serving

// Service counts the app's members on hosts other than the lost one.
func (a App) Service(loss evidence.Loss, lostHost string, serving Serving) evidence.Service {
	s := evidence.Service{App: a.Key(), Usual: a.usual(loss)}
	present := 0
	for i := range a.Pods {
		p := &a.Pods[i]
		if placement.WaitsAsCopy(p) {
			continue
		}
		if since := stoppedAt(p); since.After(s.StoppedAt) {
			s.StoppedAt = since
		}
		if placement.TerminalPhase(p) || p.DeletionTimestamp != nil {
			continue
		}
		if present++; p.Spec.NodeName == lostHost || !podfacts.ConditionTrue(p, corev1.PodReady) {
			continue
		}
		switch serving(p) {
		case evidence.ServingYes:
			s.Serving++
		case evidence.ServingUnread:
			s.Unsure++
		case evidence.ServingNo:
		}
	}
	if w := a.Workload; w != nil && !w.Terminating && a.DeletionTimestamp == nil && a.RunnableReplicas() > 0 {
		s.Wanted = min(cmp.Or(s.Usual, a.RunnableReplicas()), max(a.RunnableReplicas(), present)) // it may have been scaled in since
	}
	return s
}

// stoppedAt returns since when a pod that does not run has not been Ready. It is zero for one that runs.
func stoppedAt(p *corev1.Pod) time.Time {
	if runs(p) {
		return time.Time{}
	}
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady && c.Status == corev1.ConditionFalse && p.Status.Phase != corev1.PodPending {
			return c.LastTransitionTime.Time
		}
	}
	return p.CreationTimestamp.Time
}

// runs reports whether the kubelet's last report has all containers of a pod running.
func runs(p *corev1.Pod) bool {
	stopped := func(c corev1.ContainerStatus) bool { return c.State.Running == nil }
	return p.Status.Phase == corev1.PodRunning && !slices.ContainsFunc(p.Status.ContainerStatuses, stopped)
}

// Successors returns the app's own pods on hosts other than the lost one, each with the expected pod that it replaces. Those that
// run count as serving if the app as a whole does, because a former primary may come back as a standby that is not Ready. They are
// numbered first.
func (a App) Successors(lostHost string, whole evidence.Service) []evidence.Successor {
	var out []evidence.Successor
	for i := range a.Pods {
		p := &a.Pods[i]
		if p.Spec.NodeName == "" || p.Spec.NodeName == lostHost || placement.TerminalPhase(p) {
			continue
		}
		successor := evidence.Successor{App: a.Key() + "/" + p.Name, Pod: p.Namespace + "/" + p.Name, Host: p.Spec.NodeName}
		if runs(p) && whole.Serving >= whole.Wanted {
			successor.Serving = evidence.ServingYes
		}
		out = append(out, successor)
	}
	if a.Workload == nil || a.Workload.Kind == workloads.KindStatefulSet {
		return out
	}
	last := func(s evidence.Successor) int {
		if s.Serving == evidence.ServingYes {
			return 0
		}
		return 1
	}
	slices.SortFunc(out, func(x, y evidence.Successor) int {
		return cmp.Or(cmp.Compare(last(x), last(y)), cmp.Compare(x.Pod, y.Pod))
	})
	for i := range out {
		out[i].App = a.replicaName(i)
	}
	return out
}

// AnyHost stands for the lost host once that is back, so that its pods count too.
const AnyHost = ""

// ServesAgain reports whether the app has recovered from a loss, on any host.
func (a App) ServesAgain(loss evidence.Loss, serving Serving) bool {
	seen := evidence.Snapshot{Journal: evidence.Journal{ExpectedPods: a.ExpectedPods(loss)}, Successors: a.Successors(AnyHost, a.Service(loss, AnyHost, serving))}
	return seen.Recovered()
}

// LowerPodNotReady names a pod that has to be ready before the StatefulSet creates the given one again. It is empty if
// there is none.
func (a App) LowerPodNotReady(pod string) string {
	if a.Workload == nil || !a.Workload.OrderedReady {
		return ""
	}
	for i := range a.Pods {
		if p := &a.Pods[i]; ordinal(p.Name) < ordinal(pod) && !podfacts.ConditionTrue(p, corev1.PodReady) {
			return p.Name
		}
	}
	return ""
}

// ordinal returns the number at the end of the name of a StatefulSet's pod.
func ordinal(pod string) int {
	n, err := strconv.Atoi(pod[strings.LastIndex(pod, "-")+1:])
	if err != nil {
		return -1
	}
	return n
}
