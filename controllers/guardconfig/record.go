// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
	"github.com/holdfast-dev/holdfast/internal/foreign"
	"github.com/holdfast-dev/holdfast/internal/version"
)

// record writes the status if it changed, and otherwise every writeStatusEvery.
func (r *Reconciler) record(ctx context.Context, s *state) error {
	before := s.config.Status.DeepCopy()
	r.setStatus(s)
	r.countIncidents(ctx, s)
	if r.ReportRules != nil {
		r.ReportRules(ctx, &s.config)
	}
	if equality.Semantic.DeepEqual(*before, s.config.Status) && r.sinceStatusWritten() < writeStatusEvery {
		return nil
	}
	s.config.Status.LastObserved = &metav1.Time{Time: r.Clock.Now()}
	if err := r.Direct.Status().Update(ctx, &s.config, client.FieldOwner("holdfast-policies")); err != nil {
		return err
	}
	r.statusWrittenAt = r.Clock.Instant()
	return nil
}

// countIncidents sets the used part of the fence budget, as in "1/2", and the condition HistoryFits.
func (r *Reconciler) countIncidents(ctx context.Context, s *state) {
	config := &s.config
	incidents, err := history.List(ctx, r.Client)
	if err != nil {
		logf.FromContext(ctx).Error(err, "Cannot count the fence budget, retrying")
		config.Status.BudgetUsed = ""
		return
	}
	used, allowed := journal.Budget(config.Spec.FenceBudget, incidents, r.Clock.Now())
	config.Status.BudgetUsed = fmt.Sprintf("%d/%d", used, allowed)
	c := metav1.Condition{Type: v1alpha1.ConditionHistoryFits, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonHistoryShort,
		Message: "few closed incidents are kept", ObservedGeneration: config.Generation, LastTransitionTime: metav1.NewTime(r.Clock.Now())}
	recentServers := s.capability.capabilities().MutatingPolicies // the only sign of their version
	if size := journal.HistorySize(incidents, recentServers); size > journal.LongHistory {
		c.Status, c.Reason = metav1.ConditionFalse, v1alpha1.ReasonHistoryLong
		c.Message = fmt.Sprintf("the closed incidents count as %d small, recent ones. Above %d, listing them may take so long that no node is fenced "+
			"and no hold ends: lower perNode or maxAgeSeconds in spec.incidentRetention of the GuardConfig", size, journal.SafeHistory)
	}
	report.SetCondition(&config.Status.Conditions, c)
}

// sinceStatusWritten returns the time since this process last wrote the status.
func (r *Reconciler) sinceStatusWritten() time.Duration {
	return r.Clock.Instant().Sub(r.statusWrittenAt)
}

func (r *Reconciler) setStatus(s *state) {
	st := &s.config.Status
	now := metav1.Time{Time: r.Clock.Now()}
	st.ObservedGeneration, st.Leader = s.config.Generation, r.Self
	st.ManagerVersion = version.Number
	c := metav1.Condition{Type: v1alpha1.ConditionPoliciesEffective, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonPoliciesEffective,
		ObservedGeneration: s.config.Generation, LastTransitionTime: now}
	switch {
	case s.proven:
		c.Message = "proven at " + st.PoliciesProvenAt.UTC().Format("2006-01-02T15:04:05Z") + r.describeDown()
	case errors.As(s.err, new(*admission.RefusedError)):
		c.Status, c.Reason, c.Message = metav1.ConditionFalse, v1alpha1.ReasonCanaryRefused, s.err.Error()
	case s.err != nil:
		c.Status, c.Reason, c.Message = metav1.ConditionFalse, v1alpha1.ReasonPoliciesMissing, s.err.Error()
	case !s.proof.Complete():
		c.Status, c.Reason, c.Message = metav1.ConditionFalse, v1alpha1.ReasonPoliciesNotProven, strings.Join(s.proof.Failures(), "; ")
	default:
		if st.PolicyVersion != s.installed.Version.String() { // new rules are in force only from now on
			meta.RemoveStatusCondition(&st.Conditions, c.Type)
		}
		st.PolicyVersion, st.PoliciesProvenAt = s.installed.Version.String(), &now
		c.Message = fmt.Sprintf("the admission policies refused every test request, on %d API server(s)", len(s.proof.Servers)) + r.describeDown()
	}
	if s.proof != nil {
		st.ProvenAPIServers = provenServers(st.ProvenAPIServers, *s.proof, c.Status == metav1.ConditionTrue)
	}
	c.Message = foreign.Cut(c.Message, 4000)
	report.SetCondition(&st.Conditions, c)
	ready := metav1.Condition{Type: v1alpha1.ConditionReady, Status: c.Status, Reason: c.Reason, Message: c.Message, ObservedGeneration: s.config.Generation, LastTransitionTime: now}
	if budgetUnknown(&s.config) {
		ready.Status, ready.Reason = metav1.ConditionFalse, v1alpha1.ReasonBudgetUnknown
		ready.Message = "the GuardConfig was deleted and its settings are unknown: no node is switched off until spec.fenceBudget is set"
	}
	report.SetCondition(&st.Conditions, ready)
	mutating := s.capability.condition()
	mutating.ObservedGeneration, mutating.LastTransitionTime = s.config.Generation, now
	report.SetCondition(&st.Conditions, mutating)
}

// provenServers returns the servers that count as proven after a test. Only a test that has passed as a whole adds one,
// because only that one sets the status' policyVersion.
func provenServers(before []string, proof admission.Proof, passed bool) []string {
	if !passed {
		return slices.DeleteFunc(slices.Clone(before), func(name string) bool {
			return slices.ContainsFunc(proof.Servers, func(s admission.ServerProof) bool {
				answeredWrongly := len(s.Unproven) > 0 && !s.Silent
				return s.Server == name && answeredWrongly
			})
		})
	}
	names := slices.Clone(proof.Down)
	for _, server := range proof.Servers {
		names = append(names, server.Server)
	}
	slices.Sort(names)
	return names
}

// describeDown names the API servers that the last proof has left out, for the end of a message.
func (r *Reconciler) describeDown() string {
	if len(r.down) == 0 {
		return ""
	}
	return "; not tested, because they do not answer: " + strings.Join(r.down, ", ")
}
