// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// New pods on a guarded volume pass the scheduling gate. The world shows its pods to the package placement that ships, and does
// what that decides.

// otherHost is where the pods run that are not on the host.
const otherHost = "another"

// origin says where a pod comes from.
type origin uint8

const (
	// replica is a pod of the guarded workload, and debugCopy one that kubectl debug has made from it.
	replica origin = iota
	debugCopy
	// backup is the pod of a Job, with the application's image and another command.
	backup
)

// newObject returns a pod at the gate, on the first volume of an app's pod.
func (w *World) newObject(name string, from origin, of *Pod) *corev1.Pod {
	claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: of.Volumes[0].Claim}}
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: of.Namespace, Name: name, Labels: map[string]string{v1alpha1.LabelApp: of.App}}}
	p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
	p.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: claim}}
	p.Spec.Containers = []corev1.Container{{Name: "db", Image: "db", Args: []string{"serve", strconv.Itoa(w.rollouts)},
		VolumeMounts: []corev1.VolumeMount{{Name: "data"}}}}
	switch from {
	case replica:
		p.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Name: of.App, Controller: new(true)}}
	case debugCopy:
		p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "debugger", Image: "shell"})
	case backup:
		p.OwnerReferences = []metav1.OwnerReference{{Kind: "Job", Name: name, Controller: new(true)}}
		p.Spec.Containers[0].Args = []string{"dump"}
	}
	return p
}

func isReplica(p *corev1.Pod) bool { return placement.OwnerOf(p).Kind == "ReplicaSet" }

func bind(p *corev1.Pod, host string) *corev1.Pod {
	placement.RemoveGate(p)
	p.Spec.NodeName = host
	return p
}

// objectOf returns what the API shows of a pod on the host.
func (w *World) objectOf(p *Pod) *corev1.Pod {
	from := replica
	if p.Controller == Job {
		from = backup
	}
	o := bind(w.newObject(p.Name, from, p), w.Host.Name)
	o.Labels[v1alpha1.LabelHold] = p.HeldBy
	o.Status.Phase = corev1.PodPhase(p.Phase())
	if !p.Finished {
		o.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
	}
	if p.Terminating {
		o.DeletionTimestamp = &metav1.Time{Time: Epoch.Add(p.DeletedAt)}
	}
	return o
}

// volumeUsers returns the pods on the volume of an app's pod.
func (w *World) volumeUsers(of *Pod) (users []placement.VolumeUser) {
	add := func(p *corev1.Pod, isCopy bool) {
		users = append(users, placement.VolumeUser{Pod: p, OfWorkload: isReplica(p), IsCopy: isCopy, Claim: of.Volumes[0].Claim})
	}
	for _, p := range w.Pods {
		if p.App == of.App {
			add(w.objectOf(p), false)
		}
	}
	if w.runsElsewhere(of) {
		add(bind(w.newObject("successor", replica, of), otherHost), false)
	}
	for _, c := range w.copies {
		if c.of.App == of.App {
			add(c.object, c.judged)
		}
	}
	return users
}

// askGate returns the decision on a new pod on the volume of an app's pod.
func (w *World) askGate(p *corev1.Pod, of *Pod) placement.Decision {
	claim := of.Volumes[0].Claim
	workload := placement.Workload{App: of.App, Owns: isReplica, Next: []*corev1.Pod{w.newObject("", replica, of)}}
	waiting := placement.WaitingPod{Pod: p, OfWorkload: isReplica(p),
		OtherUsers: slices.DeleteFunc(w.volumeUsers(of), func(o placement.VolumeUser) bool { return o.Pod == p }),
		Volumes:    []placement.Volume{{Claim: claim, Claims: []string{of.Namespace + "/" + claim}, Workloads: []placement.Workload{workload}}}}
	here := placement.Host{Label: w.Host.Name}
	if w.Journal.Open() || w.Host.Cordoned {
		here.Problem = "takes no pods"
	}
	return waiting.Decide(placement.Hosts{w.Host.Name: here, otherHost: {Label: otherHost}})
}

// gateKeepsSuccessor reports whether the successor of a pod is not free to take the volume to another host.
func (w *World) gateKeepsSuccessor(of *Pod) bool {
	if w.isUngated(of) || len(w.volumeUsers(of)) == 0 {
		return false
	}
	decision := w.askGate(w.newObject("next", replica, of), of)
	return !decision.Admitted || decision.Host == w.Host.Name
}

// gateKeepsJob reports whether the pod of a Job cannot start beside a pod now.
func (w *World) gateKeepsJob(name string, beside *Pod) bool {
	return !w.isUngated(beside) && !w.askGate(w.newObject(name, backup, beside), beside).Admitted
}
