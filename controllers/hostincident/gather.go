// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// readMode is where the state of a host is read from.
type readMode uint8

const (
	// fromCache makes no request. It is enough to see that nothing is wrong.
	fromCache readMode = iota
	// live reads all that a decision rests on from the API server and the devices.
	live
)

// hostState is a snapshot with the objects that it was made from.
type hostState struct {
	snapshot           evidence.Snapshot
	policy             verdict.Policy
	budget             plan.Budget
	kubelet            observation.Kubelet
	node               *corev1.Node
	incident           *v1alpha1.HostIncident
	allIncidents       []v1alpha1.HostIncident      // of all hosts, including closed ones
	incidentsRead      bool                         // false if the journals are unknown
	pods               map[string]*corev1.Pod       // writers on the host, by UID
	attached           []storagev1.VolumeAttachment // all of the host; they must not be changed
	allPods            []corev1.Pod                 // of the host, guarded or not
	observed           map[string]bool              // the UIDs of those whose app is in mode Observe; only an Observer has any
	hasGuardedPod      bool                         // whether a pod of a guarded app is on the host
	labelStale         bool                         // whether the Node's label could not be updated
	apps               []inventory.App
	recoveredApps      []string // the keys of the incident's apps that serve elsewhere
	profile            *v1alpha1.FencingProfile
	settings           []v1alpha1.DecidedSetting
	budgetSince        time.Time // the budget counts from here; if zero, it counts everything
	devices            []power.Device
	rereadIn           time.Duration // delay until a device must be read again; zero if none must
	ignoredCommand     string        // the current attempt, which the check before its call leaves out
	restorePoints      map[string]wantedRestorePoint
	restorePointFailed bool // the API server did not create a VolumeSnapshot, and may do so later
	// leaders are the Leases in snapshot.Storage.Leaders. afterProofTook is the time that runAfterProof has used.
	leaders        []*coordinationv1.Lease
	afterProofTook time.Duration
	// startedAt is when gathering began. Nothing in the state was requested earlier.
	startedAt evidence.Instant
}

// gather reads the state of a host. It never fails: the state marks what cannot be read.
func (r *Reconciler) gather(ctx context.Context, host string, how readMode) *hostState {
	return r.gatherExcept(ctx, host, how, "")
}

// gatherExcept leaves out one attempt, which the caller has journalled but not sent yet.
func (r *Reconciler) gatherExcept(ctx context.Context, host string, how readMode, attempt string) *hostState {
	w := &hostState{pods: map[string]*corev1.Pod{}, ignoredCommand: attempt, startedAt: r.Clock.Instant()}
	w.snapshot.Host.Node, w.kubelet.Node = host, host
	w.snapshot.Listed = true // until a list fails
	var from client.Reader = r.Client
	if how == live {
		from = r.prefetch(ctx, host)
	}

	r.gatherIncident(ctx, w, from)
	r.gatherNode(ctx, w, from, how)
	r.gatherTaintAge(w, how)
	r.gatherLease(ctx, w, from, how)
	r.gatherGuarded(ctx, w, from, how)
	r.gatherAddresses(ctx, w)
	r.gatherPolicy(ctx, w, from)
	w.snapshot.Port = r.Prober.KubeletPort(host)
	r.gatherCluster(ctx, w)
	// The rest is read after the Node, so that statements about the host are newer than the Node's status.
	var last sync.WaitGroup
	last.Go(func() { r.gatherAgentLease(ctx, w, how) })
	if how == live && w.incident != nil {
		last.Go(func() { r.gatherAttestations(ctx, w) })
		last.Go(func() { r.gatherMachine(ctx, w) })
		last.Go(func() { r.findDevices(ctx, w) })
		if !r.observing {
			last.Go(func() { r.gatherRestorePoints(ctx, w) })
		}
		last.Go(func() { r.gatherPlaces(ctx, w) })
	}
	last.Wait()
	if how == live && w.incident != nil && !r.observing {
		r.gatherStorage(ctx, w)
	}
	r.gatherPower(ctx, w)
	if how == live && w.incident != nil {
		r.gatherDetach(ctx, w)
	}
	w.snapshot.AgentReports = r.Agents.Reports(host) // last, because the reports are current for seconds only
	w.snapshot.At = r.Clock.Instant()
	return w
}

// gatherIncident finds the host's open incident. If the API server does not answer, the cached incident is used. The
// journal's optimistic lock then rejects a decision on an outdated one.
func (r *Reconciler) gatherIncident(ctx context.Context, w *hostState, from client.Reader) {
	var list v1alpha1.HostIncidentList
	if _, err := r.read(ctx, func(c context.Context) error { return from.List(c, &list, client.UnsafeDisableDeepCopy) }); err != nil {
		logf.FromContext(ctx).Error(err, "Cannot list incidents; using the cache")
		w.snapshot.Listed = false
		if err := r.Client.List(ctx, &list, client.UnsafeDisableDeepCopy); err != nil {
			return
		}
	} else {
		w.allIncidents, w.incidentsRead = list.Items, true
	}
	for i := range list.Items {
		if h := &list.Items[i]; h.Spec.NodeName == w.snapshot.Host.Node && h.Spec.ObserveOnly == r.observing && !h.Status.Step.Over() {
			w.incident = h.DeepCopy() // this reconcile changes it, and others share the list
			return
		}
	}
}

func (r *Reconciler) gatherNode(ctx context.Context, w *hostState, from client.Reader, how readMode) {
	var node corev1.Node
	answered, err := r.read(ctx, func(c context.Context) error {
		return from.Get(c, types.NamespacedName{Name: w.snapshot.Host.Node}, &node)
	})
	if how == live && answered {
		r.API.Answered()
	}
	n := evidence.Node{Read: answered, At: r.Clock.Instant()}
	if answered && apierrors.IsNotFound(err) {
		n.Missing = true
		r.machines.observe(n, w.snapshot.Host.Node, how)
		w.snapshot.Maintenance = r.maintenances.observe(w.snapshot.Host.Node, evidence.Maintenance{}, n.At)
	}
	if err == nil {
		w.node = &node
		w.kubelet = observation.KubeletOf(&node)
		r.Leases.ObserveNode(&node, w.startedAt, how == live)
		fillNode(&n, &node)
		w.snapshot.Maintenance = r.maintenances.observe(node.Name, maintenanceOf(&node, r.Clock.Now()), n.At)
		n.StatusSeen, n.StatusNotBefore = r.Leases.LastStatus(node.Name)
		n.MachineSince = r.machines.observe(n, node.Name, how)
		w.snapshot.Host.NodeUID, w.snapshot.Host.BootID, w.snapshot.Host.SystemUUID = n.UID, n.BootID, n.SystemUUID
		w.snapshot.Host.ProviderID = node.Spec.ProviderID
	} else if err != nil && !n.Missing {
		n.Read = false
	}
	if w.incident != nil {
		s := w.incident.Spec
		w.snapshot.Host.NodeUID, w.snapshot.Host.BootID, w.snapshot.Host.SystemUUID = s.NodeUID, s.BootID, s.SystemUUID
		if s.ProviderID != "" || s.NodeUID != n.UID { // an earlier release recorded none, and a Node's provider ID never changes
			w.snapshot.Host.ProviderID = s.ProviderID
		}
	}
	n.FencedTaintOutdated = n.FencedTaint && episodeOf(fencedBy(w.node), w.snapshot.Host) == 0
	w.snapshot.Node = n
}

func fillNode(n *evidence.Node, node *corev1.Node) {
	n.UID, n.BootID, n.SystemUUID = string(node.UID), node.Status.NodeInfo.BootID, node.Status.NodeInfo.SystemUUID
	for _, c := range node.Status.Conditions {
		if c.Type != corev1.NodeReady {
			continue
		}
		n.ReadyReason = c.Reason
		n.Ready = map[corev1.ConditionStatus]evidence.Ready{corev1.ConditionTrue: evidence.ReadyTrue, corev1.ConditionFalse: evidence.ReadyFalse, corev1.ConditionUnknown: evidence.ReadyUnknown}[c.Status]
		n.RuntimeDown = c.Status == corev1.ConditionFalse && runtimeDown(c.Message)
		n.ShuttingDown = c.Status == corev1.ConditionFalse && announcesShutdown(c.Message)
	}
	n.RebootPlanned = inventory.RebootPlanned(node)
	n.FencedTaint = slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool {
		return t.Key == v1alpha1.TaintFenced && t.Effect == corev1.TaintEffectNoExecute
	})
	n.OutOfService = hasTaint(node, v1alpha1.TaintOutOfService)
	n.ForeignOutOfService = n.OutOfService && !ownsOutOfService(node)
}

// gatherPolicy reads the settings of apps, profile and cluster, the budget, and the journal.
func (r *Reconciler) gatherPolicy(ctx context.Context, w *hostState, from client.Reader) {
	var config v1alpha1.GuardConfig
	if _, err := r.read(ctx, func(c context.Context) error {
		return from.Get(c, types.NamespacedName{Name: v1alpha1.GuardConfigName}, &config)
	}); client.IgnoreNotFound(err) != nil {
		w.snapshot.Listed = false // without the settings, nothing may be decided
	}
	r.gatherProfile(ctx, w, from)
	w.policy = inventory.PolicyFor(w.apps, w.profile, config.Spec)
	if w.snapshot.NoMethodReason != "" {
		w.policy = w.policy.WithApps(w.policy.Apps, verdict.Limits{MinimumProof: evidence.StrengthPowerOff}) // one of them may not allow less
	}
	w.settings = inventory.DecidedSettings(w.apps, w.profile, config.Spec)
	if window := config.Spec.FenceBudget.WindowSeconds; window > 0 {
		w.budgetSince = r.Clock.Now().Add(-time.Duration(window) * time.Second)
	}
	w.budget = w.budgetOf(config.Spec.FenceBudget, r.Clock.Now())
	if w.policy.RestartKubelet && w.incidentsRead {
		w.snapshot.Repairs = w.repairs(r.Clock.Now())
	}
	if w.incident != nil {
		w.snapshot.Journal = r.gatherJournal(w)
	}
}

// gatherProfile finds the host's profile. If several profiles select the host, or the profiles cannot be read, the host
// has none, and release needs proof that the power is off.
func (r *Reconciler) gatherProfile(ctx context.Context, w *hostState, from client.Reader) {
	if w.node == nil {
		return
	}
	p, err := inventory.ProfileOf(ctx, from, w.node)
	switch {
	case err == nil:
		w.profile = p
	case !errors.Is(err, inventory.ErrNoProfile):
		w.snapshot.NoMethodReason = err.Error()
	}
}
