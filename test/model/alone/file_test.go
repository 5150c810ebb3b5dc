// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package alone

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

func TestRecordingIsCompleteAndFormatted(t *testing.T) {
	path := filepath.Join("../../..", File)
	faults, err := Read(path)
	if err != nil || len(faults) == 0 {
		t.Fatalf("%d faults, %v", len(faults), err)
	}
	for _, f := range faults {
		if !f.Recorded() {
			t.Errorf("%s is not recorded: run make record-kubernetes RECORDFLAGS='-faults %[1]s'", f.Name)
		}
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != Format(faults) {
		t.Errorf("a new recording would change the layout of %s (%v)", File, err)
	}
}

const sample = `
# Two things at once.
fault sample
at 0s kubelet dies; app <pod> is deleted
at 1m30s look early: node unknown
  statefulset-attached Running,terminating no-traffic attached none
  statefulset-share Running traffic not-attached none
  deployment-attached Failed no-traffic attached waiting
  deployment-share gone no-traffic not-attached serves-on-other-node
at 9m look late
`

func TestParse(t *testing.T) {
	want := []Fault{{Name: "sample", About: []string{"Two things at once."}, Steps: []Step{
		{Sentences: []string{"kubelet dies", "app <pod> is deleted"}},
		{At: 90 * time.Second, Moment: "early", Seen: Observation{Node: NodeUnknown, Outcomes: [...]Outcome{
			{Phase: Running, Terminating: true, Attached: true, Replacement: None},
			{Phase: Running, Traffic: true, Replacement: None},
			{Phase: Failed, Attached: true, Replacement: Waiting},
			{Phase: Gone, Replacement: OnOtherNode},
		}}},
		{At: 9 * time.Minute, Moment: "late"},
	}}}
	for _, text := range []string{sample, Format(want)} {
		if got, err := Parse(text); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\nis read as %+v (%v)", text, got, err)
		}
	}
	if want[0].Recorded() {
		t.Error("a fault counts as recorded although a moment has no observation")
	}
}

func TestParseRefuses(t *testing.T) {
	for name, c := range map[string]struct{ old, new, want string }{
		"a step without a fault":  {"fault sample\n", "", `line 3: write "fault NAME"`},
		"a name that is taken":    {"at 9m look late", "fault sample", "line 10: another fault has the name"},
		"steps out of order":      {"at 9m", "at 1m", "line 10: 1m is earlier"},
		"an unknown phase":        {"Failed", "Broken", `line 8: "Broken" is none of`},
		"a workload out of place": {"statefulset-share", "deployment-share", "line 7: the outcome of statefulset-share"},
		"outcomes that are cut":   {"look late", "look late: node ready", "lacks the outcome of statefulset-attached"},
	} {
		if _, err := Parse(strings.Replace(sample, c.old, c.new, 1)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}
