// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package scan finds the workloads of a cluster that have claims, says what the failure of a host would do to them, and
// writes GuardedStatefulApps for them. It needs no Holdfast in the cluster.
package scan

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
)

// Ref names an object in the namespace of a workload, as spec.workloadRef does.
type Ref struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
}

func (r Ref) groupKind() schema.GroupKind {
	return schema.FromAPIVersionAndKind(r.APIVersion, r.Kind).GroupKind()
}

// custom reports whether the object is a custom resource, whose group must have a dot.
func (r Ref) custom() bool { return strings.Contains(r.groupKind().Group, ".") }

// Guardable reports whether spec.workloadRef may name the object.
func (r Ref) Guardable() bool {
	return r.custom() || r.APIVersion == "apps/v1" && (r.Kind == "StatefulSet" || r.Kind == "Deployment")
}

// IsStorage reports whether the object is a resource of a storage system, such as the cluster that owns Ceph's OSDs.
func (r Ref) IsStorage() bool {
	return slices.Contains([]string{"ceph.rook.io", "ocs.openshift.io", "core.libopenstorage.org", "longhorn.io", "piraeus.io"}, r.groupKind().Group)
}

// String returns the name as kubectl takes it, such as statefulset/db or cluster.postgresql.cnpg.io/db.
func (r Ref) String() string {
	if r.custom() {
		return strings.ToLower(r.groupKind().String()) + "/" + r.Name
	}
	return strings.ToLower(r.Kind) + "/" + r.Name
}

// Workload is the topmost controller of pods with claims, or such a pod if it has no controller.
type Workload struct {
	Namespace string
	Ref
	parts []part
}

// part is a pod with claims, or a StatefulSet or a Deployment whose pods would have some.
type part struct {
	// chain is the object and its controllers, from the bottom up.
	chain  []Ref
	labels map[string]string
	// pod is nil for a StatefulSet or a Deployment.
	pod *corev1.Pod
	// claims are those for one host.
	claims []claim
	shares []share
}

// claim is a claim for one host.
type claim struct {
	name string
	// onePod is true for ReadWriteOncePod.
	onePod bool
	// volume is nil if the claim is not bound, or the caller may not read volumes.
	volume *corev1.PersistentVolume
	// unattached is true if the volume is known to need no attaching, which alone keeps it from a second host.
	unattached bool
}

// Hosts returns the nodes of its pods.
func (w *Workload) Hosts() (hosts []string) {
	for _, p := range w.parts {
		if p.pod != nil && p.pod.Spec.NodeName != "" {
			hosts = append(hosts, p.pod.Spec.NodeName)
		}
	}
	return hosts
}

// HasClaimForOneHost reports whether a claim is ReadWriteOnce or ReadWriteOncePod, or does not exist yet.
func (w *Workload) HasClaimForOneHost() bool {
	return slices.ContainsFunc(w.parts, func(p part) bool { return len(p.claims) > 0 })
}

// Apps returns the apps that name the workload or a part of it.
func (w *Workload) Apps(all []v1alpha1.GuardedStatefulApp) (out []*v1alpha1.GuardedStatefulApp) {
	for i := range all {
		if app := &all[i]; app.Namespace == w.Namespace && slices.ContainsFunc(w.parts, func(p part) bool { return p.belongsTo(app) }) {
			out = append(out, app)
		}
	}
	return out
}

// belongsTo reports whether an app of the same namespace names or selects the part.
func (p part) belongsTo(app *v1alpha1.GuardedStatefulApp) bool {
	ref := app.Spec.WorkloadRef
	if ref == nil {
		return selectors.Selects(app.Spec.PodSelector, p.labels) && selectors.Check(app.Spec.PodSelector) == nil
	}
	group := Ref{APIVersion: ref.APIVersion}.groupKind().Group
	named := func(r Ref) bool {
		return r.Name == ref.Name && strings.EqualFold(r.Kind, ref.Kind) && (ref.APIVersion == "" || r.groupKind().Group == group)
	}
	return slices.ContainsFunc(p.chain, named) ||
		p.pod != nil && slices.ContainsFunc(app.Status.Members, func(m v1alpha1.Member) bool { return m.Pod == p.pod.Name })
}
