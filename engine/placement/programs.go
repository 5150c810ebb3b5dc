// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package placement

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CachedWrites is the annotation in which a cached pod or template keeps what its programs write to. The key is not valid, so
// no user can write it.
const CachedWrites = "cached writes"

// maxWrites is how many writable mounts of a pod are told apart.
const maxWrites = 128

// program is the hash of what a container runs. An empty one is like no other.
type program string

// stage is when a container runs.
type stage uint8

const (
	mainStage stage = iota
	// sidecarStage is that of an init container that goes on running.
	sidecarStage
	initStage
)

// write is a part of a volume that a container mounts writable.
type write struct {
	// Volume is the volume's name in the pod.
	Volume  string  `json:"v"`
	Part    part    `json:"d,omitempty"`
	Program program `json:"p,omitempty"`
	Stage   stage   `json:"s,omitempty"`
}

// RememberWrites keeps what tells a copy in the annotation [CachedWrites], so that the containers can be trimmed. It leaves a
// pod or template alone that has the annotation.
func RememberWrites(meta *metav1.ObjectMeta, spec *corev1.PodSpec) {
	if metav1.HasAnnotation(*meta, CachedWrites) {
		return
	}
	if writes := findWrites(meta, spec); len(writes) > 0 {
		text, _ := json.Marshal(writes) // it has only strings
		metav1.SetMetaDataAnnotation(meta, CachedWrites, string(text))
	}
}

// writesOf returns the writes of a whole or a trimmed pod, in the order of [byImportance].
func writesOf(p *corev1.Pod) (writes []write) {
	text, cached := p.Annotations[CachedWrites]
	if !cached {
		return findWrites(&p.ObjectMeta, &p.Spec)
	}
	_ = json.Unmarshal([]byte(text), &writes) // RememberWrites has written it
	return writes
}

func findWrites(meta *metav1.ObjectMeta, spec *corev1.PodSpec) (writes []write) {
	ignored := map[string]bool{} // the template of a StatefulSet does not list the volumes of its claim templates
	for _, v := range spec.Volumes {
		ignored[v.Name] = v.PersistentVolumeClaim == nil || v.PersistentVolumeClaim.ReadOnly
	}
	add := func(c *corev1.Container, when stage) {
		own := writableParts(meta, c, ignored)
		if len(own) == 0 {
			return
		}
		runs := programOf(c)
		for _, w := range own {
			writes = append(writes, write{Volume: w.Volume, Part: w.Part, Program: runs, Stage: when})
		}
	}
	for _, c := range byImportance(meta, spec.Containers) {
		add(c, mainStage)
	}
	for i := range spec.InitContainers {
		if c := &spec.InitContainers[i]; c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways {
			add(c, sidecarStage)
		} else {
			add(c, initStage)
		}
	}
	if len(writes) > maxWrites {
		return wholeVolumes(writes)
	}
	return writes
}

func writableParts(meta *metav1.ObjectMeta, c *corev1.Container, ignored map[string]bool) (writes []write) {
	paths := subPaths{pod: meta, env: c.Env}
	for _, m := range c.VolumeMounts {
		if !m.ReadOnly && !ignored[m.Name] {
			writes = append(writes, write{Volume: m.Name, Part: paths.partOf(m)})
		}
	}
	for _, d := range c.VolumeDevices {
		if !ignored[d.Name] {
			writes = append(writes, write{Volume: d.Name})
		}
	}
	return writes
}

// wholeVolumes gives up the sub-paths, which can only make more pods wait, and keeps at most maxWrites.
func wholeVolumes(all []write) (few []write) {
	for _, w := range all {
		w.Part = ""
		if len(few) < maxWrites && !slices.Contains(few, w) {
			few = append(few, w)
		}
	}
	return few
}

// byImportance puts the container first that is most likely the application: kubectl's default container, or else the first
// with a port.
func byImportance(meta *metav1.ObjectMeta, containers []corev1.Container) []*corev1.Container {
	var named, serving, others []*corev1.Container
	for i := range containers {
		switch c := &containers[i]; {
		case c.Name == meta.Annotations["kubectl.kubernetes.io/default-container"]:
			named = append(named, c)
		case len(c.Ports) > 0:
			serving = append(serving, c)
		default:
			others = append(others, c)
		}
	}
	return slices.Concat(named, serving, others)
}

// programOf hashes the image's repository, the command, the arguments and the literal environment in any order.
func programOf(c *corev1.Container) program {
	literal := map[string]string{}
	for _, e := range c.Env {
		literal[e.Name] = e.Value
		if e.ValueFrom != nil {
			delete(literal, e.Name)
		}
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q", repository(c.Image), c.Command, c.Args, literal)) // fmt sorts a map
	return program(fmt.Sprintf("%x", sum[:8]))
}

// repository returns the shortest name of an image without its tag and digest.
func repository(image string) string {
	name, _, _ := strings.Cut(image, "@")
	if colon := strings.LastIndex(name, ":"); colon > strings.LastIndex(name, "/") {
		name = name[:colon]
	}
	name = strings.ToLower(name)
	for _, implied := range []string{"docker.io/", "index.docker.io/", "registry-1.docker.io/", "library/"} {
		name = strings.TrimPrefix(name, implied)
	}
	return name
}

func (w write) overlaps(other write) bool { return w.Part.overlaps(other.Part) }

func (w write) repeats(other write) bool {
	return w.Program != "" && w.Program == other.Program && w.overlaps(other)
}

// likeness says how much two pods have in common on one volume.
type likeness uint8

const (
	otherFiles likeness = iota
	// sameFiles: different programs write to the same part.
	sameFiles
	// sameSidecar: they have a program in common, and each has another that differs.
	sameSidecar
	// sameApplication: their most important programs are the same, or one has all programs of the other.
	sameApplication
)

// compare takes the writes of two pods to one volume.
func compare(a, b []write) likeness {
	common := map[program]bool{}
	overlap := false
	for _, w := range a {
		overlap = overlap || slices.ContainsFunc(b, w.overlaps)
		if slices.ContainsFunc(b, w.repeats) {
			common[w.Program] = true
		}
	}
	differs := func(w write) bool { return w.Program != "" && !common[w.Program] }
	switch {
	case !overlap:
		return otherFiles
	case len(common) == 0:
		return sameFiles
	case common[a[0].Program] && common[b[0].Program]:
		return sameApplication
	case slices.ContainsFunc(a, differs) && slices.ContainsFunc(b, differs):
		return sameSidecar
	default:
		return sameApplication
	}
}
