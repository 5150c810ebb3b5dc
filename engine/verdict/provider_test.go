// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict_test

import (
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// TestDecideProviderReportNeedsASilentSource: a late lease alone is also what a dead kubelet looks like. So the report is
// no proof for a host that nothing else has ever reached, even if its Node has the taint.
func TestDecideProviderReportNeedsASilentSource(t *testing.T) {
	s, p := removed()
	s.Host.ProviderID, p.TrustedProviders = "aws:///zone/i-1", []string{"aws"}
	s.Machine.Gone = evidence.ProviderReport{By: "the cloud", NodeUID: s.Host.NodeUID, NodeAge: time.Hour, FirstSeen: s.Attestations[0].FirstSeen}
	s.Attestations = nil
	if found := verdict.Decide(s, p); found.Rule() != "ProviderReportsGone" {
		t.Fatalf("got %s by %s: %s", found.Class, found.Rule(), found.MissingForProof)
	}
	s.Port, s.Apps = evidence.Port{}, nil
	found := verdict.Decide(s, p)
	if found.Class == verdict.Lost || found.Proof.Fresh || found.MachineGone || !strings.Contains(found.MissingForProof, "no source that answered before") {
		t.Errorf("got %s by %s, machine gone %t: %s", found.Class, found.Rule(), found.MachineGone, found.MissingForProof)
	}
}
