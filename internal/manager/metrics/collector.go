// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package metrics exports Holdfast's state to Prometheus. The help texts become docs/reference/metrics.md.
package metrics

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
)

// readTimeout bounds reads from the cache. They only block while the cache is being filled.
const readTimeout = 5 * time.Second

// descriptions are the results of all calls of describe.
var descriptions []*prometheus.Desc

func describe(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc("holdfast_"+name, help, labels, nil)
	descriptions = append(descriptions, d)
	return d
}

var (
	leader      = describe("leader", "1 if this replica is the leader, otherwise 0.")
	leaderSince = describe("leader_since_timestamp_seconds",
		"When this replica became the leader. Only the leader exports this metric.")
	lastObserved = describe("last_observed_timestamp_seconds",
		"When a leader last reported that it is working. The leader reports every 30 s.")
	policiesProven = describe("policies_proven_timestamp_seconds",
		"When the leader last verified that the API server enforces Holdfast's admission policies. It tests that every five minutes.")
	configCondition = describe("config_condition", "Always 1. There is a series for each condition of the GuardConfig.", "condition", "status", "reason")

	workloads              = describe("workloads", "The number of stateful workloads whose state is Guarded, Observed or Unguarded.", "state")
	workloadsWouldFailOver = describe("workloads_would_fail_over", "The number of guarded workloads with the forecast Moves.")
	workloadsDown          = describe("workloads_down", "The number of guarded or observed workloads of which fewer pods serve than usual.")

	heldPods = describe("held_pods", "The number of the app's pods that are held on the node. An app without any has one series, without a node.",
		"namespace", "app", "node")
	heldPodsDown           = describe("held_pods_down", "The number of held pods that fail their probes.", "namespace", "app", "node")
	heldPodsWithoutTraffic = describe("held_pods_without_traffic",
		"The number of held pods that pass their probes but are out of their Services. Absent if there are none.", "namespace", "app", "node")
	podsCannotEnd = describe("pods_cannot_end",
		"The number of the app's pods that have outlasted their grace period, or wait for a volume that another node fails to unmount. "+
			"Absent if there are none.", "namespace", "app", "node")
	dryRunsRefused = describe("dry_runs_refused",
		"1 while the app has the finding WriteRefused, because the API server refuses a write of its failover. Absent otherwise.",
		"namespace", "app", "mode")
	appCondition = describe("app_condition",
		"Always 1. There is a series for each condition of the app. An app that has no status yet has Protected with the status Unknown. "+
			"Only ApplicationHealthy has a node, which is that of the first pod that does not pass its probes.",
		"namespace", "app", "mode", "condition", "status", "reason", "node")
	ifHostDies = describe("if_host_dies",
		"Always 1. The outcome says what would happen to the app if the worst of its nodes died now: Moves, RestartsInPlace or StaysHeld. "+
			"The label only_if_hung is true if StaysHeld does not hold for a loss of power, and is empty otherwise.",
		"namespace", "app", "mode", "outcome", "reason", "only_if_hung")
	ifHostGoesDark = describe("if_host_goes_dark",
		"Always 1. The outcome says what would happen to the app if one of its nodes died together with its BMC or hypervisor: Moves or StaysHeld. "+
			"With StaysHeld, the step names what would make the app move.",
		"namespace", "app", "mode", "outcome", "reason", "step")

	openIncidents = describe("open_incidents", "The number of open incidents at each step.", "step")
	vacatedNodes  = describe("vacated_nodes",
		"The number of fenced nodes whose pods are released, and whose applications have recovered or had five minutes for that.")
	hostVerdict = describe("host_verdict",
		"1 for each open incident. The verdict is Holdfast's current conclusion about the node.", "node", "verdict", "incident")
	incidentBlocked = describe("incident_blocked", "1 for each open incident that needs a person.", "incident", "node", "reason")
	proofRefuted    = describe("proof_refuted",
		"1 for each open incident whose node has shown life after its proof, so that a volume may have two writers.", "incident", "node")

	fenceDeviceReady = describe("fence_device_ready", "1 if Holdfast could fence the node now, otherwise 0.", "profile", "node")
	hostObservable   = describe("host_observable",
		"1 if this replica can reach the kubelet's port 10250 on the node, or if witness agents answer. Otherwise 0, and Holdfast "+
			"might be unable to confirm a future hang of the node. Only nodes in a FencingProfile have this metric.", "node")
	fenceMethodBroken = describe("fence_method_broken_nodes",
		"The number of nodes for which this method does not work, while another one can still fence them. Absent if there are none.", "profile", "method")
	drillFailed = describe("drill_failed",
		"1 from the failure of a drill of the FencingProfile until a drill passes. Otherwise 0.", "profile")
	fenceBudgetAllowed = describe("fence_budget_allowed",
		"How many running nodes Holdfast is allowed to power off in the sliding time window of the fence budget.")
	fenceBudgetUsed = describe("fence_budget_used",
		"The number of running nodes that Holdfast has commanded to power off in the time window of the fence budget.")
	recentFences = describe("recent_fences",
		"The number of stored HostIncidents of the last 24 hours in which Holdfast has commanded the node to power off. Absent if there are none.", "node")

	phaseDuration = prometheus.HistogramOpts{
		Name: "holdfast_incident_phase_duration_seconds",
		Help: "A histogram of the time that incidents spent at each step, which the label phase names. " +
			"Only the leader at the time records a duration, so aggregate this metric with sum.",
		Buckets: []float64{.1, .25, .5, 1, 2.5, 5, 10, 15, 30, 60, 120, 300, 600, 1800, 3600, 21600, 86400},
	}
)

// Collector reads the manager's cache on each scrape. It implements prometheus.Collector and manager.Runnable.
type Collector struct {
	cluster     client.Reader
	clock       clock.PassiveClock
	unreachable UnreachableHosts
	// since is when this replica became the leader, nil on a standby.
	since        atomic.Pointer[time.Time]
	phases       *prometheus.HistogramVec
	failedWrites *prometheus.CounterVec
	downtimes    downtimes
}

// UnreachableHosts returns the hosts that do not answer this replica, and the number of hosts that were probed.
type UnreachableHosts func(hosts []string) (unreachable []string, known int)

// New returns a Collector that reads from cluster.
func New(cluster client.Reader, now clock.PassiveClock, unreachable UnreachableHosts) *Collector {
	phases := prometheus.NewHistogramVec(phaseDuration, []string{"phase"})
	for _, step := range openSteps { // increase() misses the first incident if its series does not start at 0
		phases.WithLabelValues(string(step))
	}
	failedWrites := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "holdfast_failed_writes_total",
		Help: "A counter, on the leader, of the writes for a node or its pods that the API server has refused or not answered.",
	}, []string{"action"})
	return &Collector{cluster: cluster, clock: now, unreachable: unreachable, phases: phases, failedWrites: failedWrites,
		downtimes: downtimes{byApp: map[types.UID]downtime{}}}
}

// CountFailedWrite counts one try of an action that the API server has refused or not answered.
func (c *Collector) CountFailedWrite(action string) { c.failedWrites.WithLabelValues(action).Inc() }

// NeedLeaderElection implements manager.LeaderElectionRunnable. Start marks the time as leader.
func (c *Collector) NeedLeaderElection() bool { return true }

// Start records since when this replica leads.
func (c *Collector) Start(ctx context.Context) error {
	now := c.clock.Now()
	c.since.Store(&now)
	defer c.since.Store(nil)
	<-ctx.Done()
	return nil
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(to chan<- *prometheus.Desc) {
	for _, d := range descriptions {
		to <- d
	}
	c.phases.Describe(to)
	c.failedWrites.Describe(to)
}

// Collect implements prometheus.Collector. Metrics that come from the cache are absent while it cannot be read.
func (c *Collector) Collect(to chan<- prometheus.Metric) {
	send := func(d *prometheus.Desc, value float64, labels ...string) {
		to <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	c.phases.Collect(to)
	c.failedWrites.Collect(to)
	since := c.since.Load()
	send(leader, boolValue(since != nil))
	if since != nil {
		send(leaderSince, seconds(*since))
	}
	ctx, cancel := context.WithTimeout(context.Background(), readTimeout)
	defer cancel()
	seen, err := c.read(ctx)
	if err != nil {
		ctrl.Log.WithName("metrics").Error(err, "Cannot read the cache, most metrics are missing from this scrape")
		return
	}
	if since != nil {
		c.collectDowntimes(to, seen.guardedApps.Items)
	}
	seen.config(send, c.clock.Now())
	seen.apps(send)
	seen.hosts(send, c.unreachable)
	seen.incidents(send, c.clock.Now())
}

// sender sends one value of a gauge.
type sender func(d *prometheus.Desc, value float64, labels ...string)

// objects are the inputs of the gauges.
type objects struct {
	configs       v1alpha1.GuardConfigList
	guardedApps   v1alpha1.GuardedStatefulAppList
	profiles      v1alpha1.FencingProfileList
	hostIncidents journal.Incidents
}

// read lists the objects without copying them. They must not be changed.
func (c *Collector) read(ctx context.Context) (*objects, error) {
	var o objects
	for _, list := range []client.ObjectList{&o.configs, &o.guardedApps, &o.profiles} {
		if err := c.cluster.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil {
			return nil, err
		}
	}
	var err error
	o.hostIncidents, err = history.List(ctx, c.cluster)
	return &o, err
}

func boolValue(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

func seconds(t time.Time) float64 { return float64(t.UnixMilli()) / 1000 }
