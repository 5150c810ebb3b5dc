// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package recent

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

func TestRecentAsksOnceWhileAnAnswerIsAwaited(t *testing.T) {
	var r Answers[int32]
	var asked atomic.Int32
	var others sync.WaitGroup
	ask := func() int32 { return asked.Add(1) }
	first := r.Get("", 1, time.Second, func() int32 {
		begun := make(chan struct{})
		for range 100 {
			others.Go(func() { begun <- struct{}{}; r.Get("", 1, time.Second, ask) })
			<-begun
		}
		return ask()
	})
	others.Wait()
	if later := r.Get("", evidence.Instant(2*time.Second), time.Second, ask); first != 1 || later != 2 {
		t.Errorf("the answers are %d and %d, want 1 and 2", first, later)
	}
}
