// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// An expected pod is one that must run again after a pod is lost. Its name is "namespace/app/pod". Pods of a
// StatefulSet keep their names, so each name is an expected pod. Pods of a Deployment do not: its expected pods are
// numbered from 1 to its replicas, and any of its pods that runs on another host counts as one. Pods found by a
// selector have one expected pod, because their wanted number is unknown.

// ExpectedPods returns the pods that must run again after the pods with these names were lost. There are none if no
// successor is wanted: the workload is deleted or being deleted, the app is being deleted, the StatefulSet was scaled
// down below the name, or the pod was not the workload's own. A pod that waits as a copy is not expected.
func (a App) ExpectedPods(lost []string) []string {
	if a.Workload == nil || a.Workload.Terminating || a.DeletionTimestamp != nil {
		return nil
	}
	var out []string
	if a.Workload.Kind == KindStatefulSet {
		copies := a.waitingCopies()
		for _, name := range lost {
			waits := slices.ContainsFunc(copies, func(p *corev1.Pod) bool { return p.Name == name })
			if a.Workload.hasOrdinal(name) && !waits {
				out = append(out, a.Key()+"/"+name)
			}
		}
		return out
	}
	if a.Workload.Kind == KindDeployment && !slices.ContainsFunc(lost, func(name string) bool { return strings.HasPrefix(name, a.Workload.Name+"-") }) {
		return nil
	}
	// A Deployment may ask for billions. Any number above that of its pods says just as well that some are missing.
	for n := range min(a.RunnableReplicas(), len(a.Pods)+max(len(lost), 1)) {
		out = append(out, a.replicaName(n))
	}
	return out
}

func (a App) replicaName(n int) string { return a.Key() + "/" + strconv.Itoa(n+1) }

// hasOrdinal reports whether the StatefulSet's current ordinals include the pod.
func (w *Workload) hasOrdinal(pod string) bool {
	ordinal, ok := strings.CutPrefix(pod, w.Name+"-")
	n, err := strconv.Atoi(ordinal)
	return ok && err == nil && n >= w.FirstOrdinal && n < w.FirstOrdinal+w.Replicas
}

// Successors returns the app's own pods on hosts other than the lost one, each with the expected pod that it replaces.
// Pods that serve are numbered first.
func (a App) Successors(lostHost string, serving func(*corev1.Pod) evidence.Serving) []evidence.Successor {
	var out []evidence.Successor
	for i := range a.Pods {
		p := &a.Pods[i]
		if p.Spec.NodeName == "" || p.Spec.NodeName == lostHost || placement.TerminalPhase(p) {
			continue
		}
		out = append(out, evidence.Successor{App: a.Key() + "/" + p.Name, Pod: p.Namespace + "/" + p.Name, Host: p.Spec.NodeName, Serving: serving(p)})
	}
	if a.Workload == nil || a.Workload.Kind == KindStatefulSet {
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

// ServesAgain reports whether each of these lost pods that the app still expects has a successor that serves, on any host.
func (a App) ServesAgain(lost []string, serving func(*corev1.Pod) evidence.Serving) bool {
	const noLostHost = ""
	seen := evidence.Snapshot{Journal: evidence.Journal{ExpectedPods: a.ExpectedPods(lost)}, Successors: a.Successors(noLostHost, serving)}
	return seen.Recovered()
}

// LowerPodNotReady names a pod that has to be ready before the StatefulSet creates the given one again. It is empty if
// there is none.
func (a App) LowerPodNotReady(pod string) string {
	if a.Workload == nil || !a.Workload.OrderedReady {
		return ""
	}
	for i := range a.Pods {
		if p := &a.Pods[i]; ordinal(p.Name) < ordinal(pod) && !PodConditionTrue(p, corev1.PodReady) {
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

// Sidecars returns the init containers that keep running beside the other containers.
func Sidecars(pod corev1.PodSpec) []corev1.Container {
	var out []corev1.Container
	for _, c := range pod.InitContainers {
		if c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways {
			out = append(out, c)
		}
	}
	return out
}
