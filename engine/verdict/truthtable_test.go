// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict_test

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

var columns = [][]string{
	{"fresh", "late", "unread"},
	{"True", "Runtime", "Other", "Unknown"},
	{"none", "reset", "accepted", "spoke", "unread"},
	{"serves", "fails", "unread"},
	{"On", "Off", "Unreadable"},
}

// TestTruthTable compares the rules with a table that was written without the code.
func TestTruthTable(t *testing.T) {
	rows := readTruthTable(t)
	eachCombination(nil, columns, func(c []string) {
		t.Run(strings.Join(c, " "), func(t *testing.T) {
			var allowed []string
			for _, row := range rows {
				if matches(row[:5], c) {
					if allowed != nil {
						t.Errorf("two rows of truth.csv match")
					}
					allowed = strings.Split(row[5], "|")
				}
			}
			found := verdict.Decide(snapshotOf(c[0], c[1], c[2], c[3], c[4]), verdict.Policy{BlindPercent: 50, BlindAPISilent: 5 * time.Second,
				Settings: verdict.Settings{ConfirmAfter: 15 * time.Second, MinimumProof: evidence.StrengthPowerOff}})
			if !slices.Contains(allowed, found.Class.String()) {
				t.Errorf("got %s by %s (%s); the table allows %v", found.Class, found.Rule(), found.Findings[0].Because, allowed)
			}
		})
	})
}

func readTruthTable(t *testing.T) [][]string {
	t.Helper()
	text, err := os.ReadFile("../../test/model/scenario/truth.csv")
	if err != nil {
		t.Fatal(err)
	}
	var rows [][]string
	for _, line := range strings.Split(string(text), "\n") {
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		cells := strings.SplitN(line, ",", 7)
		if len(cells) != 7 {
			t.Fatalf("truth.csv: want seven cells: %s", line)
		}
		for i := range cells {
			cells[i] = strings.TrimSpace(cells[i])
		}
		rows = append(rows, cells)
	}
	return rows
}

func eachCombination(chosen []string, left [][]string, do func([]string)) {
	if len(left) == 0 {
		do(slices.Clone(chosen))
		return
	}
	for _, word := range left[0] {
		eachCombination(append(chosen, word), left[1:], do)
	}
}

func matches(row, c []string) bool {
	for i := range row {
		if row[i] != "*" && !slices.Contains(strings.Split(row[i], "|"), c[i]) {
			return false
		}
	}
	return true
}

// snapshotOf returns the snapshot for one combination of column values, ten minutes after the observer's start.
func snapshotOf(lease, ready, port, app, power string) evidence.Snapshot {
	const now = evidence.Instant(10 * time.Minute)
	ago := func(d time.Duration) evidence.Instant { return now - evidence.Instant(d) }
	host := evidence.Host{Node: "node-3", NodeUID: "n", BootID: "b1", SystemUUID: "m"}
	s := evidence.Snapshot{At: now, Host: host, Asked: evidence.AllAsked, Listed: true,
		Node:    evidence.Node{Read: true, At: now, UID: "n", BootID: "b1", SystemUUID: "m"},
		Lease:   evidence.Lease{Read: lease != "unread", At: now, Duration: 40 * time.Second, Moved: true},
		Writers: []evidence.Writer{{KeptOutByTaint: true, Prospects: evidence.Prospects{FitsElsewhere: evidence.Yes}, App: "shop/db", Namespace: "shop", Name: "db-0", UID: "u"}},
		Cluster: evidence.Cluster{Hosts: 10, OtherHostSeen: true, OtherHostNotBefore: ago(2 * time.Second), ObservedFor: 10 * time.Minute},
	}
	s.Lease.Age, s.Lease.NotBefore = 5*time.Second, ago(6*time.Second)
	if lease == "late" {
		s.Lease.Age, s.Lease.NotBefore, s.Cluster.StaleHosts = time.Minute, ago(61*time.Second), 1
	}
	s.Node.Ready = map[string]evidence.Ready{"True": evidence.ReadyTrue, "Runtime": evidence.ReadyFalse, "Other": evidence.ReadyFalse, "Unknown": evidence.ReadyUnknown}[ready]
	s.Node.RuntimeDown = ready == "Runtime"
	s.Port.Answer = map[string]evidence.Answer{"none": evidence.AnswerNone, "reset": evidence.AnswerReset, "accepted": evidence.AnswerAccepted,
		"spoke": evidence.AnswerSpoke, "unread": evidence.AnswerUnread}[port]
	s.Port.Asked = now
	if s.Port.ProbeHistory = heardUntil(s.Port, s.Lease.NotBefore); lease == "fresh" && s.Port.Silent() {
		s.Port.ProbeHistory = silentSince(ago(20 * time.Second))
	}
	a := evidence.App{App: "shop/db", Pod: "db-0", PodUID: "u", PodFacts: evidence.PodFacts{Exclusive: true, EndpointReady: true}, Asked: 1}
	switch app {
	case "serves":
		a.Serving, a.Answered, a.HasAnswer, a.LastAnswer = evidence.ServingYes, 1, true, ago(time.Second)
	case "fails":
		a.Serving, a.FailingFor, a.HasAnswer, a.LastAnswer = evidence.ServingNo, 20*time.Second, true, ago(20*time.Second)
		a.Passed, a.Replied = silentSince(a.LastAnswer), silentSince(a.LastAnswer)
	}
	s.Apps = []evidence.App{a}
	p := evidence.Power{Method: "ipmi", Level: 1, Strength: evidence.StrengthPowerOff, CoversHost: true, Identity: evidence.IdentityMatches, At: now}
	switch power {
	case "On":
		p.State = evidence.PowerOn
	case "Off":
		p.State, p.LastState, p.OffSince, p.HasOff, p.LastOff = evidence.PowerOff, evidence.PowerOff, ago(10*time.Second), true, now
	}
	s.Power = []evidence.Power{p}
	return s
}

// silentSince is a source that answered until the given instant.
func silentSince(at evidence.Instant) evidence.ProbeHistory {
	return evidence.ProbeHistory{HasAnswer: true, LastAnswer: at, Failing: true, FailingSince: at + evidence.Instant(time.Second)}
}

// heardUntil is a port that answered at least until the kubelet's last report, and still does if its latest answer is
// more than a refusal.
func heardUntil(p evidence.Port, report evidence.Instant) evidence.ProbeHistory {
	switch {
	case p.Answer.Rank() > evidence.RankRefused:
		return evidence.ProbeHistory{HasAnswer: true, LastAnswer: p.Asked}
	case p.Answer == evidence.AnswerUnread:
		return evidence.ProbeHistory{HasAnswer: true, LastAnswer: report}
	default:
		return silentSince(report)
	}
}
