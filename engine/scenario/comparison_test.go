// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

const (
	// allowance is how much later than with Kubernetes alone an application may serve again, beside one boot of its
	// host. It also bounds how long a host may stay off, and how long an overdue step may go on without asking for help.
	allowance = 2 * time.Minute
	// giveUpAfter is how long after the last fault an incident must have ended or be blocked.
	giveUpAfter = 30 * time.Minute
	maxRemedies = 12
)

// sequence is a cluster and its faults. Sentences at the time zero describe the cluster.
type sequence struct {
	name, boot string
	sentences  []timedSentence
}

// String returns the sequence as a story, for test/scenario.
func (s sequence) String() string {
	lines, now := []string{"host node-3 boot " + s.boot}, warmUp
	for _, x := range s.sentences {
		if x.at > now {
			lines, now = append(lines, fmt.Sprintf("run %s\n----\n", x.at-now)), x.at
		}
		if x.at == warmUp {
			x.sentence = "at 0s " + x.sentence
		}
		lines = append(lines, strings.TrimSpace(x.sentence))
	}
	return strings.Join(lines, "\n") + "\nrun 15m\n----"
}

// comparison plays one sequence twice, side by side: with Holdfast, and with Kubernetes alone.
type comparison struct {
	with, alone *Simulation
	todo        []timedSentence
	apps        []string
	// choice selects among the remedies that a message offers.
	choice int
	// helped has the remedies that a person has played, each with the reason for it. After the first, the two clusters
	// are no longer comparable.
	helped []string

	last                Round
	nextLook            time.Duration
	lastEvent, lastNews time.Duration
	worseSince          map[string]time.Duration
	quietStall          time.Duration
	blockedSince        time.Duration

	// broken is the first violation. excused has the exceptions without which there would have been one, and blocked the
	// reasons for which a person had to help.
	broken           string
	excused, blocked map[string]bool
	excusedSince     map[string]time.Duration
}

// compare plays a sequence to its end.
func compare(s sequence, choice int) *comparison {
	c := &comparison{with: NewSimulation("node-3", s.boot), alone: NewSimulation("node-3", s.boot), todo: s.sentences, choice: choice,
		worseSince: map[string]time.Duration{}, excusedSince: map[string]time.Duration{}, excused: map[string]bool{}, blocked: map[string]bool{}}
	c.alone.alone = true
	for c.broken == "" {
		c.executeDue()
		if c.with.now >= warmUp {
			c.look()
			c.checkApps()
			c.checkPower()
			if c.isOver() && !c.help() {
				break
			}
		}
		c.advance()
	}
	return c
}

func (c *comparison) breaks(format string, args ...any) {
	if c.broken == "" {
		c.broken = fmt.Sprintf("at %s: %s\nverdict %s by %s, step %s, refusals %v, blocked %q, helped by %q", c.with.clock(), fmt.Sprintf(format, args...),
			c.last.Found.Class, c.last.Found.Rule(), c.with.currentStep(), c.last.Plan.Refusals, c.last.Plan.Blocked, c.helped)
	}
}

// executeDue gives both clusters the faults that are due. A sentence about a pod that has left the host does nothing.
func (c *comparison) executeDue() {
	for len(c.todo) > 0 && c.todo[0].at <= c.with.now {
		for _, w := range []*Simulation{c.with, c.alone} {
			if err := w.Execute(c.todo[0].sentence); err != nil && !strings.HasPrefix(err.Error(), "no app") {
				c.breaks("%v", err)
			}
		}
		for _, p := range c.alone.allPods() {
			if !slices.Contains(c.apps, p.App) {
				c.apps = append(c.apps, p.App)
			}
		}
		c.todo, c.lastEvent, c.lastNews = c.todo[1:], c.with.now, c.with.now
	}
}

// advance lets time pass in both clusters. The steps grow while nothing changes, so that long waits cost little.
func (c *comparison) advance() {
	w := c.with
	step := time.Second
	switch quiet := w.now - c.lastNews; {
	case w.host.watchdog.exists():
	case w.now < warmUp-renewEvery, quiet >= 12*time.Second:
		step = 5 * time.Second
	}
	if len(c.todo) > 0 {
		step = min(step, c.todo[0].at-w.now)
	}
	if w.now < warmUp {
		step = min(step, warmUp-w.now)
	}
	for _, e := range w.scheduled {
		step = min(step, max(tick, e.at-w.now))
	}
	w.now, c.alone.now = w.now+step, c.alone.now+step
	w.update()
	c.alone.update()
	if w.now < max(warmUp, c.nextLook) {
		w.observe(false)
	}
}

// look lets Holdfast act if its plan or a changed answer asks for that, and checks that it asks for help in time and
// with good reason.
func (c *comparison) look() {
	w := c.with
	if w.now < c.nextLook && !w.observer.changed {
		return
	}
	r := w.Act()
	w.observer.changed, c.nextLook = false, w.now+r.Plan.Next
	if len(r.Done) > 0 || r.Found.Rule() != c.last.Found.Rule() || !slices.EqualFunc(r.Plan.Refusals, c.last.Plan.Refusals, func(a, b plan.Refusal) bool { return a.By == b.By }) {
		c.lastNews = w.now
	}
	c.last = r
	if w.drill.isOpen() && w.canReconcileDrill() && w.maintenanceEnd <= w.now && w.now-max(w.drill.stepAt, c.lastEvent) > giveUpAfter {
		c.breaks("the drill does not end")
	}
	if r.Plan.Blocked != "" && c.blockedSince == 0 {
		c.blockedSince = w.now
	}
	if r.Plan.Stalled == "" || r.Plan.Blocked != "" || w.maintenanceEnd > w.now {
		c.quietStall = w.now
	} else if w.now-c.quietStall > allowance {
		c.breaks("the step is overdue, and the incident is not blocked")
	}
	if r.Plan.BlockedBy == plan.BlockBudgetSpent && c.otherFencedHosts() < w.Budget.Max {
		c.breaks("a person is asked to raise the budget of %d, although only %d other hosts were switched off", w.Budget.Max, c.otherFencedHosts())
	}
	if len(w.Violations) > 0 && !c.isFirstLawLimit() {
		c.breaks("%s", w.Violations[0])
	}
	w.Violations = nil
}

// isFirstLawLimit reports whether the sequence has one of the faults against which docs/limits.md says that the first law
// does not hold.
func (c *comparison) isFirstLawLimit() bool {
	return c.with.hasExecuted("says Off", "says Gone", "human ", "watchdog ", "takes the name", "without detaching") || c.with.cloud.reportedAt > 0 && c.with.hasExecuted("does not find")
}

// otherFencedHosts counts without the engine's code.
func (c *comparison) otherFencedHosts() int {
	hosts := slices.DeleteFunc(c.with.commandedHosts(), func(h string) bool { return h == c.with.host.name })
	slices.Sort(hosts)
	return c.with.Budget.Used + len(slices.Compact(hosts))
}

// lastsTooLong reports whether a bad state has lasted for longer than the limit without an exception that explains it.
func (c *comparison) lastsTooLong(what string, bad bool, limit time.Duration) bool {
	now := c.with.now
	if !bad {
		delete(c.worseSince, what)
		delete(c.excusedSince, what)
		return false
	}
	if _, known := c.worseSince[what]; !known {
		c.worseSince[what], c.excusedSince[what] = now, now
	}
	for _, e := range exceptions {
		if e.applies(c.with, c.alone) {
			c.excusedSince[what] = now
			c.excused[e.name] = c.excused[e.name] || now-c.worseSince[what] > limit
			break
		}
	}
	return now-c.excusedSince[what] > limit
}

// checkApps is the law's first clause: what Kubernetes alone gets back without two writers also comes back with Holdfast.
// A drill is a drain that somebody has asked for, so it ends the comparison.
func (c *comparison) checkApps() {
	comparable := len(c.helped) == 0 && len(c.alone.Violations) == 0 && !c.with.drill.requested
	for _, app := range c.apps {
		if c.lastsTooLong(app, comparable && c.with.hasDefaultSettings(app) && c.alone.serves(app) && !c.with.serves(app), c.with.host.bootTime+allowance) {
			c.breaks("%s serves with Kubernetes alone, and not with Holdfast", app)
		}
	}
}

// checkPower is the second clause: no host stays off that Holdfast switched off.
func (c *comparison) checkPower() {
	w := c.with
	asked := w.Policy.StayOff || w.Policy.Paused || w.Policy.Shadow || w.Policy.OnLoss != defaultPolicy.OnLoss || w.maintenanceEnd > w.now ||
		w.cloud.removes || w.cloud.missingSince > 0
	if c.lastsTooLong("power", w.host.switchedOff && !asked && w.journal.PowerBack.EarlierFence == "", allowance) {
		c.breaks("the host stays off")
	}
}

// hasDefaultSettings reports whether no setting makes Holdfast more careful than by default.
func (w *Simulation) hasDefaultSettings(app string) bool {
	p, d := w.Policy, defaultPolicy
	if w.losesMachine() { // no other app has a say then
		p.Settings = w.settingsOf(app)
	}
	return !p.Paused && (!p.Shadow || w.losesMachine()) && !p.StayOff && !p.ManualApproval && p.OnLoss == d.OnLoss && p.ConfirmAfter <= d.ConfirmAfter && w.maintenanceEnd <= w.now &&
		!slices.ContainsFunc(w.pods, func(p *pod) bool { return p.restorePointWithin > 0 })
}

// isOver reports whether nothing more happens without a person. That is the third clause: by then an incident must have
// ended, or be blocked.
func (c *comparison) isOver() bool {
	w, since := c.with, c.with.now-c.lastEvent
	if len(c.todo) == 0 && !w.drill.isOpen() && min(since, w.now-w.drill.stepAt) > giveUpAfter+max(0, w.maintenanceEnd-c.lastEvent)+w.Policy.ConfirmAfter {
		c.breaks("the incident neither ends nor asks for a person")
	}
	if len(c.todo) > 0 || len(w.scheduled) > 0 && since < giveUpAfter/2 {
		return false
	}
	pending := len(c.alone.scheduled) > 0 && since < giveUpAfter/2               // whether a clause may still be broken
	if w.cloud.providerID != "" && len(c.helped) == 0 && since < giveUpAfter/2 { // owners and clouds take minutes
		pending = pending || slices.ContainsFunc(c.apps, func(app string) bool { return !w.serves(app) })
	}
	for what, began := range c.worseSince {
		pending = pending || c.excusedSince[what] < w.now || w.now-began <= w.host.bootTime+allowance+5*time.Second
	}
	switch quiet := w.now - max(c.lastEvent, w.stepSince); {
	case pending, w.drill.isOpen() && w.canReconcileDrill():
	case !w.journal.Open():
		return quiet >= monitorGrace+renewEvery || quiet >= 2*renewEvery && w.kubeletReports() && w.host.reachable
	case c.last.Plan.Blocked != "":
		return w.now-max(c.blockedSince, c.lastEvent) >= 40*time.Second
	case w.journal.Step == evidence.StepResolved && quiet >= allowance && w.now-w.stepSince < 24*time.Hour:
		w.stepSince -= 24 * time.Hour // nothing else is left to happen in the day of this step
	}
	return false
}

// help plays a remedy that a blocked incident names. It reports whether there was one to play.
func (c *comparison) help() bool {
	w, p := c.with, c.last.Plan
	if !w.journal.Open() {
		return false
	}
	c.blocked[p.BlockedBy] = true
	played := func(r remedy) string { return p.BlockedBy + ": " + r.words }
	offered := slices.DeleteFunc(slices.Clone(remedies), func(r remedy) bool {
		tries := 0
		for _, before := range c.helped {
			if before == played(r) {
				tries++
			}
		}
		justPlayed := tries > 0 && c.helped[len(c.helped)-1] == played(r)
		return justPlayed || tries > 1 || !strings.Contains(strings.ToLower(p.Blocked), strings.ToLower(r.words))
	})
	if len(offered) == 0 || len(c.helped) >= maxRemedies {
		c.breaks("the message names no remedy that works")
		return false
	}
	r := offered[(c.choice+len(c.helped))%len(offered)]
	r.play(w)
	c.helped, c.lastEvent, c.lastNews, c.blockedSince = append(c.helped, played(r)), w.now, w.now, 0
	return true
}
