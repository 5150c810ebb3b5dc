// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"
)

var (
	lawSequences = flag.Int("sequences", 10000, "how many random sequences TestSecondLaw plays")
	lawSeed      = flag.Uint64("seed", 1, "the seed of those sequences")
)

// maxReported limits the violations that are printed for one source of sequences.
const maxReported = 3

// TestSecondLaw checks that nobody is worse off with Holdfast than with Kubernetes alone. comparison_test.go has the three
// clauses, and remedies_test.go the exceptions and what a person does.
func TestSecondLaw(t *testing.T) {
	excused, blocked := map[string]bool{}, map[string]bool{}
	check := func(t *testing.T, all []sequence) {
		t.Helper()
		var mu sync.Mutex
		var workers sync.WaitGroup
		n, broken := runtime.GOMAXPROCS(0), 0
		for first := range n {
			workers.Go(func() {
				for i := first; i < len(all); i += n {
					c := compare(all[i], i)
					mu.Lock()
					maps.Copy(blocked, c.blocked)
					for name, needed := range c.excused {
						excused[name] = excused[name] || needed
					}
					if c.broken != "" {
						broken++
						t.Errorf("%s: %s\n\n%s", all[i].name, c.broken, all[i])
					}
					enough := broken >= maxReported
					mu.Unlock()
					if enough {
						return
					}
				}
			})
		}
		workers.Wait()
	}
	ran := 0
	for _, source := range []struct {
		name string
		make func(*testing.T) []sequence
	}{{"stories", storySequences}, {"random", randomSequences}, {"clouds", cloudSequences}, {"detach", detachSequences}, {"matrix", matrixSequences}} {
		t.Run(source.name, func(t *testing.T) { ran++; check(t, source.make(t)) })
	}
	if t.Failed() || ran < 5 {
		return
	}
	for _, e := range exceptions {
		if !excused[e.name] {
			t.Errorf("no sequence needs the exception %s: remove it", e.name)
		}
	}
	for _, reason := range plan.BlockReasons() {
		// A contradiction lasts only until the journal says that the device is not believed. Another reason follows then.
		if !blocked[reason] && reason != plan.BlockDeviceContradicted {
			t.Errorf("no sequence ends blocked with the reason %s, so its remedy is never played: write a story that does", reason)
		}
	}
}

// TestLimitsListExceptions checks that docs/limits.md gives the reason for every exception, and for no other.
func TestLimitsListExceptions(t *testing.T) {
	text, err := os.ReadFile("../../docs/limits.md")
	if err != nil {
		t.Fatal(err)
	}
	var told, known []string
	for _, row := range regexp.MustCompile("(?m)^\\| `(\\w+)` \\|").FindAllStringSubmatch(string(text), -1) {
		told = append(told, row[1])
	}
	for _, e := range exceptions {
		known = append(known, e.name)
	}
	if !slices.Equal(slices.Sorted(slices.Values(told)), slices.Sorted(slices.Values(known))) {
		t.Errorf("docs/limits.md lists the exceptions %v, and the test has %v", told, known)
	}
}

// storySequences returns the faults of all stories, at the times at which they happen there.
func storySequences(t *testing.T) (all []sequence) {
	t.Helper()
	stories, err := ReadAll("../../test/scenario")
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range slices.Sorted(maps.Keys(stories)) {
		s := &script{stepChanges: map[StepChange]bool{}, verdictChanges: map[VerdictChange]bool{}}
		if _, err := s.rewrite(stories[file]); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		for i, w := range append(s.earlier, s.simulation) {
			all = append(all, sequence{name: fmt.Sprintf("story %d of %s", i+1, filepath.Base(file)), boot: w.firstBoot, sentences: w.executed})
		}
	}
	return all
}

// mends has the sentence that ends a fault.
var mends = map[string]string{
	"host hangs": "host thaws", "userspace freezes": "host thaws", "host loses power": "host is switched on by hand", "room loses power": "room has power again",
	"host shuts down in order": "host reboots", "kubelet dies": "kubelet returns", "kubelet's connection hangs": "kubelet's connection goes on",
	"runtime dies": "runtime returns", "agent dies": "agent returns", "app db-0 stops serving": "app db-0 serves", "host loses its storage": "host reaches its storage",
	"host loses the API": "host reaches the API", "host cannot be reached": "host can be reached", "host is cut from the witnesses": "host reaches the witnesses",
	"witnesses fall silent": "witnesses answer", "others fall silent": "others renew", "API falls silent": "API answers", "lists cannot be read": "lists can be read",
	"Node cannot be read": "Node can be read", "1 other hosts fall silent": "other hosts have rebooted", "2 other hosts fall silent": "other hosts go on",
	"1 other hosts are off on purpose": "other hosts have rebooted", "volumes stay attached": "volumes can be detached",
	"device ipmi says Unreadable": "device ipmi tells the truth", "device ipmi says On": "device ipmi tells the truth", "device ipmi says Off": "device ipmi tells the truth",
	"device ipmi ignores commands": "device ipmi obeys", "device ipmi refuses commands": "device ipmi obeys", "device ipmi swallows commands": "device ipmi obeys",
	"device ipmi loses its answers": "device ipmi obeys",
}

// add appends faults, and their ends unless lasts is zero.
func (s *sequence) add(at, lasts time.Duration, faults ...string) {
	for _, fault := range faults {
		s.sentences = append(s.sentences, timedSentence{at, fault})
		if mend, ok := mends[fault]; ok && lasts > 0 {
			s.sentences = append(s.sentences, timedSentence{at + lasts, mend})
		}
	}
	slices.SortStableFunc(s.sentences, func(a, b timedSentence) int { return cmp.Compare(a.at, b.at) })
}

// matrixSequences returns every state of the matrix. In turn the faults last for 40 s, for 3 minutes or for ever, and the
// pod has another host to go to or none.
func matrixSequences(*testing.T) (all []sequence) {
	known := map[string]bool{}
	eachMatrixState(func(state State) {
		before, faults := matrixSentences(state)
		if key := fmt.Sprint(before, faults); !known[key] {
			known[key] = true
			s := sequence{name: state.String(), boot: "b1"}
			s.add(0, 0, before...)
			if len(all)%2 == 1 {
				s.add(0, 0, "app db-0 can run on no other host")
			}
			s.add(warmUp, []time.Duration{40 * time.Second, 3 * time.Minute, 0}[len(all)%3], faults...)
			all = append(all, s)
		}
	})
	return all
}

func randomSequences(*testing.T) (all []sequence) {
	for i := range uint64(*lawSequences) { //nolint:gosec // a count
		all = append(all, randomSequence(rand.New(rand.NewPCG(*lawSeed, i)), fmt.Sprintf("sequence %d of seed %d", i, *lawSeed))) //nolint:gosec // it has to repeat
	}
	return all
}

// randomSequence has default settings. Its first fault is one of the host, at any phase of its lease. Up to three others
// come around it, one sequence in twenty is in a drill, and one in ten has the first fault again later.
func randomSequence(r *rand.Rand, name string) sequence {
	oneOf := func(choices ...string) []string { return chooseOne(r, choices...) }
	lasts := func() time.Duration {
		return time.Duration([]int{0, 0, 5, 14, 17, 25, 40, 40, 90, 240, 720}[r.IntN(11)]) * time.Second
	}
	s := sequence{name: name, boot: "b1"}
	s.add(0, 0, slices.Concat(
		oneOf("app db-0", "app db-0; app db-1", "app db-0; unguarded app web-0"),
		oneOf("", "", "app db-0 can run on no other host", "successors do not start"),
		oneOf("device ipmi", "device ipmi", "device ipmi; device pdu", "device ipmi; device ipmi needs 8s"),
		oneOf("", "", "3 witnesses watch"),
		oneOf("", "cluster of 4 hosts", "cluster of 6 hosts"),
		oneOf("", "", "host needs 150s to boot", "host needs 6m to boot"),
		oneOf("", "", "", "another host is fenced with 3 commands", "budget 2 of 2 is spent"),
		oneOf("", "", "", "", "", "firewall drops port 10250", "app db-0 is only asked for a connection"),
	)...)
	begin := warmUp + 3*time.Minute*time.Duration(r.IntN(5)/4) + tick*time.Duration(r.IntN(40))
	first := oneOf("host hangs", "host hangs", "host hangs", "host pauses for 16s", "host loses power", "room loses power", "host shuts down in order", "kubelet dies", "userspace freezes",
		"host loses the API; host cannot be reached; host is cut from the witnesses", "host hangs; 2 other hosts fall silent", "host loses power; 1 other hosts fall silent")
	s.add(begin, lasts(), first...)
	others := append(slices.Sorted(maps.Keys(mends)), "leader changes", "leader changes", "leader dies before its next call", "leader dies before its next call")
	for range r.IntN(4) {
		at := max(warmUp, begin+tick*time.Duration(r.IntN(200)-40))
		if r.IntN(4) == 0 {
			at = warmUp
		}
		s.add(at, lasts(), oneOf(others...)...)
	}
	if r.IntN(20) == 0 {
		s.add(max(warmUp, begin-tick*time.Duration(r.IntN(200))), 0, "drill is requested")
	}
	if r.IntN(10) == 0 {
		s.add(begin+8*time.Minute, lasts(), first...)
	}
	return s
}

// cloudSequences returns a tenth as many sequences as randomSequences, for machines that a cloud terminates or a controller
// replaces. Most have no fence device.
func cloudSequences(*testing.T) (all []sequence) {
	for i := range uint64(*lawSequences / 10) { //nolint:gosec // a count
		r := rand.New(rand.NewPCG(*lawSeed, i)) //nolint:gosec // it has to repeat
		s := sequence{name: fmt.Sprintf("cloud sequence %d of seed %d", i, *lawSeed), boot: "b1"}
		s.add(0, 0, slices.Concat(
			chooseOne(r, "app db-0", "app db-0; app db-1", "app db-0; unguarded app web-0"),
			chooseOne(r, "host is an instance of aws", "host is an instance of gce"),
			chooseOne(r, "", "Karpenter owns the machine; owner repairs after 2m", "Cluster API owns the machine; owner repairs after 5m"),
			chooseOne(r, "", "", "", "device ipmi"),
			chooseOne(r, "", "3 witnesses watch"),
			chooseOne(r, "", "cluster of 6 hosts"),
			chooseOne(r, "", "", "", "policy mode=Shadow", "policy allowEvictionAfter=3m"),
		)...)
		begin := warmUp + tick*time.Duration(r.IntN(40))
		s.add(begin, time.Duration([]int{0, 0, 0, 40, 240}[r.IntN(5)])*time.Second, chooseOne(r, "machine is destroyed", "machine is destroyed", "host hangs", "host loses power", "userspace freezes",
			"kubelet dies", "host shuts down in order", "owner replaces the machine", "host loses the API; host cannot be reached; host is cut from the witnesses")...)
		for range r.IntN(3) {
			s.add(begin+time.Duration(r.IntN(240))*time.Second, 30*time.Second, chooseOne(r, "machine is destroyed", "owner replaces the machine", "leader changes", "API falls silent",
				"others fall silent", "1 other hosts fall silent", "witnesses fall silent", "volumes stay attached")...)
		}
		all = append(all, s)
	}
	return all
}

// detachSequences returns a tenth of the random sequences again, with detaching as the only method, the first or the last.
func detachSequences(*testing.T) (all []sequence) {
	for i := range uint64(*lawSequences / 10) { //nolint:gosec // a count
		s := randomSequence(rand.New(rand.NewPCG(*lawSeed, i)), fmt.Sprintf("detach sequence %d of seed %d", i, *lawSeed)) //nolint:gosec // it has to repeat
		detach := []timedSentence{{0, "profile detaches volumes of driver csi.example.org"}, {0, "policy minimumProof=Detached"}}
		s.sentences = slices.DeleteFunc(s.sentences, func(x timedSentence) bool {
			return x.sentence == "drill is requested" || i%3 == 0 && strings.HasPrefix(x.sentence, "device ")
		})
		at := 0
		if i%3 == 1 {
			at = slices.IndexFunc(s.sentences, func(x timedSentence) bool { return x.at > 0 })
		}
		s.sentences = slices.Insert(s.sentences, at, detach...)
		all = append(all, s)
	}
	return all
}

// chooseOne returns the sentences of one choice, which separates them by semicolons.
func chooseOne(r *rand.Rand, choices ...string) []string {
	return slices.DeleteFunc(strings.Split(choices[r.IntN(len(choices))], "; "), func(s string) bool { return s == "" })
}
