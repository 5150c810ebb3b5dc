// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"testing"
	"time"
)

// TestForecastComesTrue in test/model/laws has the outcomes. Its world has no webhook for other kinds than pods.
func TestRefusalsThatOnlyDelay(t *testing.T) {
	for name, c := range map[string]struct {
		refusals []Refusal
		want     time.Duration
	}{
		"a refused hold costs no time":       {[]Refusal{{Write: HoldPod, Cause: Denied}}, 0},
		"volumes are slow without the taint": {[]Refusal{{Write: TaintOutOfService, Cause: Denied}}, 6 * time.Minute},
		"a webhook starts once": {[]Refusal{{Write: HoldPod, Cause: WebhookMoves},
			{Write: DeletePod, Cause: WebhookMoves}}, time.Minute},
		"without a leader, Kubernetes evicts": {[]Refusal{{Write: TakeLead, Cause: WebhookMoves}}, 410 * time.Second},
	} {
		if got := (Result{Terms: Pod{Refusals: c.refusals}.refusalTerms()}).Within(); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
