// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

func podWithClaim(name string) *corev1.Pod {
	claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, UID: types.UID("uid-" + name), Labels: map[string]string{}},
		Spec: corev1.PodSpec{Volumes: []corev1.Volume{{Name: "data", VolumeSource: claim}}}}
}

func volumeUser(change ...func(*placement.VolumeUser)) placement.VolumeUser {
	p := podWithClaim("old")
	p.Spec.NodeName = "node-1"
	p.Labels[v1alpha1.LabelApp] = "app"
	p.Status.Phase = corev1.PodRunning
	n := placement.VolumeUser{Pod: p, Claim: "data"}
	for _, c := range change {
		c(&n)
	}
	return n
}

func addGate(p *corev1.Pod) {
	p.Spec.NodeName = ""
	p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
}

func withName(name string) func(*placement.VolumeUser) {
	return func(n *placement.VolumeUser) { n.Pod.Name, n.Pod.UID = name, types.UID("uid-"+name) }
}

func TestWaitingPodDecide(t *testing.T) {
	now := metav1.Now()
	on := func(node string) func(*placement.VolumeUser) {
		return func(n *placement.VolumeUser) { n.Pod.Spec.NodeName = node }
	}
	gated := func(n *placement.VolumeUser) { addGate(n.Pod) }
	going := func(n *placement.VolumeUser) { n.Pod.DeletionTimestamp = &now }
	ended := func(n *placement.VolumeUser) { n.Pod.Status.Phase = corev1.PodSucceeded }
	runs := func(n *placement.VolumeUser) {
		n.Pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
	}
	bare := func(n *placement.VolumeUser) { delete(n.Pod.Labels, v1alpha1.LabelApp) }
	admitted := func(n *placement.VolumeUser) { n.Admitted = true }
	own := func(n *placement.VolumeUser) { n.OfWorkload = true }
	hosts := placement.Hosts{"node-1": {Label: "one"}, "node-2": {Label: "two"}, "sick": {Label: "sick", Problem: "is not Ready"}, "nameless": {},
		"drained": {Label: "drained", Problem: "is cordoned", Cordoned: true}}
	ofMachine := func(p *corev1.Pod, uid types.UID) {
		yes := true
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: "kubevirt.io/v1", Kind: "VirtualMachineInstance", Name: "vm", UID: uid, Controller: &yes}}
	}
	source := func(n *placement.VolumeUser) { ofMachine(n.Pod, "vm-1") }
	target := func(uid types.UID, labels map[string]string) func(*placement.WaitingPod) {
		return func(n *placement.WaitingPod) { ofMachine(n.Pod, uid); n.Pod.Labels = labels }
	}
	ruledOut := func(node string) func(*placement.WaitingPod) {
		return func(n *placement.WaitingPod) { n.RuledOut = node }
	}
	migration := map[string]string{"kubevirt.io/migrationJobUID": "m-1"}
	wants := func(host string) func(*placement.WaitingPod) {
		return func(n *placement.WaitingPod) { n.Pod.Spec.NodeSelector = map[string]string{corev1.LabelHostname: host} }
	}

	tests := []struct {
		name   string
		others []placement.VolumeUser
		change func(*placement.WaitingPod)
		in     bool
		host   string
		waits  string
	}{
		{"no other pod uses the volume", nil, nil, true, "", ""},
		{"another runs on a healthy host: share that host", []placement.VolumeUser{volumeUser()}, nil, true, "one", ""},
		{"two run on one healthy host", []placement.VolumeUser{volumeUser(), volumeUser(withName("p2"))}, nil, true, "one", ""},
		{"two run on two hosts", []placement.VolumeUser{volumeUser(), volumeUser(withName("p2"), on("node-2"))}, nil, false, "", "another pod that uses the same volumes is on node node-1"},
		{"another has finished", []placement.VolumeUser{volumeUser(ended)}, nil, true, "", ""},
		{"another has finished and is held", []placement.VolumeUser{volumeUser(ended, func(n *placement.VolumeUser) { n.Pod.Labels[v1alpha1.LabelHold] = "node-1-ab-1" })},
			nil, false, "", "incident node-1-ab-1"},
		{"another has a terminal phase and a running container", []placement.VolumeUser{volumeUser(ended, runs, on("sick"))}, nil, false, "", "is not Ready"},
		{"an unguarded pod has a terminal phase and no container status", []placement.VolumeUser{volumeUser(ended, bare, on("sick"))}, nil, false, "", "is not Ready"},
		{"another is terminating", []placement.VolumeUser{volumeUser(going)}, nil, false, "", "terminating"},
		{"another is terminating and was never admitted", []placement.VolumeUser{volumeUser(gated, going)}, nil, true, "", ""},
		{"another is not scheduled yet", []placement.VolumeUser{volumeUser(on(""))}, nil, false, "", "may start on any"},
		{"another is not scheduled yet, but bound to a host", []placement.VolumeUser{volumeUser(on(""), func(n *placement.VolumeUser) {
			n.Pod.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "two"}
		})}, nil, true, "two", ""},
		{"another is on a failed host", []placement.VolumeUser{volumeUser(on("sick"))}, nil, false, "", "node sick is not Ready"},
		{"another is on an unknown host", []placement.VolumeUser{volumeUser(on("gone"))}, nil, false, "", "unknown"},
		{"another is on a host without a label", []placement.VolumeUser{volumeUser(on("nameless"))}, nil, false, "", "no label"},
		{"another is held", []placement.VolumeUser{volumeUser(func(n *placement.VolumeUser) { n.Pod.Labels[v1alpha1.LabelHold] = "node-1-ab-1" })}, nil, false, "",
			"incident node-1-ab-1, and may still write. This pod starts when that hold ends"},
		{"the claim is for one pod", []placement.VolumeUser{volumeUser(func(n *placement.VolumeUser) { n.OnePod = true })}, nil, false, "", "ReadWriteOncePod"},
		{"another waits at the gate too", []placement.VolumeUser{volumeUser(gated)}, nil, true, "", ""},
		{"another waits at the gate and is admitted", []placement.VolumeUser{volumeUser(gated, admitted)}, nil, false, "", "goes first"},
		{"a pod of the guarded workload waits too", []placement.VolumeUser{volumeUser(gated, own)}, nil, false, "", "goes first"},
		{"both are pods of the guarded workload", []placement.VolumeUser{volumeUser(gated, own)}, func(n *placement.WaitingPod) { n.OfWorkload = true }, true, "", ""},
		{"a pod of another workload was admitted first", []placement.VolumeUser{volumeUser(gated, admitted)}, func(n *placement.WaitingPod) { n.OfWorkload = true }, false, "", "goes first"},
		{"its nodeSelector names the host that it must share", []placement.VolumeUser{volumeUser()}, wants("one"), true, "one", ""},
		{"KubeVirt migrates a machine off a drained host", []placement.VolumeUser{volumeUser(source, on("drained"))}, target("vm-1", migration), true, "", ""},
		{"KubeVirt migrates a machine off a healthy host", []placement.VolumeUser{volumeUser(source)}, target("vm-1", migration), true, "", ""},
		{"the machine's host has failed", []placement.VolumeUser{volumeUser(source, on("sick"))}, target("vm-1", migration), false, "", "is not Ready"},
		{"the machine is held", []placement.VolumeUser{volumeUser(source, func(n *placement.VolumeUser) { n.Pod.Labels[v1alpha1.LabelHold] = "node-1-ab-1" })},
			target("vm-1", migration), false, "", "incident"},
		{"another machine migrates", []placement.VolumeUser{volumeUser(source, on("drained"))}, target("vm-2", migration), false, "", "is cordoned"},
		{"the machine restarts and does not migrate", []placement.VolumeUser{volumeUser(source, on("drained"))}, target("vm-1", map[string]string{}), false, "", "is cordoned"},
		{"another runs on the host that is ruled out", []placement.VolumeUser{volumeUser()}, ruledOut("node-1"), false, "", "moved away from"},
		{"another runs on a host that is not ruled out", []placement.VolumeUser{volumeUser()}, ruledOut("node-2"), true, "one", ""},
		{"its nodeSelector names another host than it must share", []placement.VolumeUser{volumeUser()}, wants("two"), false, "", "nodeSelector names node two"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			n := placement.WaitingPod{Pod: podWithClaim("new"), OtherUsers: test.others}
			addGate(n.Pod)
			if test.change != nil {
				test.change(&n)
			}
			got := n.Decide(hosts)
			if got.Admitted != test.in || got.Host != test.host || !strings.Contains(got.WaitReason, test.waits) || (got.WaitReason == "") != test.in {
				t.Errorf("got %+v, want admitted %v, host %q, wait reason with %q", got, test.in, test.host, test.waits)
			}
		})
	}
}

func TestAdmissionsRoundTrip(t *testing.T) {
	list := []placement.Admission{{Claim: "data", Pod: "uid-1"}, {Claim: "log", Pod: "uid-1"}}
	text := placement.FormatAdmissions(list)
	if got := placement.ParseAdmissions(" , nonsense," + text); text != "data=uid-1,log=uid-1" || len(got) != 2 || got[0] != list[0] || got[1] != list[1] {
		t.Errorf("written %q, read %v", text, got)
	}
}

func TestFinished(t *testing.T) {
	running := []corev1.ContainerStatus{{State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}}}
	readiness := func(reason string) []corev1.PodCondition {
		return []corev1.PodCondition{{Type: corev1.ContainersReady, Reason: reason}}
	}
	for name, test := range map[string]struct {
		status   corev1.PodStatus
		finished bool
	}{
		"its kubelet has rejected it":        {corev1.PodStatus{Phase: corev1.PodFailed}, true},
		"its kubelet has ended it":           {corev1.PodStatus{Phase: corev1.PodSucceeded, Conditions: readiness("PodCompleted")}, true},
		"a container still runs":             {corev1.PodStatus{Phase: corev1.PodFailed, ContainerStatuses: running}, false},
		"Holdfast has given it the phase":    {corev1.PodStatus{Phase: corev1.PodFailed, Conditions: readiness(placement.ReasonReleased)}, false},
		"its containers are about to return": {corev1.PodStatus{Phase: corev1.PodRunning}, false},
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{NodeName: "node-1"}, Status: test.status}
		pod.Labels = map[string]string{v1alpha1.LabelApp: "db"}
		if placement.Finished(pod) != test.finished {
			t.Errorf("%s: Finished is not %t", name, test.finished)
		}
	}
}
