// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package kubeevents

import (
	"cmp"
	"context"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// WarningMaxAge is how long a reading of a pod's Warning is used.
const WarningMaxAge = 20 * time.Second

// withOutput are the reasons of Events that quote the output of a probe or a hook, which may have a secret in it.
var withOutput = []string{"Unhealthy", "ProbeWarning", "FailedPostStartHook", "FailedPreStopHook"}

// NewestWarning quotes the newest Event of that type about a pod. It only explains, so it is empty if the Events cannot be read.
func NewestWarning(ctx context.Context, live client.Reader, p *corev1.Pod) string {
	ctx, done := context.WithTimeout(ctx, failedCreatesTimeout)
	defer done()
	var events corev1.EventList
	err := live.List(ctx, &events, client.InNamespace(p.Namespace), client.MatchingFields{"involvedObject.uid": string(p.UID)}, client.Limit(maxFailedCreates))
	if err != nil {
		logf.FromContext(ctx).Error(err, "Cannot read why a pod is late, retrying", "pod", client.ObjectKeyFromObject(p))
	}
	warnings := slices.DeleteFunc(events.Items, func(e corev1.Event) bool {
		return e.Type != corev1.EventTypeWarning || slices.Contains(withOutput, e.Reason)
	})
	if len(warnings) == 0 {
		return ""
	}
	at := func(e corev1.Event) time.Time { return cmp.Or(e.LastTimestamp.Time, e.EventTime.Time) }
	newest := slices.MaxFunc(warnings, func(a, b corev1.Event) int { return at(a).Compare(at(b)) })
	return foreign.Quoted(newest.Reason + ": " + newest.Message)
}
