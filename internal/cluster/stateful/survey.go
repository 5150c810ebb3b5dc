// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package stateful

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// Objects are those of one namespace, or of all. A survey points into them, and does not change them.
type Objects struct {
	Pods         []corev1.Pod
	StatefulSets []appsv1.StatefulSet
	Deployments  []appsv1.Deployment
	Claims       []corev1.PersistentVolumeClaim
	// Volume returns a PersistentVolume, or nil.
	Volume func(name string) *corev1.PersistentVolume
	// Owner reads a controller of another kind. It returns the zero value for one that is gone or may not be read.
	Owner func(namespace string, ref metav1.OwnerReference) (Owner, error)
}

// Owner is what a survey needs of a controller.
type Owner struct {
	controller *metav1.OwnerReference
	optsOut    bool
	// ClusterWide is true for a kind without a namespace, which no app can name.
	ClusterWide bool
}

// OwnerOf describes an object as an owner.
func OwnerOf(o metav1.Object) Owner {
	return Owner{controller: metav1.GetControllerOf(o), optsOut: optsOut(o)}
}

// Scopes knows which kinds have a namespace.
type Scopes interface {
	IsObjectNamespaced(runtime.Object) (bool, error)
}

// ReadOwner asks the API server. An object of a kind that it does not have is not found.
func ReadOwner(ctx context.Context, live client.Reader, scopes Scopes, namespace string, ref Ref) (Owner, error) {
	o := &metav1.PartialObjectMetadata{TypeMeta: metav1.TypeMeta{APIVersion: ref.APIVersion, Kind: ref.Kind}}
	if namespaced, err := scopes.IsObjectNamespaced(o); err == nil && !namespaced {
		return Owner{ClusterWide: true}, nil
	}
	err := live.Get(ctx, client.ObjectKey{Namespace: namespace, Name: ref.Name}, o)
	if meta.IsNoMatchError(err) {
		err = apierrors.NewNotFound(schema.GroupResource{Resource: ref.Kind}, ref.Name)
	}
	return OwnerOf(o), err
}

func optsOut(o metav1.Object) bool {
	value, has := o.GetAnnotations()[v1alpha1.AnnotationOptOut]
	return has && !strings.EqualFold(value, "false")
}

// Survey has the workloads of some namespaces.
type Survey struct {
	// Workloads have claims of any access mode. They are sorted by namespace and name.
	Workloads []*Workload
	// shareWriters has the long-running workloads that write to each share.
	shareWriters map[shareID][]*Workload
}

// object is the key of an object.
type object struct {
	namespace string
	Ref
}

// source is what a part is made from.
type source struct {
	object
	template       corev1.PodTemplateSpec
	claimTemplates []corev1.PersistentVolumeClaim
	replicas       *int32
	pod            *corev1.Pod
	deployment     *appsv1.Deployment
}

// surveyor has what one survey has read.
type surveyor struct {
	Objects
	claims map[client.ObjectKey]*corev1.PersistentVolumeClaim
	owners map[object]Owner
}

// Survey adds all that has claims to its workload. A StatefulSet or a Deployment counts even while it has no pod. After an error, the
// result lacks only the parts whose owners could not be read.
func (o Objects) Survey() (*Survey, error) {
	s := surveyor{Objects: o, claims: map[client.ObjectKey]*corev1.PersistentVolumeClaim{}, owners: map[object]Owner{}}
	for i := range o.Claims {
		s.claims[client.ObjectKeyFromObject(&o.Claims[i])] = &o.Claims[i]
	}
	var failed []error
	workloads := map[object]*Workload{}
	for _, from := range s.sources() {
		names := podfacts.ClaimsIn(&from.template.Spec)
		if len(names)+len(from.claimTemplates) == 0 {
			continue
		}
		part := Part{Pod: from.pod, Deployment: from.deployment, labels: from.template.Labels, optsOut: optsOut(&from.template),
			Disks: s.disksOf(from, names), shares: s.sharesOf(from, names)}
		if err := s.addChain(&part, from.object); err != nil {
			failed = append(failed, err)
			continue
		}
		top := object{from.namespace, topOf(part.Chain)}
		if workloads[top] == nil {
			workloads[top] = &Workload{Namespace: top.namespace, Ref: top.Ref}
		}
		workloads[top].Parts = append(workloads[top].Parts, part)
	}
	all := slices.SortedFunc(maps.Values(workloads), func(a, b *Workload) int {
		if order := cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name)); order != 0 {
			return order
		}
		return cmp.Compare(a.String(), b.String())
	})
	return &Survey{all, shareWriters(all)}, errors.Join(failed...)
}

func (s surveyor) sources() (all []source) {
	note := func(o client.Object, apiVersion, kind string) object {
		key := object{o.GetNamespace(), Ref{apiVersion, kind, o.GetName()}}
		s.owners[key] = OwnerOf(o)
		return key
	}
	for i := range s.StatefulSets {
		set := &s.StatefulSets[i]
		all = append(all, source{object: note(set, "apps/v1", "StatefulSet"), template: set.Spec.Template, replicas: set.Spec.Replicas,
			claimTemplates: set.Spec.VolumeClaimTemplates})
	}
	for i := range s.Deployments {
		d := &s.Deployments[i]
		all = append(all, source{object: note(d, "apps/v1", "Deployment"), template: d.Spec.Template, replicas: d.Spec.Replicas, deployment: d})
	}
	for i := range s.Pods {
		if p := &s.Pods[i]; !placement.Finished(p) {
			all = append(all, source{object: note(p, "v1", "Pod"), template: corev1.PodTemplateSpec{ObjectMeta: p.ObjectMeta, Spec: p.Spec}, pod: p})
		}
	}
	return all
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

// addChain gives a part an object and its controllers in the same namespace. The chain ends at one that cannot be read.
func (s surveyor) addChain(part *Part, at object) error {
	for owner := s.owners[at]; !owner.ClusterWide && !slices.Contains(part.Chain, at.Ref); owner = s.owners[at] {
		part.Chain = append(part.Chain, at.Ref)
		part.optsOut = part.optsOut || owner.optsOut
		next := owner.controller
		if next == nil {
			break
		}
		at.Ref = Ref{next.APIVersion, next.Kind, next.Name}
		if _, known := s.owners[at]; known {
			continue
		}
		read, err := s.Owner(at.namespace, *next)
		if err != nil {
			return err
		}
		s.owners[at] = read
	}
	return nil
}

// disksOf leaves out shares, and what is only read. A claim that does not exist may be a disk.
func (s surveyor) disksOf(from source, names []string) (disks []Disk) {
	all := slices.Clone(from.claimTemplates)
	for _, name := range names {
		missing := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Name: name}}
		all = append(all, *cmp.Or(s.claims[client.ObjectKey{Namespace: from.namespace, Name: name}], missing))
	}
	for i := range all {
		modes := all[i].Spec.AccessModes
		if !storage.IsShare(&all[i]) && !slices.Equal(modes, []corev1.PersistentVolumeAccessMode{corev1.ReadOnlyMany}) {
			disks = append(disks, Disk{Claim: all[i].Name, Modes: modes, Volume: s.volumeOf(&all[i])})
		}
	}
	return disks
}

// volumeOf returns the volume that a claim is bound to, or nil.
func (s surveyor) volumeOf(pvc *corev1.PersistentVolumeClaim) *corev1.PersistentVolume {
	if pvc.Spec.VolumeName == "" {
		return nil
	}
	if pv := s.Volume(pvc.Spec.VolumeName); pv != nil && !storage.IsAnothers(pv, pvc) {
		return pv
	}
	return nil
}
