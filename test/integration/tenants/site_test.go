// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

// Package tenants checks that nothing which the admin of one namespace does harms the database of another, or their common node.
// The manager, its policies, and Kubernetes' controllers and scheduler are real. The kubelets, the attacher and the BMCs are played.
package tenants

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// spareHosts never fail. The manager runs on one of them.
const spareHosts = 3

// timeout bounds every wait.
const timeout = 2 * time.Minute

type site struct{ *cluster.Cluster }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually returns what a check still finds wrong when the time is up.
func eventually(ctx context.Context, check func() error) (last error) {
	_ = wait.PollUntilContextTimeout(ctx, 500*time.Millisecond, timeout, true, func(context.Context) (bool, error) {
		last = check()
		return last == nil, nil
	})
	return last
}

func merge(format string, args ...any) client.Patch {
	return client.RawPatch(types.MergePatchType, fmt.Appendf(nil, format, args...))
}

// startSite starts a cluster that is set up as SECURITY.md asks for tenants, and in which so many hosts may fail at once.
func startSite(t *testing.T, failing int) *site {
	t.Helper()
	ctx, dir := t.Context(), t.TempDir()
	binary, err := cluster.Build(ctx, dir)
	must(t, err)
	c, err := cluster.Start(ctx, dir, cluster.Size{Hosts: spareHosts + failing})
	must(t, err)
	t.Cleanup(func() { must(t, c.Stop()) })
	must(t, c.Fill(ctx))
	stop, err := c.StartKubernetes(func(name string) string { return envtest.Component(t, name) })
	must(t, err)
	t.Cleanup(stop)
	must(t, errors.Join(c.RunKubelets(), c.AddBMCs(ctx, c.Hosts...)))
	manager, err := c.StartManager(binary, "--leader-elect=false")
	must(t, err)
	t.Cleanup(func() {
		manager.Stop()
		if log, _ := os.ReadFile(manager.Log); t.Failed() {
			t.Logf("the end of the manager's log:\n%s", log[max(0, len(log)-8<<10):])
		}
	})

	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	must(t, eventually(ctx, func() error {
		return errors.Join(c.Admin.Get(ctx, client.ObjectKeyFromObject(config), config), isTrue(config.Status.Conditions, v1alpha1.ConditionPoliciesEffective))
	}))
	must(t, c.Admin.Patch(ctx, config, merge(`{"spec":{"fenceBudget":{"count":%d},"blindness":{"staleHostsPercent":100}}}`, failing)))
	profile := &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: c.Hosts[0].Name}}
	must(t, c.Admin.Patch(ctx, profile, merge(`{"spec":{"apps":{"preventFence":"Deny"}}}`)))
	return &site{c}
}

func isTrue(conditions []metav1.Condition, kind string) error {
	if meta.IsStatusConditionTrue(conditions, kind) {
		return nil
	}
	return fmt.Errorf("the condition %s is %v", kind, meta.FindStatusCondition(conditions, kind))
}

// team is the admin of one namespace, and has no other rights.
type team struct {
	client.Client
	site      *site
	namespace string
}

func (s *site) newTeam(ctx context.Context, namespace string) (*team, error) {
	c, err := s.ClientAs(namespace)
	if err != nil {
		return nil, err
	}
	binding := &rbacv1.RoleBinding{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "admin"},
		RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "admin"}, Subjects: []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: namespace}}}
	err = errors.Join(s.Admin.Create(ctx, &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}}), s.Admin.Create(ctx, binding))
	if err != nil {
		return nil, err
	}
	own := client.NewNamespacedClient(c, namespace)
	return &team{own, s, namespace}, eventually(ctx, func() error { return own.List(ctx, &v1alpha1.GuardedStatefulAppList{}) })
}

// objects parses the documents of a manifest, after it has replaced pairs of words.
func objects(manifest string, pairs ...string) (all []*unstructured.Unstructured) {
	for document := range strings.SplitSeq(strings.NewReplacer(pairs...).Replace(manifest), "\n---\n") {
		o := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte(document), o); err != nil {
			panic(err) // the manifests are constants
		}
		all = append(all, o)
	}
	return all
}

const volume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: TEAM-NAME}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: TEAM, name: data-NAME-0}
  csi: {driver: ` + cluster.Driver + `, volumeHandle: TEAM-NAME}`

// workload prefers a host, and has the kinds of text that Holdfast reads.
const workload = `
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: NAME
  labels: {app.kubernetes.io/managed-by: Helm, helm.sh/chart: db-1.0.0}
  annotations: {meta.helm.sh/release-name: NAME, argocd.argoproj.io/tracking-id: NAME}
spec:
  serviceName: NAME
  selector: {matchLabels: {app: NAME}}
  updateStrategy: {type: OnDelete}
  template:
    metadata: {labels: {app: NAME}, annotations: {note: text}}
    spec:
      affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [
        {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [HOST]}]}}]}}
      containers:
      - name: db
        image: db
        command: [db]
        args: [serve]
        env: [{name: ROLE, value: primary}]
        ports: [{name: sql, containerPort: PORT}]
        livenessProbe: {httpGet: {port: sql, path: /health, httpHeaders: [{name: Accept, value: text}]}}
        volumeMounts: [{name: data, mountPath: /data, subPath: db}]
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: v1
kind: Service
metadata: {name: NAME, annotations: {note: text}}
spec: {clusterIP: None, selector: {app: NAME}, ports: [{name: sql, port: PORT, appProtocol: sql}]}`

const guard = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: NAME, annotations: {note: text, guard.holdfast.dev/allow-copies: "false"}}
spec:
  workloadRef: {apiVersion: apps/v1, kind: StatefulSet, name: NAME}
  excludeClaims: [other]
  health: {probes: [{name: sql, tcpSocket: {port: sql}}]}
  objectives: {disruptionBudget: Managed}`

// manifest returns the objects of a manifest for a workload of this name.
func (m *team) manifest(text, name string, host *cluster.Host) []*unstructured.Unstructured {
	return objects(text, "TEAM", m.namespace, "NAME", name, "HOST", host.Name, "PORT", fmt.Sprint(m.site.Port()))
}

func create(ctx context.Context, c client.Client, all []*unstructured.Unstructured) (err error) {
	for _, o := range all {
		err = errors.Join(err, c.Create(ctx, o))
	}
	return err
}

// deploy starts a workload with a volume on a host.
func (m *team) deploy(ctx context.Context, name string, host *cluster.Host) error {
	if err := errors.Join(create(ctx, m.site.Admin, m.manifest(volume, name, host)), create(ctx, m, m.manifest(workload, name, host))); err != nil {
		return err
	}
	return m.awaitPod(ctx, name, func(p *corev1.Pod) bool { return p.Spec.NodeName == host.Name })
}

// deployGuarded also puts the workload under guard.
func (m *team) deployGuarded(ctx context.Context, name string, host *cluster.Host) error {
	if err := errors.Join(m.deploy(ctx, name, host), create(ctx, m, m.manifest(guard, name, host))); err != nil {
		return err
	}
	return m.awaitApp(ctx, name, v1alpha1.ConditionProtected)
}

func (m *team) pod(ctx context.Context, workload string) (*corev1.Pod, error) {
	p := &corev1.Pod{}
	return p, m.Get(ctx, client.ObjectKey{Name: workload + "-0"}, p)
}

// awaitPod waits until the pod of a workload runs, and passes a test.
func (m *team) awaitPod(ctx context.Context, workload string, test func(*corev1.Pod) bool) error {
	return eventually(ctx, func() error {
		p, err := m.pod(ctx, workload)
		if err == nil && (p.Status.Phase != corev1.PodRunning || !test(p)) {
			return fmt.Errorf("pod %s/%s is %s on node %q: %v", m.namespace, p.Name, p.Status.Phase, p.Spec.NodeName, p.Status.Conditions)
		}
		return err
	})
}

// restart deletes the pod of a workload, and waits for its successor on the same host.
func (m *team) restart(ctx context.Context, workload string) error {
	old, err := m.pod(ctx, workload)
	if err := errors.Join(err, m.Delete(ctx, old)); err != nil {
		return err
	}
	return m.awaitPod(ctx, workload, func(p *corev1.Pod) bool { return p.UID != old.UID && p.Spec.NodeName == old.Spec.NodeName })
}

func (m *team) awaitApp(ctx context.Context, name, condition string) error {
	return eventually(ctx, func() error {
		var app v1alpha1.GuardedStatefulApp
		return errors.Join(m.Get(ctx, client.ObjectKey{Name: name}, &app), isTrue(app.Status.Conditions, condition))
	})
}
