// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package kubeevents reads the Events in which Kubernetes says why a pod is not created or does not start.
package kubeevents

import (
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

const (
	// ReasonFailedCreate is that of the Event by which a controller reports that its pod was refused. A StatefulSet reports
	// that nowhere else.
	ReasonFailedCreate = "FailedCreate"
	// maxFailedCreates limits the Events that are read in one namespace.
	maxFailedCreates     = 200
	failedCreatesTimeout = 2 * time.Second
	// FailedCreatesMaxAge is how long the apps of a namespace share one reading.
	FailedCreatesMaxAge = 5 * time.Second
)

// FailedCreates are the reports of a namespace's controllers that they could not create a pod, the latest first.
type FailedCreates []failedCreate

// failedCreate is one such report.
type failedCreate struct {
	// Owner, Kind and Name are those of the object that wanted the pod.
	Owner      types.UID
	Kind, Name string
	Message    string
	At         time.Time
}

// ReadFailedCreates asks the API server, because Events are not cached. Call it only for an app that [guardedapp.App.LacksPods], or that
// has an exposed claim. The reports only explain, so there are none if they cannot be read.
func ReadFailedCreates(ctx context.Context, live client.Reader, namespace string) (failed FailedCreates) {
	ctx, done := context.WithTimeout(ctx, failedCreatesTimeout)
	defer done()
	var events corev1.EventList
	err := live.List(ctx, &events, client.InNamespace(namespace), client.MatchingFields{"reason": ReasonFailedCreate}, client.Limit(maxFailedCreates))
	if err != nil {
		logf.FromContext(ctx).Error(err, "Cannot read why a pod is not created, retrying", "namespace", namespace)
		return nil
	}
	slices.SortStableFunc(events.Items, func(a, b corev1.Event) int { return b.LastTimestamp.Compare(a.LastTimestamp.Time) })
	for _, e := range events.Items {
		if of := e.InvolvedObject; of.UID != "" {
			failed = append(failed, failedCreate{Owner: types.UID(foreign.ObjectName(string(of.UID))), Kind: foreign.ObjectName(of.Kind), Name: foreign.ObjectName(of.Name), Message: foreign.Quoted(e.Message),
				At: e.LastTimestamp.Time})
		}
	}
	return failed
}

// RefusedWriter is a workload that has reported a refusal by the rule ClaimHasWriter.
type RefusedWriter struct {
	// Workload is its [admission.WorkloadKey].
	Workload, Claim string
	At              time.Time
}

// RefusedWriters returns one for each such report. Anybody may write an Event, so text that is no name is left out.
func (f FailedCreates) RefusedWriters() (out []RefusedWriter) {
	for _, report := range f {
		refused := RefusedWriter{Workload: admission.WorkloadKey(report.Kind, report.Name), Claim: admission.RefusedClaim(report.Message), At: report.At}
		if admission.IsName(refused.Workload) && admission.IsName(refused.Claim) {
			out = append(out, refused)
		}
	}
	return out
}
