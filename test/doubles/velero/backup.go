// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package velero plays a backup and a restore of Velero with default options, as its source of May 2026 makes them. It
// has what decides whether a restore brings the data back: the order of kinds, the fields that are removed, that nothing is
// overwritten, and that files return only through the pod that the restore itself has created.
package velero

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// AnnotationVolumes on a pod names the volumes whose files are backed up, separated by commas.
const AnnotationVolumes = "backup.velero.io/backup-volumes"

// Cluster is a cluster with its storage.
type Cluster struct {
	// Client and Discovery have an administrator's rights, like Velero.
	Client    client.Client
	Discovery discovery.DiscoveryInterface
	// Dir returns the directory with the files of a CSI volume.
	Dir func(handle string) string
	// Provision makes an empty volume for a restored claim that names none.
	Provision func(ctx context.Context, claim client.ObjectKey) error
	// WaitImage has the program of the package wait as its entry point.
	WaitImage string
	// BeforeLastStep runs when a restore has brought back the objects and their files. It may be nil.
	BeforeLastStep func()
}

// Backup has objects, and the files of some volumes.
type Backup struct {
	namespaces map[string]corev1.Namespace
	items      []item
	// files has the files of each pod, by the name of the volume and by their paths in it.
	files map[client.ObjectKey]map[string]map[string][]byte
	// copied has the names of the PersistentVolumes with these files.
	copied map[string]bool
}

type item struct {
	resource string
	*unstructured.Unstructured
}

// neverRestored are the resources that Velero leaves out of every restore. It makes namespaces in its own way.
var neverRestored = []string{"namespaces", "nodes", "events", "events.events.k8s.io", "csinodes.storage.k8s.io", "volumeattachments.storage.k8s.io"}

// Take backs up namespaces with the PersistentVolumes of their claims or, if clusterWide is set, with all objects that have
// no namespace.
func (c Cluster) Take(ctx context.Context, clusterWide bool, namespaces ...string) (*Backup, error) {
	b := &Backup{namespaces: map[string]corev1.Namespace{}, files: map[client.ObjectKey]map[string]map[string][]byte{}, copied: map[string]bool{}}
	for _, name := range namespaces {
		var ns corev1.Namespace
		if err := c.Client.Get(ctx, client.ObjectKey{Name: name}, &ns); err != nil {
			return nil, err
		}
		b.namespaces[name] = ns
	}
	groups, err := c.Discovery.ServerPreferredResources()
	if err != nil {
		return nil, err
	}
	for _, group := range discovery.FilteredBy(discovery.SupportsAllVerbs{Verbs: []string{"list", "create", "get", "delete"}}, groups) {
		for _, r := range group.APIResources {
			kind := schema.FromAPIVersionAndKind(group.GroupVersion, r.Kind+"List")
			resource := schema.GroupResource{Group: kind.Group, Resource: r.Name}.String()
			if slices.Contains(neverRestored, resource) || !r.Namespaced && !clusterWide && resource != "persistentvolumes" {
				continue
			}
			if err := c.addAll(ctx, b, kind, resource, clusterWide); err != nil {
				return nil, fmt.Errorf("back up %s: %w", resource, err)
			}
		}
	}
	return b, nil
}

func (c Cluster) addAll(ctx context.Context, b *Backup, kind schema.GroupVersionKind, resource string, clusterWide bool) error {
	var list unstructured.UnstructuredList
	list.SetGroupVersionKind(kind)
	if err := c.Client.List(ctx, &list); err != nil {
		return err
	}
	for i := range list.Items {
		o := &list.Items[i]
		namespace := o.GetNamespace()
		if resource == "persistentvolumes" {
			namespace, _, _ = unstructured.NestedString(o.Object, "spec", "claimRef", "namespace")
		}
		if _, chosen := b.namespaces[namespace]; !chosen && (namespace != "" || !clusterWide) ||
			o.GetDeletionTimestamp() != nil || o.GetLabels()["velero.io/exclude-from-backup"] == "true" {
			continue
		}
		b.items = append(b.items, item{resource, o})
		if resource == "pods" {
			if err := c.addFiles(ctx, b, o); err != nil {
				return err
			}
		}
	}
	return nil
}

// addFiles adds the files of the volumes that a pod's annotation names.
func (c Cluster) addFiles(ctx context.Context, b *Backup, o *unstructured.Unstructured) error {
	var pod corev1.Pod
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &pod); err != nil {
		return err
	}
	volumes := map[string]map[string][]byte{}
	for name := range strings.FieldsFuncSeq(pod.Annotations[AnnotationVolumes], func(r rune) bool { return r == ',' }) {
		pv, err := c.VolumeOf(ctx, &pod, name)
		if err != nil {
			return err
		}
		b.copied[pv.Name], volumes[name] = true, map[string][]byte{}
		dir := os.DirFS(c.Dir(pv.Spec.CSI.VolumeHandle))
		if err := fs.WalkDir(dir, ".", func(path string, entry fs.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				volumes[name][path], err = fs.ReadFile(dir, path)
			}
			return err
		}); err != nil {
			return err
		}
	}
	b.files[client.ObjectKeyFromObject(&pod)] = volumes
	return nil
}

// File returns the content of a file in the backup of a pod's volume.
func (b *Backup) File(pod client.ObjectKey, volume, path string) []byte {
	return b.files[pod][volume][path]
}

// VolumeOf returns the PersistentVolume behind a volume of a pod.
func (c Cluster) VolumeOf(ctx context.Context, pod *corev1.Pod, volume string) (*corev1.PersistentVolume, error) {
	at := slices.IndexFunc(pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == volume && v.PersistentVolumeClaim != nil })
	if at < 0 {
		return nil, fmt.Errorf("pod %s has no volume %s with a claim", pod.Name, volume)
	}
	claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Spec.Volumes[at].PersistentVolumeClaim.ClaimName}}
	if err := c.Client.Get(ctx, client.ObjectKeyFromObject(claim), claim); err != nil {
		return nil, err
	}
	var pv corev1.PersistentVolume
	return &pv, c.Client.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &pv)
}
