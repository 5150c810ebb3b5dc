// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestStorageRowsAreStoredAndSummed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rows.csv")
	store := func(seed uint64, storage Storage, kind Kind, load float64, acked time.Duration) {
		t.Helper()
		r := StorageRow{Storage: storage, Load: load, Row: Row{Commit: "c", Case: Case{Seed: seed, Kind: kind, Number: 1}, Outcome: Censored}}
		if acked > 0 {
			r.Outcome, r.Marks, r.LostAcks = Recovered, map[Mark]time.Duration{Suspected: time.Second, FirstAck: acked}, 1
		}
		if err := AppendStorage(path, r); err != nil {
			t.Fatal(err)
		}
	}
	store(1, CephFS, WithAgents, 3, 20*time.Second)
	store(1, CephFS, WithAgents, 1, 11*time.Second)
	store(2, CephFS, WithAgents, 9, time.Hour)
	store(1, Detach, StatefulSet, 2, 0)
	rows, err := LoadStorage(path, 1)
	if err != nil {
		t.Fatal(err)
	}
	report := StorageMarkdown("a machine", rows)
	for _, want := range []string{
		"| cephfs | `P1w` | 2 | 0 | 15.5 | 20.0 | 1.0 to 3.0 |",
		"| detach | `B0` | 1 | 1 |  |  | 2.0 to 2.0 |",
		"| cephfs | `P1w` | 1.0 |  |",
		"lost acknowledgements: 2.",
	} {
		if !strings.Contains(report, want) {
			t.Errorf("the report lacks %q:\n%s", want, report)
		}
	}
}
