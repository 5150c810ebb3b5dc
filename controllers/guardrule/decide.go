// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardrule

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
)

// plan is what a reconcile does.
type plan struct {
	creations, changes []change
	deletions          []deletion
	remembered
	lookAgainIn time.Duration
}

// change gives an app new settings.
type change struct {
	app  *v1alpha1.GuardedStatefulApp
	last settings
	next grant
}

type deletion struct {
	app *v1alpha1.GuardedStatefulApp
	why string
}

// abandonedFor is how long an app outlasts its workload. One that is installed again or restored within that time is guarded
// without a gap. Of a resource that the manager may not read, it sees only that no pod is left, as between two of them.
var abandonedFor = map[presence]time.Duration{gone: time.Minute, hidden: time.Hour}

func (s *state) decide() plan {
	p := plan{lookAgainIn: reconcileEvery, remembered: remembered{map[types.UID]evidence.Instant{}, map[string]int32{}}}
	for _, app := range s.appsOfRules() {
		w := s.workloadOf[app.UID]
		switch why := s.whyNeedless(app, w); {
		case isInTrouble(app, w):
		case why != "":
			p.deletions = append(p.deletions, deletion{app, why})
		case w == nil:
			s.planStray(app, &p)
		case s.template != nil:
			last := lastGrant(app)
			if next := nextGrant(app, last, settings{*s.template, s.survey.ToExclude(w)}); !next.equals(last) {
				p.changes = append(p.changes, change{app, last.settings, next})
			}
		}
	}
	if s.isOfUsers {
		s.planCreations(&p)
	}
	return p
}

// planCreations also counts the workloads that get no app.
func (s *state) planCreations(p *plan) {
	taken := map[string]bool{}
	for i := range s.apps {
		taken[s.apps[i].Name] = true
	}
	for _, w := range s.survey.Workloads {
		switch reason := w.WhyLeftOut(); {
		case !w.HasDisk() || len(s.appsOf[w]) > 0:
		case reason != "":
			p.unguarded[reason]++
		case s.template == nil:
			p.unguarded[v1alpha1.UnguardedNoRule]++
		default:
			app := s.survey.NewApp(w, w.AppName(guardedapp.RuleSuffix, func(name string) bool { return taken[name] }))
			taken[app.Name] = true
			p.creations = append(p.creations, change{app, settingsIn(&app.Spec), firstGrant(settings{*s.template, app.Spec.ExcludeClaims})})
		}
	}
}

// isInTrouble reports whether an incident or a hold concerns an app, whose status may not show that yet. w may be nil.
func isInTrouble(app *v1alpha1.GuardedStatefulApp, w *stateful.Workload) bool {
	isHeld := func(p *corev1.Pod) bool { return p.Labels[v1alpha1.LabelHold] != "" }
	return app.Status.Incident != "" || len(app.Status.HeldVolumes) > 0 || slices.ContainsFunc(podsOf(app, w), isHeld)
}

// podsOf returns the pods of a workload that belong to an app. w may be nil.
func podsOf(app *v1alpha1.GuardedStatefulApp, w *stateful.Workload) (pods []*corev1.Pod) {
	if w == nil {
		return nil
	}
	for _, p := range w.Parts {
		if p.Pod != nil && p.BelongsTo(app) {
			pods = append(pods, p.Pod)
		}
	}
	return pods
}

// whyNeedless says why the app of a rule goes although its workload is there, or returns "". w may be nil.
func (s *state) whyNeedless(app *v1alpha1.GuardedStatefulApp, w *stateful.Workload) string {
	accepted := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionAccepted)
	isTaken := accepted != nil && accepted.Reason == v1alpha1.ReasonWorkloadTaken
	switch {
	case w == nil:
		return ""
	case w.WhyLeftOut() == v1alpha1.UnguardedOptedOut:
		return "its workload has the annotation " + v1alpha1.AnnotationOptOut
	case !w.HasDisk() && app.Spec.Mode == v1alpha1.ModeObserve:
		return "its workload has only shares"
	case isTaken && s.hasHeirs(app, w):
		return "another app has taken its place"
	default:
		return ""
	}
}

// hasHeirs reports whether other apps have taken over the workload, with each pod that the app has.
func (s *state) hasHeirs(app *v1alpha1.GuardedStatefulApp, w *stateful.Workload) bool {
	heirs := s.heirsAmong(app, s.appsOf[w])
	members := slices.DeleteFunc(podsOf(app, w), func(p *corev1.Pod) bool { return !stateful.HasMember(app, p) })
	return len(heirs) > 0 && (!guardedapp.Guards(app) || areMembers(members, heirs))
}

// heirsAmong returns the apps to which one of a rule may leave its pods. Only a person's app may guard less.
func (s *state) heirsAmong(app *v1alpha1.GuardedStatefulApp, others []*v1alpha1.GuardedStatefulApp) (heirs []*v1alpha1.GuardedStatefulApp) {
	for _, other := range others {
		if other == app || other.DeletionTimestamp != nil || !guardedapp.IsAccepted(other) {
			continue
		}
		inherits := s.isInForce(other)
		if other.Spec.Mode == v1alpha1.ModeObserve {
			inherits = !guardedapp.IsOfRule(other) || !guardedapp.Guards(app)
		}
		if inherits {
			heirs = append(heirs, other)
		}
	}
	return heirs
}

// isInForce reports whether the admission policies would guard an app's next pod.
func (s *state) isInForce(app *v1alpha1.GuardedStatefulApp) bool {
	isListed := len(admission.ParseClaimsOf(app.Name, s.namespace.Annotations[v1alpha1.AnnotationClaims])) > 0
	return isListed && controllerutil.ContainsFinalizer(app, v1alpha1.FinalizerApp)
}

func areMembers(pods []*corev1.Pod, of []*v1alpha1.GuardedStatefulApp) bool {
	return !slices.ContainsFunc(pods, func(p *corev1.Pod) bool {
		return !slices.ContainsFunc(of, func(app *v1alpha1.GuardedStatefulApp) bool { return stateful.HasMember(app, p) })
	})
}

// planStray deletes an app some time after its workload has gone, and the pods on its claims have gone or have another app.
func (s *state) planStray(app *v1alpha1.GuardedStatefulApp, p *plan) {
	left := s.strays[app.UID]
	isInUse := len(left.pods) > 0 && !areMembers(left.pods, s.heirsAmong(app, s.allApps()))
	if left.workload == exists || isInUse {
		return
	}
	since, known := s.before.abandonedSince[app.UID]
	if !known {
		since = s.now
	}
	p.abandonedSince[app.UID] = since
	if wait := abandonedFor[left.workload] - s.now.Sub(since); wait > 0 {
		p.lookAgainIn = min(p.lookAgainIn, wait)
	} else {
		p.deletions = append(p.deletions, deletion{app, "its workload has gone"})
	}
}

func (s *state) allApps() (all []*v1alpha1.GuardedStatefulApp) {
	for i := range s.apps {
		all = append(all, &s.apps[i])
	}
	return all
}
