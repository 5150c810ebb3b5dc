// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package restore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/test/doubles/velero"
)

// workload is a guarded workload of one pod. The files of its volume are backed up, or else the volume is retained.
type workload struct {
	name, kind, claim string
	files             bool
}

var (
	db   = workload{"db", workloads.KindStatefulSet, "data-db-0", true}
	web  = workload{"web", workloads.KindDeployment, "web", true}
	wiki = workload{"wiki", workloads.KindDeployment, "wiki", false}
)

// rows is the name of the file with a workload's data.
const rows = "rows"

// deploy creates a namespace with these workloads, and writes their data once they are guarded.
func (s *site) deploy(t *testing.T, namespace string, all ...workload) {
	t.Helper()
	s.create(t, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}})
	for _, w := range all {
		named := metav1.ObjectMeta{Namespace: namespace, Name: w.name}
		template := corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": w.name}}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app"}},
			TerminationGracePeriodSeconds: new(int64(1))}}
		selector, policy := &metav1.LabelSelector{MatchLabels: template.Labels}, corev1.PersistentVolumeReclaimRetain
		if w.files {
			template.Annotations, policy = map[string]string{velero.AnnotationVolumes: "data"}, corev1.PersistentVolumeReclaimDelete
		}
		claim := &corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: w.claim},
			Spec: corev1.PersistentVolumeClaimSpec{AccessModes: oneHost, Resources: corev1.VolumeResourceRequirements{Requests: size}}}
		must(t, s.provision(t.Context(), client.ObjectKeyFromObject(claim), policy))
		s.create(t, claim.DeepCopy())
		if w.kind == workloads.KindStatefulSet {
			s.create(t, &appsv1.StatefulSet{ObjectMeta: named, Spec: appsv1.StatefulSetSpec{Selector: selector, Template: template,
				VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{ObjectMeta: metav1.ObjectMeta{Name: "data"}, Spec: claim.Spec}}}})
		} else {
			template.Spec.Volumes = []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: w.claim}}}}
			s.create(t, &appsv1.Deployment{ObjectMeta: named, Spec: appsv1.DeploymentSpec{Selector: selector, Template: template,
				Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}}})
		}
		s.create(t, &v1alpha1.GuardedStatefulApp{ObjectMeta: named, Spec: v1alpha1.GuardedStatefulAppSpec{
			WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: w.kind, Name: w.name}, Objectives: &v1alpha1.Objectives{DisruptionBudget: v1alpha1.DisruptionBudgetManaged},
			Health: v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(5432)}}}}}})
	}
	for _, w := range all {
		must(t, os.WriteFile(filepath.Join(s.Dir(s.awaitGuarded(t, namespace, w).Spec.CSI.VolumeHandle), rows), []byte(w.name+" of "+s.name), 0o600))
	}
}

// awaitGuarded waits until the workload's only pod runs under guard, and returns its volume.
func (s *site) awaitGuarded(t *testing.T, namespace string, w workload) (pv *corev1.PersistentVolume) {
	t.Helper()
	eventually(t, func(ctx context.Context) (err error) {
		var pods corev1.PodList
		if err := s.Client.List(ctx, &pods, client.InNamespace(namespace), client.MatchingLabels{"app": w.name}); err != nil || len(pods.Items) != 1 {
			return errors.Join(err, fmt.Errorf("%s/%s has %d pods", namespace, w.name, len(pods.Items)))
		}
		p, app := &pods.Items[0], &v1alpha1.GuardedStatefulApp{}
		if p.Status.Phase != corev1.PodRunning || len(p.OwnerReferences) == 0 || p.Labels[v1alpha1.LabelApp] != w.name || p.Labels[v1alpha1.LabelTraffic] == "" {
			return fmt.Errorf("pod %s does not run as a guarded pod of its workload: %v, %v, %v", p.Name, p.Labels, p.OwnerReferences, p.Status)
		}
		if pv, err = s.VolumeOf(ctx, p, "data"); err != nil || pv.Labels[v1alpha1.LabelGuardedVolume] == "" {
			return errors.Join(err, fmt.Errorf("the volume of pod %s is not guarded", p.Name))
		}
		if err := s.Client.Delete(ctx, p, client.GracePeriodSeconds(0), client.DryRunAll); err == nil || !strings.Contains(err.Error(), "[RemovalGradeDelete]") {
			return errors.Join(err, fmt.Errorf("a forced delete of pod %s is not refused by its rule", p.Name))
		}
		other := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "other"}, Spec: p.Spec}
		if err := s.Client.Create(ctx, other, client.DryRunAll); !keptFromNode(other, err) {
			return errors.Join(err, fmt.Errorf("a second pod on claim %s is neither gated nor refused by its rule", w.claim))
		}
		return errors.Join(s.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: w.name}, app), isTrue(app.Status.Conditions, v1alpha1.ConditionProtected))
	})
	return pv
}

// restore restores a backup, which must cause no error.
func (s *site) restore(t *testing.T, b *velero.Backup, renamed map[string]string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	must(t, s.Restore(ctx, b, renamed))
}

// checkRestored checks that db and web run under guard, with the data that they had on a site.
func (s *site) checkRestored(t *testing.T, namespace string, from *site) {
	t.Helper()
	for _, w := range []workload{db, web} {
		data, err := os.ReadFile(filepath.Join(s.Dir(s.awaitGuarded(t, namespace, w).Spec.CSI.VolumeHandle), rows))
		if want := w.name + " of " + from.name; string(data) != want {
			t.Errorf("the volume of %s has %q (%v), want %q", w.name, data, err, want)
		}
	}
}

func (s *site) backUp(t *testing.T, clusterWide bool, namespaces ...string) *velero.Backup {
	t.Helper()
	b, err := s.Take(t.Context(), clusterWide, namespaces...)
	must(t, err)
	return b
}

func (s *site) testSameCluster(t *testing.T) {
	s.deploy(t, s.name, db, web)
	backup := s.backUp(t, false, s.name)
	t.Run("under another name", func(t *testing.T) {
		s.restore(t, backup, map[string]string{s.name: "copy"})
		s.checkRestored(t, "copy", s)
	})
	t.Run("under its own name", func(t *testing.T) {
		lost, ns := s.awaitGuarded(t, s.name, db), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: s.name}}
		must(t, errors.Join(s.Client.Delete(t.Context(), ns), os.RemoveAll(s.Dir(lost.Spec.CSI.VolumeHandle))))
		eventually(t, func(ctx context.Context) error {
			if err := s.Client.Get(ctx, client.ObjectKeyFromObject(ns), ns); !apierrors.IsNotFound(err) {
				return fmt.Errorf("the namespace is not gone: %v", ns.Status)
			}
			return nil
		})
		s.restore(t, backup, nil)
		s.checkRestored(t, s.name, s)
	})
}

// testKeysWithoutApp restores the objects of a namespace without their apps, as they were while a pod was held and another
// one waited.
func (s *site) testKeysWithoutApp(t *testing.T) {
	ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "without-app", Annotations: map[string]string{v1alpha1.AnnotationClaims: "db=data",
		v1alpha1.AnnotationShared: "db=data", v1alpha1.AnnotationHeld: "db-0=node-1-boot", v1alpha1.AnnotationAdmitted: "data=uid"}}}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: ns.Name, Name: "waits", Labels: map[string]string{v1alpha1.LabelApp: "db", v1alpha1.LabelTraffic: "Keep"},
		Annotations: map[string]string{v1alpha1.AnnotationAsked: "1"}}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "app"}},
		SchedulingGates: []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}}}
	driver := &storagev1.CSIDriver{ObjectMeta: metav1.ObjectMeta{Name: "unused-" + s.name, Labels: map[string]string{v1alpha1.LabelGuardedVolume: "guarded"}}}
	s.create(t, ns, pod, driver)
	eventually(t, func(ctx context.Context) (err error) {
		for _, o := range []client.Object{ns, pod, driver} {
			err = errors.Join(err, s.Client.Get(ctx, client.ObjectKeyFromObject(o), o))
			if keys := fmt.Sprint(o.GetLabels(), o.GetAnnotations(), pod.Spec.SchedulingGates); strings.Contains(keys, "guard.holdfast.dev/") {
				err = errors.Join(err, fmt.Errorf("%s still has %s", o.GetName(), keys))
			}
		}
		return err
	})
}

// testOtherCluster restores all that another site has.
func (s *site) testOtherCluster(t *testing.T, from *site, backup *velero.Backup) {
	s.restore(t, backup, nil)
	s.checkRestored(t, from.name, from)
	if got, want := s.awaitGuarded(t, from.name+"-retained", wiki), from.awaitGuarded(t, from.name+"-retained", wiki); got.Spec.CSI.VolumeHandle != want.Spec.CSI.VolumeHandle {
		t.Errorf("the retained volume %s came back as %s", want.Spec.CSI.VolumeHandle, got.Spec.CSI.VolumeHandle)
	}
}

func TestRestore(t *testing.T) {
	newest, older := startSite(t, "newest"), startSite(t, "older", "emulated-version=1.35")
	each := func(name string, test func(*site, *testing.T)) {
		if !t.Run(name, func(t *testing.T) {
			for _, s := range []*site{newest, older} {
				t.Run(s.name, func(t *testing.T) { t.Parallel(); test(s, t) })
			}
		}) {
			t.FailNow()
		}
	}
	each("the same cluster", (*site).testSameCluster)
	each("keys that no app accounts for", (*site).testKeysWithoutApp)
	each("a volume moves to another claim", (*site).testOtherClaim)

	patch := client.RawPatch(types.MergePatchType, []byte(`{"spec":{"fenceBudget":{"count":0},"witness":{"enabled":true}}}`))
	must(t, older.Client.Patch(t.Context(), older.reconcileConfig(t), patch))
	settings, backups := older.reconcileConfig(t).Spec, map[*site]*velero.Backup{}
	for _, s := range []*site{newest, older} {
		s.deploy(t, s.name+"-retained", wiki)
		backups[s] = s.backUp(t, true, s.name, s.name+"-retained", admission.DefaultNamespace)
	}
	each("another cluster", func(s *site, t *testing.T) {
		from := map[*site]*site{newest: older, older: newest}[s]
		s.testOtherCluster(t, from, backups[from])
		// One cluster takes over the restored settings. The other keeps those that were set there.
		if got := s.reconcileConfig(t).Spec; !equality.Semantic.DeepEqual(got, settings) {
			t.Errorf("the GuardConfig has %+v, want %+v", got, settings)
		}
		var copies corev1.ConfigMapList
		must(t, s.Client.List(t.Context(), &copies, client.InNamespace(admission.DefaultNamespace)))
		if len(copies.Items) != 1 || !strings.Contains(copies.Items[0].Data["spec.json"], `"count":0`) {
			t.Errorf("the next backup would have the copies %v, want one with the present settings", copies.Items)
		}
	})
}

// keptFromNode reports whether a new pod that named its Node has got the gate, or the refusal of an older API server.
func keptFromNode(created *corev1.Pod, err error) bool {
	if err != nil {
		return strings.Contains(err.Error(), "[NewcomerOnNode]")
	}
	return created.Spec.NodeName == "" && len(created.Spec.SchedulingGates) > 0
}
