// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"testing"

	"github.com/holdfast-dev/holdfast/controllers/observation"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

func TestVerdictOfRestartedContainerIsNotHealthy(t *testing.T) {
	replays := observation.Health{Serving: evidence.ServingUnread, Starting: true, Failing: []observation.ProbeFailure{{Probe: "sql"}}}
	if got := judgePod(replays, false); got != verdict.Unknown {
		t.Errorf("verdict %s while its probe fails", got)
	}
}
