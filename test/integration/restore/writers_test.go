// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// share is a namespace with the claim "data", which is for one node and on NFS.
type share struct {
	*site
	namespace string
}

func (s *site) newShare(t *testing.T, namespace string) share {
	t.Helper()
	s.create(t, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}},
		&corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: namespace}, Spec: corev1.PersistentVolumeSpec{AccessModes: oneHost, Capacity: size,
			ClaimRef:               &corev1.ObjectReference{Namespace: namespace, Name: "data"},
			PersistentVolumeSource: corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{Server: "nas.example.com", Path: "/" + namespace}}}},
		&corev1.PersistentVolumeClaim{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "data"},
			Spec: corev1.PersistentVolumeClaimSpec{AccessModes: oneHost, Resources: corev1.VolumeResourceRequirements{Requests: size}}})
	return share{s, namespace}
}

func (s share) named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: s.namespace, Name: name}
}

// writing returns the template of a program that writes to the claim.
func writing(program string) corev1.PodTemplateSpec {
	return corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{"app": program}}, Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "app", Image: program, VolumeMounts: []corev1.VolumeMount{{Name: "data", MountPath: "/data"}}}},
		Volumes:    []corev1.Volume{{Name: "data", VolumeSource: corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}}}}}
}

func (s share) deployment(name string) *appsv1.Deployment {
	template := writing(name)
	return &appsv1.Deployment{ObjectMeta: s.named(name), Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: template.Labels},
		Template: template, Strategy: appsv1.DeploymentStrategy{Type: appsv1.RecreateDeploymentStrategyType}}}
}

func (s share) job(name string, template corev1.PodTemplateSpec) *batchv1.Job {
	template.Spec.RestartPolicy = corev1.RestartPolicyNever
	return &batchv1.Job{ObjectMeta: s.named(name), Spec: batchv1.JobSpec{Template: template}}
}

func (s share) app(deployment string) *v1alpha1.GuardedStatefulApp {
	return &v1alpha1.GuardedStatefulApp{ObjectMeta: s.named(deployment), Spec: v1alpha1.GuardedStatefulAppSpec{
		WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: workloads.KindDeployment, Name: deployment}}}
}

func (s share) podsOf(ctx context.Context, program string) ([]corev1.Pod, error) {
	var pods corev1.PodList
	err := s.Client.List(ctx, &pods, client.InNamespace(s.namespace), client.MatchingLabels{"app": program})
	return pods.Items, err
}

// awaitPod waits until the only pod of a program runs under guard, and is not the one with the UID.
func (s share) awaitPod(t *testing.T, program string, not types.UID) (pod *corev1.Pod) {
	t.Helper()
	eventually(t, func(ctx context.Context) error {
		pods, err := s.podsOf(ctx, program)
		if err != nil || len(pods) != 1 {
			return errors.Join(err, fmt.Errorf("%s has %d pods", program, len(pods)))
		}
		pod = &pods[0]
		if pod.UID == not || pod.Status.Phase != corev1.PodRunning || pod.Labels[v1alpha1.LabelApp] == "" {
			return fmt.Errorf("pod %s is not a new one that runs under guard: %v, %v", pod.Name, pod.Labels, pod.Status)
		}
		return nil
	})
	return pod
}

// awaitRefusal waits until the API server refuses a further writer.
func (s share) awaitRefusal(t *testing.T) {
	t.Helper()
	eventually(t, func(ctx context.Context) error {
		err := s.Client.Create(ctx, &corev1.Pod{ObjectMeta: s.named("further"), Spec: writing("further").Spec}, client.DryRunAll)
		if err == nil || !strings.Contains(err.Error(), "[ClaimHasWriter]") {
			return errors.Join(errors.New("a further writer is not refused by its rule, and may get any node"), err)
		}
		return nil
	})
}

func (s share) awaitFinding(t *testing.T, name, reason, words string) {
	t.Helper()
	app := s.app(name)
	eventually(t, func(ctx context.Context) error {
		err := s.Client.Get(ctx, client.ObjectKeyFromObject(app), app)
		if !slices.ContainsFunc(app.Status.Findings, func(f v1alpha1.Finding) bool { return f.Reason == reason && strings.Contains(f.Message, words) }) {
			return errors.Join(err, fmt.Errorf("app %s has no finding %s with %q: %+v", name, reason, words, app.Status.Findings))
		}
		return nil
	})
}

// TestWritersWithoutAttachment needs no setting and no list that is written by hand.
func TestWritersWithoutAttachment(t *testing.T) {
	older := startSite(t, "older", "emulated-version=1.35")
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: older.name}}
	must(t, older.Client.Patch(t.Context(), node, client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"labels":{"kubernetes.io/hostname":"older"}}}`))))
	must(t, older.Client.Status().Patch(t.Context(), node, client.RawPatch(types.MergePatchType, []byte(`{"status":{"conditions":[{"type":"Ready","status":"True"}]}}`))))
	older.create(t, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "another"}}) // a cluster of one node refuses no writer

	t.Run("a second writer gets no other node", func(t *testing.T) {
		t.Parallel()
		s := older.newShare(t, "alone")
		s.create(t, s.deployment("db"), s.app("db"))
		first := s.awaitPod(t, "db", "")
		s.awaitRefusal(t)
		must(t, s.Client.Delete(t.Context(), first))
		db := s.awaitPod(t, "db", first.UID)
		s.awaitRefusal(t)

		backup := s.job("backup-29123456", writing("backup")) // as a CronJob names it
		s.create(t, backup)
		s.awaitFinding(t, "db", v1alpha1.ReasonWriterRefused, "cronjob/backup")
		if pods, err := s.podsOf(t.Context(), "backup"); err != nil || len(pods) > 0 {
			t.Fatalf("the backup has %d pods (%v)", len(pods), err)
		}

		reader, joiner := writing("reader"), writing("joiner")
		reader.Spec.Containers[0].VolumeMounts[0].ReadOnly = true
		joiner.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
		s.create(t, s.job("reader", reader), s.job("joiner", joiner))
		s.awaitPod(t, "reader", "")
		if bound := s.awaitPod(t, "joiner", "").Spec.NodeSelector[corev1.LabelHostname]; bound != db.Spec.NodeName {
			t.Errorf("the writer with the gate is bound to node %q, and the database runs on %s", bound, db.Spec.NodeName)
		}
	})

	t.Run("two guarded Deployments that share the claim both come back", func(t *testing.T) {
		t.Parallel()
		s := older.newShare(t, "shared")
		s.create(t, s.deployment("web"), s.deployment("worker"), s.app("web"), s.app("worker"))
		for _, name := range []string{"web", "worker"} {
			s.awaitFinding(t, name, v1alpha1.ReasonWritersNotKeptTogether, "deployment/web and deployment/worker")
		}
		for _, names := range [][]string{{"web"}, {"worker"}, {"web", "worker"}} {
			deleted := map[string]types.UID{}
			s.awaitRefusal(t)
			for _, name := range names {
				pod := s.awaitPod(t, name, "")
				deleted[name] = pod.UID
				must(t, s.Client.Delete(t.Context(), pod))
			}
			s.awaitPod(t, "web", deleted["web"])
			s.awaitPod(t, "worker", deleted["worker"])
		}
		old := s.awaitPod(t, "worker", "")
		rollout := `{"spec":{"template":{"metadata":{"annotations":{"example.com/revision":"2"}}}}}`
		must(t, s.Client.Patch(t.Context(), s.deployment("worker"), client.RawPatch(types.MergePatchType, []byte(rollout))))
		s.awaitPod(t, "worker", old.UID)
		s.awaitRefusal(t)
	})
}
