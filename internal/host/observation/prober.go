// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"errors"
	"maps"
	"net"
	"reflect"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// Target is a guarded pod that is probed.
type Target struct {
	// App is "namespace/name" of the GuardedStatefulApp, Pod is "namespace/name" of the pod.
	App  string
	Pod  string
	UID  string
	Host string
	// IP is the pod's first address, and IPs are all its addresses: this process may not reach the family of the first.
	IP     string
	IPs    []string
	Ports  map[string]int32
	Health v1alpha1.Health
	// Derived is true if the probes are Holdfast's guess.
	Derived bool
	// Proxied has the probes, by name, that the proxy of a service mesh can pass by itself.
	Proxied map[string]Proxied
	// InMesh is true if a proxy accepts the connections of a probe.
	InMesh bool
	// Uptime is how long the pod's containers had been running when the target was made.
	Uptime time.Duration
	// Drivers are the CSI drivers of the pod's volumes. Like Uptime, they may change without a new start of the probes.
	Drivers []string
	// Unready is true while the kubelet reports every probed container as not ready. It may change in the same way.
	Unready bool
}

// Proxied says which answers to a probe a proxy can give without the application.
type Proxied uint8

const (
	// ProxiedHandshake: the proxy ends TLS. A reply in the application's protocol is still the application's.
	ProxiedHandshake Proxied = iota + 1
	// ProxiedWholly: the proxy answers the probe, after it has only opened a connection to the application.
	ProxiedWholly
)

// Prober probes guarded pods and the kubelet ports of their hosts all the time, and returns the latest answers. It
// probes the ports of other hosts seldom. A standby probes too, but seldom: silence counts only if the same process had
// an answer before, and a standby may become the leader.
type Prober struct {
	// Dial connects to applications and kubelets. NewProber sets it to the network of this process. It must not change
	// after Start.
	Dial Dial
	// Elected is closed when this process becomes the leader; nil if it leads from the start.
	Elected <-chan struct{}
	// ListKubelets lists the hosts whose ports are probed; nil for none.
	ListKubelets func(context.Context) ([]Kubelet, error)
	// StandbyTargets lists the pods to probe, by app, on a standby: SetTargets is called by the leader's controllers
	// only.
	StandbyTargets func(context.Context) (map[string][]Target, error)
	// Leases say whether a kubelet reported after its port, or a pod on its host, did not answer. Without them no host
	// counts as unreachable.
	Leases *Leases
	// Records holds the answers that earlier processes on this host recorded; nil for none.
	Records *Records
	// OwnHost is the Node that this process runs on.
	OwnHost string
	// PodsAt returns the pods that have an address, without making a request; nil for none.
	PodsAt func(ctx context.Context, address string) []PodAt

	clock *monotonic.Clock
	// onChange is called with the name of a host whenever an answer there changes. The first failure of a probe is a
	// change.
	onChange func(host string)

	mu    sync.Mutex
	ctx   context.Context
	pods  map[string]*podProbes // by pod UID
	ports map[string]*portState
	// listers has the hosts whose Nodes list an address.
	listers map[string][]string
	// guardedHosts is how many hosts had a guarded pod when they were last counted.
	guardedHosts int
}

type podProbes struct {
	target Target
	stop   context.CancelFunc
	// since is when this process learned of the pod or of its last restart. uptime is how long the pod had been running
	// then.
	since   evidence.Instant
	uptime  time.Duration
	drivers []string
	tally   map[string]*tally
	// lastSilence is the last silence that has ended.
	lastSilence EndedSilence
	// failure is the present or the last time in which a probe that had passed did not.
	failure failure

	// lastReplies is kept when the probes change, while the pod has the same address.
	lastReplies
	// passed and replied cover all probes of the pod: passed needs one probe that passes, and replied one with any
	// answer.
	passed, replied evidence.ProbeHistory
	signs           evidence.FailureSigns
}

// lastReplies is the latest reply of each kind from the pod's addresses.
type lastReplies struct {
	hasAnswer, hasKernel, hasRefusal bool
	// started is set once the pod has answered since its last start.
	started                             bool
	lastAnswer, lastKernel, lastRefusal evidence.Instant
}

// NewProber returns a Prober that probes nothing until Start.
func NewProber(c *monotonic.Clock, changed func(host string)) *Prober {
	return &Prober{Dial: (&net.Dialer{}).DialContext, clock: c, onChange: changed, pods: map[string]*podProbes{}, ports: map[string]*portState{}}
}

// Start runs the probes until the context ends. It implements manager.Runnable.
func (b *Prober) Start(ctx context.Context) error {
	b.mu.Lock()
	b.ctx = ctx
	for _, p := range b.pods {
		b.startProbes(p)
	}
	b.mu.Unlock()
	go b.sweepPorts(ctx)
	b.refreshTargets(ctx)
	return nil
}

// NeedLeaderElection is false: standbys probe too.
func (b *Prober) NeedLeaderElection() bool { return false }

const (
	// refreshTargetsEvery is how often the hosts are listed, and on a standby the pods.
	refreshTargetsEvery = 10 * time.Second
	// standbyEvery is the shortest interval at which a standby probes a pod.
	standbyEvery = 10 * time.Second
)

// refreshTargets updates the lists of kubelets and pods until the context ends.
func (b *Prober) refreshTargets(ctx context.Context) {
	tick := b.clock.NewTicker(refreshTargetsEvery)
	defer tick.Stop()
	for {
		if b.ListKubelets != nil {
			if all, err := b.ListKubelets(ctx); err == nil { // else the previous list stays in use
				b.updateKubelets(all)
			}
		}
		if b.StandbyTargets != nil && !b.isLeader() {
			if apps, err := b.StandbyTargets(ctx); err == nil && !b.isLeader() {
				b.setAllTargets(apps)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C():
		}
	}
}

// setAllTargets sets the targets of all apps.
func (b *Prober) setAllTargets(apps map[string][]Target) {
	b.mu.Lock()
	gone := map[string]bool{}
	for _, p := range b.pods {
		if _, known := apps[p.target.App]; !known {
			gone[p.target.App] = true
		}
	}
	b.mu.Unlock()
	for app := range gone {
		b.SetTargets(app, nil)
	}
	for app, targets := range apps {
		b.SetTargets(app, targets)
	}
}

// isLeader reports whether this process leads.
func (b *Prober) isLeader() bool {
	if b.Elected == nil {
		return true
	}
	select {
	case <-b.Elected:
		return true
	default:
		return false
	}
}

// SetTargets replaces the targets of one app. An unchanged target keeps its answers.
func (b *Prober) SetTargets(app string, targets []Target) {
	b.mu.Lock()
	defer b.mu.Unlock()
	keep := map[string]bool{}
	for _, t := range targets {
		keep[t.UID] = true
		old, ok := b.pods[t.UID]
		if ok && sameTarget(old.target, t) {
			old.noteRestart(t.Uptime, b.clock.Instant())
			old.drivers = t.Drivers
			old.signs.AddReport(!t.Unready, b.clock.Instant())
			continue
		}
		if ok && old.stop != nil {
			old.stop()
		}
		p := &podProbes{target: t, since: b.clock.Instant(), uptime: t.Uptime, drivers: t.Drivers, tally: map[string]*tally{}}
		if ok && old.target.IP == t.IP {
			p.lastReplies, p.replied = old.lastReplies, old.replied
		}
		p.signs.AddReport(!t.Unready, p.since)
		b.pods[t.UID] = p
		b.startProbes(p)
		if port, known := b.ports[t.Host]; known && port.listed {
			b.startPolling(port)
		}
	}
	for uid, p := range b.pods {
		if p.target.App == app && !keep[uid] {
			if p.stop != nil {
				p.stop()
			}
			delete(b.pods, uid)
		}
	}
}

// Targets returns the guarded pods on a host.
func (b *Prober) Targets(host string) []Target {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []Target
	for _, uid := range slices.Sorted(maps.Keys(b.pods)) {
		if t := b.pods[uid].target; t.Host == host {
			out = append(out, t)
		}
	}
	return out
}

func sameTarget(a, b Target) bool {
	a.Uptime, a.Drivers, a.Unready = b.Uptime, b.Drivers, b.Unready
	return reflect.DeepEqual(a, b)
}

// startProbes starts the probes of a pod. The caller holds the lock.
func (b *Prober) startProbes(p *podProbes) {
	if b.ctx == nil || p.stop != nil {
		return
	}
	ctx, stop := context.WithCancel(b.ctx)
	p.stop = stop
	for _, probe := range p.target.Health.Probes {
		p.tally[probe.Name] = &tally{}
		go b.probeLoop(ctx, p, probe)
	}
}

func (b *Prober) probeLoop(ctx context.Context, p *podProbes, probe v1alpha1.Probe) {
	for !b.isLeader() {
		every := max(standbyEvery, seconds(probe.PeriodSeconds))
		if unfit := b.probeOnce(ctx, p, probe); unfit {
			every = unfitEvery
		}
		if !b.pause(ctx, b.Elected, jitter(every)) {
			return
		}
	}
	tick := b.clock.NewTicker(seconds(max(1, probe.PeriodSeconds)))
	defer tick.Stop()
	for {
		if unfit := b.probeOnce(ctx, p, probe); unfit && !b.pause(ctx, nil, unfitEvery) {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C():
		}
	}
}

// pause waits for the given time, or until earlier delivers. It returns false when the context has ended.
func (b *Prober) pause(ctx context.Context, earlier <-chan struct{}, d time.Duration) bool {
	timer := b.clock.NewTimer(max(d, time.Millisecond))
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-earlier:
	case <-timer.C():
	}
	return true
}

// jitter keeps replicas and hosts from probing at the same time.
func jitter(d time.Duration) time.Duration { return wait.Jitter(d, 0.25) }

// probeOnce reports whether the pod's probes are unfit afterwards.
func (b *Prober) probeOnce(ctx context.Context, p *podProbes, probe v1alpha1.Probe) (unfit bool) {
	call, done := context.WithTimeout(ctx, seconds(max(1, probe.TimeoutSeconds)))
	defer done()
	sent := b.clock.Instant()
	got := askAll(call, b.Dial, probe, p.target)
	if ctx.Err() != nil {
		return false
	}
	b.mu.Lock()
	before, wellBefore, stateBefore := serving(p, b.clock.Instant()), p.noneFailing(), p.worst().said.State
	p.observe(probe, got, sent)
	after, wellAfter, stateAfter := serving(p, b.clock.Instant()), p.noneFailing(), p.worst().said.State
	unfit = p.unfit(b.clock.Instant())
	b.mu.Unlock()
	if before != after || wellBefore != wellAfter || stateBefore != stateAfter {
		b.onChange(p.target.Host)
	}
	return unfit
}

// A derived probe that has never passed after this many attempts is tried only at this interval, as a server may log each.
const (
	unfitAfter = 15
	unfitEvery = time.Minute
)

// unfit reports whether the pod's probes are derived and do not fit the application. The pod then counts as one without
// probes, whose last answers are too old to show anything.
func (p *podProbes) unfit(now evidence.Instant) bool {
	for _, t := range p.tally {
		if t.everPassed || t.streak > -unfitAfter {
			return false
		}
	}
	return p.target.Derived && !p.starting(now)
}

// observe takes the result of one probe.
func (p *podProbes) observe(probe v1alpha1.Probe, got result, sent evidence.Instant) {
	t, err := p.tally[probe.Name], got.err
	if how := p.target.Proxied[probe.Name]; err == nil && (how == ProxiedWholly || how == ProxiedHandshake && got.said.Code == wire.CodeTLS) {
		got.said = wire.ServerAnswer{State: wire.ServerAnswers, Code: wire.CodeProxy}
	}
	passed, replied := t.streak > 0, t.streak > 0 || errors.Is(t.err, errUnhealthy)
	t.count(err == nil, probe)
	t.result = got
	p.observeSilence(t, got, sent)
	p.observeFailure(sent)
	switch {
	case err == nil:
		p.signs.AddPass()
		t.onlyConnected = got.said.OnlyConnected()
		p.hasAnswer, p.started, p.lastAnswer = true, true, max(p.lastAnswer, sent)
	case errors.Is(err, errRefused):
		p.hasRefusal, p.lastRefusal = true, max(p.lastRefusal, sent)
	case errors.Is(err, errUnhealthy):
		p.hasKernel, p.lastKernel = true, max(p.lastKernel, sent)
		if s := got.said.State; s != wire.ServerSilent && s != wire.ServerClosed && p.target.Derived && !p.target.InMesh {
			p.signs.AddReply()
		}
		if got.said.State == wire.ServerSilent && t.everPassed && !p.target.InMesh {
			p.signs.AddMute(sent)
		}
	default:
		p.signs.AddDrop(sent)
	}
	tell := func(c *evidence.ProbeHistory, before, now bool) {
		if now || before || !c.HasAnswer {
			c.AddProbe(now, sent)
		} // else this probe failed before too, which says nothing about the probe that was answered last
	}
	tell(&p.passed, passed, err == nil)
	tell(&p.replied, replied, err == nil || errors.Is(err, errUnhealthy))
}

// noneFailing reports whether no probe failed when it last ran, whatever its threshold: from the first failure on, the
// host is checked.
func (p *podProbes) noneFailing() bool {
	for _, t := range p.tally {
		if t.streak < 0 {
			return false
		}
	}
	return true
}

// serving combines the probes: all must pass. One failed probe means not serving, unless the pod is still starting.
func serving(p *podProbes, now evidence.Instant) evidence.Serving {
	return joinProbes(p, now, p.target.Health.Probes)
}

// servingOfPassed combines the probes that have passed since they were set, if there are any. A probe that never passed
// says nothing about its host.
func servingOfPassed(p *podProbes, now evidence.Instant) evidence.Serving {
	var passed []v1alpha1.Probe
	for _, probe := range p.target.Health.Probes {
		if t := p.tally[probe.Name]; t != nil && t.everPassed {
			passed = append(passed, probe)
		}
	}
	if len(passed) == 0 {
		return serving(p, now)
	}
	return joinProbes(p, now, passed)
}

func joinProbes(p *podProbes, now evidence.Instant, probes []v1alpha1.Probe) evidence.Serving {
	all := evidence.ServingYes
	if len(probes) == 0 {
		return evidence.ServingUnread
	}
	for _, probe := range probes {
		t := p.tally[probe.Name]
		if t == nil || t.serving == evidence.ServingUnread {
			all = evidence.ServingUnread
			continue
		}
		if t.serving == evidence.ServingNo {
			if p.starting(now) {
				return evidence.ServingUnread
			}
			return evidence.ServingNo
		}
	}
	return all
}

// noteRestart gives a pod time to start again after a container in it was restarted: a database may recover for minutes
// then. A container that ends before it has answered gets no more time.
func (p *podProbes) noteRestart(uptime time.Duration, now evidence.Instant) {
	const clocks = 2 * time.Second // the uptime is by the wall clock, in whole seconds
	if p.started && uptime+clocks < p.uptime+now.Sub(p.since) {
		p.started, p.uptime, p.since = false, uptime, now
		for _, t := range p.tally {
			t.silence = Silence{}
		}
	}
}

// starting reports whether a pod that has not answered since its last start still has time for that.
func (p *podProbes) starting(now evidence.Instant) bool {
	return !p.started && p.uptime+now.Sub(p.since) < seconds(p.target.Health.StartupSeconds)
}

// App returns what is known of a pod. ok is false when the pod is not probed.
func (b *Prober) App(uid string) (a evidence.App, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p, ok := b.pods[uid]
	if !ok {
		return evidence.App{}, false
	}
	now := b.clock.Instant()
	if p.unfit(now) {
		return evidence.App{App: p.target.App, Pod: p.target.Pod, PodUID: uid, TCPOnly: true, FailingFor: now.Sub(p.since)}, true
	}
	a = evidence.App{App: p.target.App, Pod: p.target.Pod, PodUID: uid, TCPOnly: p.onlyTCP(), Serving: servingOfPassed(p, now), Asked: len(p.target.Health.Probes),
		HasAnswer: p.hasAnswer, LastAnswer: p.lastAnswer, HasUnexpectedAnswer: p.hasKernel, LastUnexpectedAnswer: p.lastKernel, HasRefusal: p.hasRefusal, LastRefusal: p.lastRefusal,
		Passed: p.passed, Replied: p.replied, Signs: p.signs}
	a.Passed.Recorded, a.Replied.Recorded = b.Records.pod(p.target.Host, uid)
	if b.mayLackOwnRoute(p) {
		a.Replied.Failing = false
	}
	for _, t := range p.tally {
		if t.streak > 0 {
			a.Answered++
		}
		a.Refused = a.Refused || errors.Is(t.err, errRefused)
		a.UnexpectedAnswer = a.UnexpectedAnswer || errors.Is(t.err, errUnhealthy)
	}
	switch {
	case a.Answered > 0:
	case p.hasAnswer:
		a.FailingFor = now.Sub(p.lastAnswer)
	default:
		a.FailingFor = now.Sub(p.since)
	}
	return a, true
}

// ProbePorts returns the ports at which a pod is probed.
func (b *Prober) ProbePorts(uid string) []int32 {
	b.mu.Lock()
	defer b.mu.Unlock()
	var out []int32
	if p, ok := b.pods[uid]; ok {
		for _, probe := range p.target.Health.Probes {
			question, _ := QuestionOf(probe, p.target) // a probe without a port has port 0
			out = append(out, question.Port)
		}
	}
	return out
}

// onlyTCP reports whether every probe only opens a connection, or showed no more than that when it last passed.
func (p *podProbes) onlyTCP() bool {
	return !slices.ContainsFunc(p.target.Health.Probes, func(probe v1alpha1.Probe) bool {
		t := p.tally[probe.Name]
		return !probe.OnlyConnects() && (t == nil || !t.onlyConnected)
	})
}

// Health is the state of an application according to the probes of a pod.
type Health struct {
	Serving evidence.Serving
	// Answer is the worst of the last answers to the probes. Its State is empty while nothing is known.
	Answer      wire.ServerAnswer
	Silence     Silence
	LastSilence EndedSilence
	// FailsFor is how long probes have failed that had passed in this pod. It is zero if none does.
	FailsFor time.Duration
	// Started is true if a probe has passed since the last start of a container.
	Started bool
	// NeverPassed holds the probes that have not passed since they were set, each with its last error.
	NeverPassed []ProbeFailure
	// Starting is true while a pod that has never answered still has time to start.
	Starting bool
	// Unproven is true while the probes are derived, and none has passed. There may be none.
	Unproven bool
	// Failing holds the probes that passed before and fail now.
	Failing []ProbeFailure
}

// ProbeFailure is a probe that does not pass, with its last error.
type ProbeFailure struct {
	Probe string
	Port  int32
	Err   error
}

// Health returns the state of the application in a pod. ok is false when the pod is not probed.
func (b *Prober) Health(uid string) (h Health, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	p, ok := b.pods[uid]
	if !ok {
		return Health{}, false
	}
	h.Serving, h.Starting = serving(p, b.clock.Instant()), p.starting(b.clock.Instant())
	h.Answer, h.Silence, h.LastSilence, h.Started = p.worst().said, p.silence(), p.lastSilence, p.started
	if p.failure.ongoing {
		h.FailsFor = max(b.clock.Instant().Sub(p.failure.since), 1)
	}
	fails := false
	h.Unproven = p.target.Derived
	for _, probe := range p.target.Health.Probes {
		t := p.tally[probe.Name]
		if t == nil {
			continue
		}
		h.Unproven = h.Unproven && !t.everPassed
		fails = fails || t.serving == evidence.ServingNo && (t.everPassed || errors.Is(t.err, errUnhealthy) && !p.target.Derived)
		if t.err == nil {
			continue
		}
		question, _ := QuestionOf(probe, p.target) // a probe without a port has port 0
		failure := ProbeFailure{Probe: probe.Name, Port: question.Port, Err: t.err}
		switch {
		case !t.everPassed:
			h.NeverPassed = append(h.NeverPassed, failure)
		case t.serving == evidence.ServingNo:
			h.Failing = append(h.Failing, failure)
		}
	}
	if h.Serving == evidence.ServingNo && !fails {
		h.Serving = evidence.ServingUnread // no probe has been answered since they were set, so a failure is not proven
	}
	return h, true
}
