// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sort"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/journal"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/appstate"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/forecasts"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/podroles"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

// record writes the status if anything changed. The GuardConfig shows for all apps that a manager is running.
func (r *Reconciler) record(ctx context.Context, s *state, acted error) error {
	before := s.App.Status.DeepCopy()
	st := &s.App.Status
	st.ObservedGeneration = s.App.Generation
	st.Workload, st.Owners = "pods", s.owners
	if ref := s.App.Spec.WorkloadRef; ref != nil {
		st.Workload = strings.ToLower(ref.Kind) + "/" + ref.Name
	}
	s.ReadHealth(r.Prober)
	r.setMembers(s)
	st.HeldVolumes = s.HeldVolumes
	s.updateJournal(r.Clock.Now())
	r.setRoundProgress(s)
	maps.DeleteFunc(s.Incidents, s.hasRecovered)
	r.noteDowntime(s)
	s.noteUsuallyServing(r.Clock.Now())
	r.setVerdict(s)
	r.setConditions(ctx, s, acted)
	fitStatus(st)
	if !s.statusChanged && reflect.DeepEqual(before, st) && st.LastObserved != nil {
		return r.statuses.checkRead(&s.App, r.Clock)
	}
	st.ObservedBy, st.LastObserved = r.Self, &metav1.Time{Time: r.Clock.Now()}
	if err := r.updateStatus(ctx, &s.App); err != nil {
		return err
	}
	for _, kind := range []string{v1alpha1.ConditionAccepted, v1alpha1.ConditionObservable} {
		if c := eventqueue.Turned(kind, metav1.ConditionFalse, before.Conditions, st.Conditions); c != nil {
			r.warningEvent(s, c.Reason, c.Message)
		}
	}
	if j := st.Connections; s.recycling.EndReason != "" && j != nil && j.Round != nil {
		r.normalEvent(s, reasonRecycled, fmt.Sprintf("%d of %d connections were ended: %s", j.Round.Ended, j.Round.Found, s.recycling.EndReason))
	}
	return nil
}

// setMembers sets the state of each pod. Until this process has probed an application, a failure found by an earlier
// leader stays.
func (r *Reconciler) setMembers(s *state) {
	before := map[string]v1alpha1.Member{}
	for _, m := range s.App.Status.Members {
		before[m.PodUID] = m
	}
	var members []v1alpha1.Member
	answering, awaited := 0, s.awaitsRecovery()
	for i := range s.Guarded.Pods {
		p := &s.Guarded.Pods[i]
		if placement.Finished(p) && p.Labels[v1alpha1.LabelHold] == "" {
			continue // Deployments leave finished pods behind
		}
		if placement.WaitsAsCopy(p) {
			continue // it may wait for ever, and tells nothing about the application
		}
		m := v1alpha1.Member{Pod: p.Name, PodUID: string(p.UID), Host: p.Spec.NodeName, Healthy: "Unknown", Held: p.Labels[v1alpha1.LabelHold],
			Claims: podfacts.ClaimsOf(p), Verdict: verdict.Healthy.String(), DerivedProbe: s.Facts[p.UID].Derived, Warning: s.warnings[p.UID]}
		if a, ok := s.Health[string(p.UID)]; ok {
			if s.OnlyKernelAnswers(p) {
				a.Serving, a.Answer = evidence.ServingNo, wire.ServerAnswer{State: wire.ServerSilent}
			}
			missedOnce := a.Serving == evidence.ServingYes && a.Answer.State == wire.ServerSilent
			if a.Unproven && m.Held == "" && podfacts.ConditionTrue(p, corev1.PodReady) {
				a.Serving = evidence.ServingYes // a wrong guess of ours must not keep the app from being Ready
			}
			if a.Serving == evidence.ServingYes && awaited && m.Held == "" && !podfacts.ConditionTrue(p, corev1.PodReady) {
				a.Serving = evidence.ServingUnread // it answers, and no client gets there
			}
			m.Healthy, m.Answer = a.Serving.String(), a.Answer.Summary()
			if missedOnce { // on a full node that fails, this would be one more write for each app
				m.Answer = before[m.PodUID].Answer
			}
			if a.Serving == evidence.ServingYes {
				answering++
			}
			m.Verdict = judgePod(a, before[m.PodUID].Verdict == verdict.AppDown.String()).String()
			m.AnsweredStart = s.AnsweredStart(p)
			switch {
			case answers(a) && m.AnsweredStart == nil:
				m.AnsweredStart = appstate.LastStart(p)
			case a.Answer.State == wire.ServerRecovering, a.Answer.State == wire.ServerClosed: // it starts again in the same container
				m.AnsweredStart = nil
			}
		} else if p.Status.Phase == corev1.PodPending || p.Status.Phase == corev1.PodRunning && p.Status.PodIP == "" {
			m.Verdict = verdict.Unknown.String() // it does not run yet, or not since its host rebooted
		}
		if h := s.Incidents[p.Spec.NodeName]; h != nil && h.Status.Verdict != "" {
			m.Verdict = h.Status.Verdict
		}
		if f, known := s.forecasts[p.UID]; known {
			ifDies, ifDark := f.Status(s.App.Namespace)
			kept := s.keptForecasts[m.PodUID]
			m.IfHostDies, m.IfHostGoesDark = cmp.Or(kept.ifDies, ifDies), cmp.Or(kept.ifDark, ifDark)
		}
		m.Traffic = heldTraffic(p, m, s.Facts[p.UID].Role)
		members = append(members, m)
	}
	sort.Slice(members, func(i, j int) bool { return members[i].Pod < members[j].Pod })
	s.App.Status.Members = members
	s.App.Status.IfHostDies, s.App.Status.IfHostGoesDark = forecasts.Worst(members)
	s.App.Status.Healthy = fmt.Sprintf("%d/%d", answering, max(len(members), s.wantedPods()))
}

// wantedPods returns how many pods the app should have. Of pods that a selector finds, their claims tell that.
func (s *state) wantedPods() int {
	w := s.Guarded.Workload
	if w == nil {
		return 0
	}
	if each := len(podfacts.ClaimsOf(&corev1.Pod{Spec: w.Template.Spec})); w.Kind == workloads.KindPods && each > 0 {
		return max(1, len(s.Guarded.Claims)/each)
	}
	return w.Replicas
}

// heldTraffic says whether a held pod gets traffic. Kubernetes leaves ContainersReady as the kubelet has last reported it.
func heldTraffic(p *corev1.Pod, m v1alpha1.Member, role podroles.Role) v1alpha1.HeldTraffic {
	switch {
	case m.Held == "":
		return ""
	case p.DeletionTimestamp != nil:
		return v1alpha1.TrafficNone
	case podfacts.ConditionTrue(p, corev1.PodReady):
		return v1alpha1.TrafficReceives
	case role.TakenBy != "":
		return v1alpha1.TrafficDeposed
	case m.Healthy == string(metav1.ConditionTrue) && podfacts.ConditionTrue(p, corev1.ContainersReady):
		return v1alpha1.TrafficWithheld
	default:
		return v1alpha1.TrafficNone
	}
}

// judgePod returns the verdict on a pod whose host has no incident. failed means that an earlier leader found a failure.
func judgePod(a observation.Health, failed bool) verdict.Class {
	switch {
	case a.Serving == evidence.ServingNo || a.Serving == evidence.ServingUnread && failed:
		return verdict.AppDown
	case a.Serving == evidence.ServingUnread && len(a.NeverPassed)+len(a.Failing) > 0:
		return verdict.Unknown // it is starting, or the probe is wrong
	default:
		return verdict.Healthy
	}
}

// hasRecovered reports whether the app has left a host that is proven off, and its members show that it serves again. The
// incident notes that a moment later, and the status would show the new pod as healthy beside the lost host until then.
func (s *state) hasRecovered(host string, h *v1alpha1.HostIncident) bool {
	if h.Status.Proof == nil || meta.IsStatusConditionTrue(h.Status.Conditions, v1alpha1.ConditionProofRefuted) {
		return false
	}
	hasPod := slices.ContainsFunc(s.AllPods(), func(p *corev1.Pod) bool { return p.Spec.NodeName == host })
	hasVolume := slices.ContainsFunc(s.HeldVolumes, func(v v1alpha1.HeldVolume) bool { return v.NodeName == host })
	if hasPod || hasVolume {
		return false
	}
	return s.Guarded.ServesAgain(journal.Losses(&h.Status)[s.Guarded.Key()], s.servingShown)
}

// servingShown returns ServingYes if the status shows a pod as healthy.
func (s *state) servingShown(p *corev1.Pod) evidence.Serving {
	if m, _ := s.memberOf(p); m.Healthy == evidence.ServingYes.String() {
		return evidence.ServingYes
	}
	return evidence.ServingUnread
}

// setVerdict copies the verdict of the incident that concerns the app. An incident on the host of one of its pods comes
// before one that has moved its pods.
func (r *Reconciler) setVerdict(s *state) {
	st := &s.App.Status
	st.Verdict, st.Host, st.Incident, st.Proof, st.Evidence = verdict.Healthy.String(), "", "", "", nil
	if h := s.CurrentIncident(); h != nil {
		st.Verdict, st.Host, st.Since, st.Incident = h.Status.Verdict, h.Spec.NodeName, h.Status.Since, h.Name
		st.Proof, st.Evidence = h.Status.ProofSummary, s.evidenceOf(h)
		if len(h.Status.Findings) > 0 {
			st.Reason = h.Status.Findings[0].Rule
		}
		return
	}
	st.Since, st.Reason = nil, ""
	for i, m := range st.Members {
		if i == 0 || m.Verdict == verdict.AppDown.String() || m.Verdict == verdict.Healthy.String() && st.Verdict == verdict.Unknown.String() { // a pod that starts beside it says nothing about a host
			st.Verdict, st.Host = m.Verdict, m.Host
		}
	}
	if s.refused != nil {
		st.Verdict, st.Host = "", "" // nobody watches the app
	}
}

// Reasons of events about recycling.
const (
	reasonRecycling = "RecyclingConnections"
	reasonRecycled  = "RecycledConnections"
)

func (r *Reconciler) normalEvent(s *state, reason, words string) {
	r.event(s, corev1.EventTypeNormal, reason, words)
}

func (r *Reconciler) warningEvent(s *state, reason, words string) {
	r.event(s, corev1.EventTypeWarning, reason, words)
}

func (r *Reconciler) event(s *state, kind, reason, words string) {
	if r.Events != nil {
		r.Events.Eventf(&s.App, nil, kind, reason, reason, "%s", words)
	}
}

// updateJournal writes the decision on recycling to the status.
func (s *state) updateJournal(now time.Time) {
	st, decided := &s.App.Status, s.recycling
	if note := decided.NewJournal; note != nil && !note.Exists {
		st.Connections = nil
		return
	}
	if note := decided.NewJournal; note != nil {
		if st.Connections == nil {
			st.Connections = &v1alpha1.ConnectionsStatus{}
		}
		st.Connections.Known, st.Connections.Size, st.Connections.Away = note.KnownPods, int32(note.Size), note.LostHosts
	}
	if st.Connections == nil {
		return
	}
	st.Connections.Waits = decided.WaitReason
	if round := st.Connections.Round; decided.EndReason != "" && round != nil {
		round.EndedAt, round.Because = &metav1.Time{Time: now}, decided.EndReason
	}
}

// setRoundProgress copies the progress of the last round to the status, if this process started it.
func (r *Reconciler) setRoundProgress(s *state) {
	j := s.App.Status.Connections
	if j == nil || j.Round == nil {
		return
	}
	if now, known := r.Recycler.Progress(appstate.Key(&s.App), s.roundID()); known {
		j.Round.Hosts, j.Round.Found, j.Round.Limit, j.Round.Ended = int32(now.Hosts), int32(now.Found), int32(now.Limit), int32(now.Begun)
	}
}

// requeueAfter returns the delay until the next reconcile.
func (s *state) requeueAfter() time.Duration {
	if s.repair.Waits != "" || s.repair.MayBeMoved {
		return repairEvery
	}
	if j := s.App.Status.Connections; j != nil && (j.Waits != "" || j.Round != nil && j.Round.EndedAt == nil) {
		return recycleEvery
	}
	if !meta.IsStatusConditionTrue(s.App.Status.Conditions, v1alpha1.ConditionObservable) {
		return unclearEvery
	}
	if s.Guarded.LacksPods() || len(s.warnings) > 0 {
		return unclearEvery // the Event that says why is not watched
	}
	return reconcileEvery
}

// answers reports whether the application itself has answered since its last start, and not only the kernel of its host.
func answers(h observation.Health) bool {
	return h.Started && h.Serving == evidence.ServingYes && h.Answer.State == wire.ServerAnswers && h.Answer.Code != wire.CodeTCP
}
