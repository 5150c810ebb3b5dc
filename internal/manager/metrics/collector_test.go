// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package metrics

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// now is 1,000,000 seconds after the epoch.
var now = time.Unix(1e6, 0)

func ago(d time.Duration) metav1.Time { return metav1.Time{Time: now.Add(-d)} }

func at(d time.Duration) *metav1.Time { t := ago(d); return &t }

func reader(t *testing.T, funcs interceptor.Funcs, objects ...client.Object) client.Reader {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	return fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...).WithInterceptorFuncs(funcs).Build()
}

func collector(t *testing.T, objects ...client.Object) *Collector {
	t.Helper()
	unreachable := func(hosts []string) ([]string, int) {
		if hosts[0] == "host-9" {
			return nil, 0 // not probed yet
		}
		return slices.DeleteFunc(slices.Clone(hosts), func(h string) bool { return h != "host-2" }), 1
	}
	return New(reader(t, interceptor.Funcs{}, objects...), clocktesting.NewFakePassiveClock(now), unreachable)
}

// cluster returns one app with pods held on a failed host, and one healthy app.
func cluster() []client.Object {
	named := func(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name} }
	in := func(namespace, name string) metav1.ObjectMeta {
		return metav1.ObjectMeta{Namespace: namespace, Name: name}
	}
	return []client.Object{
		&v1alpha1.GuardConfig{ObjectMeta: named("cluster"),
			Spec:   v1alpha1.GuardConfigSpec{FenceBudget: v1alpha1.FenceBudget{Count: 2, WindowSeconds: 3600}},
			Status: v1alpha1.GuardConfigStatus{LastObserved: at(10 * time.Second), PoliciesProvenAt: at(100 * time.Second)}},
		&v1alpha1.GuardedStatefulApp{ObjectMeta: in("shop", "ledger"), Status: v1alpha1.GuardedStatefulAppStatus{
			Conditions: []metav1.Condition{{Type: v1alpha1.ConditionProtected, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonPoliciesEffective},
				{Type: v1alpha1.ConditionApplicationHealthy, Status: metav1.ConditionFalse, Reason: v1alpha1.ReasonProbesFail}},
			IfHostDies:     &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeStaysHeld, Reason: "NoContrast", OnlyIfHung: true},
			IfHostGoesDark: &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeStaysHeld, Reason: v1alpha1.ReasonNoMethod, Step: "AddWatchdog"},
			Findings:       []v1alpha1.Finding{{Reason: v1alpha1.ReasonPodCannotEnd}, {Reason: v1alpha1.ReasonWriteRefused}},
			Host:           "host-3", DownSince: new(metav1.NewMicroTime(now)),
			Members: []v1alpha1.Member{{Pod: "ledger-0", Host: "host-3", Held: "host-3-a-1"}, {Pod: "ledger-1", Host: "host-1", Healthy: "False"},
				{Pod: "ledger-2", Host: "host-3", Held: "host-3-a-1", Healthy: "False"}}}},
		&v1alpha1.GuardedStatefulApp{ObjectMeta: in("shop", "queue")},
		&v1alpha1.FencingProfile{ObjectMeta: named("rack"), Status: v1alpha1.FencingProfileStatus{DrillFailedAt: at(time.Hour), Readiness: []v1alpha1.HostReadiness{
			{NodeName: "host-1", Ready: "True"}, {NodeName: "host-2", Ready: "False"}, {NodeName: "host-9", Ready: "True"}}}},
		&v1alpha1.FencingProfile{ObjectMeta: named("overlaps"), Status: v1alpha1.FencingProfileStatus{Readiness: []v1alpha1.HostReadiness{
			{NodeName: "host-1", Ready: "False"}}}},
		&v1alpha1.HostIncident{ObjectMeta: named("host-3-a-1"), Spec: v1alpha1.HostIncidentSpec{NodeName: "host-3", BootID: "a", Episode: 1},
			Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepHolding, Verdict: "KubeletDown",
				Conditions: []metav1.Condition{{Type: v1alpha1.ConditionBlocked, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonActionHold}}}},
		&v1alpha1.HostIncident{ObjectMeta: named("host-4-b-1"), Spec: v1alpha1.HostIncidentSpec{NodeName: "host-4", BootID: "b", Episode: 1},
			Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed, Verdict: "Healthy",
				Attempts: []v1alpha1.Attempt{{ID: "off-1", State: v1alpha1.AttemptSettled, PowerBefore: "On", IntendedAt: ago(time.Minute)}}}},
		&v1alpha1.HostIncident{ObjectMeta: named("host-5-c-1"), Spec: v1alpha1.HostIncidentSpec{NodeName: "host-5", BootID: "c", Episode: 1}},
	}
}

// TestMetrics compares all metrics of a cluster with testdata.
func TestMetrics(t *testing.T) {
	c := collector(t, cluster()...)
	startLeading(t, c)
	c.Phases().OnUpdate(incident(), incident(v1alpha1.Phase{Name: "Fencing", DurationMillis: 1500}, v1alpha1.Phase{Name: "Fencing-2", DurationMillis: 40000}))
	want, err := os.Open("testdata/metrics.txt")
	if err != nil {
		t.Fatal(err)
	}
	defer want.Close()
	if err := testutil.CollectAndCompare(c, want); err != nil {
		t.Error(err)
	}
}

func TestMetricsFollowTheConventionsOfPrometheus(t *testing.T) {
	c := collector(t, cluster()...)
	startLeading(t, c)
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(c)
	problems, err := testutil.GatherAndLint(registry)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}

// startLeading starts the collector as on the leader.
func startLeading(t *testing.T, c *Collector) (end func()) {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- c.Start(ctx) }()
	for c.since.Load() == nil {
		time.Sleep(time.Millisecond)
	}
	end = func() {
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
		ended <- nil
	}
	t.Cleanup(end)
	return end
}

func TestLeaderMetrics(t *testing.T) {
	c := collector(t)
	says := func(want string) {
		t.Helper()
		if err := testutil.CollectAndCompare(c, strings.NewReader(want), "holdfast_leader", "holdfast_leader_since_timestamp_seconds"); err != nil {
			t.Error(err)
		}
	}
	const standby = `
# HELP holdfast_leader 1 if this replica is the leader, otherwise 0.
# TYPE holdfast_leader gauge
holdfast_leader 0
`
	says(standby)
	end := startLeading(t, c)
	says(`
# HELP holdfast_leader 1 if this replica is the leader, otherwise 0.
# TYPE holdfast_leader gauge
holdfast_leader 1
# HELP holdfast_leader_since_timestamp_seconds When this replica became the leader. Only the leader exports this metric.
# TYPE holdfast_leader_since_timestamp_seconds gauge
holdfast_leader_since_timestamp_seconds 1e+06
`)
	end()
	says(standby)
}

// TestPoliciesProvenIsZeroInEmptyCluster checks that the metric is 0, not absent, before the first proof.
func TestPoliciesProvenIsZeroInEmptyCluster(t *testing.T) {
	want := `
# HELP holdfast_policies_proven_timestamp_seconds When the leader last verified that the API server enforces Holdfast's admission policies. It tests that every five minutes.
# TYPE holdfast_policies_proven_timestamp_seconds gauge
holdfast_policies_proven_timestamp_seconds 0
`
	if err := testutil.CollectAndCompare(collector(t), strings.NewReader(want), "holdfast_policies_proven_timestamp_seconds", "holdfast_fence_budget_allowed"); err != nil {
		t.Error(err)
	}
}

// TestCollectWithUnreadableCache expects the metrics that do not come from the cache, and no failed scrape.
func TestCollectWithUnreadableCache(t *testing.T) {
	fails := interceptor.Funcs{List: func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error {
		return errors.New("the cache is not started")
	}}
	c := New(reader(t, fails), clocktesting.NewFakePassiveClock(now), nil)
	if n := testutil.CollectAndCount(c); n != 1+len(openSteps) {
		t.Errorf("%d metrics, want holdfast_leader and the phases alone", n)
	}
}

func TestHostObservableWithAgents(t *testing.T) {
	objects := cluster()
	objects[0].(*v1alpha1.GuardConfig).Spec.Witness.Enabled = true
	want := `
# HELP holdfast_host_observable 1 if this replica can reach the kubelet's port 10250 on the node, or if witness agents answer. Otherwise 0, and Holdfast might be unable to confirm a future hang of the node. Only nodes in a FencingProfile have this metric.
# TYPE holdfast_host_observable gauge
holdfast_host_observable{node="host-1"} 1
holdfast_host_observable{node="host-2"} 1
`
	if err := testutil.CollectAndCompare(collector(t, objects...), strings.NewReader(want), "holdfast_host_observable"); err != nil {
		t.Error(err)
	}
}

func TestProofRefutedLastsWhileTheIncidentIsOpen(t *testing.T) {
	of := func(node string, step v1alpha1.IncidentStep, refuted metav1.ConditionStatus) *v1alpha1.HostIncident {
		return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: node + "-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: node},
			Status: v1alpha1.HostIncidentStatus{Step: step, Conditions: []metav1.Condition{{Type: v1alpha1.ConditionProofRefuted, Status: refuted}}}}
	}
	c := collector(t, of("a", v1alpha1.StepRecovering, metav1.ConditionTrue), of("b", v1alpha1.StepResolved, metav1.ConditionTrue),
		of("c", v1alpha1.StepResolved, metav1.ConditionFalse), of("d", v1alpha1.StepClosed, metav1.ConditionTrue), of("e", v1alpha1.StepRetired, metav1.ConditionTrue))
	want := `
# HELP holdfast_proof_refuted 1 for each open incident whose node has shown life after its proof, so that a volume may have two writers.
# TYPE holdfast_proof_refuted gauge
holdfast_proof_refuted{incident="a-1",node="a"} 1
holdfast_proof_refuted{incident="b-1",node="b"} 1
`
	if err := testutil.CollectAndCompare(c, strings.NewReader(want), "holdfast_proof_refuted"); err != nil {
		t.Error(err)
	}
}
