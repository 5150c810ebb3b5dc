// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

type podChanges []func(*apptest.Cluster)

// mounting lets the pod's container write to a path of its node.
func mounting(path string) func(*apptest.Cluster) {
	return func(s *apptest.Cluster) {
		source := corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{Path: path}}
		s.Pod.Spec.Volumes = append(s.Pod.Spec.Volumes, corev1.Volume{Name: "host", VolumeSource: source})
		s.Pod.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "host", MountPath: "/host"}}
	}
}

// expectOutcome checks the forecast of a pod that could move but for the changes, and whether its app has a finding.
func expectOutcome(t *testing.T, made podChanges, outcome v1alpha1.Outcome, reason string, isFound bool) {
	t.Helper()
	s := apptest.NewCluster()
	s.AimFor(3600)
	for _, change := range made {
		change(s)
	}
	saw := s.Reconcile(t)
	apptest.Must(t, saw.Err)
	if f := saw.App.Status.IfHostDies; f.Outcome != outcome {
		t.Errorf("the forecast is %+v, want %s", *f, outcome)
	}
	if found := apptest.Reasons(saw.App); slices.Contains(found, reason) != isFound {
		t.Errorf("the findings are %v, want %s: %t", found, reason, isFound)
	}
}

func TestDeviceTiesPodToItsNode(t *testing.T) {
	const moves, inPlace = v1alpha1.OutcomeMoves, v1alpha1.OutcomeRestartsInPlace
	selectsNodes := func(s *apptest.Cluster) {
		s.Hosts[1].Labels["coral"] = "true"
		s.Pod.Spec.NodeSelector = map[string]string{"coral": "true"}
	}
	selectsLinux := func(s *apptest.Cluster) { s.Pod.Spec.NodeSelector = map[string]string{corev1.LabelOSStable: "linux"} }
	namesNode := func(s *apptest.Cluster) { s.Template().Spec.NodeName = "node-1" }
	for name, test := range map[string]struct {
		made    podChanges
		outcome v1alpha1.Outcome
		isFound bool
	}{
		"a TPU":                         {podChanges{mounting("/dev/apex_0")}, inPlace, true},
		"the USB bus":                   {podChanges{mounting("/dev/bus/usb")}, inPlace, true},
		"a GPU":                         {podChanges{mounting("/dev/dri/")}, inPlace, true},
		"a serial port":                 {podChanges{mounting("/dev/ttyS0")}, inPlace, true},
		"all devices":                   {podChanges{mounting("/dev/")}, moves, false},
		"a tunnel":                      {podChanges{mounting("/dev/net/tun")}, moves, false},
		"shared memory":                 {podChanges{mounting("/dev/shm/db")}, moves, false},
		"a directory of a similar name": {podChanges{mounting("/devel/db")}, moves, false},
		"the remedy is applied":         {podChanges{mounting("/dev/apex_0"), selectsNodes}, moves, false},
		"it selects only the system":    {podChanges{mounting("/dev/apex_0"), selectsLinux}, inPlace, true},
		"its template names the node":   {podChanges{mounting("/dev/apex_0"), namesNode}, inPlace, false},
	} {
		t.Run(name, func(t *testing.T) {
			expectOutcome(t, test.made, test.outcome, v1alpha1.ReasonDeviceOnOneHost, test.isFound)
		})
	}
}

func TestPodThatWritesToDirectoryOfItsNodeMovesWithFinding(t *testing.T) {
	const moves, inPlace = v1alpha1.OutcomeMoves, v1alpha1.OutcomeRestartsInPlace
	data := mounting("/srv/uploads")
	ofType := func(kind corev1.HostPathType) func(*apptest.Cluster) {
		return func(s *apptest.Cluster) { s.Pod.Spec.Volumes[1].HostPath.Type = &kind }
	}
	readOnly := func(s *apptest.Cluster) { s.Pod.Spec.Containers[0].VolumeMounts[0].ReadOnly = true }
	unmounted := func(s *apptest.Cluster) { s.Pod.Spec.Containers[0].VolumeMounts = nil }
	pinned := func(s *apptest.Cluster) { s.Pod.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "node-1"} }
	for name, test := range map[string]struct {
		made    podChanges
		outcome v1alpha1.Outcome
		isFound bool
	}{
		"a directory":                   {podChanges{data}, moves, true},
		"a directory that is created":   {podChanges{data, ofType(corev1.HostPathDirectoryOrCreate)}, moves, true},
		"a name like one of the system": {podChanges{mounting("/library")}, moves, true},
		"it is read-only":               {podChanges{data, readOnly}, moves, false},
		"no container mounts it":        {podChanges{data, unmounted}, moves, false},
		"the pod selects its node":      {podChanges{data, pinned}, inPlace, false},
		"a file":                        {podChanges{data, ofType(corev1.HostPathFile)}, moves, false},
		"a socket":                      {podChanges{data, ofType(corev1.HostPathSocket)}, moves, false},
		"a socket without a type":       {podChanges{mounting("/opt/agent/agent.sock")}, moves, false},
		"the time zone":                 {podChanges{mounting("/etc/localtime")}, moves, false},
		"the socket of an agent":        {podChanges{mounting("/var/run/datadog/")}, moves, false},
		"the kernel's modules":          {podChanges{mounting("/lib/modules")}, moves, false},
		"a device":                      {podChanges{mounting("/dev/fuse")}, moves, false},
	} {
		t.Run(name, func(t *testing.T) {
			expectOutcome(t, test.made, test.outcome, "DirectoryOnOneHost", test.isFound)
		})
	}
}

func TestHostPathVolumeBelongsToTheNodeOfItsPod(t *testing.T) {
	const moves, inPlace = v1alpha1.OutcomeMoves, v1alpha1.OutcomeRestartsInPlace
	on := func(nodes ...string) func(*apptest.Cluster) {
		return func(s *apptest.Cluster) { s.RestrictVolume(corev1.LabelHostname, corev1.NodeSelectorOpIn, nodes...) }
	}
	for name, test := range map[string]struct {
		made    podChanges
		outcome v1alpha1.Outcome
		isFound bool
	}{
		"it names no node":       {podChanges{onHostPath}, inPlace, true},
		"it names one node":      {podChanges{onHostPath, on("node-1")}, inPlace, false},
		"it names several nodes": {podChanges{onHostPath, on("node-1", "node-2")}, moves, false},
		"it is ReadWriteMany":    {podChanges{onHostPath, forManyHosts}, moves, false},
	} {
		t.Run(name, func(t *testing.T) {
			expectOutcome(t, test.made, test.outcome, v1alpha1.ReasonVolumeNamesNoNode, test.isFound)
		})
	}
}
