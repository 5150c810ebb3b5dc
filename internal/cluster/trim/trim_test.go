// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package trim_test

import (
	"maps"
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// unguardedPod returns a typical pod that is not guarded, after change was applied to it.
func unguardedPod(change func(*corev1.Pod)) *corev1.Pod {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: "web-7-x", UID: "u", ResourceVersion: "7", Labels: map[string]string{"app": "web"},
		Annotations: map[string]string{"a": strings.Repeat("x", 2000)}, ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "kubelet"}},
		OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", Name: "web-7", UID: "s", Controller: ptr.To(true)}}}}
	p.Spec.NodeName = "a"
	p.Spec.Containers = []corev1.Container{{Name: "web", Image: "web", Env: []corev1.EnvVar{{Name: "A", Value: strings.Repeat("x", 2000)}},
		Ports: []corev1.ContainerPort{{Name: "http", ContainerPort: 8080}}}}
	p.Status.Phase, p.Status.PodIP, p.Status.PodIPs = corev1.PodRunning, "198.51.100.7", []corev1.PodIP{{IP: "198.51.100.7"}}
	if change != nil {
		change(p)
	}
	return p
}

// An app in mode Observe gives its pods no label, and has to see them as it would in mode Enforce.
func TestTrimForCacheTakesOnlyTheEnvironmentOfAPod(t *testing.T) {
	for _, app := range []string{"", "db"} {
		label := func(p *corev1.Pod) { p.Labels[v1alpha1.LabelApp] = app }
		p := unguardedPod(label)
		trim.ForCache(p)
		want := unguardedPod(label)
		want.ManagedFields = nil
		want.Spec.Containers[0].Env = nil
		if !reflect.DeepEqual(p, want) {
			t.Errorf("with the label %q, the trimmed pod is %+v", app, p)
		}
	}
}

// A detach does not cut a host off from a volume that a pod names itself, so the manager has to see that volume, also in a large pod.
func TestTrimForCacheKeepsInlineVolumes(t *testing.T) {
	p := unguardedPod(func(p *corev1.Pod) {
		p.Annotations["notes"] = strings.Repeat("x", 100<<10)
		p.Spec.Volumes = []corev1.Volume{{Name: "share", VolumeSource: corev1.VolumeSource{NFS: &corev1.NFSVolumeSource{Server: "filer", Path: "/"}}}}
	})
	trim.ForCache(p)
	if volumes := storage.VolumesOf(t.Context(), nil, p); len(volumes) != 1 || !volumes[0].Inline {
		t.Errorf("the trimmed pod has the volumes %+v", volumes)
	}
}

// TestTrimForCacheKeepsLabelsAndAnnotations checks that none is removed. A merge patch that removes the only one in the
// cache would remove all.
func TestTrimForCacheKeepsLabelsAndAnnotations(t *testing.T) {
	for _, o := range []client.Object{&corev1.Node{}, &corev1.Pod{}, &corev1.Namespace{}, &corev1.PersistentVolume{}, &storagev1.VolumeAttachment{}} {
		several := func() map[string]string {
			return map[string]string{v1alpha1.AnnotationMaintenance: "1h", "csi.volume.kubernetes.io/nodeid": "{}"}
		}
		o.SetLabels(several())
		o.SetAnnotations(several())
		o.SetManagedFields([]metav1.ManagedFieldsEntry{{}})
		trim.ForCache(o)
		if !maps.Equal(o.GetLabels(), several()) || !maps.Equal(o.GetAnnotations(), several()) {
			t.Errorf("%T: labels %v, annotations %v", o, o.GetLabels(), o.GetAnnotations())
		}
	}
}

func TestLargeAppStillAllowsCopies(t *testing.T) {
	app := &v1alpha1.GuardedStatefulApp{}
	app.Annotations = map[string]string{v1alpha1.AnnotationAllowCopies: "true", "notes": strings.Repeat("x", 100<<10)}
	trim.ForCache(app)
	if !trim.IsTrimmed(app) || guardedapp.CopyPolicyOf(app) != guardedapp.CopiesAllowed {
		t.Errorf("the cached app has %d annotations, and allows no copies or is whole", len(app.Annotations))
	}
}

func TestCachedWritesStayInTheCache(t *testing.T) {
	p := fixtures.PodWithClaims("data")
	p.Spec.Containers = []corev1.Container{{VolumeMounts: []corev1.VolumeMount{{Name: p.Spec.Volumes[0].Name}}}}
	trim.ForCache(p)
	if p.Annotations[placement.CachedWrites] == "" || len(validation.ValidateAnnotations(p.Annotations, nil)) == 0 {
		t.Fatalf("a user could write the annotations %v", p.Annotations)
	}
	patch := client.MergeFrom(p.DeepCopy())
	p.Annotations["a"] = "b"
	if text, err := patch.Data(p); string(text) != `{"metadata":{"annotations":{"a":"b"}}}` {
		t.Errorf("the patch is %s: %v", text, err)
	}
}
