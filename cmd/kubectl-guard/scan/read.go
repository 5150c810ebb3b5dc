// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scan

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// Found is what a scan has found.
type Found struct {
	// Namespace is the only one that was read. It is empty for all.
	Namespace string
	// Workloads have claims of any access mode. They are sorted by namespace and name.
	Workloads []*Workload
	// Warnings say what the caller may not read, and what is unknown because of that.
	Warnings []string
	sharing
	// shareWriters has the long-running workloads that write to each share.
	shareWriters map[shareID][]*Workload
}

// object is the key of an object.
type object struct {
	namespace string
	Ref
}

// reader has the objects of one scan.
type reader struct {
	client.Client
	found Found
	// pods have claims, and hosts are those of all pods.
	pods         corev1.PodList
	hosts        sets.Set[string]
	statefulSets appsv1.StatefulSetList
	deployments  appsv1.DeploymentList
	claims       map[client.ObjectKey]*corev1.PersistentVolumeClaim
	volumes      map[string]*corev1.PersistentVolume
	// unattached has the CSI drivers that attach nothing.
	unattached map[string]bool
	// controllers has the controller of each object that was read, or nil.
	controllers map[object]*metav1.OwnerReference
	workloads   map[object]*Workload
}

// Read returns the workloads of a namespace, or of all if it is empty.
func Read(ctx context.Context, c client.Client, namespace string) (*Found, error) {
	r := &reader{Client: c, found: Found{Namespace: namespace}, hosts: sets.New[string](), claims: map[client.ObjectKey]*corev1.PersistentVolumeClaim{}, volumes: map[string]*corev1.PersistentVolume{},
		unattached: map[string]bool{}, controllers: map[object]*metav1.OwnerReference{}, workloads: map[object]*Workload{}}
	for _, step := range []func(context.Context) error{r.readWorkloads, r.readStorage, r.addParts, r.readSharing} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	r.found.Workloads = slices.SortedFunc(maps.Values(r.workloads), func(a, b *Workload) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name), cmp.Compare(a.String(), b.String()))
	})
	r.found.shareWriters = shareWriters(r.found.Workloads)
	return &r.found, nil
}

func (r *reader) readWorkloads(ctx context.Context) error {
	var claims corev1.PersistentVolumeClaimList
	var replicaSets metav1.PartialObjectMetadataList
	replicaSets.SetGroupVersionKind(appsv1.SchemeGroupVersion.WithKind("ReplicaSetList"))
	within := client.InNamespace(r.found.Namespace)
	for _, kind := range []struct {
		name string
		read func() error
	}{
		{"pods", func() error { return cluster.Each(ctx, r, &corev1.PodList{}, r.addPod, within) }},
		{"PersistentVolumeClaims", func() error { return r.List(ctx, &claims, within) }},
		{"StatefulSets", func() error { return r.List(ctx, &r.statefulSets, within) }},
		{"Deployments", func() error { return r.List(ctx, &r.deployments, within) }},
		{"ReplicaSets", func() error { return r.List(ctx, &replicaSets, within) }},
	} {
		err := kind.read()
		if apierrors.IsForbidden(err) {
			return cluster.Problemf(cluster.CodeForbidden, "you may not list %s in %s: choose a namespace of yours with -n, or ask an administrator for the ClusterRole view", kind.name, r.found.Where())
		}
		if err != nil {
			return cluster.Explain("list "+kind.name, err)
		}
	}
	for i := range claims.Items {
		r.claims[client.ObjectKeyFromObject(&claims.Items[i])] = &claims.Items[i]
	}
	for i := range replicaSets.Items {
		r.note(&replicaSets.Items[i], "apps/v1", "ReplicaSet")
	}
	return nil
}

func (r *reader) addPod(p *corev1.Pod) {
	if p.Spec.NodeName != "" {
		r.hosts.Insert(p.Spec.NodeName)
	}
	if len(podfacts.ClaimsOf(p)) > 0 {
		r.pods.Items = append(r.pods.Items, *p)
	}
}

// Where names the namespaces that were read.
func (f *Found) Where() string {
	if f.Namespace == "" {
		return "all namespaces"
	}
	return "namespace " + f.Namespace
}

func (r *reader) readStorage(ctx context.Context) error {
	var volumes corev1.PersistentVolumeList
	var drivers storagev1.CSIDriverList
	for _, list := range []client.ObjectList{&volumes, &drivers} {
		err := r.List(ctx, list)
		if apierrors.IsForbidden(err) {
			r.warn("you may not list PersistentVolumes or CSIDrivers, so volumes are taken for network disks that are attached to one node at a time")
		} else if err != nil {
			return cluster.Explain("list PersistentVolumes and CSIDrivers", err)
		}
	}
	for i := range volumes.Items {
		r.volumes[volumes.Items[i].Name] = &volumes.Items[i]
	}
	for i := range drivers.Items {
		r.unattached[drivers.Items[i].Name] = !ptr.Deref(drivers.Items[i].Spec.AttachRequired, true)
	}
	return nil
}

func (r *reader) warn(message string) {
	if !slices.Contains(r.found.Warnings, message) {
		r.found.Warnings = append(r.found.Warnings, message)
	}
}

// note remembers the controller of an object.
func (r *reader) note(o client.Object, apiVersion, kind string) object {
	key := object{o.GetNamespace(), Ref{apiVersion, kind, o.GetName()}}
	r.controllers[key] = metav1.GetControllerOf(o)
	return key
}

// addParts adds all that has claims to its workload. A StatefulSet or a Deployment counts even while it has no pod.
func (r *reader) addParts(ctx context.Context) error {
	type source struct {
		object
		template       corev1.PodTemplateSpec
		claimTemplates []corev1.PersistentVolumeClaim
		pod            *corev1.Pod
		replicas       *int32
	}
	var sources []source
	for i := range r.statefulSets.Items {
		s := &r.statefulSets.Items[i]
		sources = append(sources, source{r.note(s, "apps/v1", "StatefulSet"), s.Spec.Template, s.Spec.VolumeClaimTemplates, nil, s.Spec.Replicas})
	}
	for i := range r.deployments.Items {
		d := &r.deployments.Items[i]
		sources = append(sources, source{r.note(d, "apps/v1", "Deployment"), d.Spec.Template, nil, nil, d.Spec.Replicas})
	}
	for i := range r.pods.Items {
		if p := &r.pods.Items[i]; !placement.Finished(p) {
			sources = append(sources, source{r.note(p, "v1", "Pod"), corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec}, nil, p, nil})
		}
	}
	for _, s := range sources {
		names := podfacts.ClaimsOf(&corev1.Pod{Spec: s.template.Spec})
		if len(names)+len(s.claimTemplates) == 0 {
			continue
		}
		chain, err := r.chainOf(ctx, s.object)
		if err != nil {
			return err
		}
		top := object{s.namespace, topOf(chain)}
		if r.workloads[top] == nil {
			r.workloads[top] = &Workload{Namespace: top.namespace, Ref: top.Ref}
		}
		w := r.workloads[top]
		w.parts = append(w.parts, part{chain, s.template.Labels, s.pod, r.claimsForOneHost(s.namespace, names, s.claimTemplates),
			r.sharesOf(s.namespace, s.template, s.replicas)})
	}
	return nil
}

// topOf returns the topmost of a chain that an app can name, and otherwise its end.
func topOf(chain []Ref) Ref {
	for _, ref := range slices.Backward(chain) {
		if ref.Guardable() {
			return ref
		}
	}
	return chain[len(chain)-1]
}

// chainOf returns an object and its controllers in the same namespace. It ends at one that cannot be read.
func (r *reader) chainOf(ctx context.Context, at object) ([]Ref, error) {
	chain := []Ref{at.Ref}
	for r.controllers[at] != nil {
		owner := r.controllers[at]
		at.Ref = Ref{owner.APIVersion, owner.Kind, owner.Name}
		o := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: at.APIVersion, Kind: at.Kind}}
		if namespaced, err := r.IsObjectNamespaced(o); err == nil && !namespaced || slices.Contains(chain, at.Ref) {
			break
		}
		chain = append(chain, at.Ref)
		if _, known := r.controllers[at]; known {
			continue
		}
		switch err := r.Get(ctx, client.ObjectKey{Namespace: at.namespace, Name: at.Name}, o); {
		case apierrors.IsForbidden(err):
			r.warn(fmt.Sprintf("you may not get objects of kind %s, so it is not known whether they have controllers of their own", at.groupKind()))
		case err != nil && !apierrors.IsNotFound(err) && !meta.IsNoMatchError(err):
			return nil, cluster.Explain("get "+at.String(), err)
		}
		r.controllers[at] = metav1.GetControllerOf(o)
	}
	return chain, nil
}

// claimsForOneHost leaves out the claims that several hosts may share. A claim that does not exist may be for one host.
func (r *reader) claimsForOneHost(namespace string, names []string, templates []corev1.PersistentVolumeClaim) (out []claim) {
	all := slices.Clone(templates)
	for _, name := range names {
		missing := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name}}
		all = append(all, *cmp.Or(r.claims[client.ObjectKey{Namespace: namespace, Name: name}], missing))
	}
	for i := range all {
		modes := all[i].Spec.AccessModes
		if slices.Contains(modes, corev1.ReadWriteMany) || slices.Equal(modes, []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany}) {
			continue
		}
		c := claim{name: all[i].Name, onePod: slices.Contains(modes, corev1.ReadWriteOncePod), volume: r.volumeOf(&all[i])}
		if v := c.volume; v != nil {
			c.unattached = v.Spec.NFS != nil || v.Spec.HostPath != nil || r.unattached[storage.IDOf(v).Driver]
		}
		out = append(out, c)
	}
	return out
}

// volumeOf returns the volume that a claim is bound to, or nil.
func (r *reader) volumeOf(pvc *corev1.PersistentVolumeClaim) *corev1.PersistentVolume {
	if pv := r.volumes[pvc.Spec.VolumeName]; pv != nil && !storage.IsAnothers(pv, pvc) {
		return pv
	}
	return nil
}
