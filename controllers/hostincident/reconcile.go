// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package hostincident handles failures of hosts that carry guarded pods: gather, decide, plan, act, record.
//
// Packages engine/verdict and engine/plan decide. act.go carries out the plan, offjournal.go journals Off commands, and
// switchoff.go has the last checks before package power sends them. test/crash tests all of it against a real API server. docs/contributing/invariants.md
// lists the invariants that comments refer to.
package hostincident

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/agentclient"
	"github.com/holdfast-dev/holdfast/controllers/liveread"
	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/controllers/podcache"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Reconciler handles the failure of one host. A request is the name of a Node.
type Reconciler struct {
	// Client reads from the cache and writes; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	// OtherPods has the pods that Client's cache leaves out. It is nil if the cache has all pods.
	OtherPods *podcache.UncachedPods
	Events    events.EventRecorder

	Clock  *observation.Clock
	Leases *observation.Leases
	Timers *observation.Timers
	Prober *observation.Prober
	// Agents asks the agents on the hosts. It is nil if there are none.
	Agents *agentclient.Agents
	// Resetter has the agents reset connections. It is nil if there are no agents.
	Resetter *agentclient.Resetter
	API      *observation.APIContact
	Devices  *power.Devices
	// LockRecords protects the records of holds from deletion. It is called before a hold is added. If nil, nothing is
	// protected.
	LockRecords func(context.Context) error

	// Self names this process in the journal: the pod's name and a suffix that changes with each start.
	Self string
	// OwnHost is the Node that this process runs on. Its Lease does not show whether other hosts can be reached.
	OwnHost string
	// CallDeadline is how long a reconcile waits for a device or an agent. An Off command whose attempt has no
	// CallSeconds takes at most twice as long.
	CallDeadline time.Duration

	// observing is true for the copy that an Observer uses. observer is nil in that copy.
	observing  bool
	observer   *Observer
	suspicions *suspicions

	sharedReads   liveread.Shared
	firstHolds    callsUnderway
	clusterHosts  clusterHosts
	watchedLeases watchedLeases
	phases        phaseTimes
	maintenances  maintenanceHistory
	machines      machineHistory
	places        observation.Recent[string]
	goneEvents    observation.Recent[map[types.UID]time.Time]
	nodeClaims    observation.Recent[map[string]int]
	// observingSince is when this process became the leader, or when its own view was last found bad. Silence of a host
	// counts only from then on.
	observingSince atomic.Int64
	// connectedSince is like observingSince, but starts anew only when the API has not answered.
	connectedSince atomic.Int64
	// agentLeasesReadAt is when the Leases of the asked agents were last read.
	agentLeasesReadAt atomic.Int64
	// deletedPods has the UIDs of released pods that are deleted, and when. The cache may still have them for a moment.
	deletedPods sync.Map
	// offMu guards journalling an Off command and counting it against the budget (invariant I5). calls has the commands
	// that are under way.
	offMu sync.Mutex
	calls deviceCalls
	// restartMu guards journalling a kubelet restart and counting it against those of other hosts.
	restartMu sync.Mutex
}

// Reconcile checks one host.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.observer.wake(ctx, req.Name) // the results of probes come to this queue
	w := r.gather(ctx, req.Name, fromCache)
	if err := r.markNode(ctx, w); err != nil {
		w.labelStale = true
		logf.FromContext(ctx).Error(err, "Cannot update the Node's label or finalizer, retrying")
	}
	found := r.decide(w)
	r.watchedLeases.stop(req.Name)
	if !w.needsAction(found) {
		return r.waitHealthy(ctx, w, found), nil
	}
	r.probeHost(ctx, w)

	r.holdFirst(ctx, w, found)
	w = r.gather(ctx, req.Name, live)
	found = r.decide(w)
	todo := plan.Make(found, w.snapshot, w.budget)
	if w.incident != nil && w.incident.Status.JournalVersion > v1alpha1.JournalVersionNewest {
		return r.requeueAfter(w, todo), r.holdOnly(ctx, w, found, todo)
	}
	r.reportAnswers(w)
	err := r.act(ctx, w, found, todo)
	return r.record(ctx, w, found, todo, err)
}

// waitHealthy returns when to reconcile a host without a failure next.
func (r *Reconciler) waitHealthy(ctx context.Context, w *hostState, found verdict.Result) ctrl.Result {
	host := w.snapshot.Host.Node
	suspected := w.hasFailedProbe() || (w.snapshot.Guarded() && r.Agents.SuspectedByGossip(host))
	if suspected {
		// The port is probed from the first failed probe, or the first agent that does not hear the host. So its answer is
		// known when the application's threshold is reached, or when most agents have declared the host lost.
		r.probeHost(ctx, w)
	} else {
		r.endSuspicion(host)
	}
	if w.isGone() { // a new Node of this name starts without history
		r.Leases.Forget(host)
		r.maintenances.forget(host)
		r.machines.forget(host)
		return ctrl.Result{}
	}
	result := r.requeueAfter(w, plan.Make(found, w.snapshot, w.budget))
	lateIn := w.policy.LeaseLateIn(w.snapshot.Lease)
	if result.RequeueAfter == 0 || suspected || w.labelStale || w.rereadIn > 0 || lateIn == 0 {
		return result
	}
	r.watchedLeases.watch(host, lateIn+w.snapshot.Lease.Age)
	return ctrl.Result{RequeueAfter: nextHealthy}
}

// decide returns the verdict on the state. If it finds that this process is cut off, observingSince starts anew for
// every host. Hosts answer again one by one when the network recovers, and the first that answers must not make the
// silence of the others count.
func (r *Reconciler) decide(w *hostState) verdict.Result {
	found := verdict.Decide(w.snapshot, w.policy)
	if found.Blind() {
		r.observingSince.Store(int64(w.snapshot.At))
	}
	if found.Deaf() {
		r.connectedSince.Store(int64(w.snapshot.At))
	}
	return found
}

// needsAction reports whether anything must be done about the host: a failure of a host with guarded pods, an open
// incident, or remains of a deleted incident.
func (w *hostState) needsAction(found verdict.Result) bool {
	if w.incident != nil || w.policy.Orphaned(w.snapshot) || nodeShowsIncident(w.node) || w.keepsAttachment() {
		return true
	}
	return w.snapshot.Guarded() && found.Class != verdict.Healthy
}

// isGone reports whether neither a guarded pod nor an API object of the host is left. The Lease is deleted after the
// Node.
func (w *hostState) isGone() bool {
	n, l := w.snapshot.Node, w.snapshot.Lease
	return n.Read && n.Missing && l.Read && l.Missing && w.snapshot.Listed && len(w.snapshot.Writers) == 0 && w.incident == nil
}

// nothingGuarded reports whether the host has nothing to hold, fence or release.
func (w *hostState) nothingGuarded() bool {
	n := w.snapshot.Node
	return w.snapshot.Listed && n.Read && !n.Missing && !w.hasGuardedPod && !w.snapshot.Guarded() && w.incident == nil && !w.policy.Orphaned(w.snapshot)
}

// hasFailedProbe reports whether the latest probe of an application on the host failed.
func (w *hostState) hasFailedProbe() bool {
	return slices.ContainsFunc(w.snapshot.Apps, func(a evidence.App) bool { return a.Answered < a.Asked })
}

// requeueAfter returns when to reconcile the host next. A kubelet renews its Lease after a quarter of its duration, so
// a longer interval would detect a missing renewal late.
func (r *Reconciler) requeueAfter(w *hostState, todo plan.Plan) ctrl.Result {
	if w.nothingGuarded() && !w.labelStale {
		return ctrl.Result{} // a new guarded pod or volume triggers a reconcile
	}
	next := todo.Next
	if w.snapshot.Guarded() || w.incident != nil {
		next = min(next, w.snapshot.Lease.Duration/4)
	}
	if w.rereadIn > 0 {
		next = min(next, w.rereadIn)
	}
	return ctrl.Result{RequeueAfter: max(next, 50*time.Millisecond)}
}
