// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Counts are the problems since the start, by kind.
type Counts struct {
	// Undecryptable and Replayed count packets.
	Undecryptable, Replayed uint64
	// Streams counts streams that were refused or could not be read.
	Streams uint64
	// Oversize and Garbled count facts and messages of others that could not be read.
	Oversize, Garbled uint64
	// Claims counts hosts that used the name of another one.
	Claims uint64
	// OtherBoot counts answers from an unknown host, or from another boot than the known one.
	OtherBoot uint64
	// Keys, Seeds and Files count errors while these files were read. The previous keys stay in use.
	Keys, Seeds, Files uint64
	// Other counts all other problems that memberlist reports.
	Other uint64
	// HealthScore is memberlist's measure of this agent's own trouble, and 0 if it is well. It is not a count.
	HealthScore int
}

// kind is a kind of problem. There is one for each count, so that other hosts cannot make the log grow with new kinds.
type kind int

const (
	kindUndecryptable kind = iota
	kindReplayed
	kindStream
	kindOversize
	kindGarbled
	kindClaim
	kindOtherBoot
	kindKeys
	kindSeeds
	kindFiles
	kindOther
	kinds
)

// logPeriod is the least time between two log lines of one kind.
const logPeriod = time.Minute

// problemLog counts problems and logs them, once per period and kind. It is also the log of memberlist.
type problemLog struct {
	log   logr.Logger
	clock clock.PassiveClock
	// onSuspect is called with the host that memberlist's own probe did not reach.
	onSuspect func(node string)
	// onEvent is called after each count, for tests.
	onEvent func()

	mu         sync.Mutex
	counts     [kinds]uint64
	logged     [kinds]time.Time
	suppressed [kinds]uint64
}

func newProblemLog(log logr.Logger, clk clock.PassiveClock) *problemLog {
	return &problemLog{log: log, clock: clk, onSuspect: func(string) {}, onEvent: func() {}}
}

func (j *problemLog) count(k kind) {
	defer j.onEvent()
	j.mu.Lock()
	defer j.mu.Unlock()
	j.counts[k]++
}

// record counts a problem and logs it, unless this kind was logged within the period. The next log line says how many
// were not logged.
func (j *problemLog) record(k kind, what string, keysAndValues ...any) {
	defer j.onEvent()
	j.mu.Lock()
	j.counts[k]++
	now := j.clock.Now()
	if last := j.logged[k]; !last.IsZero() && now.Sub(last) < logPeriod {
		j.suppressed[k]++
		j.mu.Unlock()
		return
	}
	suppressed := j.suppressed[k]
	j.logged[k], j.suppressed[k] = now, 0
	j.mu.Unlock()
	j.log.Info(what, append(keysAndValues, "alikeNotLogged", suppressed)...)
}

func (j *problemLog) totals() Counts {
	j.mu.Lock()
	defer j.mu.Unlock()
	c := j.counts
	return Counts{
		Undecryptable: c[kindUndecryptable], Replayed: c[kindReplayed], Streams: c[kindStream], Oversize: c[kindOversize], Garbled: c[kindGarbled],
		Claims: c[kindClaim], OtherBoot: c[kindOtherBoot], Keys: c[kindKeys], Seeds: c[kindSeeds], Files: c[kindFiles], Other: c[kindOther],
	}
}

// failedProbe matches the line with which memberlist v0.5.3 begins a suspicion. memberlist has no event for that. A
// test fails if the text changes.
var failedProbe = regexp.MustCompile(`\A\[INFO\] memberlist: Suspect (\S+) has failed, no acks received\n?\z`)

// Write handles one log line of memberlist.
func (j *problemLog) Write(line []byte) (int, error) {
	if found := failedProbe.FindSubmatch(line); found != nil {
		j.onSuspect(string(found[1]))
	}
	level, text, _ := strings.Cut(strings.TrimSpace(string(line)), " ")
	text = foreign.Text(strings.TrimPrefix(text, "memberlist: "))
	switch {
	case level == "[DEBUG]":
		j.log.V(2).Info(text)
	case level == "[INFO]":
		j.log.V(1).Info(text)
	case strings.HasPrefix(text, "failed to receive"):
		j.record(kindStream, "Cannot read a stream", "why", text)
	case strings.HasPrefix(text, "Conflicting address"):
		// NotifyConflict has logged it.
	default:
		j.record(kindOther, text)
	}
	return len(line), nil
}
