// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package storage

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

var cases = flag.Int("cases", 3, "how often TestSpeed plays each kind of loss")

// phaseNames are the moments of a failover. Beside a working BMC, the ban follows the proof.
var phaseNames = []string{"opened", "attempt", "ban requested", "ban confirmed", "proven", "serves"}

// phases returns when each phase but the last was first reached after a moment, by the API server's audit log.
func (s *stage) phases(since int64) map[string]int64 {
	s.T.Helper()
	writes, err := s.Requests(since, events.Query{Match: func(r events.Request) bool {
		return r.Mutating() && r.Code < 300 && !strings.Contains(r.URI, "dryRun")
	}})
	s.Must(err)
	reached := map[string]int64{}
	for _, r := range writes {
		has := func(resource, text string) bool {
			return r.Resource == resource && bytes.Contains(r.Returned, []byte(text))
		}
		bansHost := has("networkfences", `"`+s.host.Address()+"/") // Holdfast also sets bans to test its class
		for phase, is := range map[string]bool{
			"opened":        has("hostincidents", s.host.Name()) && r.Verb == "create",
			"attempt":       has("hostincidents", `"attempts":[`),
			"ban requested": bansHost && has("networkfences", `"fenceState":"Fenced"`),
			"ban confirmed": bansHost && has("networkfences", `"fencing operation successful"`),
			"proven":        has("hostincidents", `"proof":{`),
		} {
			if _, before := reached[phase]; is && !before {
				reached[phase] = r.Mono
			}
		}
	}
	return reached
}

// TestSpeed prints the medians of the phases for a host that hangs beside a working BMC, and for one that dies with its BMC. The
// hangs come first, because Holdfast pauses between its sessions with a BMC that has failed. No leader is on the lost host.
func TestSpeed(t *testing.T) {
	kinds, times := []string{"hung", "dark"}, map[string][]time.Duration{}
	s := newDarkStage(t)
	a := s.startLedger(lab.CephClass, v1alpha1.MinimumProofDetached)
	for _, kind := range kinds {
		for range *cases {
			took := s.measure(a, kind == "dark")
			for phase, d := range took {
				times[kind+phase] = append(times[kind+phase], d)
			}
			t.Log(kind, took)
		}
	}
	median := func(key string) float64 {
		if all := slices.Sorted(slices.Values(times[key])); len(all) > 0 {
			return all[len(all)/2].Seconds()
		}
		return 0
	}
	load, _ := os.ReadFile("/proc/loadavg")
	fmt.Printf("load %s\n| the host is | %s |\n", load, strings.Join(phaseNames, " | "))
	for _, kind := range kinds {
		fmt.Printf("| %s |", kind)
		for _, phase := range phaseNames {
			fmt.Printf(" %.1f |", median(kind+phase))
		}
		fmt.Println()
	}
	fmt.Printf("the proof for a dark host comes %.2f times as late\n", median("darkproven")/median("hungproven"))
}

// measure loses the ledger's host, brings it back, and returns the time until each phase.
func (s *stage) measure(a *cluster.App, dark bool) map[string]time.Duration {
	_, err := a.SendHome(s.Wait(), s.host)
	s.Must(errors.Join(err, s.AwaitAgents(s.Wait())))
	s.playMapping(a)
	s.awaitProvable(a)
	lost := mono.Nanoseconds()
	if dark {
		s.pullCord()
	} else {
		s.Must(s.host.Hang(s.Wait(), lab.HangDead))
	}
	ack, err := a.AwaitAckElsewhere(s.Wait(), s.host.Name(), lost)
	s.Must(err)
	if dark {
		s.WantProofByBan(s.host)
	} else if s.host.Powered() {
		s.T.Error("the ledger has moved, and the BMC has not switched its host off")
	}
	s.WantOneWriter(a)
	took := s.timesSince(lost)
	took["serves"] = time.Duration(ack.Mono - lost).Round(10 * time.Millisecond)
	s.reboot()
	return took
}

// timesSince returns the phases as durations.
func (s *stage) timesSince(lost int64) map[string]time.Duration {
	took := map[string]time.Duration{}
	for phase, at := range s.phases(lost) {
		took[phase] = time.Duration(at - lost).Round(10 * time.Millisecond)
	}
	return took
}
