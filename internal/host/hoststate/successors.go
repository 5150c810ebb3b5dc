// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
)

// gatherSuccessors finds the apps of the pods in the journal, and the pods that replace the lost ones; see
// [inventory.App.ExpectedPods].
func (l *look) gatherSuccessors(ctx context.Context, concerned map[string]inventory.App) {
	if l.Journal == nil {
		return
	}
	seen := map[types.NamespacedName]bool{}
	for _, p := range l.Journal.Incident().Status.Pods {
		key := types.NamespacedName{Namespace: p.Namespace, Name: p.App}
		if p.App == "" || seen[key] {
			continue
		}
		seen[key] = true
		app, err := l.lostApp(ctx, key, concerned)
		if err != nil {
			logf.FromContext(ctx).Error(err, "Cannot read an app of the incident; nothing is decided about the host", "app", key)
			l.Seen.Listed = false
		}
		if err != nil || app == nil {
			continue
		}
		concerned[app.Key()] = *app
		l.addSuccessors(ctx, app)
	}
}

// slowSuccessor is how long an incident is at a step before a successor that has a host is named as an obstacle.
const slowSuccessor = 20 * time.Second

// addSuccessors adds the successors of an app's lost pods, and what keeps them from serving.
func (l *look) addSuccessors(ctx context.Context, app *inventory.App) {
	lost, serving, slow := l.Journal.LostPods(app.Key()), 0, ""
	expected := app.ExpectedPods(lost)
	for _, successor := range app.Successors(l.Seen.Host.Node, l.successorServes) {
		if !slices.Contains(expected, successor.App) {
			continue
		}
		l.Seen.Successors = append(l.Seen.Successors, successor)
		if successor.Serving == evidence.ServingYes {
			serving++
		} else if l.Journal.StepFor(l.Now()) >= slowSuccessor {
			slow = fmt.Sprintf("pod %s is on node %s and does not pass its probes yet: see its events and logs", successor.Pod, successor.Host)
		}
	}
	if serving == len(expected) {
		l.RecoveredApps = append(l.RecoveredApps, app.Key())
		return
	}
	if l.Seen.SuccessorObstacle != "" {
		return
	}
	var failed inventory.FailedCreates
	if l.how == live && l.Journal.Step() == evidence.StepRecovering { // no release waits for this request
		failed = l.failedCreatesOf(ctx, app)
	}
	l.Seen.SuccessorObstacle = cmp.Or(app.SuccessorObstacle(ctx, l.Cache, lost, failed), slow)
}

// failedCreatesOf makes no request for an app that has all its pods.
func (r *Reader) failedCreatesOf(ctx context.Context, app *inventory.App) inventory.FailedCreates {
	if !app.LacksPods() {
		return nil
	}
	return r.failedCreates.Get(app.Namespace, r.Clock.Instant(), inventory.FailedCreatesMaxAge, func() inventory.FailedCreates {
		return inventory.ReadFailedCreates(ctx, r.Live, app.Namespace)
	})
}

// lostApp returns an app with its workload and pods, or nil if it no longer guards anything.
func (l *look) lostApp(ctx context.Context, key types.NamespacedName, concerned map[string]inventory.App) (*inventory.App, error) {
	known, there := concerned[key.String()]
	if !there {
		err := l.apps.Get(ctx, key, &known.GuardedStatefulApp)
		if err != nil || !inventory.Guards(&known.GuardedStatefulApp) {
			return nil, client.IgnoreNotFound(err)
		}
	}
	app, err := inventory.ResolveApp(ctx, l.Cache, known.GuardedStatefulApp)
	app.SharesWith = known.SharesWith
	return &app, err
}

// successorServes returns whether a successor serves, by its probes. If no probe was ever answered, a firewall may be
// the reason. Then Ready counts instead: at once if the kubelet probes the application too, else after the
// application's startup time. The answer of a mesh's proxy counts only together with Ready.
func (r *Reader) successorServes(p *corev1.Pod) evidence.Serving {
	app, _ := r.Prober.App(string(p.UID))
	health, asked := r.Prober.Health(string(p.UID))
	started := app.Serving == evidence.ServingNo ||
		slices.ContainsFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.ReadinessProbe != nil })
	if asked && health.Serving == evidence.ServingUnread && started && inventory.PodConditionTrue(p, corev1.PodReady) {
		return evidence.ServingYes
	}
	if health.Answer.Code == wire.CodeProxy && !inventory.PodConditionTrue(p, corev1.PodReady) {
		return evidence.ServingUnread
	}
	return app.Serving
}

// expectedPods returns the lost pods that their apps still expect to be replaced. If the apps could not be listed, that
// is every pod in the journal.
func (s *State) expectedPods() []string {
	var out []string
	if !s.Seen.Listed {
		for _, p := range s.Journal.Incident().Status.Pods {
			out = append(out, p.Namespace+"/"+p.App+"/"+p.Name)
		}
		return out
	}
	for _, app := range s.Apps {
		if lost := s.Journal.LostPods(app.Key()); len(lost) > 0 {
			out = append(out, app.ExpectedPods(lost)...)
		}
	}
	slices.Sort(out)
	return out
}
