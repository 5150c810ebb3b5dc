// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/cluster/fenceprofile"
	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// record writes the status, and an event if hosts have stopped answering or cannot be fenced any more.
func (r *Reconciler) record(ctx context.Context, s *state) error {
	st := &s.reported.Status
	wasBroken := isBroken(st)
	st.ObservedGeneration = s.reported.Generation
	st.Hosts, st.Unready = int32(len(s.readiness)), int32(s.unready()) //nolint:gosec // at most 5000 hosts
	st.Ready = st.Hosts - st.Unready
	st.Contradicted = s.allContradicted()
	var whole bool
	st.Readiness, st.OtherMethods, whole = fit(s.readiness, s.otherMethods, fenceprofile.RoomForReadiness(s.reported))
	now := metav1.Time{Time: r.Clock.Now()}
	set := func(kind string, yes bool, reasons [2]string, message string) {
		c := metav1.Condition{Type: kind, Status: metav1.ConditionFalse, Reason: reasons[1], Message: message, ObservedGeneration: s.reported.Generation, LastTransitionTime: now}
		if yes {
			c.Status, c.Reason = metav1.ConditionTrue, reasons[0]
		}
		report.SetCondition(&st.Conditions, c)
	}
	message := s.summary()
	if !whole {
		message += ". The status is shortened, because the profile is too large for one object: split the profile"
	}
	for _, excess := range admission.Excesses(s.reported) {
		message += ". " + excess
	}
	well := st.Hosts > 0 && st.Unready == 0
	set(v1alpha1.ConditionFencingReady, well, [2]string{v1alpha1.ReasonHostsReady, v1alpha1.ReasonHostsUnready}, message)
	set(v1alpha1.ConditionConflicted, len(s.otherProfiles) > 0, [2]string{v1alpha1.ReasonOverlap, v1alpha1.ReasonNoneNeeded}, s.conflict())
	set(v1alpha1.ConditionReady, well, [2]string{v1alpha1.ReasonAllWell, v1alpha1.ReasonNotAllWell}, message)
	warning := r.setObservable(s, set)
	announced := r.shutdownsCondition(s)
	announced.ObservedGeneration, announced.LastTransitionTime = s.reported.Generation, now
	report.SetCondition(&st.Conditions, announced)
	s.reported.ManagedFields = nil // the API server keeps its own, and they would double the request
	if err := r.Client.Status().Update(ctx, s.reported, client.FieldOwner("holdfast-readiness")); err != nil {
		return err
	}
	if warning != "" {
		r.warn(s, v1alpha1.ReasonPortsUnheard, warning)
	}
	if !wasBroken && isBroken(st) {
		r.warn(s, v1alpha1.ReasonHostsUnready, message)
	}
	return nil
}

// isBroken reports whether the status says that the profile selects no host, or that a host cannot be fenced. A device
// that is still being read for the first time does not count, nor does an entry that was shortened.
func isBroken(st *v1alpha1.FencingProfileStatus) bool {
	return meta.IsStatusConditionFalse(st.Conditions, v1alpha1.ConditionFencingReady) && st.Hosts == 0 ||
		slices.ContainsFunc(st.Readiness, func(h v1alpha1.HostReadiness) bool {
			return !isReady(h) && h.Message != power.NotAnsweredYet && h.Message != ""
		})
}

func (r *Reconciler) warn(s *state, reason, message string) {
	if r.Events != nil {
		r.Events.Eventf(s.reported, nil, corev1.EventTypeWarning, reason, reason, "%s", message)
	}
}

// summary says how many hosts are ready, and names the first problem.
func (s *state) summary() string {
	st := &s.reported.Status
	if err := selectors.Check(&s.reported.Spec.NodeSelector); err != nil {
		return fmt.Sprintf("spec.nodeSelector matches no Node, because it is invalid (%v): correct it", err)
	}
	if st.Hosts == 0 {
		return "spec.nodeSelector matches no Node: correct it, or label the Nodes"
	}
	message := fmt.Sprintf("%d of %d nodes can be fenced", st.Ready, st.Hosts)
	for _, h := range s.readiness {
		if !isReady(h) {
			return fmt.Sprintf("%s; %s: %s", message, h.NodeName, h.Message)
		}
	}
	if len(s.otherMethods) > 0 && !isReady(s.otherMethods[0]) {
		h := s.otherMethods[0]
		return fmt.Sprintf("%s, but %s not by method %s: %s", message, h.NodeName, h.Method, h.Message)
	}
	for _, h := range s.detaching {
		if isReady(h) && h.Message != "" {
			return fmt.Sprintf("%s, but method %s does not cover all its drivers: %s", message, h.Method, h.Message)
		}
	}
	return message
}

// setObservable sets whether the profile's hosts answer the manager directly. It returns a message if that has just
// become false.
func (r *Reconciler) setObservable(s *state, set func(kind string, yes bool, reasons [2]string, message string)) (warning string) {
	if r.Prober == nil {
		return ""
	}
	names := make([]string, 0, len(s.nodes))
	for i := range s.nodes {
		names = append(names, s.nodes[i].Name)
	}
	unreachable, known := r.Prober.UnreachableHosts(names)
	if known == 0 {
		return ""
	}
	message := fmt.Sprintf("port 10250 of all %d nodes answers the manager", known)
	if known < len(names) {
		message = fmt.Sprintf("port 10250 of %d of %d nodes answers the manager; the others do not report to the API server either, or were not asked yet", known, len(names))
	}
	if len(unreachable) > 0 {
		message = r.Prober.UnreachableMessage(unreachable, known)
	}
	if before := meta.FindStatusCondition(s.reported.Status.Conditions, v1alpha1.ConditionObservable); len(unreachable) > 0 && (before == nil || before.Status == metav1.ConditionTrue) {
		warning = message
	}
	set(v1alpha1.ConditionObservable, len(unreachable) == 0, [2]string{v1alpha1.ReasonSourcesHeard, v1alpha1.ReasonPortsUnheard}, message)
	return warning
}
