// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/advice"
	"github.com/holdfast-dev/holdfast/controllers/guardedstatefulapp/forecasts"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/eventqueue"
)

func (r *Reconciler) setConditions(ctx context.Context, s *state, acted error) {
	now := metav1.Time{Time: r.Clock.Now()}
	set := func(kind string, status metav1.ConditionStatus, reason, message string) {
		report.SetCondition(&s.App.Status.Conditions, metav1.Condition{Type: kind, Status: status, Reason: reason, Message: message,
			ObservedGeneration: s.App.Generation, LastTransitionTime: now})
	}
	s.setAccepted(set)
	s.setProgress(acted, set)
	r.setProtected(s, set)
	r.setHealthy(s, set)
	r.setFencingReady(ctx, s, set)
	r.setObservable(ctx, s, set)
	told := r.accountOf(ctx, s)
	s.setHeld(told, set)
	told.setBlocked(s.App.Namespace, set)
	s.setPosture(set)
	s.setConflicted(set)
	s.setEnforceable(set)
	needed, allWell := s.neededForReady()
	if causes := s.whyNotReady(told, needed); len(causes) > 0 {
		set(v1alpha1.ConditionReady, metav1.ConditionFalse, v1alpha1.ReasonNotAllWell, strings.Join(causes, ". "))
	} else {
		set(v1alpha1.ConditionReady, metav1.ConditionTrue, v1alpha1.ReasonAllWell, allWell)
	}
}

// neededForReady returns the conditions that Ready needs, and its message if they are True. Tools such as Flux wait for
// Ready, so it needs nothing that the app does not ask for.
func (s *state) neededForReady() (kinds []string, allWell string) {
	kinds = []string{v1alpha1.ConditionAccepted}
	if !s.onlyObserves() {
		kinds = append(kinds, v1alpha1.ConditionProtected)
	}
	if s.scaledToZero() {
		return kinds, "accepted, and the workload is scaled to zero"
	}
	kinds = append(kinds, v1alpha1.ConditionApplicationHealthy)
	switch {
	case s.onlyObserves():
		return kinds, "accepted and healthy; mode Observe protects nothing"
	case s.App.Spec.Mode == v1alpha1.ModeObserve, s.App.Spec.Mode == v1alpha1.ModeShadow:
		return kinds, fmt.Sprintf("accepted, protected and healthy; mode %s fences no node", s.App.Spec.Mode)
	default:
		return append(kinds, v1alpha1.ConditionFencingReady), "accepted, protected, healthy, and its nodes can be fenced"
	}
}

// scaledToZero reports whether the workload has no pod and wants none. Only a StatefulSet and a Deployment say so.
func (s *state) scaledToZero() bool {
	w := s.Guarded.Workload
	return w != nil && (w.Kind == workloads.KindStatefulSet || w.Kind == workloads.KindDeployment) && w.Replicas == 0 && len(s.App.Status.Members) == 0
}

// whyNotReady returns the open incident, or else a waiting copy and the first needed condition that is not True.
// Later ones often follow from it.
func (s *state) whyNotReady(told account, needed []string) (causes []string) {
	if told.incident != nil {
		return []string{told.text}
	}
	for i := range s.Guarded.Pods {
		if p := &s.Guarded.Pods[i]; placement.WaitsAsCopy(p) {
			causes = append(causes, fmt.Sprintf("%s pods pass their probes, and pod %s waits as a copy, which would write to the same files. "+
				"Scale the workload down, or delete the copy. The finding %s has more", s.App.Status.Healthy, p.Name, v1alpha1.ReasonPodWaits))
			break
		}
	}
	for _, kind := range needed {
		if c := meta.FindStatusCondition(s.App.Status.Conditions, kind); c.Status != metav1.ConditionTrue {
			return append(causes, fmt.Sprintf("%s is %s: %s", kind, c.Status, c.Message))
		}
	}
	return causes
}

// onlyObserves reports whether the app is in mode Observe, and has taken back what it set in another mode.
func (s *state) onlyObserves() bool {
	return s.App.Spec.Mode == v1alpha1.ModeObserve && !guardedapp.Guards(&s.App)
}

type setter func(kind string, status metav1.ConditionStatus, reason, message string)

func conditionStatus(yes bool) metav1.ConditionStatus {
	if yes {
		return metav1.ConditionTrue
	}
	return metav1.ConditionFalse
}

func (s *state) setConflicted(set setter) {
	if s.refused != nil && s.refused.reason == v1alpha1.ReasonWorkloadTaken {
		set(v1alpha1.ConditionConflicted, metav1.ConditionTrue, s.refused.reason, s.refused.message)
	} else {
		set(v1alpha1.ConditionConflicted, metav1.ConditionFalse, v1alpha1.ReasonNoneNeeded, "no conflict with another app was found")
	}
}

func (s *state) setAccepted(set setter) {
	if s.refused != nil {
		set(v1alpha1.ConditionAccepted, metav1.ConditionFalse, s.refused.reason, s.refused.message)
	} else {
		set(v1alpha1.ConditionAccepted, metav1.ConditionTrue, v1alpha1.ReasonAccepted, "the workload can be guarded")
	}
}

// setProgress sets the two conditions of kstatus. Flux gives up on an object that is Stalled, and waits for one that is
// Reconciling. A missing workload is awaited, because the same commit may bring it a moment after the app.
func (s *state) setProgress(acted error, set setter) {
	awaited := s.refused != nil && s.refused.reason == v1alpha1.ReasonWorkloadMissing
	switch {
	case awaited:
		set(v1alpha1.ConditionStalled, metav1.ConditionFalse, v1alpha1.ReasonNoneNeeded, "the app waits for its workload")
	case s.refused != nil:
		set(v1alpha1.ConditionStalled, metav1.ConditionTrue, v1alpha1.ReasonPreflightFailed, s.refused.message)
	default:
		set(v1alpha1.ConditionStalled, metav1.ConditionFalse, v1alpha1.ReasonNoneNeeded, "the app is accepted")
	}
	switch {
	case acted != nil:
		set(v1alpha1.ConditionReconciling, metav1.ConditionTrue, v1alpha1.ReasonPending, acted.Error())
	case awaited:
		set(v1alpha1.ConditionReconciling, metav1.ConditionTrue, s.refused.reason, s.refused.message)
	default:
		set(v1alpha1.ConditionReconciling, metav1.ConditionFalse, v1alpha1.ReasonNoneNeeded, "no change is pending")
	}
}

// setProtected sets Protected to True only if the policies were proven and every pod has the label that they match.
func (r *Reconciler) setProtected(s *state, set setter) {
	var bare []string
	for _, p := range s.AllPods() {
		if p.Labels[v1alpha1.LabelApp] == "" && len(podfacts.ClaimsOf(p)) > 0 && !placement.Finished(p) {
			bare = append(bare, p.Name)
		}
	}
	effective := meta.FindStatusCondition(s.Config.Status.Conditions, v1alpha1.ConditionPoliciesEffective)
	switch {
	case s.refused != nil && s.refused.reason == v1alpha1.ReasonWorkloadMissing && guardedapp.Guards(&s.App):
		set(v1alpha1.ConditionProtected, metav1.ConditionFalse, s.refused.reason, "the workload is gone, and one that replaces it under another kind or name is not guarded: see condition Accepted")
	case s.refused != nil && guardedapp.Guards(&s.App):
		set(v1alpha1.ConditionProtected, metav1.ConditionFalse, s.refused.reason, "the app is no longer accepted, but its pods are still held if their node fails: see condition Accepted")
	case s.refused != nil:
		set(v1alpha1.ConditionProtected, metav1.ConditionFalse, s.refused.reason, "the app is not accepted: see condition Accepted")
	case s.onlyObserves():
		set(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonModeObserve, "mode Observe refuses nothing: set spec.mode to Enforce to protect the volumes")
	case effective == nil:
		set(v1alpha1.ConditionProtected, metav1.ConditionUnknown, v1alpha1.ReasonPoliciesNotProven, "the admission policies have not been tested yet")
	case effective.Status != metav1.ConditionTrue:
		set(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonPoliciesNotProven, effective.Message)
	case s.unprotected != "":
		set(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonPartiallyProtected, s.unprotected)
	case len(bare) > 0:
		message := "pods without the app label, to be labelled: " + strings.Join(bare, ", ")
		if eventqueue.IsRefusal(s.unguarded) {
			message += "; " + s.unguarded.Error()
		}
		set(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonPodsUnlabelled, message)
	case eventqueue.IsRefusal(s.unguarded):
		set(v1alpha1.ConditionProtected, metav1.ConditionFalse, v1alpha1.ReasonWriteRefused, "a write fails: "+s.unguarded.Error())
	default:
		set(v1alpha1.ConditionProtected, metav1.ConditionTrue, v1alpha1.ReasonPoliciesEffective, "the admission policies refused every test request that could release a held pod")
	}
}

func (r *Reconciler) setHealthy(s *state, set setter) {
	yes, no, unknown := 0, 0, 0
	for _, m := range s.App.Status.Members {
		switch m.Healthy {
		case "True":
			yes++
		case "False":
			no++
		default:
			unknown++
		}
	}
	switch {
	case no > 0:
		message := s.App.Status.Healthy + " pods pass their probes"
		if crashes := r.Prober.CrashingKubelet(s.hosts()...); crashes != "" {
			message = crashes + "; " + message
		}
		if words := s.probeFailures(false, func(h observation.Health) []observation.ProbeFailure { return h.Failing }); words != "" {
			message += ": " + words
		}
		if s.repair.Waits != "" {
			message += "; " + s.repair.Waits
		}
		reason := v1alpha1.ReasonProbesFail
		if s.notStarted != "" {
			reason = v1alpha1.ReasonPodNotStarted
			message = s.notStarted + "; " + message
		}
		set(v1alpha1.ConditionApplicationHealthy, metav1.ConditionFalse, reason, message+advice.OnHealth(&s.State))
	case s.notStarted != "":
		set(v1alpha1.ConditionApplicationHealthy, metav1.ConditionFalse, v1alpha1.ReasonPodNotStarted, s.notStarted+advice.OnHealth(&s.State))
	case s.Guarded.GatedPod() != "":
		set(v1alpha1.ConditionApplicationHealthy, metav1.ConditionUnknown, v1alpha1.ReasonPodWaits, s.Guarded.GatedPod())
	case unknown > 0 || yes == 0:
		message := s.App.Status.Healthy + " pods pass their probes; the others have not passed since they started"
		if words := s.probeFailures(false, func(h observation.Health) []observation.ProbeFailure { return slices.Concat(h.NeverPassed, h.Failing) }); words != "" {
			message += ": " + words
		}
		set(v1alpha1.ConditionApplicationHealthy, metav1.ConditionUnknown, v1alpha1.ReasonNotProbed, message+advice.OnHealth(&s.State))
	default:
		set(v1alpha1.ConditionApplicationHealthy, metav1.ConditionTrue, v1alpha1.ReasonProbesPass, s.App.Status.Healthy+" pods pass their probes"+advice.OnHealth(&s.State))
	}
}

// setFencingReady sets whether every host of the app could be fenced now.
func (r *Reconciler) setFencingReady(ctx context.Context, s *state, set setter) {
	reason, message := v1alpha1.ReasonHostsReady, "every node of the app can be fenced"
	seen := map[string]bool{}
	for _, p := range s.AllPods() {
		name := p.Spec.NodeName
		if name == "" || seen[name] {
			continue
		}
		seen[name] = true
		if why, words := r.fencingProblem(ctx, s, name); why != "" {
			reason, message = why, name+": "+words
		}
	}
	for _, m := range s.App.Status.Members {
		f := m.IfHostDies
		if f != nil && (f.Reason == v1alpha1.ReasonNeighbour || f.Reason == v1alpha1.ReasonWriteRefused) && reason == v1alpha1.ReasonHostsReady {
			reason, message = f.Reason, f.Host+": "+f.Message
		}
	}
	if len(seen) == 0 {
		set(v1alpha1.ConditionFencingReady, metav1.ConditionUnknown, v1alpha1.ReasonPending, "no pod of the app is scheduled yet")
		return
	}
	set(v1alpha1.ConditionFencingReady, conditionStatus(reason == v1alpha1.ReasonHostsReady), reason, message)
}

func (r *Reconciler) fencingProblem(ctx context.Context, s *state, name string) (reason, words string) {
	var node corev1.Node
	if err := r.Client.Get(ctx, types.NamespacedName{Name: name}, &node); err != nil {
		return v1alpha1.ReasonNodeMissing, err.Error()
	}
	profile, err := fenceprofile.Of(ctx, r.Client, &node)
	switch {
	case errors.Is(err, fenceprofile.ErrConflicted):
		return v1alpha1.ReasonProfileConflicted, err.Error()
	case err != nil:
		return v1alpha1.ReasonNoProfile, err.Error() + ": add one, or correct its nodeSelector"
	}
	if o, only := s.detachingOn(name); only { // the profile does not know the app's volumes
		return o.Reason, o.Message
	}
	for _, h := range profile.Status.Readiness {
		if h.NodeName != name {
			continue
		}
		if h.Ready == "True" {
			return "", ""
		}
		return h.Reason, cmp.Or(h.Message, "its fence device is not ready, and FencingProfile "+profile.Name+" is too large to say more")
	}
	return v1alpha1.ReasonPending, "its fence device has not been read yet"
}

func (s *state) setHeld(told account, set setter) {
	var held []string
	for _, p := range s.AllPods() {
		if p.Labels[v1alpha1.LabelHold] != "" {
			held = append(held, p.Name)
		}
	}
	sort.Strings(held)
	for _, v := range s.HeldVolumes {
		held = append(held, v.String())
	}
	h := told.incident
	if len(held) == 0 {
		set(v1alpha1.ConditionHeld, metav1.ConditionFalse, v1alpha1.ReasonNothingHeld, "no pod is held")
	} else {
		reason, message := v1alpha1.ReasonPending, strings.Join(held, ", ")+" held"
		if h != nil && h.Status.Verdict != "" {
			reason = h.Status.Verdict
			message = fmt.Sprintf("%s held on %s by incident %s: %s", strings.Join(held, ", "), h.Spec.NodeName, h.Name, told.text)
		}
		if h == nil && len(s.HeldVolumes) > 0 {
			reason = v1alpha1.ReasonStillMounted
			message += ", because node " + s.HeldVolumes[0].NodeName + " has not unmounted the volume after its pod ended: " +
				"look for the cause in the kubelet's log, or reboot the node"
		} else if h == nil && s.App.Spec.Mode == v1alpha1.ModePaused {
			reason, message = v1alpha1.ReasonModeNotEnforce, message+" since an incident that is over, because the app is Paused: change spec.mode to end the hold"
		}
		set(v1alpha1.ConditionHeld, metav1.ConditionTrue, reason, message+s.trafficAdvice())
	}
}

// trafficAdvice returns the end of a message with the remedy for a held pod that answers and gets no traffic, or "".
func (s *state) trafficAdvice() string {
	i := slices.IndexFunc(s.App.Status.Members, func(m v1alpha1.Member) bool { return m.Traffic == v1alpha1.TrafficWithheld })
	if own := hostpolicy.SettingsOf(&s.App); i < 0 || own.Enforced() && own.KeepTraffic {
		return ""
	}
	return ". Pod " + s.App.Status.Members[i].Pod + " answers, and gets no traffic: repair its kubelet, or set spec.mode to Enforce and spec.onKubeletFailure.traffic to Keep"
}

// detachingOn returns what keeps the volumes of a host from being detached. only is true if the host has such a method, and
// no device that is ready.
func (s *state) detachingOn(host string) (o forecast.Obstacle, only bool) {
	for i := range s.Guarded.Pods {
		if f := s.forecasts[s.Guarded.Pods[i].UID]; f.Host == host && f.Detaching != nil {
			o = *f.Detaching
			o.Message = forecast.NameNeighbours(o.Message, forecasts.NameNeighbours(o.Neighbours, s.App.Namespace))
			return o, true
		}
	}
	return o, false
}

// setPosture writes the findings to the status and to the condition PostureClean.
func (s *state) setPosture(set setter) {
	s.App.Status.Findings = s.findings
	if len(s.findings) == 0 {
		set(v1alpha1.ConditionPostureClean, metav1.ConditionTrue, v1alpha1.ReasonNoFindings, "no findings")
		return
	}
	set(v1alpha1.ConditionPostureClean, metav1.ConditionFalse, v1alpha1.ReasonFindings, messages(s.findings))
}

func messages(findings []v1alpha1.Finding) string {
	var out []string
	for _, f := range findings {
		out = append(out, f.Message)
	}
	return strings.Join(out, "; ")
}
