// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package gossip

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// newTestHosts returns the hosts that node a knows, and a clock that the test advances.
func newTestHosts() (*hosts, *clocktesting.FakeClock) {
	clk := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
	return newHosts(factsOf("a", "a1"), "192.0.2.1:7948", clk), clk
}

// age returns the HeardAge of a node, or -1 if it never answered.
func age(h *hosts, node string) int64 {
	if heard := hostIn(h.now(), node).HeardAge; heard != nil {
		return *heard
	}
	return -1
}

func TestHeardAgeIgnoresGossip(t *testing.T) {
	h, clk := newTestHosts()
	h.joined(factsOf("b", "b1"), "192.0.2.2:7948")
	if got := age(h, "b"); got != -1 {
		t.Fatalf("b never answered, and was heard %d ms ago", got)
	}
	h.answered("b", "b1", clk.Now())
	clk.Step(3 * time.Second)
	changed := factsOf("b", "b1")
	changed.Kubelet, changed.Revision = wire.Dead, 2
	h.joined(changed, "192.0.2.2:7948")
	h.suspect("b")
	h.left("b")
	h.joined(changed, "192.0.2.2:7948")
	if got := age(h, "b"); got != 3000 {
		t.Fatalf("b answered 3000 ms ago, and was heard %d ms ago", got)
	}
}

func TestHeardAgeCountsOnlyCurrentBoot(t *testing.T) {
	h, clk := newTestHosts()
	h.joined(factsOf("b", "b1"), "192.0.2.2:7948")
	for _, boot := range []string{"b2", ""} {
		if h.answered("b", boot, clk.Now()) || age(h, "b") != -1 {
			t.Fatalf("an answer of boot %q counts for boot b1", boot)
		}
	}
	if !h.answered("b", "b1", clk.Now()) || age(h, "b") != 0 {
		t.Fatal("an answer of the current boot is ignored")
	}
	clk.Step(time.Second)
	h.joined(factsOf("b", "b2"), "192.0.2.2:7948")
	if got := hostIn(h.now(), "b"); got.HeardAge != nil || got.StateAge != 0 || got.BootID != "b2" {
		t.Fatalf("the second boot inherits the state of the first: %+v", got)
	}
	if h.answered("b", "b1", clk.Now()) {
		t.Fatal("an answer of the first boot counts for the second")
	}
	if h.answered("nobody", "b1", clk.Now()) {
		t.Fatal("an answer of an unknown host counts")
	}
}

func TestHeardAgeIgnoresOlderAnswer(t *testing.T) {
	h, clk := newTestHosts()
	h.joined(factsOf("b", "b1"), "192.0.2.2:7948")
	h.answered("b", "b1", clk.Now())
	h.answered("b", "b1", clk.Now().Add(-time.Minute))
	if got := age(h, "b"); got != 0 {
		t.Fatalf("heard %d ms ago", got)
	}
}

func TestViewRoundsAgesUp(t *testing.T) {
	h, clk := newTestHosts()
	h.joined(factsOf("b", "b1"), "192.0.2.2:7948")
	h.answered("b", "b1", clk.Now())
	clk.Step(1500 * time.Microsecond)
	if got := hostIn(h.now(), "b"); *got.HeardAge != 2 || got.StateAge != 2 {
		t.Fatalf("1.5 ms were rounded to %d and %d, want 2", *got.HeardAge, got.StateAge)
	}
}

func TestSuspicionEndsWithAnswer(t *testing.T) {
	h, clk := newTestHosts()
	h.joined(factsOf("b", "b1"), "192.0.2.2:7948")
	if !h.suspect("b") || h.suspect("b") || h.suspect("a") || h.suspect("nobody") {
		t.Fatal("want a suspicion reported once, and never for this host or an unknown one")
	}
	clk.Step(time.Second)
	h.answered("b", "b2", clk.Now())
	if got := hostIn(h.now(), "b"); got.State != wire.StateSuspect || got.StateAge != 1000 {
		t.Fatalf("after an answer of another boot b is %+v", got)
	}
	h.answered("b", "b1", clk.Now())
	if got := hostIn(h.now(), "b"); got.State != wire.StateAlive || got.StateAge != 0 {
		t.Fatalf("after its answer b is %+v", got)
	}
}

func TestDeadHostStaysInViewForAnHour(t *testing.T) {
	h, clk := newTestHosts()
	h.joined(factsOf("b", "b1"), "192.0.2.2:7948")
	h.answered("b", "b1", clk.Now())
	h.left("b")
	clk.Step(15 * time.Minute)
	h.dropLongDead()
	if got := hostIn(h.now(), "b"); got.State != wire.StateDead || got.StateAge != 900_000 || *got.HeardAge != 900_000 {
		t.Fatalf("after 15 minutes b is %+v", got)
	}
	index := h.now().Index
	clk.Step(deadRetention)
	h.dropLongDead()
	if view := h.now(); len(view.Hosts) != 1 || view.Index == index {
		t.Fatalf("after deadRetention the view is %+v", view)
	}
}

func TestFarewellBeforeLeave(t *testing.T) {
	for name, c := range map[string]struct {
		boot string
		late time.Duration
		dead bool
	}{
		"farewell, then gone":        {"b1", 0, false},
		"farewell of another boot":   {"b2", 0, true},
		"farewell long before death": {"b1", farewellWindow, true},
	} {
		t.Run(name, func(t *testing.T) {
			h, clk := newTestHosts()
			h.joined(factsOf("b", "b1"), "192.0.2.2:7948")
			h.farewell("b", c.boot)
			clk.Step(c.late)
			h.left("b")
			if got := hostIn(h.now(), "b"); (got.State == wire.StateDead) != c.dead {
				t.Fatalf("b is %+v", got)
			}
		})
	}
}

func TestFarewellAfterLeave(t *testing.T) {
	for name, c := range map[string]struct {
		boot string
		late time.Duration
		dead bool
	}{
		"gone, then farewell":       {"b1", farewellWindow - 1, false},
		"farewell of another boot":  {"b2", 0, true},
		"farewell long after death": {"b1", farewellWindow, true},
	} {
		t.Run(name, func(t *testing.T) {
			h, clk := newTestHosts()
			h.joined(factsOf("b", "b1"), "192.0.2.2:7948")
			h.left("b")
			clk.Step(c.late)
			before := h.now().Index
			h.farewell("b", c.boot)
			if got := hostIn(h.now(), "b"); (got.State == wire.StateDead) != c.dead || (h.now().Index == before) != c.dead {
				t.Fatalf("b is %+v; the index was %d and is %d", got, before, h.now().Index)
			}
		})
	}
}

func TestIndexChangesOnlyWithView(t *testing.T) {
	h, clk := newTestHosts()
	grows := func(what string, want bool, change func()) {
		t.Helper()
		before := h.now().Index
		change()
		if after := h.now().Index; (after != before) != want {
			t.Fatalf("%s: the index was %d and is %d", what, before, after)
		}
	}
	b := factsOf("b", "b1")
	grows("a new host", true, func() { h.joined(b, "192.0.2.2:7948") })
	grows("the same again", false, func() { h.joined(b, "192.0.2.2:7948") })
	grows("an answer", false, func() { h.answered("b", "b1", clk.Now()) })
	grows("time", false, func() { clk.Step(time.Second) })
	grows("a suspicion", true, func() { h.suspect("b") })
	grows("a death", true, func() { h.left("b") })
	grows("its return", true, func() { h.joined(b, "192.0.2.2:7948") })
	grows("gossip about this host", false, func() { h.joined(factsOf("a", "a2"), "192.0.2.9:7948"); h.left("a") })
	own := factsOf("a", "a1")
	own.Kubelet = wire.Dead
	grows("own facts", true, func() { h.setOwn(own) })
	grows("the same own facts", false, func() { h.setOwn(own) })
}

func TestAwait(t *testing.T) {
	h, _ := newTestHosts()
	index := h.now().Index
	if got := h.await(t.Context(), index-1); got.Index != index {
		t.Fatalf("index %d", got.Index)
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if got := h.await(over, index); got.Index != index || len(got.Hosts) != 1 {
		t.Fatalf("after the context ended: %+v", got)
	}
	got := make(chan wire.View)
	go func() { got <- h.await(t.Context(), index) }()
	h.joined(factsOf("b", "b1"), "192.0.2.2:7948")
	if view := <-got; view.Index == index || len(view.Hosts) != 2 {
		t.Fatalf("after a change: %+v", view)
	}
}

func TestPackRoundTrip(t *testing.T) {
	healths := func(f *wire.Facts) []*wire.Health {
		return []*wire.Health{&f.Kubelet, &f.Runtime, &f.API, &f.Storage, &f.Memory, &f.IO, &f.Shutdowns}
	}
	for combination := range 2187 { // 3^7
		facts := factsOf("b", "2f8a4c1e-6a39-4ad8-9a3e-0a7f5e0b7c11")
		facts.Revision, facts.SelfFenceSeconds, facts.RestartsRuntime = 1<<63, 140, combination%2 == 0
		for _, health := range healths(&facts) {
			*health = []wire.Health{wire.Unread, wire.Alive, wire.Dead}[combination%3]
			combination /= 3
		}
		raw, err := pack(facts)
		if err != nil {
			t.Fatal(err)
		}
		if len(raw) > wire.MaxFactsBytes/2 {
			t.Fatalf("ordinary facts take %d bytes", len(raw))
		}
		if got, err := unpack("b", raw); err != nil || got != facts {
			t.Fatalf("%+v came out as %+v, %v", facts, got, err)
		}
	}
}

func TestUnpackRefusesInvalidFacts(t *testing.T) {
	for name, c := range map[string]struct {
		raw  string
		want error
	}{
		"nothing":            {"", errGarbled},
		"no JSON":            {"b1", errGarbled},
		"no boot":            {`{"n":1}`, errGarbled},
		"a log line as boot": {`{"b":"b1\n[INFO] memberlist: Suspect a has failed, no acks received"}`, errGarbled},
		"a long boot":        {`{"b":"` + strings.Repeat("1", maxID+1) + `"}`, errGarbled},
		"a bad UUID":         {`{"b":"b1","u":"?"}`, errGarbled},
		"a negative fence":   {`{"b":"b1","w":-1}`, errGarbled},
		"a late fence":       {`{"b":"b1","w":7201}`, errGarbled},
		"too much":           {`{"b":"b1","x":"` + strings.Repeat("x", wire.MaxFactsBytes) + `"}`, errTooBig},
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := unpack("b", []byte(c.raw)); !errors.Is(err, c.want) {
				t.Fatalf("got %v", err)
			}
		})
	}
	later, err := unpack("b", []byte(`{"b":"b1","k":"Z","z":{"more":1}}`))
	if err != nil || later.Kubelet != wire.Unread {
		t.Fatalf("facts of a later version are %+v, %v", later, err)
	}
}

func TestReadSeeds(t *testing.T) {
	path := filepath.Join(t.TempDir(), "seeds")
	writeFile(t, path, "192.0.2.1\n\n# the first rack\n192.0.2.2:17948\n2001:db8::1\n[2001:db8::2]:17948\n")
	want := []string{"192.0.2.1:7948", "192.0.2.2:17948", "[2001:db8::1]:7948", "[2001:db8::2]:17948"}
	if got, err := readSeeds(path, wire.GossipPort); err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %q, %v", got, err)
	}
	writeFile(t, path, "192.0.2.1\nnode-2\n")
	if got, err := readSeeds(path, wire.GossipPort); err == nil || !strings.Contains(err.Error(), `line 2: "node-2" is not an IP address`) || len(got) != 1 {
		t.Fatalf("got %q, %v", got, err)
	}
}

func TestProblemLogOncePerMinuteAndKind(t *testing.T) {
	var lines []string
	clk := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
	j := newProblemLog(funcr.New(func(_, args string) { lines = append(lines, args) }, funcr.Options{}), clk)
	for range 1000 {
		j.record(kindUndecryptable, "no key")
		j.record(kindReplayed, "again")
	}
	if len(lines) != 2 {
		t.Fatalf("logged %q", lines)
	}
	clk.Step(logPeriod)
	j.record(kindUndecryptable, "no key")
	if len(lines) != 3 || !strings.Contains(lines[2], `"alikeNotLogged"=999`) {
		t.Fatalf("logged %q", lines)
	}
	if counts := j.totals(); counts.Undecryptable != 1001 || counts.Replayed != 1000 {
		t.Fatalf("counted %+v", counts)
	}
}

func TestProblemLogReadsMemberlistLines(t *testing.T) {
	var suspects []string
	j := newProblemLog(logr.Discard(), clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)))
	j.onSuspect = func(node string) { suspects = append(suspects, node) }
	for _, line := range []string{
		"[INFO] memberlist: Suspect b has failed, no acks received\n",
		// Text of others in the middle of a line is not memberlist's own message.
		"[ERR] memberlist: Failed to join: remote error: [INFO] memberlist: Suspect c has failed, no acks received\n",
		"[ERR] memberlist: failed to receive: No installed keys could decrypt the message from=192.0.2.9:1\n",
		"[WARN] memberlist: something else\n",
		"[DEBUG] memberlist: Stream connection from=192.0.2.9:1\n",
		"[ERR] memberlist: Conflicting address for b. Mine: 192.0.2.2:1 Theirs: 192.0.2.3:1 Old state: 0\n",
	} {
		if n, err := j.Write([]byte(line)); n != len(line) || err != nil {
			t.Fatalf("wrote %d, %v", n, err)
		}
	}
	if !slices.Equal(suspects, []string{"b"}) {
		t.Fatalf("suspects are %q", suspects)
	}
	if counts := j.totals(); counts != (Counts{Streams: 1, Other: 2}) {
		t.Fatalf("counted %+v", counts)
	}
}

// TestReachabilityKeepsMinorityAfterSplit tests two of five hosts that are cut off from the others. After a minute the
// others would no longer count, and the two would seem to be all hosts.
func TestReachabilityKeepsMinorityAfterSplit(t *testing.T) {
	five := func() (*hosts, *clocktesting.FakeClock) {
		h, clk := newTestHosts()
		for _, other := range []string{"b", "c", "d", "e"} {
			h.joined(factsOf(other, other+"1"), "192.0.2.2:7948")
			h.answered(other, other+"1", clk.Now())
		}
		return h, clk
	}
	hears := func(h *hosts, others, heard int) {
		t.Helper()
		if got := h.reachability(); got.Others != others || got.Heard != heard {
			t.Errorf("hears %d of %d others, want %d of %d", got.Heard, got.Others, heard, others)
		}
	}
	h, clk := five()
	for _, lost := range []string{"c", "d", "e"} {
		h.left(lost)
	}
	hears(h, 4, 1)
	clk.Step(30 * time.Minute)
	hears(h, 4, 1)
	h.joined(factsOf("c", "c1"), "192.0.2.2:7948")
	hears(h, 2, 2) // three of five are more than half
	clk.Step(time.Minute)
	hears(h, 2, 2)

	h, clk = five()
	for _, gone := range []string{"c", "d", "e"} { // one by one: each counts for a minute
		h.left(gone)
		h.reachability()
		clk.Step(missedFor + time.Second)
	}
	hears(h, 1, 1)

	h, clk = five()
	for _, lost := range []string{"c", "d", "e"} {
		h.left(lost)
	}
	h.reachability()
	clk.Step(deadRetention + time.Second)
	h.dropLongDead()
	hears(h, 1, 1) // after an hour lost hosts no longer count
}
