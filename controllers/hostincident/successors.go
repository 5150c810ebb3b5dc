// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/controllers/inventory"
	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// gatherSuccessors finds the apps of the pods in the journal, and the pods that replace the lost ones; see
// [inventory.App.ExpectedPods].
func (r *Reconciler) gatherSuccessors(ctx context.Context, w *hostState, from client.Reader, concerned map[string]inventory.App) {
	if w.incident == nil {
		return
	}
	seen := map[types.NamespacedName]bool{}
	for _, p := range w.incident.Status.Pods {
		key := types.NamespacedName{Namespace: p.Namespace, Name: p.App}
		if p.App == "" || seen[key] {
			continue
		}
		seen[key] = true
		app, err := r.lostApp(ctx, key, from, concerned)
		if err != nil {
			logf.FromContext(ctx).Error(err, "Cannot read an app of the incident; nothing is decided about the host", "app", key)
			w.snapshot.Listed = false
		}
		if err != nil || app == nil {
			continue
		}
		concerned[app.Key()] = *app
		r.addSuccessors(w, app)
	}
}

// slowSuccessor is how long an incident is at a step before a successor that has a host is named as an obstacle.
const slowSuccessor = 20 * time.Second

// addSuccessors adds the successors of an app's lost pods, and what keeps them from serving.
func (r *Reconciler) addSuccessors(w *hostState, app *inventory.App) {
	lost, serving, slow := w.lostPods(app.Key()), 0, ""
	expected := app.ExpectedPods(lost)
	for _, s := range app.Successors(w.snapshot.Host.Node, r.successorServes) {
		if !slices.Contains(expected, s.App) {
			continue
		}
		w.snapshot.Successors = append(w.snapshot.Successors, s)
		if s.Serving == evidence.ServingYes {
			serving++
		} else if r.phases.elapsed(w.incident, r.Clock) >= slowSuccessor {
			slow = fmt.Sprintf("pod %s is on host %s and does not pass its probes yet: see its events and logs", s.Pod, s.Host)
		}
	}
	if serving == len(expected) {
		w.recoveredApps = append(w.recoveredApps, app.Key())
		return
	}
	w.snapshot.SuccessorObstacle = cmp.Or(w.snapshot.SuccessorObstacle, app.SuccessorObstacle(lost), slow)
}

// noteRecovered journals which released pods belong to apps that serve elsewhere.
func (r *Reconciler) noteRecovered(w *hostState) {
	for i := range w.incident.Status.Pods {
		if p := &w.incident.Status.Pods[i]; p.ReleasedAt != nil && p.RecoveredAt == nil && slices.Contains(w.recoveredApps, p.Namespace+"/"+p.App) {
			p.RecoveredAt = &metav1.Time{Time: r.Clock.Now()}
		}
	}
}

// lostApp returns an app with its workload and pods, or nil if it no longer guards anything.
func (r *Reconciler) lostApp(ctx context.Context, key types.NamespacedName, from client.Reader, concerned map[string]inventory.App) (*inventory.App, error) {
	known, there := concerned[key.String()]
	if !there {
		err := from.Get(ctx, key, &known.GuardedStatefulApp)
		if err != nil || !inventory.Guards(&known.GuardedStatefulApp) {
			return nil, client.IgnoreNotFound(err)
		}
	}
	app, err := inventory.ResolveApp(ctx, r.Client, known.GuardedStatefulApp)
	app.SharesWith = known.SharesWith
	return &app, err
}

// successorServes returns whether a successor serves, by its probes. If no probe was ever answered, a firewall may be
// the reason. Then Ready counts instead: at once if the kubelet probes the application too, else after the
// application's startup time.
func (r *Reconciler) successorServes(p *corev1.Pod) evidence.Serving {
	a, _ := r.Prober.App(string(p.UID))
	h, asked := r.Prober.Health(string(p.UID))
	started := a.Serving == evidence.ServingNo || slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.ReadinessProbe != nil })
	if asked && h.Serving == evidence.ServingUnread && started && inventory.PodConditionTrue(p, corev1.PodReady) {
		return evidence.ServingYes
	}
	return a.Serving
}
