// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package workers

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// TestSlowTenantLeavesWorkers: every worker gets a request of a tenant whose writes hang.
func TestSlowTenantLeavesWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		repaired, results := make(chan struct{}), make(chan reconcile.Result, count)
		fair := Fair(reconcile.TypedFunc[string](func(_ context.Context, tenant string) (reconcile.Result, error) {
			if tenant == "slow" {
				<-repaired
			}
			return reconcile.Result{}, nil
		}), func(tenant string) string { return tenant })
		expect := func(tenant string, requests, answers int, putOff bool) {
			t.Helper()
			for range requests {
				go func() { result, _ := fair(t.Context(), tenant); results <- result }()
			}
			for range answers {
				if result := <-results; result.IsZero() == putOff {
					t.Errorf("a request of %s ends with %+v", tenant, result)
				}
			}
		}
		expect("slow", count, count-perTenant, true)
		expect("quick", count, count, false)
		close(repaired)
		expect("slow", 0, perTenant, false)
		expect("slow", count, count, false)
	})
}

func TestRetriesStayFrequent(t *testing.T) {
	limiter := Several[string]().RateLimiter
	for failures := range 100 {
		if pause := limiter.When("app"); pause > lastRetry {
			t.Fatalf("the pause after %d failures is %s", failures, pause)
		}
	}
}

func TestEachItemFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		last := make(chan struct{})
		err := Each([]func() error{
			func() error { <-last; return errors.New("slow") },
			func() error { panic("odd") },
			func() error { close(last); return nil },
		}, func(work func() error) error { return work() })
		if err == nil || err.Error() != "slow\npanic: odd" {
			t.Errorf("got %v", err)
		}
	})
}
