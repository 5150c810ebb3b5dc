// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package selffence

import (
	"context"
	"os"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/holdfast-dev/holdfast/agent/watchdog"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

// setting is a row of the guide's table.
type setting struct {
	contact, timeout, outage, proof, proofWithIntel time.Duration
}

var settingRow = regexp.MustCompile(`(?m)^\| (\w+) \| (\d+) \| (\d+) \| (\d+) s \| (\d+) s \| (\d+) s \|`)

func settingsOfGuide(t *testing.T) map[string]setting {
	t.Helper()
	guide, err := os.ReadFile("../../../docs/guides/without-device.md")
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]setting{}
	for _, row := range settingRow.FindAllStringSubmatch(string(guide), -1) {
		cell := func(i int) time.Duration {
			n, _ := strconv.Atoi(row[i]) // it matches \d+
			return time.Duration(n) * time.Second
		}
		all[row[1]] = setting{cell(2), cell(3), cell(4), cell(5), cell(6)}
	}
	return all
}

// outageAPI answers at once, except during an outage. That is of the worst kind: requests hang, and the first of them is
// written without an answer, so that the agent's version of the Lease is outdated afterwards.
type outageAPI struct {
	from, until time.Time

	mu      sync.Mutex
	version int
	lostOne bool
}

func (s *outageAPI) apply(ctx context.Context, _ *coordinationv1.Lease, version int) (int, error) {
	s.mu.Lock()
	if now := time.Now(); !now.Before(s.from) && now.Before(s.until) {
		if !s.lostOne {
			s.version, s.lostOne = s.version+1, true
		}
		s.mu.Unlock()
		<-ctx.Done()
		return 0, ctx.Err()
	}
	defer s.mu.Unlock()
	if version != 0 && version != s.version {
		return 0, errConflict
	}
	s.version++
	return s.version, nil
}

// survives reports whether the host outlasts an outage, whenever between two renewals it begins.
func (s setting) survives(t *testing.T, outage time.Duration) bool {
	t.Helper()
	survived := true
	for phase := time.Duration(0); phase <= s.contact/watchdog.RenewalsPerTimeout && survived; phase += 200 * time.Millisecond {
		synctest.Test(t, func(*testing.T) {
			from := time.Now().Add(2*time.Second + phase)
			api := &outageAPI{from: from, until: from.Add(outage)}
			w := &scenario{span: s.contact, apply: api.apply, hardware: &hardware{timeout: s.timeout, longest: s.timeout, prompt: true}}
			a := w.start()
			time.Sleep(time.Until(api.until) + s.timeout + 5*time.Second)
			survived = w.hardware.running() && w.hardware.resetAt().IsZero()
			a.kill()
		})
	}
	return survived
}

// TestGuideHasTheTimes derives the guide's times to a proof from the code of agent and manager, and plays its outages.
func TestGuideHasTheTimes(t *testing.T) {
	all := settingsOfGuide(t)
	for name, want := range map[string][2]time.Duration{"patient": {forecast.PatientContactSeconds, forecast.PatientTimeoutSeconds}, "default": {20, 60}, "fastest": {10, 4}} {
		s := all[name]
		if s.contact != want[0]*time.Second || s.timeout != want[1]*time.Second {
			t.Fatalf("the guide's %s setting is %+v, want %d seconds", name, s, want)
		}
		proofAfter := func(longest time.Duration) time.Duration {
			return evidence.AgentLease{ResetWithin: watchdog.ResetWithin(s.contact, longest)}.ResetCertainAfter()
		}
		if s.proof != proofAfter(s.timeout) || s.proofWithIntel != proofAfter(2*s.timeout) {
			t.Errorf("the %s setting has its proof after %s, and with Intel after %s; the guide has %+v", name, proofAfter(s.timeout), proofAfter(2*s.timeout), s)
		}
		if !s.survives(t, s.outage) {
			t.Errorf("the %s setting does not survive an outage of %s", name, s.outage)
		}
		if longer := s.outage + 4*time.Second; s.survives(t, longer) {
			t.Errorf("the %s setting survives an outage of %s, and the guide has only %s", name, longer, s.outage)
		}
	}
	if all["patient"].outage < time.Minute {
		t.Errorf("the patient setting survives only %s, which is too short for a restart of the API server", all["patient"].outage)
	}
}
