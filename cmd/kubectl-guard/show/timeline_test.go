// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"encoding/json"
	"os"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// storedIncident returns an incident that a manager stored on a test cluster.
func storedIncident(t *testing.T, name string) *v1alpha1.HostIncident {
	t.Helper()
	content, err := os.ReadFile("../../../test/compat/testdata/4637911/stored.json")
	if err != nil {
		t.Fatal(err)
	}
	var all []json.RawMessage
	if err := json.Unmarshal(content, &all); err != nil {
		t.Fatal(err)
	}
	for _, object := range all {
		h := &v1alpha1.HostIncident{}
		if err := json.Unmarshal(object, h); err == nil && h.Name == name { // other kinds do not fit
			return h
		}
	}
	t.Fatalf("there is no stored incident %s", name)
	return nil
}

func TestTimelineOfStoredIncident(t *testing.T) {
	h := storedIncident(t, "host-1-b642a246-1-s6")
	timeline := NewTimeline(&cluster.State{Now: h.Status.LastObserved.Add(time.Hour)}, h)
	var p Page
	timeline.Print(&p)
	const want = `What has failed on host-1 is not known, and for how long its apps were down is not recorded.

Incident host-1-b642a246-1-s6 of node host-1, from 2026-12-20 23:22:02 (times are UTC)
  step       Closed
  pods       shop/ledger-0
  recovered  after 23.1s

Phases
  PHASE       BEGAN     TOOK
  Holding     23:22:02  17.7s  ███████████████████████████████           the node seems to live; the pods are held
  Confirmed   23:22:19  0s                                   █           the node is to be switched off
  Fencing     23:22:19  416ms                                █           Off is commanded; Holdfast waits for proof
  Releasing   23:22:20  742ms                                 ██         pods are deleted, volumes detached
  Recovering  23:22:20  4.3s                                   ████████  replacements start and recover
  Resolved    23:22:25  4.2s                                             replacements serve; the node is not back yet

Events
  23:22:19  Off by ipmi (Settled)
  23:22:20  ipmi reads Off
  23:22:20  proof: PowerOff by ipmi
  23:22:20  shop/ledger-0 may start elsewhere
`
	if got := p.text.String(); got != want {
		t.Errorf("got\n%s", got)
	}
}

func TestRunningPhaseGrows(t *testing.T) {
	h := storedIncident(t, "host-1-b642a246-1-s1")
	timeline := NewTimeline(&cluster.State{Now: h.Status.Phases[0].StartedAt.Add(30 * time.Minute)}, h)
	if got := timeline.Phases[0]; got.Took() != "30m so far" || got.From != 0 || got.To != 1 {
		t.Errorf("got %+v, %s", got, got.Took())
	}
	if timeline.StaleFor == "" {
		t.Error("the incident is not shown as old")
	}
}
