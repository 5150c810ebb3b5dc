// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package repair restarts or moves a pod whose application fails on a working host. It gathers the input of engine/apprepair,
// journals the decision in the app's status, and evicts the pod.
package repair

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/engine/apprepair"
	"github.com/holdfast-dev/holdfast/internal/cluster/eviction"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

const (
	// GateDelay is the time between the decision to move a pod and its eviction. By then every API server knows that the
	// next pod on its claims has to wait at the gate, where the old host is ruled out.
	GateDelay = 5 * time.Second
	// beginWithin is how long other apps wait for the writes with which one begins its repair.
	beginWithin = 5 * time.Second
	// maxRepairs bounds the journal.
	maxRepairs = 32
)

// Repairer repairs one app in one reconcile.
type Repairer struct {
	// Client reads from the cache and evicts; Live reads from the API server.
	Client client.Client
	Live   client.Reader
	Clock  *monotonic.Clock
	Prober *observation.Prober
	// Agents has the reports of the hosts' agents. It is nil if there are none.
	Agents *agentclient.Agents
	// Self is the identity of this process.
	Self string
	// Turn is shared by all apps. It lets one at a time begin a repair for a fault of a host.
	Turn       sync.Locker
	Controller Controller
}

// Controller writes what belongs to the app's controller.
type Controller interface {
	// WriteStatus writes the app's status, which has the journal.
	WriteStatus(context.Context) error
	// ListClaims updates the app's entries in its Namespace, so that the successor of a moved pod waits at the gate.
	ListClaims(context.Context) error
	// ClaimsListedWithin reports whether this process has changed the lists of that Namespace so recently.
	ClaimsListedWithin(time.Duration) bool
	// Event records an Event of the app.
	Event(kind, reason, message string)
}

// Result is where the repair of an app stands.
type Result struct {
	// Waits says what happens about a silent application, or why nothing does.
	Waits string
	// MayBeMoved is true while a pod fails that is moved if something speaks against its host.
	MayBeMoved bool
	// StatusChanged is true if the journal has a change that the caller has to write.
	StatusChanged bool
}

type state struct {
	*appstate.State
	Result
}

// Repair evicts the pod of a failing application, if the app asks for that. It is journalled first, so that no leader
// does it twice. The result is valid also with an error.
func (r *Repairer) Repair(ctx context.Context, app *appstate.State) (Result, error) {
	s := &state{State: app}
	err := r.repair(ctx, s)
	return s.Result, err
}

// Abandon ends the app's open repair, if it has one.
func (r *Repairer) Abandon(app *appstate.State) Result {
	s, all := &state{State: app}, app.App.Status.Repairs
	if len(all) > 0 {
		if d := apprepair.Abandon(apprepair.State(all[len(all)-1].State)); d.End != "" {
			r.endRepair(s, d)
		}
	}
	return s.Result
}

func (r *Repairer) repair(ctx context.Context, s *state) error {
	s.ReadHealth(r.Prober)
	app, err := r.silentApp(ctx, s)
	if err != nil {
		return fmt.Errorf("check whether the application can be repaired: %w", err)
	}
	d := apprepair.Decide(app)
	s.Waits = d.WaitReason
	s.MayBeMoved = app.Action == apprepair.Migrate && slices.ContainsFunc(app.Pods, func(p apprepair.Pod) bool { return p.FailsFor > 0 })
	if d.End != "" {
		r.endRepair(s, d)
	}
	if d.Evict == nil {
		return nil
	}
	i := slices.IndexFunc(s.Guarded.Pods, func(p corev1.Pod) bool { return string(p.UID) == d.Evict.UID })
	pod := &s.Guarded.Pods[i]
	if d.New {
		if evicted, err := r.tryEviction(ctx, s, pod, true); !evicted {
			return err
		}
		if begun, err := r.beginInTurn(ctx, s, pod, d, len(app.Pods)); !begun {
			return err
		}
	}
	return r.evict(ctx, s, pod)
}

// beginInTurn journals a repair, unless it is for a fault of the host and another app has just begun one there. The cache
// may not show that yet.
func (r *Repairer) beginInTurn(ctx context.Context, s *state, pod *corev1.Pod, d apprepair.Decision, pods int) (begun bool, err error) {
	if d.HostFault != "" {
		r.Turn.Lock()
		turn, done := context.WithTimeout(ctx, beginWithin)
		defer done()
		context.AfterFunc(turn, r.Turn.Unlock)
		var now apprepair.HostEvidence
		others := otherMoves{host: pod.Spec.NodeName, app: appstate.Key(&s.App)}
		if err := r.addOtherMoves(ctx, r.Live, &now, others); err != nil || now.Moving != "" {
			return false, err
		}
	}
	err = r.beginRepair(ctx, s, pod, d, pods)
	return err == nil, err
}

// beginRepair journals a repair.
func (r *Repairer) beginRepair(ctx context.Context, s *state, pod *corev1.Pod, d apprepair.Decision, pods int) error {
	st, kind := &s.App.Status, d.Kind
	window := seconds(s.App.Spec.OnApplicationFailure.Limit.WindowSeconds)
	number := int64(1)
	if n := len(st.Repairs); n > 0 {
		number = st.Repairs[n-1].Number + 1
	}
	st.Repairs = slices.DeleteFunc(st.Repairs, func(entry v1alpha1.AppRepair) bool { return r.Clock.Since(entry.BeganAt.Time) > window })
	begun := v1alpha1.AppRepair{Number: number, Action: string(kind), State: string(apprepair.Intended),
		Pod: pod.Name, PodUID: string(pod.UID), Host: pod.Spec.NodeName, Claims: podfacts.ClaimsOf(pod), Pods: int32(pods),
		HostFault: d.HostFault, By: r.Self, BeganAt: metav1.Time{Time: r.Clock.Now()}}
	st.Repairs = append(st.Repairs[max(0, len(st.Repairs)-maxRepairs+1):], begun)
	if err := r.Controller.WriteStatus(ctx); err != nil {
		return fmt.Errorf("write down that pod %s is evicted: %w", pod.Name, err)
	}
	if d.HostFault != "" {
		r.Controller.Event(corev1.EventTypeWarning, "HostAtFault", fmt.Sprintf("%s: %s of pod %s begins", d.HostFault, kind, pod.Name))
	} else {
		r.Controller.Event(corev1.EventTypeWarning, "ApplicationSilent",
			fmt.Sprintf("pod %s on node %s does not answer: %s begins", pod.Name, pod.Spec.NodeName, kind))
	}
	if kind != apprepair.Migrate {
		return nil
	}
	return r.Controller.ListClaims(ctx)
}

// evict evicts the pod of the open repair.
func (r *Repairer) evict(ctx context.Context, s *state, pod *corev1.Pod) error {
	open := &s.App.Status.Repairs[len(s.App.Status.Repairs)-1]
	if open.Action == string(apprepair.Migrate) && !r.gateKnown(open.BeganAt.Time) {
		s.Waits = fmt.Sprintf("pod %s is about to be moved", pod.Name)
		return nil
	}
	if evicted, err := r.tryEviction(ctx, s, pod, false); !evicted {
		return err
	}
	open.State, s.StatusChanged = string(apprepair.Evicted), true
	s.Waits = fmt.Sprintf("pod %s was evicted", pod.Name)
	return nil
}

// gateKnown reports whether every API server knows by now that the successor of a moved pod has to wait at the gate.
func (r *Repairer) gateKnown(began time.Time) bool {
	return r.Clock.Since(began) >= GateDelay && !r.Controller.ClaimsListedWithin(GateDelay)
}

// endRepair records how the open repair has ended. The status is written later in the same reconcile.
func (r *Repairer) endRepair(s *state, d apprepair.Decision) {
	entry := &s.App.Status.Repairs[len(s.App.Status.Repairs)-1]
	entry.State, entry.Message, entry.EndedAt, s.StatusChanged = string(d.End), d.EndReason, &metav1.Time{Time: r.Clock.Now()}, true
	words := fmt.Sprintf("%s of pod %s: %s", entry.Action, entry.Pod, d.EndReason)
	if d.End == apprepair.Failed {
		r.Controller.Event(corev1.EventTypeWarning, "RepairFailed", words)
	} else {
		r.Controller.Event(corev1.EventTypeNormal, "Repair"+string(d.End), words)
	}
}

// tryEviction reports whether the API server has accepted an eviction. If it refuses, the repair waits.
func (r *Repairer) tryEviction(ctx context.Context, s *state, pod *corev1.Pod, dryRun bool) (bool, error) {
	err := eviction.Evict(ctx, r.Client, pod, dryRun)
	if errors.Is(err, eviction.ErrNotEvicted) {
		s.Waits = err.Error()
		return false, nil
	}
	return err == nil, err
}
