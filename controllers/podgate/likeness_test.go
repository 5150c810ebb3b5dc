// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package podgate_test

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

type edit = func(*corev1.Pod)

func inContainer(change func(*corev1.Container)) edit {
	return func(p *corev1.Pod) { change(&p.Spec.Containers[0]) }
}

func image(name string) edit { return inContainer(func(c *corev1.Container) { c.Image = name }) }

func command(words ...string) edit {
	return inContainer(func(c *corev1.Container) { c.Command = words })
}

func subPath(path string) edit {
	return inContainer(func(c *corev1.Container) { c.VolumeMounts[0].SubPath = path })
}

func env(name, value string) edit {
	return inContainer(func(c *corev1.Container) { c.Env = append(c.Env, corev1.EnvVar{Name: name, Value: value}) })
}

func subPathExpr(text string) edit {
	return inContainer(func(c *corev1.Container) {
		c.VolumeMounts[0].SubPathExpr = text
		c.Env = append(c.Env,
			corev1.EnvVar{Name: "POD", ValueFrom: &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.name"}}},
			corev1.EnvVar{Name: "SECRET", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{}}},
			corev1.EnvVar{Name: "HOME", Value: "of-$(POD)"})
	})
}

func sidecar(name string) edit {
	return func(p *corev1.Pod) {
		p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: name, Image: name, VolumeMounts: []corev1.VolumeMount{{Name: "v"}}})
	}
}

func controlledBy(apiVersion, kind string) edit {
	return func(p *corev1.Pod) {
		p.OwnerReferences = []metav1.OwnerReference{{APIVersion: apiVersion, Kind: kind, Name: "other", UID: "other", Controller: new(true)}}
	}
}

func ofReplicaSet(p *corev1.Pod) {
	p.OwnerReferences = podOnClaim("", "", replicaSet).OwnerReferences
	p.Labels["pod-template-hash"] = "5c"
}

func pinned(p *corev1.Pod) { p.Spec.NodeSelector = map[string]string{corev1.LabelHostname: "node-1"} }

func besideDatabase(topology string) edit {
	return func(p *corev1.Pod) {
		term := corev1.PodAffinityTerm{TopologyKey: topology, LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}}}
		p.Spec.Affinity = &corev1.Affinity{PodAffinity: &corev1.PodAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{term}}}
	}
}

// TestWhatIsACopy puts a second pod at the gate while a pod of the guarded Deployment runs. Both are trimmed as in the cache.
func TestWhatIsACopy(t *testing.T) {
	type edits = []edit
	job := controlledBy("batch/v1", "Job")
	large := env("CONFIG", strings.Repeat("x", 100<<10))
	unlabelled := func(p *corev1.Pod) { delete(p.Labels, v1alpha1.LabelApp) }
	boundByHoldfast := func(p *corev1.Pod) {
		pinned(p)
		p.Annotations = map[string]string{v1alpha1.AnnotationConstraints: "on=node-1"}
	}
	orphan := func(p *corev1.Pod) {
		p.OwnerReferences = nil
		p.GenerateName = "db-7f9c6d5b48-"
	}
	device := inContainer(func(c *corev1.Container) {
		c.VolumeMounts = nil
		c.VolumeDevices = []corev1.VolumeDevice{{Name: "v"}}
	})
	manyMounts := inContainer(func(c *corev1.Container) {
		c.VolumeMounts = nil
		for i := range 5000 {
			c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: "v", SubPath: strconv.Itoa(i)})
		}
	})
	sameInit := func(p *corev1.Pod) { p.Spec.InitContainers = databaseContainers() }
	sidecarFirst := func(p *corev1.Pod) {
		p.Spec.Containers = []corev1.Container{p.Spec.Containers[1], p.Spec.Containers[0]}
	}
	alias := func(p *corev1.Pod) { p.Spec.Volumes[0].PersistentVolumeClaim.ClaimName = "alias" }
	readOnly := inContainer(func(c *corev1.Container) { c.VolumeMounts[0].ReadOnly = true })
	for name, c := range map[string]struct {
		both, first, second edits
		waits               bool
	}{
		"a second replica":                        {second: edits{ofReplicaSet}, waits: true},
		"a replica that a webhook has changed":    {second: edits{ofReplicaSet, env("ID", "2")}, waits: true},
		"the replacement of an older orphan":      {first: edits{orphan, env("OLD", "1")}, second: edits{ofReplicaSet}, waits: true},
		"a debugging copy":                        {second: edits{sidecar("debugger")}, waits: true},
		"another tag and a digest":                {second: edits{image("docker.io/library/postgres:18@sha256:00")}, waits: true},
		"a registry with a port":                  {first: edits{image("r:5000/a")}, second: edits{image("r:5000/b")}},
		"the environment in another order":        {first: edits{env("A", "1"), env("B", "2")}, second: edits{env("B", "2"), env("A", "1")}, waits: true},
		"a worker by its environment":             {second: edits{job, env("ROLE", "worker")}},
		"a backup with the same image and init":   {both: edits{sameInit}, second: edits{job, command("pg_dump")}},
		"a shell in place of the program":         {second: edits{command("sh")}},
		"a shell beside the same writing sidecar": {both: edits{sidecar("logs")}, second: edits{command("sh")}, waits: true},
		"a worker with the same sidecar":          {both: edits{sidecar("logs")}, second: edits{job, command("work")}},
		"a worker with that sidecar listed first": {both: edits{sidecar("logs")}, first: edits{sidecarFirst}, second: edits{job, command("work"), sidecarFirst}},
		"a clone with another sidecar":            {first: edits{sidecar("logs")}, second: edits{job, sidecar("metrics")}, waits: true},
		"a reader":                                {second: edits{readOnly}},
		"sub-paths that begin alike":              {first: edits{subPath("a")}, second: edits{subPath("ab")}},
		"a sub-path in another":                   {first: edits{subPath("./a/")}, second: edits{subPath("a/b")}, waits: true},
		"a sub-path and the root":                 {second: edits{subPath("a")}, waits: true},
		"a directory for each replica":            {both: edits{ofReplicaSet, subPathExpr("pods/$(POD)")}},
		"the same through a second variable":      {both: edits{ofReplicaSet, subPathExpr("$(HOME)")}},
		"a directory that cannot be told":         {both: edits{ofReplicaSet, subPathExpr("pods/$(SECRET)")}, waits: true},
		"such directories in different parents":   {first: edits{subPathExpr("a/$(SECRET)")}, second: edits{subPathExpr("b/$(SECRET)")}},
		"the last of very many mounts":            {first: edits{manyMounts}, second: edits{subPath("4999")}, waits: true},
		"a block device":                          {both: edits{device}, waits: true},
		"another claim on the volume":             {first: edits{alias}, waits: true},
		"an original without its label":           {first: edits{unlabelled}, waits: true},
		"large pods":                              {both: edits{large}, waits: true},
		"large pods with different programs":      {both: edits{large}, second: edits{command("sh")}},
		"only the second is of the workload":      {first: edits{job}, second: edits{ofReplicaSet}, waits: true},
		"neither is of the workload":              {both: edits{job}},
		"replicas that are pinned to a node":      {both: edits{ofReplicaSet, pinned}},
		"a debugging copy of a pinned pod":        {both: edits{pinned}, waits: true},
		"only Holdfast has pinned the original":   {first: edits{boundByHoldfast}, second: edits{job, pinned}, waits: true},
		"replicas that require each other's node": {both: edits{ofReplicaSet, large, besideDatabase(corev1.LabelHostname)}},
		"replicas that require each other's zone": {both: edits{ofReplicaSet, besideDatabase(corev1.LabelTopologyZone)}, waits: true},
		"a Job that requires the original's node": {second: edits{job, besideDatabase(corev1.LabelHostname)}},
		"a bare pod that requires the same":       {second: edits{besideDatabase(corev1.LabelHostname)}, waits: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newDeploymentNamespace(t, claim("shop", "alias", "pv-2"), volume("pv-2"),
				runningOn("node-1", database("first", slices.Concat(edits{ofReplicaSet}, c.both, c.first)...)),
				withGate(database("second", slices.Concat(c.both, c.second)...)))
			s.decide()
			if c.waits {
				s.expectCopy("second", "pod shop/first")
			} else {
				s.expectAdmitted("second", "node-1")
			}
		})
	}
}
