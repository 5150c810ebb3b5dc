// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package stateful finds the workloads that have claims, and writes GuardedStatefulApps for them. It serves both kubectl guard add
// and the rules of the GuardConfig.
package stateful

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
	"github.com/holdfast-dev/holdfast/internal/cluster/storagepods"
)

// Ref names an object in the namespace of a workload, as spec.workloadRef does.
type Ref struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
}

// GroupKind returns the kind of the object.
func (r Ref) GroupKind() schema.GroupKind {
	return schema.FromAPIVersionAndKind(r.APIVersion, r.Kind).GroupKind()
}

// IsCustom reports whether the object is a custom resource, whose group must have a dot.
func (r Ref) IsCustom() bool { return strings.Contains(r.GroupKind().Group, ".") }

// Guardable reports whether spec.workloadRef may name the object.
func (r Ref) Guardable() bool {
	return r.IsCustom() || r.APIVersion == "apps/v1" && (r.Kind == "StatefulSet" || r.Kind == "Deployment")
}

// String returns the name as kubectl takes it, such as statefulset/db or cluster.postgresql.cnpg.io/db.
func (r Ref) String() string {
	if r.IsCustom() {
		return strings.ToLower(r.GroupKind().String()) + "/" + r.Name
	}
	return strings.ToLower(r.Kind) + "/" + r.Name
}

// Workload is the topmost controller of pods with claims, or such a pod if it has no controller.
type Workload struct {
	Namespace string
	Ref
	Parts []Part
}

// Part is a pod with claims, or a StatefulSet or a Deployment whose pods would have some.
type Part struct {
	// Chain is the object and its controllers, from the bottom up.
	Chain []Ref
	// Pod and Deployment are nil for a part of another kind.
	Pod        *corev1.Pod
	Deployment *appsv1.Deployment
	// Disks are its claims that are no shares.
	Disks []Disk

	labels map[string]string
	shares []share
	// optsOut is true if the part or one of its controllers has [v1alpha1.AnnotationOptOut].
	optsOut bool
}

// Disk is a claim for one host, or a block device for several, as a virtual machine has.
type Disk struct {
	Claim string
	Modes []corev1.PersistentVolumeAccessMode
	// Volume is nil if the claim is not bound, or the caller may not read volumes.
	Volume *corev1.PersistentVolume
}

// Hosts returns the nodes of its pods.
func (w *Workload) Hosts() (hosts []string) {
	for _, p := range w.Parts {
		if p.Pod != nil && p.Pod.Spec.NodeName != "" {
			hosts = append(hosts, p.Pod.Spec.NodeName)
		}
	}
	return hosts
}

// HasDisk reports whether it has a claim that is no share, or that does not exist yet.
func (w *Workload) HasDisk() bool {
	return slices.ContainsFunc(w.Parts, func(p Part) bool { return len(p.Disks) > 0 })
}

// WhyLeftOut returns the reason for which neither add --all nor a rule guards a workload with disks, as in [v1alpha1.Unguarded].
// It is empty if they do.
func (w *Workload) WhyLeftOut() string {
	switch {
	case slices.ContainsFunc(w.Parts, func(p Part) bool { return p.optsOut }):
		return v1alpha1.UnguardedOptedOut
	case slices.ContainsFunc(w.Parts, Part.isStorage):
		return v1alpha1.UnguardedStorageDaemon
	case !w.Guardable():
		return v1alpha1.UnguardedNoOwner
	default:
		return ""
	}
}

// storageGroups have the resources of storage systems, such as the cluster that owns Ceph's OSDs.
var storageGroups = []string{"ceph.rook.io", "ocs.openshift.io", "core.libopenstorage.org", "longhorn.io", "piraeus.io"}

// openEBSLabel is on the pods of OpenEBS' chart, such as Mayastor's etcd, which no custom resource owns.
const openEBSLabel = "openebs.io/logging"

func (p Part) isStorage() bool {
	ofStorage := func(r Ref) bool { return slices.Contains(storageGroups, r.GroupKind().Group) }
	return slices.ContainsFunc(p.Chain, ofStorage) || storagepods.IsDaemon(p.labels) || p.labels[openEBSLabel] != ""
}

// Apps finds the apps of workloads, without comparing each with each.
type Apps struct {
	// byName has each app under the names of its workload and its members. Apps with a selector are under the empty name.
	byName map[[2]string][]*v1alpha1.GuardedStatefulApp
}

// IndexApps keeps pointers into all.
func IndexApps(all []v1alpha1.GuardedStatefulApp) Apps {
	index := Apps{map[[2]string][]*v1alpha1.GuardedStatefulApp{}}
	for i := range all {
		app := &all[i]
		names := []string{""}
		if ref := app.Spec.WorkloadRef; ref != nil {
			names[0] = ref.Name
		}
		for _, m := range app.Status.Members {
			names = append(names, m.Pod)
		}
		for _, name := range names {
			key := [2]string{app.Namespace, name}
			index.byName[key] = append(index.byName[key], app)
		}
	}
	return index
}

// Of returns the apps that name the workload or a part of it, sorted by name.
func (a Apps) Of(w *Workload) (apps []*v1alpha1.GuardedStatefulApp) {
	for _, p := range w.Parts {
		for _, ref := range append([]Ref{{}}, p.Chain...) {
			for _, app := range a.byName[[2]string{w.Namespace, ref.Name}] {
				if !slices.Contains(apps, app) && p.BelongsTo(app) {
					apps = append(apps, app)
				}
			}
		}
	}
	slices.SortFunc(apps, func(a, b *v1alpha1.GuardedStatefulApp) int { return strings.Compare(a.Name, b.Name) })
	return apps
}

// BelongsTo reports whether an app of the same namespace names or selects the part.
func (p Part) BelongsTo(app *v1alpha1.GuardedStatefulApp) bool {
	ref := app.Spec.WorkloadRef
	if ref == nil {
		return selectors.Selects(app.Spec.PodSelector, p.labels) && selectors.Check(app.Spec.PodSelector) == nil
	}
	group := Ref{APIVersion: ref.APIVersion}.GroupKind().Group
	named := func(r Ref) bool {
		return r.Name == ref.Name && strings.EqualFold(r.Kind, ref.Kind) && (ref.APIVersion == "" || r.GroupKind().Group == group)
	}
	return slices.ContainsFunc(p.Chain, named) || p.Pod != nil && HasMember(app, p.Pod)
}

// HasMember reports whether an app's status has a pod of that name.
func HasMember(app *v1alpha1.GuardedStatefulApp, p *corev1.Pod) bool {
	return slices.ContainsFunc(app.Status.Members, func(m v1alpha1.Member) bool { return m.Pod == p.Name })
}
