// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// plan is the configuration of one row.
type plan struct {
	commit string
	seed   uint64
	hosts  int
	loss   float64
	// rest is the duration of the measurement without lost hosts. Then single hosts are lost, one after the other, and
	// groups of several hosts at once.
	rest           time.Duration
	single, groups int
}

// groupSize returns the size of a group: a hundredth of all hosts, and at least two.
func (p plan) groupSize() int { return max(2, p.hosts/100) }

// noticeTimeout bounds the wait until all agents have noticed a loss.
const noticeTimeout = time.Minute

// delays are the times until the first, the median and the last agent considered a host dead, for each lost host.
type delays struct{ first, median, last []time.Duration }

// figures are the results of a plan.
type figures struct {
	plan
	// packets and bytes are sent per host and second at rest. cpu is an agent's share of a core, and heap its share of
	// the memory.
	packets, bytes, cpu float64
	heap                uint64
	// suspicions and deaths count live hosts that an agent wrongly suspected or considered dead, during the whole plan.
	// views is how often an agent's view changes per second at rest.
	suspicions, deaths int
	views              float64
	single, several    delays
	unnoticed          int
	dropped            int64
	// pollsAtRest are the manager's requests at rest, and pollsWhileSuspected those while hosts are suspected. view is
	// the encoded size of one agent's view.
	pollsAtRest, pollsWhileSuspected polls
	view                             int
}

// polls are requests and bytes per second.
type polls struct{ requests, bytes float64 }

// measure runs a plan.
func (c *cluster) measure(p plan) (f figures, err error) {
	f.plan = p
	if err := c.awaitQuiet(); err != nil {
		return f, err
	}
	c.reseed(p.seed)
	c.network.setLoss(p.loss)
	m, err := c.startManager()
	if err != nil {
		return f, err
	}
	defer func() { err = errors.Join(err, m.close()) }()
	time.Sleep(minPollDelay) // for the manager's first views
	dropped := c.dropped()
	if err := c.measureAtRest(&f, m); err != nil {
		return f, err
	}
	var suspectedFor time.Duration
	requests, bytes := int64(0), int64(0)
	for i := range p.single + p.groups {
		hosts, into := 1, &f.single
		if i >= p.single {
			hosts, into = p.groupSize(), &f.several
		}
		r, b, began := m.requests.Load(), m.bytes.Load(), time.Now()
		lost := c.measureLoss(&f, m, hosts, into)
		suspectedFor, requests, bytes = suspectedFor+time.Since(began), requests+m.requests.Load()-r, bytes+m.bytes.Load()-b
		if err := c.powerOn(lost); err != nil {
			return f, err
		}
	}
	if suspectedFor > 0 {
		f.pollsWhileSuspected = polls{float64(requests) / suspectedFor.Seconds(), float64(bytes) / suspectedFor.Seconds()}
	}
	f.dropped = c.dropped() - dropped
	return f, nil
}

// measureAtRest measures while no host is lost.
func (c *cluster) measureAtRest(f *figures, m *manager) error {
	w := c.observeViews()
	sent, bytes := c.traffic()
	requests, polled := m.requests.Load(), m.bytes.Load()
	used := cpu()
	time.Sleep(f.rest)
	each := f.rest.Seconds() * float64(c.hosts)
	f.cpu = (cpu() - used).Seconds() / each
	sent2, bytes2 := c.traffic()
	f.packets, f.bytes = float64(sent2-sent)/each, float64(bytes2-bytes)/each
	f.pollsAtRest = polls{float64(m.requests.Load()-requests) / f.rest.Seconds(), float64(m.bytes.Load()-polled) / f.rest.Seconds()}
	w.close()
	f.suspicions, f.deaths, f.views = w.suspicions, w.deaths, float64(w.views)/each
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	f.heap = (stats.HeapInuse + stats.StackInuse) / uint64(c.hosts) //nolint:gosec // positive
	text, err := json.Marshal(c.agents[0].View())
	f.view = len(text)
	return err
}

// measureLoss powers off hosts at once, and waits until all others have noticed.
func (c *cluster) measureLoss(f *figures, m *manager, hosts int, into *delays) []*agent {
	w := c.observeViews()
	lost := c.powerOff(hosts)
	w.markLost(lost)
	m.suspected.Store(&lost)
	end := time.NewTimer(noticeTimeout)
	defer end.Stop()
	for waiting := true; waiting && w.unaware(lost, c.agents) > 0; {
		select {
		case <-w.news:
		case <-end.C:
			waiting = false
		}
	}
	m.suspected.Store(nil)
	w.close()
	for _, a := range lost {
		after := w.noticeDelays(a.node, c.agents)
		f.unnoticed += len(c.agents) - len(after)
		if len(after) == 0 {
			continue
		}
		slices.Sort(after)
		into.first, into.median, into.last = append(into.first, after[0]), append(into.median, after[len(after)/2]), append(into.last, after[len(after)-1])
	}
	f.suspicions += w.suspicions
	f.deaths += w.deaths
	return lost
}

// unaware returns how many pairs are left of an agent and a lost host that it does not consider dead yet.
func (w *viewObserver) unaware(lost, agents []*agent) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := len(lost) * len(agents)
	for _, a := range lost {
		n -= len(w.calledDead[a.node])
	}
	return n
}

// cpu returns the CPU time of this process.
func cpu() time.Duration {
	var u unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

var header = []string{"commit", "seed", "hosts", "loss", "rest s", "packets/s", "bytes/s", "cpu %", "KiB", "views/s", "suspicions", "deaths",
	"single", "first p50", "first max", "median p50", "median max", "last p50", "last max",
	"several", "first p50", "first max", "median p50", "median max", "last p50", "last max", "unnoticed", "dropped",
	"view KiB", "polls/s", "poll KiB/s", "doubt polls/s", "doubt poll KiB/s"}

// keyCells is the number of cells that identify a row.
const keyCells = 4

func (p plan) key() []string {
	return []string{p.commit, strconv.FormatUint(p.seed, 10), strconv.Itoa(p.hosts), number(p.loss, 2)}
}

func number(x float64, places int) string { return strconv.FormatFloat(x, 'f', places, 64) }

func (f figures) cells() []string {
	out := append(f.key(), number(f.rest.Seconds(), 0), number(f.packets, 2), number(f.bytes, 0), number(100*f.cpu, 3), strconv.FormatUint(f.heap/1024, 10),
		number(f.views, 4), strconv.Itoa(f.suspicions), strconv.Itoa(f.deaths), strconv.Itoa(f.plan.single))
	out = append(out, f.single.cells()...)
	out = append(out, fmt.Sprintf("%dx%d", f.groups, f.groupSize()))
	out = append(out, f.several.cells()...)
	return append(out, strconv.Itoa(f.unnoticed), strconv.FormatInt(f.dropped, 10), number(float64(f.view)/1024, 1),
		number(f.pollsAtRest.requests, 2), number(f.pollsAtRest.bytes/1024, 2), number(f.pollsWhileSuspected.requests, 2), number(f.pollsWhileSuspected.bytes/1024, 2))
}

func (d delays) cells() (out []string) {
	for _, of := range [][]time.Duration{d.first, d.median, d.last} {
		if len(of) == 0 {
			out = append(out, "", "")
			continue
		}
		slices.Sort(of)
		out = append(out, number(of[len(of)/2].Seconds(), 2), number(of[len(of)-1].Seconds(), 2))
	}
	return out
}

func (f figures) String() string {
	var out []string
	for i, cell := range f.cells()[1:] {
		out = append(out, header[i+1]+" "+cell)
	}
	return strings.Join(out, ", ")
}
