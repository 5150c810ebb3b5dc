// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package evidence

import (
	"slices"
	"strings"
	"testing"
	"time"
)

const now = Instant(10 * time.Minute)

func ago(d time.Duration) Instant { return now - Instant(d) }

// alive is a host whose sources last answered at different times.
func alive() Snapshot {
	return Snapshot{At: now, Host: Host{BootID: "b1"},
		Node:  Node{Read: true, BootID: "b1", StatusSeen: true, StatusNotBefore: ago(50 * time.Second)},
		Lease: Lease{Read: true, At: now, Age: 39 * time.Second, Moved: true, NotBefore: ago(40 * time.Second)},
		Port:  Port{Answer: AnswerSpoke, Asked: ago(30 * time.Second), ProbeHistory: ProbeHistory{HasAnswer: true, LastAnswer: ago(30 * time.Second)}},
		Apps: []App{{Pod: "db-0", PodFacts: PodFacts{Exclusive: true}, HasAnswer: true, LastAnswer: ago(20 * time.Second), HasUnexpectedAnswer: true, LastUnexpectedAnswer: ago(10 * time.Second)},
			{Pod: "shared", HasAnswer: true, LastAnswer: now}},
		Cluster: Cluster{ObservedFor: 10 * time.Minute}}
}

func TestLifeSinceStrongest(t *testing.T) {
	for name, c := range map[string]struct {
		since time.Duration
		rank  Rank
		who   string
	}{
		"all sources: the application is the strongest":    {time.Minute, RankWriter, "Application db-0"},
		"a sign at the very instant counts":                {20 * time.Second, RankWriter, "Application db-0"},
		"after the application, only the kernel":           {19 * time.Second, RankKernel, "Application db-0"},
		"after all signs: a shared address does not count": {9 * time.Second, RankNone, ""},
	} {
		t.Run(name, func(t *testing.T) {
			if rank, who := new(alive()).LifeSince(ago(c.since)); rank != c.rank || who != c.who {
				t.Errorf("got %s by %q, want %s by %q", rank, who, c.rank, c.who)
			}
		})
	}
}

func TestLifeSinceKeepsEarlierAnswers(t *testing.T) {
	s := alive()
	s.Apps = nil
	s.Lease.Read, s.Port.Answer, s.Port.Asked = false, AnswerNone, now
	if rank, who := s.LifeSince(ago(40 * time.Second)); rank != RankUserspace || who != "Lease" {
		t.Errorf("with an unread lease: got %s by %q, want Userspace by \"Lease\"", rank, who)
	}
	if rank, who := s.LifeSince(ago(30 * time.Second)); rank != RankKernel || who != "KubeletPort" {
		t.Errorf("with a silent port: got %s by %q, want Kernel by \"KubeletPort\"", rank, who)
	}
}

func TestLifeSinceIgnoresOtherBoot(t *testing.T) {
	s := alive()
	s.Apps, s.Port = nil, Port{}
	s.Node.BootID = "b2"
	if rank, who := s.LifeSince(0); rank != RankNone {
		t.Errorf("got %s by %s, want None", rank, who)
	}
	s.Node.BootID = ""
	if !s.SameBoot() {
		t.Error("a Node without a boot ID counts as another boot")
	}
}

func TestSilentForLimitedByObservation(t *testing.T) {
	s := alive()
	if got := s.SilentFor(); got != 10*time.Second {
		t.Errorf("silent for %s, want 10s since the kernel's answer", got)
	}
	s = Snapshot{At: now, Cluster: Cluster{ObservedFor: 3 * time.Second}}
	if got := s.SilentFor(); got != 3*time.Second {
		t.Errorf("silent for %s, want 3s, the age of the observer", got)
	}
}

func TestUncutVolume(t *testing.T) {
	a, b := Power{Method: "a", CoversDrivers: []string{"a"}}, Power{Method: "b", CoversDrivers: []string{"b", ""}}
	host := Power{Method: "host", CoversHost: true}
	two := []Writer{{Namespace: "n", Name: "w", Volumes: []Volume{{Claim: "x", Driver: "a"}, {Claim: "y", Driver: "b"}}}}
	for _, c := range []struct {
		name    string
		writers []Writer
		by      []Power
		uncut   string
	}{
		{"a method for one driver leaves the volume of the other", two, []Power{a}, "claim n/y"},
		{"a method for one driver leaves the volume of another writer", []Writer{{Volumes: two[0].Volumes[:1]}, {Namespace: "n", Volumes: two[0].Volumes[1:]}}, []Power{a}, "claim n/y"},
		{"two methods together cut off both volumes", two, []Power{a, b}, ""},
		{"a method for the whole host cuts off every volume", two, []Power{host}, ""},
		{"a volume with an unknown driver is not cut off by drivers' methods", []Writer{{Namespace: "n", Volumes: []Volume{{Claim: "z"}}}}, []Power{a, b}, "claim n/z"},
		{"a writer with unknown volumes is not cut off by a driver's method", []Writer{{Namespace: "n", Name: "w", UID: "u"}}, []Power{a, b}, "the volumes of pod n/w"},
		{"a writer with unknown volumes is cut off with the whole host", []Writer{{Name: "w"}}, []Power{a, host}, ""},
		{"no method", two, nil, "claim n/x"},
	} {
		if got := UncutVolume(c.writers, c.by); got != c.uncut {
			t.Errorf("%s: uncut volume %q, want %q", c.name, got, c.uncut)
		}
	}
}

func TestFewestMethods(t *testing.T) {
	a, b := Power{Method: "a", CoversDrivers: []string{"a"}}, Power{Method: "b", CoversDrivers: []string{"b"}}
	h1, h2 := Power{Method: "h1", CoversHost: true}, Power{Method: "h2", CoversHost: true}
	two := []Writer{{Volumes: []Volume{{Claim: "x", Driver: "a"}, {Claim: "y", Driver: "b"}}}}
	for _, c := range []struct {
		by   []Power
		want []string
	}{
		{[]Power{h1, h2}, []string{"h1"}},
		{[]Power{a, h1, b}, []string{"h1"}},
		{[]Power{a, b, h1}, []string{"a", "b"}},
		{[]Power{a, a}, nil},
		{nil, nil},
	} {
		var got []string
		for _, p := range FewestMethods(two, c.by) {
			got = append(got, p.Method)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("from %v: got %v, want %v", c.by, got, c.want)
		}
	}
	if got := FewestMethods(nil, []Power{b, h1}); len(got) != 1 || got[0].Method != "b" {
		t.Errorf("without writers: got %v, want the first method", got)
	}
}

func TestWhyTooWeak(t *testing.T) {
	p := Power{Method: "fabric", Strength: StrengthPowerOff}
	if got := p.WhyTooWeak(StrengthPowerOff); got != "" {
		t.Errorf("got %q for a method that is strong enough", got)
	}
	if got := p.WhyTooWeak(StrengthPowerOff + 1); !strings.Contains(got, "fabric proves PowerOff") {
		t.Errorf("got %q, want \"fabric proves PowerOff\"", got)
	}
	p.Strength = StrengthNone
	if p.WhyTooWeak(StrengthNone) == "" {
		t.Error("a method that proves nothing counts as strong enough")
	}
}

// TestUnreleasedAttachedVolume: an ended pod leaves its volume attached if the host dies before it can detach it.
func TestUnreleasedAttachedVolume(t *testing.T) {
	left := Attachment{Name: "a", Volume: "pv-1", Driver: "csi.example.org", App: "shop/db", Attached: true}
	for name, c := range map[string]struct {
		change func(*Snapshot)
		want   string
	}{
		"no pod is left":                   {func(*Snapshot) {}, "pv-1"},
		"a pod has finished":               {func(s *Snapshot) { s.Writers = []Writer{{Name: "db-0", Finished: true}} }, "pv-1"},
		"another pod runs":                 {func(s *Snapshot) { s.Writers = []Writer{{Name: "db-0"}} }, "db-0pv-1"},
		"it is unmounted":                  {func(s *Snapshot) { s.Attachments[0].Unmounted = true }, "pv-1"},
		"it is unmounted beside a pod":     {func(s *Snapshot) { s.Writers = []Writer{{Name: "db-0"}}; s.Attachments[0].Unmounted = true }, "db-0"},
		"it is a share beside a pod":       {func(s *Snapshot) { s.Writers = []Writer{{Name: "db-0"}}; s.Attachments[0].Shared = true }, "db-0"},
		"it is held, and the Node is gone": {func(s *Snapshot) { s.Node.Missing = true; s.Attachments[0].Held = true }, "pv-1"},
		"no app guards it any more":        {func(s *Snapshot) { s.Attachments[0].App = "" }, ""},
		"Kubernetes detaches it":           {func(s *Snapshot) { s.Node.OutOfService = true }, ""},
		"the Node cannot be read":          {func(s *Snapshot) { s.Node.Read = false }, "pv-1"},
		"the Node is gone":                 {func(s *Snapshot) { s.Node.Missing = true }, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := alive()
			s.Attachments = []Attachment{left}
			c.change(&s)
			got := ""
			for _, w := range s.Unreleased() {
				got += w.Name
			}
			if got != c.want {
				t.Errorf("unreleased %q, want %q", got, c.want)
			}
		})
	}
}
