// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package alone has the recording of what Kubernetes does without Holdfast when a node fails. The model in test/model/world
// is compared with it. docs/results/kubernetes-alone/README.md has the method and the format.
package alone

import (
	"fmt"
	"strings"
	"time"
)

// File is the path of the recording in a checkout.
const File = "docs/results/kubernetes-alone/outcomes.txt"

// EachPod stands in a sentence for the first pod of every workload.
const EachPod = "<pod>"

// Fault is one run on one host, which has a pod of each of the Workloads.
type Fault struct {
	Name string
	// About is the comment above it, line by line.
	About []string
	// Steps are in the order of time.
	Steps []Step
}

// Step is either something that happens, or a moment at which the cluster was observed.
type Step struct {
	// At counts from the beginning of the fault, with the default timings of Kubernetes.
	At time.Duration
	// Sentences say what happens, in the language of test/model/world where that has words for it.
	Sentences []string
	// Moment is the name of an observation, and empty if the step has sentences.
	Moment string
	// Seen is the observation. It is the zero value until the moment has been recorded.
	Seen Observation
}

// Recorded reports whether every moment of the fault has an observation.
func (f Fault) Recorded() bool {
	for _, s := range f.Steps {
		if s.Moment != "" && s.Seen.Node == "" {
			return false
		}
	}
	return true
}

// Observation is what the API shows at one moment.
type Observation struct {
	Node Node
	// Outcomes has an element for each of the Workloads, in their order.
	Outcomes [len(Workloads)]Outcome
}

// Node is the Ready condition of the host's Node.
type Node string

// Values of Node.
const (
	NodeReady    Node = "ready"
	NodeNotReady Node = "not-ready"
	NodeUnknown  Node = "unknown"
	NodeGone     Node = "gone"
)

// Workload is a workload of one pod with one volume.
type Workload struct {
	Kind    Kind
	Storage Storage
}

// Workloads are those that every fault meets.
var Workloads = [...]Workload{{StatefulSet, Attached}, {StatefulSet, Share}, {Deployment, Attached}, {Deployment, Share}}

// String returns a name such as statefulset-share.
func (w Workload) String() string { return strings.ToLower(string(w.Kind)) + "-" + string(w.Storage) }

// Kind is the kind of a workload.
type Kind string

// Values of Kind.
const (
	StatefulSet Kind = "StatefulSet"
	Deployment  Kind = "Deployment"
)

// Storage is the kind of a volume.
type Storage string

const (
	// Attached needs a VolumeAttachment, which only one node can have.
	Attached Storage = "attached"
	// Share needs no VolumeAttachment, like NFS.
	Share Storage = "share"
)

// Outcome is what has become of one workload.
type Outcome struct {
	// Phase and Terminating describe the first pod, which ran on the host when the fault began.
	Phase       Phase
	Terminating bool
	// Traffic is true if the first pod has a ready endpoint.
	Traffic bool
	// Attached is true if the volume has a VolumeAttachment for the host. A share never has one.
	Attached    bool
	Replacement Replacement
}

// Phase is the phase of a pod, or Gone.
type Phase string

// Values of Phase.
const (
	Pending   Phase = "Pending"
	Running   Phase = "Running"
	Succeeded Phase = "Succeeded"
	Failed    Phase = "Failed"
	Gone      Phase = "gone"
)

// Replacement is the state of the pod that takes the place of the first.
type Replacement string

const (
	// None means that no other pod exists.
	None Replacement = "none"
	// Waiting means that another pod exists, and has no ready endpoint.
	Waiting Replacement = "waiting"
	// OnSameNode means that another pod on the host has a ready endpoint.
	OnSameNode Replacement = "serves-on-same-node"
	// OnOtherNode means that a pod on another node has a ready endpoint.
	OnOtherNode Replacement = "serves-on-other-node"
)

// String returns the outcome as the columns of the file.
func (o Outcome) String() string {
	pod := string(o.Phase)
	if o.Terminating {
		pod += terminating
	}
	return fmt.Sprintf("%-22s %-11s %-13s %s", pod, trafficWords[o.Traffic], attachmentWords[o.Attached], o.Replacement)
}
