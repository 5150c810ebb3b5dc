// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"fmt"
	"maps"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
	"github.com/holdfast-dev/holdfast/test/model/scenario"
	"github.com/holdfast-dev/holdfast/test/model/story"
	"github.com/holdfast-dev/holdfast/test/seed"
)

// replay is what the tests of this package learn from the stories, which are played once for all of them.
// With -short it has only a sample of their files.
type replay struct {
	// sequences are the faults of each story, at the times at which they happen there.
	sequences []sequence
	// steps has the changes of steps by file, and verdicts the changes of verdicts.
	steps    map[string]map[stepChange]bool
	verdicts map[verdictChange]bool
	// goesAhead describes, by field of the snapshot, a plan that takes something away because that field is missing.
	goesAhead map[string]string
}

func replayAll(t *testing.T) (*replay, error) {
	t.Helper()
	stories, err := story.ReadAll("../scenario")
	if err != nil {
		return nil, err
	}
	paths := slices.DeleteFunc(slices.Sorted(maps.Keys(stories)), seed.LeftOutIfShort)
	ofFiles := make([]*replay, len(paths))
	var players errgroup.Group
	players.SetLimit(runtime.GOMAXPROCS(0))
	for i, path := range paths {
		ofFiles[i] = newReplay()
		players.Go(func() error { return ofFiles[i].play(t, filepath.Base(path), stories[path]) })
	}
	if err := players.Wait(); err != nil {
		return nil, err
	}
	all := newReplay()
	for _, r := range ofFiles {
		all.sequences = append(all.sequences, r.sequences...)
		maps.Copy(all.steps, r.steps)
		maps.Copy(all.verdicts, r.verdicts)
		maps.Copy(all.goesAhead, r.goesAhead)
	}
	return all, nil
}

func newReplay() *replay {
	return &replay{steps: map[string]map[stepChange]bool{}, verdicts: map[verdictChange]bool{}, goesAhead: map[string]string{}}
}

// replayed is set by the first test that asks.
var replayed struct {
	sync.Once
	*replay
	err error
}

func replayStories(t *testing.T) *replay {
	t.Helper()
	replayed.Do(func() { replayed.replay, replayed.err = replayAll(t) })
	if replayed.err != nil {
		t.Fatal(replayed.err)
	}
	return replayed.replay
}

func (r *replay) play(t *testing.T, file, text string) error {
	t.Helper()
	r.steps[file] = map[stepChange]bool{}
	var told []*story.Story
	_, err := reconcilers.Tell(t, text, func(s *story.Story) {
		told = append(told, s)
		changes := noteChanges(s, r.steps[file], r.verdicts)
		gaps := noteGoAheads(file, s, r.goesAhead)
		s.OnRound = func(round scenario.Round) {
			changes(round)
			gaps(round)
		}
	})
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	for i, s := range told {
		r.sequences = append(r.sequences, sequence{name: fmt.Sprintf("story %d of %s", i+1, file), boot: s.FirstBoot, sentences: s.Executed})
	}
	return nil
}
