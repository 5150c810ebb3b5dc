// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package refusals runs the controller of apps and the dry runs against an API server, with the identity from config/rbac and
// Holdfast's own policies. The tests add policies and webhooks of others.
package refusals

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	options "sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/event"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexers"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

var cluster *envtest.Cluster

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	os.Exit(envtest.Main(m, &cluster))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// create creates the object of a YAML text, with its status.
func create(t *testing.T, format string, args ...any) *unstructured.Unstructured {
	t.Helper()
	o := &unstructured.Unstructured{}
	must(t, yaml.Unmarshal(fmt.Appendf(nil, format, args...), o))
	status := o.Object["status"]
	must(t, cluster.Client.Create(t.Context(), o))
	if status != nil {
		patch, err := json.Marshal(map[string]any{"status": status})
		must(t, err)
		must(t, cluster.Client.Status().Patch(t.Context(), o, client.RawPatch(types.MergePatchType, patch)))
	}
	return o
}

// temporary creates an object until the end of the test.
func temporary(t *testing.T, format string, args ...any) *unstructured.Unstructured {
	t.Helper()
	o := create(t, format, args...)
	t.Cleanup(func() {
		must(t, client.IgnoreNotFound(cluster.Client.Delete(context.Background(), o, client.GracePeriodSeconds(0))))
	})
	return o
}

func patch(t *testing.T, o client.Object, text string) {
	t.Helper()
	must(t, cluster.Client.Patch(t.Context(), o, client.RawPatch(types.MergePatchType, []byte(text))))
}

// asHoldfast returns the configuration of the manager's ServiceAccount.
func asHoldfast() *rest.Config {
	config := rest.CopyConfig(cluster.Config)
	config.Impersonate.UserName = admission.Identity{}.Username()
	return config
}

var filled sync.Once

// fill gives the cluster three hosts that can be fenced, and the tenants shop and bank. The pod of bank would wait at the gate.
func fill(t *testing.T) {
	_, err := cluster.Apply(t.Context(), "manager", "rbac")
	must(t, err)
	var devices, readiness string
	for i := 1; i <= 3; i++ {
		patch(t, create(t, `{apiVersion: v1, kind: Node, metadata: {name: node-%d},
 status: {allocatable: {pods: "10"}, conditions: [{type: Ready, status: "True"}],
 addresses: [{type: InternalIP, address: 127.0.0.%[1]d}]}}`, i), `{"spec":{"taints":null}}`)
		devices += fmt.Sprintf(`{nodeName: node-%[1]d, address: 127.0.0.%[1]d},`, i)
		readiness += fmt.Sprintf(`{nodeName: node-%d, ready: "True", reason: Ready},`, i)
	}
	const ours = "apiVersion: guard.holdfast.dev/v1alpha1"
	create(t, `{%s, kind: GuardConfig, metadata: {name: cluster}, spec: {}}`, ours)
	create(t, `{%s, kind: FencingProfile, metadata: {name: all}, status: {readiness: [%s]}, spec: {
 nodeSelector: {matchExpressions: [{key: spare, operator: DoesNotExist}]},
 levels: [{methods: [{name: bmc, ipmi: {credentialsSecretRef: {name: bmc}, hosts: [%s]}}]}]}}`, ours, readiness, devices)
	create(t, `{%s, kind: HostIncident, metadata: {name: old}, status: {step: Closed},
 spec: {nodeName: node-3, nodeUID: a, bootID: b, systemUUID: c, episode: 1}}`, ours)
	create(t, `{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {namespace: holdfast-system, name: holdfast-manager}}`)
	create(t, `{apiVersion: v1, kind: Namespace, metadata: {name: engine}}`)
	addTenant(t, "shop", "node-1", byWorkload)
	addTenant(t, "bank", "node-2", `podSelector: {matchLabels: {runs: db}}`)
	direct, err := client.New(asHoldfast(), client.Options{Scheme: envtest.Scheme()})
	must(t, err)
	must(t, cluster.InstallPolicies(t.Context(), direct))
}

const byWorkload = `workloadRef: {apiVersion: apps/v1, kind: StatefulSet, name: db}`

// addTenant creates a namespace with the pod db-0, its volume and the app db. The pod has no address, so nothing is probed.
func addTenant(t *testing.T, name, host, appSpec string) (app client.Object) {
	const spec = `containers: [{name: db, image: db}], volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]`
	create(t, `{apiVersion: v1, kind: Namespace, metadata: {name: %s}}`, name)
	create(t, `{apiVersion: v1, kind: PersistentVolume, metadata: {name: %[1]s},
 spec: {accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, csi: {driver: csi.example.org, volumeHandle: %[1]s}}}`, name)
	create(t, `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {namespace: %[1]s, name: data},
 spec: {accessModes: [ReadWriteOnce], volumeName: %[1]s, resources: {requests: {storage: 1Gi}}}}`, name)
	create(t, `{apiVersion: storage.k8s.io/v1, kind: VolumeAttachment, metadata: {name: %[1]s},
 spec: {attacher: csi.example.org, nodeName: %[2]s, source: {persistentVolumeName: %[1]s}}}`, name, host)
	set := create(t, `{apiVersion: apps/v1, kind: StatefulSet, metadata: {namespace: %s, name: db},
 spec: {selector: {matchLabels: {runs: db}}, template: {metadata: {labels: {runs: db}}, spec: {%s}}}}`, name, spec)
	create(t, `{apiVersion: v1, kind: Pod, metadata: {namespace: %s, name: db-0, labels: {runs: db},
 ownerReferences: [{apiVersion: apps/v1, kind: StatefulSet, name: db, uid: %q, controller: true}]},
 spec: {nodeName: %s, %s}, status: {phase: Running, conditions: [{type: Ready, status: "True"}]}}`, name, set.GetUID(), host, spec)
	return create(t, `{apiVersion: guard.holdfast.dev/v1alpha1, kind: GuardedStatefulApp, metadata: {namespace: %s, name: db},
 spec: {%s}}`, name, appSpec)
}

// leader is a running manager. The test moves the time of its dry runs.
type leader struct {
	*dryrun.Tester
	apps *guardedstatefulapp.Reconciler
	time *clocktesting.FakeClock
	stop func()
}

func startLeader(t *testing.T) *leader {
	t.Helper()
	filled.Do(func() { fill(t) })
	mgr, err := ctrl.NewManager(asHoldfast(), ctrl.Options{Scheme: envtest.Scheme(), Metrics: metricsserver.Options{BindAddress: "0"},
		Controller: options.Controller{SkipNameValidation: new(true)}})
	must(t, err)
	must(t, indexers.Register(t.Context(), mgr.GetFieldIndexer()))
	l, steady := &leader{time: clocktesting.NewFakeClock(time.Now())}, monotonic.NewClock(clock.RealClock{})
	l.Tester, err = dryrun.New(mgr, monotonic.NewClock(l.time), admission.DefaultNamespace)
	must(t, err)
	l.apps = &guardedstatefulapp.Reconciler{Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Clock: steady, DryRuns: l.Tester,
		Prober: observation.NewProber(steady, func(string) {})}
	must(t, l.apps.SetupWithManager(mgr, make(chan event.GenericEvent)))
	ctx, cancel := context.WithCancel(t.Context())
	over := make(chan error, 1)
	go func() { over <- mgr.Start(ctx) }()
	l.stop = sync.OnceFunc(func() { cancel(); must(t, <-over) })
	t.Cleanup(l.stop)
	mgr.GetCache().WaitForCacheSync(ctx)
	return l
}

// tryAll lets an hour pass and sends the dry runs that are then due.
func (l *leader) tryAll(t *testing.T) (sent int) {
	t.Helper()
	must(t, l.ReadConfig(t.Context()))
	for l.time.Step(time.Hour); l.TryNext(t.Context()); {
		sent++
	}
	return sent
}

// reconcile stands in for the periodic reconcile of a tenant's app.
func (l *leader) reconcile(t *testing.T, tenant string) {
	t.Helper()
	if _, err := l.apps.Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Namespace: tenant, Name: "db"}}); err != nil {
		t.Log(err)
	}
}

// summary returns what a tenant's app says about refused writes.
func summary(t *testing.T, tenant string) string {
	t.Helper()
	var app v1alpha1.GuardedStatefulApp
	must(t, cluster.Client.Get(t.Context(), types.NamespacedName{Namespace: tenant, Name: "db"}, &app))
	if status := fmt.Sprint(app.Status, app.Status.IfHostDies); strings.Contains(status, "acme") {
		t.Fatalf("the status names another tenant: %s", status)
	}
	lines := []string{fmt.Sprint("guards=", len(app.Finalizers) > 0)}
	for _, kind := range []string{v1alpha1.ConditionAccepted, v1alpha1.ConditionFencingReady} {
		if c := meta.FindStatusCondition(app.Status.Conditions, kind); c != nil {
			lines = append(lines, fmt.Sprintf("%s=%s/%s", kind, c.Status, c.Reason))
		}
	}
	if f := app.Status.IfHostDies; f != nil {
		lines = append(lines, fmt.Sprintf("%s/%s: %s", f.Outcome, f.Reason, f.Message))
	}
	found := slices.DeleteFunc(app.Status.Findings, func(f v1alpha1.Finding) bool {
		return f.Reason != v1alpha1.ReasonWriteRefused && f.Reason != v1alpha1.ReasonWebhookOnOneHost
	})
	return fmt.Sprintf("%s\n%d findings %v", strings.Join(lines, "\n"), len(found), found)
}

// Parts of a summary.
const moves, staysHeld, noFinding = "Moves/Fenced", "StaysHeld/WriteRefused", "\n0 findings"

// await polls until look returns a text with all the words.
func await(t *testing.T, look func() string, words ...string) (seen string) {
	t.Helper()
	if wait.PollUntilContextTimeout(t.Context(), 250*time.Millisecond, time.Minute, true, func(context.Context) (bool, error) {
		seen = look()
		return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(seen, w) }), nil
	}) != nil {
		t.Fatalf("want %q in:\n%s", words, seen)
	}
	return seen
}

// expect repeats the dry runs until the summary of a tenant has all the words.
func (l *leader) expect(t *testing.T, tenant string, words ...string) string {
	t.Helper()
	return await(t, func() string { l.tryAll(t); l.reconcile(t, tenant); return summary(t, tenant) }, words...)
}
