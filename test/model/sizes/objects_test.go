// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package sizes

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
)

func largePodSpec(pod *corev1.PodSpec) {
	text, many := strings.Repeat("x", 100*kib), numbered(20_000, "%d")
	c := &pod.Containers[0]
	c.Args, c.Env = many, []corev1.EnvVar{{Name: "CONFIG", Value: text}}
	c.ReadinessProbe = &corev1.Probe{ProbeHandler: corev1.ProbeHandler{HTTPGet: &corev1.HTTPGetAction{Port: intstr.FromInt32(80), Path: text}}}
	c.Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Exec: &corev1.ExecAction{Command: many}}}
	pod.HostAliases = []corev1.HostAlias{{Hostnames: many}}
	pod.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{LabelSelector: selecting(many...)}}}}
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "share", VolumeSource: corev1.VolumeSource{NFS: &corev1.NFSVolumeSource{Path: text}}})
}

// TestLargeObjectsOfATenant has no managedFields, which their writer can remove.
func TestLargeObjectsOfATenant(t *testing.T) {
	s := newShop(t, 4)
	w, many := s.add("db", statefulSet, 2, 1), numbered(50_000, "a/%d")
	w.set.Spec.Selector, w.set.Finalizers, w.set.Spec.VolumeClaimTemplates[0].Labels = selecting(append(numbered(50_000, "%d"), "db")...), many, keysOf(50_000)
	w.set.Spec.Template.Spec = *w.set.Spec.Template.Spec.DeepCopy()
	w.set.Spec.Template.Annotations, w.set.Spec.Template.Spec.Tolerations = keysOf(20_000), slices.Repeat([]corev1.Toleration{{Key: "a"}}, 50_000)
	largePodSpec(&w.set.Spec.Template.Spec)
	for _, p := range w.pods {
		largePodSpec(&p.Spec)
		p.Annotations, p.OwnerReferences = keysOf(20_000), append(slices.Repeat([]metav1.OwnerReference{{APIVersion: "example.com/v1"}}, 10_000), p.OwnerReferences...)
	}
	named := metav1.ObjectMeta{Namespace: "shop", Name: "large", Labels: keysOf(50_000), Finalizers: many}
	s.objects = append(s.objects,
		&policyv1.PodDisruptionBudget{ObjectMeta: named, Spec: policyv1.PodDisruptionBudgetSpec{Selector: selecting(many...)}},
		&corev1.Service{ObjectMeta: named, Spec: corev1.ServiceSpec{Selector: keysOf(50_000), Ports: make([]corev1.ServicePort, 20_000)}},
		&corev1.PersistentVolumeClaim{ObjectMeta: named, Spec: corev1.PersistentVolumeClaimSpec{Selector: selecting(many...)}},
		&appsv1.Deployment{ObjectMeta: named, Spec: appsv1.DeploymentSpec{Selector: selecting(many...), Template: w.set.Spec.Template}},
		&metav1.PartialObjectMetadata{ObjectMeta: named})
	if bytes := s.atRest(); bytes > mib {
		t.Errorf("a reconcile allocates %d KiB", bytes/kib)
	}
	s.expectGuarded("db", w.pods...)
	for _, o := range s.objects {
		cached := o.DeepCopyObject().(client.Object)
		must(t, s.Get(t.Context(), client.ObjectKeyFromObject(o), cached))
		again := cached.DeepCopyObject().(client.Object)
		if trim.ForCache(again); admission.JSONSize(cached) > 16*kib || admission.JSONSize(again) != admission.JSONSize(cached) {
			t.Errorf("the cache keeps %d bytes of %T, and %d after a second trim", admission.JSONSize(cached), o, admission.JSONSize(again))
		}
	}
}

func TestLargePodKeepsWhatDecidesAboutIt(t *testing.T) {
	s := newShop(t, 3)
	p := s.add("db", statefulSet, 1, 2).pods[0]
	largePodSpec(&p.Spec)
	p.Labels[v1alpha1.LabelApp], p.Finalizers, p.Annotations = "db", []string{"example.com/other", v1alpha1.FinalizerHold}, keysOf(20_000)
	p.Annotations[v1alpha1.AnnotationEvictable] = "incident"
	p.Spec.Tolerations = []corev1.Toleration{{Key: v1alpha1.TaintFenced, Operator: corev1.TolerationOpExists}}
	p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "data0", ReadOnly: true}, {Name: "data1"}}
	c, cached := newCluster(t, s.objects...), &corev1.Pod{}
	must(t, c.Get(t.Context(), client.ObjectKeyFromObject(p), cached))
	for what, of := range map[string]func(*corev1.Pod) any{
		"volumes":    func(p *corev1.Pod) any { return storage.VolumesOf(t.Context(), c, p) },
		"mounts":     func(p *corev1.Pod) any { return p.Spec.Containers[0].VolumeMounts },
		"toleration": func(p *corev1.Pod) any { return podfacts.ToleratesFence(p) },
		"metadata": func(p *corev1.Pod) any {
			return []any{p.Labels, p.Finalizers, p.OwnerReferences, p.Annotations[v1alpha1.AnnotationEvictable]}
		},
	} {
		if !reflect.DeepEqual(of(cached), of(p)) {
			t.Errorf("%s: %+v, and in the cache %+v", what, of(p), of(cached))
		}
	}
}

func TestPatchOfLargePodLeavesOtherAnnotations(t *testing.T) {
	p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Annotations: map[string]string{v1alpha1.AnnotationAsked: "1", "config": strings.Repeat("x", 100*kib)}}}
	trim.ForCache(p)
	patch := client.MergeFrom(p.DeepCopy())
	delete(p.Annotations, v1alpha1.AnnotationAsked)
	if text, err := patch.Data(p); string(text) != `{"metadata":{"annotations":{"`+v1alpha1.AnnotationAsked+`":null}}}` {
		t.Errorf("the patch is %s: %v", text, err)
	}
}

func TestOwnersThatDoNotExistCostFewRequests(t *testing.T) {
	s := newShop(t, 3)
	w := s.add("db", operator, 100, 1)
	for _, p := range w.pods {
		for _, name := range numbered(200, p.Name+"-%d") {
			p.OwnerReferences = append(p.OwnerReferences, metav1.OwnerReference{APIVersion: "example.com/v1", Kind: "Part", Name: name, UID: types.UID(name)})
		}
	}
	s.atRest()
	if reads := s.api.read["PartialObjectMetadata"]; reads > 200 {
		t.Errorf("a reconcile reads %d owners", reads)
	}
	s.expectGuarded("db", w.pods...)
}
