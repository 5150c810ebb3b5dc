// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/model/world"
	"github.com/holdfast-dev/holdfast/test/seed"
)

var (
	leaderStories = flag.Uint64("leader-stories", 16, "how many stories TestNewLeaderInDrawnStories draws")
	// faultySource matches the sentences by which a device, a provider, a watchdog or a person can state a false loss.
	faultySource = regexp.MustCompile(`says (Off|Gone)|does not find|watchdog (resets nothing|is \d)|human (attests|overrides min|confirms)`)
	// repeated matches those that a source can take back.
	repeated = regexp.MustCompile(`device \S+ says (Off|Gone)|provider does not find the machine`)
	// leaderChanges are the ways in which a new leader comes.
	leaderChanges = []string{"leader changes", "standby takes over", managersMove}
)

// TestNewLeaderReleasesNothingThatTheOldOneRefuses changes the leader at every point of the stories that have a faulty source.
func TestNewLeaderReleasesNothingThatTheOldOneRefuses(t *testing.T) {
	t.Parallel()
	files, err := story.ReadAll("../scenario")
	if err != nil {
		t.Fatal(err)
	}
	random, refused := rand.New(rand.NewPCG(0, seed.Value())), 0
	for _, file := range slices.Sorted(maps.Keys(files)) {
		for _, text := range story.Split(files[file]) {
			if !faultySource.MatchString(text) || seed.LeftOutIfShort(text) {
				continue
			}
			var told *story.Story
			if _, err := reconcilers.Tell(t, text, func(s *story.Story) { told = s }); err != nil {
				t.Fatal(err)
			}
			refused += changeLeaderEverywhere(t, told.FirstBoot, told.Executed, random)
		}
	}
	if refused == 0 || refused < 10 && !testing.Short() {
		t.Errorf("the old leader refuses at only %d points", refused)
	}
}

const (
	// leaderWaits is longer than any wait that a new leader begins anew. For a provider's report, providerWaits comes on top.
	leaderWaits, providerWaits = 150 * time.Second, 6 * time.Minute
	cut                        = "host loses the API; host cannot be reached; host is cut from the witnesses"
)

// changeLeaderEverywhere breaks a story off at each point. From there the host is cut off, so that no leader can learn more, and the
// faulty sources repeat what they have said. It returns at how many points the old leader has refused a proof.
func changeLeaderEverywhere(t *testing.T, boot string, sentences []world.TimedSentence, random *rand.Rand) (refusals int) {
	t.Helper()
	sentences = slices.DeleteFunc(slices.Clone(sentences), func(s world.TimedSentence) bool {
		changesLeader := slices.Contains(leaderChanges, strings.TrimSpace(s.Sentence)) || strings.Contains(s.Sentence, "leader dies")
		return changesLeader && s.At >= world.WarmUp
	})
	for _, before := range playUntil(t, max(sentences[len(sentences)-1].At, world.WarmUp)+time.Minute, boot, sentences).points {
		at, change := before.at+time.Millisecond, leaderChanges[random.IntN(len(leaderChanges))]
		if !*whole && seed.LeftOut(fmt.Sprint(sentences, at)) {
			continue
		}
		waits := leaderWaits
		recordIsLost := !before.hasIncident && change == managersMove // docs/guides/clouds.md says what then follows
		if strings.Contains(asStory(sentences), "does not find") && !recordIsLost {
			waits += providerWaits
		}
		old := slices.Concat(before.sentences, sentencesAt(at, strings.Join(append([]string{cut}, repeated.FindAllString(asStory(before.sentences), -1)...), "; ")))
		if playUntil(t, at+waits+time.Minute, boot, old).proven {
			continue
		}
		refusals++
		if changed := slices.Concat(old, sentencesAt(at, change)); playUntil(t, at+waits, boot, changed).proven {
			t.Errorf("the new leader accepts a proof that the old one refuses:\n%s", asStory(changed))
			break
		}
	}
	return refusals
}

func sentencesAt(at time.Duration, text string) (sentences []world.TimedSentence) {
	for sentence := range strings.SplitSeq(text, "; ") {
		sentences = append(sentences, world.TimedSentence{At: at, Sentence: sentence})
	}
	return sentences
}

// course is what has happened in one play of a story, up to its first proof.
type course struct {
	proven bool
	// points are right after the rounds that differ from the one before. A leader without the API server can leave nothing behind.
	points []point
}

type point struct {
	at time.Duration
	// sentences are those that the round has seen.
	sentences   []world.TimedSentence
	hasIncident bool
}

func playUntil(t *testing.T, end time.Duration, boot string, sentences []world.TimedSentence) (c course) {
	t.Helper()
	reconcilers.Play(t, func(start scenario.Start) { c = courseOf(story.New(start, "node-3", boot), end, sentences) })
	return c
}

func courseOf(s *story.Story, end time.Duration, sentences []world.TimedSentence) (c course) {
	last := ""
	observe := func(_ time.Duration, r scenario.Round) bool {
		c.proven = slices.ContainsFunc(r.Done, func(a plan.Action) bool { return a.Kind == plan.RecordProof })
		now := fmt.Sprint(len(s.Executed), r.Found.Rule(), digits.ReplaceAllString(r.Found.MissingForProof, ""), len(r.Done))
		if now != last && !s.Cluster.APISilent && !c.proven {
			last, c.points = now, append(c.points, point{s.Now, s.Executed, s.Journal.Open()})
		}
		return c.proven
	}
	for _, next := range append(slices.Clone(sentences), world.TimedSentence{At: end}) {
		s.Wait(min(next.At, world.WarmUp)-s.Now, func() bool { return false })
		if left := min(next.At, end) - s.Now; left > 0 {
			s.Watch(left, observe)
		}
		if c.proven || s.Now >= end {
			break
		}
		_ = s.Execute(next.Sentence) // it may name a command that this leader has not given
	}
	return c
}

var digits = regexp.MustCompile(`[\d.]+(ms|m|s)`)

func asStory(sentences []world.TimedSentence) (text string) {
	for _, s := range sentences {
		text += fmt.Sprintf("at %s %s\n", max(0, s.At-world.WarmUp), strings.TrimSpace(s.Sentence))
	}
	return text
}

// TestNewLeaderInDrawnStories does the same with sources that err and are repaired at random, beside a node that comes and goes.
func TestNewLeaderInDrawnStories(t *testing.T) {
	t.Parallel()
	const healed = "host reaches the API; host can be reached; host reaches the witnesses"
	const attests, lies = "human attests the death of boot b1 for 1h", "device ipmi says Off"
	anyTime := []string{cut, healed, "host can be reached", "host reaches the API", "host loses the API", "kubelet posts its status", "agent dies"}
	device := []string{lies, lies, "device ipmi tells the truth", "device ipmi says Unreadable"}
	sources := []struct {
		setUp  string
		events []string
	}{
		{"device ipmi", device}, {"device ipmi; 3 witnesses watch", device},
		{"device ipmi; device pdu", append([]string{"device pdu says Unreadable"}, device...)},
		{"host is an instance of aws; device ipmi", []string{"device ipmi says Unreadable", "provider does not find the machine", "provider finds the machine"}},
		{"host is an instance of aws", []string{"provider does not find the machine", "provider finds the machine"}},
		{"policy minimumProof=Attested", []string{attests}},
		{"policy minimumProof=Attested; device ipmi", []string{"device ipmi says Unreadable", attests}},
		{"policy minimumProof=SelfFenced; 3 witnesses watch; host has a watchdog that is no longer fed after 30s and resets after 30s; watchdog resets nothing", []string{cut}},
	}
	for number := range *leaderStories {
		random := rand.New(rand.NewPCG(number, seed.Value()))
		source, at := sources[number%uint64(len(sources))], world.WarmUp
		sentences := sentencesAt(0, "app db-0; "+source.setUp+"; device ipmi ignores commands; device pdu ignores commands")
		for range 3 + random.IntN(5) {
			events := [][]string{anyTime, source.events}[random.IntN(2)]
			sentences = append(sentences, sentencesAt(at, events[random.IntN(len(events))])...)
			at += []time.Duration{0, 2, 6, 12, 25, 70}[random.IntN(6)] * time.Second
		}
		changeLeaderEverywhere(t, "b1", sentences, random)
	}
}
