// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package velero

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/uuid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// WaitContainer is the init container that keeps a restored pod from starting before its files are back.
const WaitContainer = "restore-wait"

// first are the resources that are restored first, in order. The others follow by name.
var first = []string{"customresourcedefinitions.apiextensions.k8s.io", "storageclasses.storage.k8s.io", "persistentvolumes", "persistentvolumeclaims",
	"clusterroles.rbac.authorization.k8s.io", "roles.rbac.authorization.k8s.io", "serviceaccounts", "clusterrolebindings.rbac.authorization.k8s.io",
	"rolebindings.rbac.authorization.k8s.io", "secrets", "configmaps", "limitranges", "priorityclasses.scheduling.k8s.io", "pods", "replicasets.apps", "endpoints", "services"}

func (i item) rank() int {
	if at := slices.Index(first, i.resource); at >= 0 {
		return at
	}
	return len(first)
}

// restore is one run.
type restore struct {
	Cluster
	backup  *Backup
	id      string
	renamed map[string]string
	// dropped has the PersistentVolumes that are not restored, because their claims get new ones.
	dropped map[string]bool
	// fill has a function for each created pod, which gives it its files.
	fill []func() error
}

// Restore creates the objects of a backup that do not exist, and returns when the files are back. renamed has new names of
// namespaces. Like Velero, it goes on after an error: a workload is restored even if its pod was refused.
func (c Cluster) Restore(ctx context.Context, b *Backup, renamed map[string]string) error {
	r := &restore{Cluster: c, backup: b, id: string(uuid.NewUUID()), renamed: renamed, dropped: map[string]bool{}}
	var failed []error
	for name, ns := range b.namespaces {
		copied := ns.DeepCopy()
		copied.ObjectMeta, copied.Status = metav1.ObjectMeta{Name: r.target(name), Labels: copied.Labels, Annotations: copied.Annotations}, corev1.NamespaceStatus{}
		failed = append(failed, client.IgnoreAlreadyExists(c.Client.Create(ctx, copied)))
	}
	for _, i := range slices.SortedStableFunc(slices.Values(b.items), func(x, y item) int {
		return cmp.Or(cmp.Compare(x.rank(), y.rank()), cmp.Compare(x.resource, y.resource))
	}) {
		if err := r.create(ctx, i); err != nil {
			failed = append(failed, fmt.Errorf("restore %s %s/%s: %w", i.resource, i.GetNamespace(), i.GetName(), err))
		}
	}
	for _, fill := range r.fill {
		failed = append(failed, fill())
	}
	if c.BeforeLastStep != nil {
		c.BeforeLastStep()
	}
	for _, i := range b.items {
		if i.resource == "persistentvolumes" && b.copied[i.GetName()] {
			failed = append(failed, r.patchNewVolume(ctx, i))
		}
	}
	return errors.Join(failed...)
}

// patchNewVolume is the last step. The volume that replaces one of the backup gets its labels and its reclaim policy.
func (r *restore) patchNewVolume(ctx context.Context, i item) error {
	var old, now corev1.PersistentVolume
	var claim corev1.PersistentVolumeClaim
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(i.Object, &old); err != nil {
		return err
	}
	key := client.ObjectKey{Namespace: r.target(old.Spec.ClaimRef.Namespace), Name: old.Spec.ClaimRef.Name}
	if err := await.Every(ctx, 100*time.Millisecond, "the restored claim "+key.String()+" to be bound", func() (bool, error) {
		err := r.Client.Get(ctx, key, &claim)
		return claim.Spec.VolumeName != "", err
	}); err != nil {
		return err
	}
	if err := r.Client.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &now); err != nil {
		return err
	}
	patched := now.DeepCopy()
	patched.Labels, patched.Spec.PersistentVolumeReclaimPolicy = old.Labels, old.Spec.PersistentVolumeReclaimPolicy
	return r.Client.Patch(ctx, patched, client.MergeFrom(&now))
}

func (r *restore) target(namespace string) string { return cmp.Or(r.renamed[namespace], namespace) }

// create creates one object, unless it exists or is not needed.
func (r *restore) create(ctx context.Context, i item) error {
	o, from := i.DeepCopy(), client.ObjectKeyFromObject(i)
	for _, field := range []string{"generateName", "uid", "resourceVersion", "generation", "creationTimestamp", "ownerReferences"} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	unstructured.RemoveNestedField(o.Object, "status")
	o.SetNamespace(r.target(from.Namespace))
	o.SetLabels(labels.Merge(o.GetLabels(), labels.Set{"velero.io/backup-name": "played", "velero.io/restore-name": r.id}))
	if err := r.prepare(i.resource, o, from); err != nil || i.resource == "persistentvolumes" && r.dropped[from.Name] {
		return err
	}
	key := client.ObjectKeyFromObject(o)
	if err := r.Client.Get(ctx, key, o.DeepCopy()); !apierrors.IsNotFound(err) {
		return err
	}
	if err := r.Client.Create(ctx, o); err != nil {
		return client.IgnoreAlreadyExists(err)
	}
	if volume, _, _ := unstructured.NestedString(o.Object, "spec", "volumeName"); i.resource == "persistentvolumeclaims" && volume == "" {
		return r.Provision(ctx, key)
	}
	if files := r.backup.files[from]; i.resource == "pods" && len(files) > 0 {
		r.fill = append(r.fill, func() error { return r.copyFiles(ctx, o, files) })
	}
	return nil
}

// prepare changes an object as Velero does for its kind.
func (r *restore) prepare(resource string, o *unstructured.Unstructured, from client.ObjectKey) error {
	unbind := func(m *metav1.ObjectMeta) {
		for _, key := range []string{"pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller", "volume.kubernetes.io/selected-node"} {
			delete(m.Annotations, key)
		}
	}
	switch resource {
	case "persistentvolumes":
		return edit(o, func(pv *corev1.PersistentVolume) {
			r.dropped[pv.Name] = r.backup.copied[pv.Name] || pv.Spec.PersistentVolumeReclaimPolicy == corev1.PersistentVolumeReclaimDelete
			if unbind(&pv.ObjectMeta); pv.Spec.ClaimRef != nil {
				pv.Spec.ClaimRef = &corev1.ObjectReference{Namespace: r.target(pv.Spec.ClaimRef.Namespace), Name: pv.Spec.ClaimRef.Name}
			}
		})
	case "persistentvolumeclaims":
		return edit(o, func(claim *corev1.PersistentVolumeClaim) {
			if unbind(&claim.ObjectMeta); r.dropped[claim.Spec.VolumeName] {
				claim.Spec.VolumeName = ""
			}
		})
	case "services":
		return edit(o, func(s *corev1.Service) {
			if s.Spec.ClusterIP != corev1.ClusterIPNone {
				s.Spec.ClusterIP, s.Spec.ClusterIPs = "", nil
			}
		})
	case "pods":
		return edit(o, func(p *corev1.Pod) { r.preparePod(p, from) })
	}
	return nil
}

func (r *restore) preparePod(p *corev1.Pod, from client.ObjectKey) {
	p.Spec.NodeName, p.Spec.Priority = "", nil
	p.Spec.InitContainers = slices.DeleteFunc(p.Spec.InitContainers, func(c corev1.Container) bool { return c.Name == WaitContainer })
	wait := corev1.Container{Name: WaitContainer, Image: r.WaitImage, Args: []string{r.id}}
	for volume := range r.backup.files[from] {
		wait.VolumeMounts = append(wait.VolumeMounts, corev1.VolumeMount{Name: volume, MountPath: "/restores/" + volume})
	}
	if len(wait.VolumeMounts) > 0 {
		p.Spec.InitContainers = slices.Insert(p.Spec.InitContainers, 0, wait)
	}
}

// edit changes an object by its type.
func edit[T any](o *unstructured.Unstructured, change func(*T)) (err error) {
	var typed T
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &typed); err != nil {
		return err
	}
	change(&typed)
	o.Object, err = runtime.DefaultUnstructuredConverter.ToUnstructured(&typed)
	return err
}

// copyFiles plays the agent on the pod's host. Once the init container runs, it writes the files of each volume, and then
// the one that the container waits for.
func (r *restore) copyFiles(ctx context.Context, created client.Object, volumes map[string]map[string][]byte) error {
	var pod corev1.Pod
	key := client.ObjectKeyFromObject(created)
	if err := await.Every(ctx, 100*time.Millisecond, "the init container of the restored pod "+key.String(), func() (bool, error) {
		if err := r.Client.Get(ctx, key, &pod); err != nil || pod.UID != created.GetUID() {
			return false, errors.Join(err, fmt.Errorf("the restored pod %s is gone", key))
		}
		return len(pod.Status.InitContainerStatuses) > 0 && pod.Status.InitContainerStatuses[0].State.Running != nil, nil
	}); err != nil {
		return err
	}
	for volume, files := range volumes {
		pv, err := r.VolumeOf(ctx, &pod, volume)
		if err != nil {
			return err
		}
		dir := r.Dir(pv.Spec.CSI.VolumeHandle)
		for path, content := range files {
			err = errors.Join(err, write(filepath.Join(dir, path), content))
		}
		if err := errors.Join(err, write(filepath.Join(dir, ".velero", r.id), nil)); err != nil {
			return err
		}
	}
	return nil
}

func write(path string, content []byte) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, content, 0o644))
}
