// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

const podUID = "uid-1"

func newFakeClock() (*clocktesting.FakeClock, *monotonic.Clock) {
	source := clocktesting.NewFakeClock(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC))
	return source, monotonic.NewClock(source)
}

func at(seconds float64) evidence.Instant { return evidence.Instant(seconds * float64(time.Second)) }

func sql(success, failure int32) v1alpha1.Probe {
	return v1alpha1.Probe{Name: "sql", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt(5432)}, PeriodSeconds: 1, TimeoutSeconds: 1,
		SuccessThreshold: success, FailureThreshold: failure}
}

func waitUntil(t *testing.T, what string, is func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	if err := await.Every(ctx, time.Millisecond, what, func() (bool, error) { return is(), nil }); err != nil {
		t.Fatal(err)
	}
}
