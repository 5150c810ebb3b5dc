// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/holdfast-dev/holdfast/agent/probe"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// ErrorKind is a kind of error in the communication with agents.
type ErrorKind string

// Values of ErrorKind.
const (
	// NoAnswer: no connection, or no answer in time.
	NoAnswer ErrorKind = "Unanswered"
	// InvalidAnswer: a refusal, or an answer that is malformed, contradictory, dated in the future, or in the name of
	// another agent. The answer is ignored.
	InvalidAnswer ErrorKind = "Misspoken"
	// HostsUnreadable: the hosts could not be listed. The previous list stays in use.
	HostsUnreadable ErrorKind = "Unread"
	// UnsupportedProbe: a probe of a guarded pod that agents do not support.
	UnsupportedProbe ErrorKind = "Unaskable"
	// ResetFailed: an agent did not reset connections, or did not stop resetting them.
	ResetFailed ErrorKind = "Unreset"
)

const (
	// probeSuspectsEvery is how often a suspect host is probed. If an answer takes all of wire.ProbeTimeoutMillis, the
	// one before is 3 s old when it arrives. That leaves 2 s of evidence.PeerAnswerMaxAge.
	probeSuspectsEvery = time.Second
	// viewTimeout limits a request for a view while there are suspect hosts. With less, a busy manager would look as if
	// it were cut off from all agents.
	viewTimeout = evidence.PeerAnswerMaxAge / 2
	// probeTimeout limits a probe request: the agent's own limit, and 1 s for the network.
	probeTimeout = wire.ProbeTimeoutMillis*time.Millisecond + time.Second
	// maxProbeRequests is how many requests about suspects an agent is sent at a time. It accepts four, and one is for the survey.
	maxProbeRequests = 3
	// minViewInterval is the shortest time between two awaited views.
	minViewInterval = 250 * time.Millisecond
	// minRetry and maxRetry limit the time after which an agent that did not answer is asked again, while no host is
	// suspect.
	minRetry = time.Second
	maxRetry = 15 * time.Second
	// logErrorEvery is how often an error of one kind is logged.
	logErrorEvery = time.Minute
)

// agentPoller polls one agent. Agents.mu guards its peer.
type agentPoller struct {
	*Agents
	peer    *peer
	node    string
	address string
	agent   Agent
	poke    chan struct{}
}

func (a *agentPoller) run(ctx context.Context) {
	defer a.agent.Close()
	var tasks sync.WaitGroup
	defer tasks.Wait()
	tasks.Go(func() { a.awaitViews(ctx) })
	if a.Owners != nil {
		tasks.Go(func() { a.survey(ctx) })
	}
	a.probeSuspects(ctx)
}

// awaitViews awaits one view after the other, so that a change is known at once.
func (a *agentPoller) awaitViews(ctx context.Context) {
	var index uint64
	retry, known := minRetry, false
	for ctx.Err() == nil {
		asked := a.clock.Instant()
		view, err := a.nextView(ctx, index, known)
		if ctx.Err() != nil {
			return
		}
		if a.handleView(view, err, asked, true) {
			index, known, retry = view.Index, true, minRetry
			a.pause(ctx, minViewInterval-a.clock.Instant().Sub(asked))
			continue
		}
		known = false
		a.pause(ctx, retry)
		retry = min(2*retry, maxRetry)
	}
}

func (a *agentPoller) nextView(ctx context.Context, index uint64, known bool) (wire.View, error) {
	if known {
		return a.agent.Await(ctx, a.address, index)
	}
	return a.agent.View(ctx, a.address)
}

func (a *agentPoller) pause(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	timer := a.clock.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C():
	}
}

// probeSuspects makes the agent probe the suspect hosts, while there are any.
func (a *agentPoller) probeSuspects(ctx context.Context) {
	tick := a.clock.NewTicker(probeSuspectsEvery)
	defer tick.Stop()
	looking, probing := make(chan struct{}, 1), make(chan struct{}, maxProbeRequests)
	free := make(chan struct{}, 1)
	var tasks sync.WaitGroup
	defer tasks.Wait()
	var left probeQueue
	for {
		doubted := false
		select {
		case <-ctx.Done():
			return
		case <-free:
		case <-tick.C():
			doubted = left.startRound(a.probeRequests())
		case <-a.poke:
			doubted = left.restart(a.probeRequests())
		}
		if ctx.Err() != nil { // select chooses at random among what is ready
			return
		}
		if doubted && tryAcquireSlot(looking) {
			tasks.Go(func() { defer releaseSlot(looking); a.fetchView(ctx) })
		}
		for !left.empty() && tryAcquireSlot(probing) {
			request := left.next()
			tasks.Go(func() {
				a.probe(ctx, request)
				releaseSlot(probing)
				tryAcquireSlot(free)
			})
		}
	}
}

// probeQueue holds the probe requests that an agent has not been sent yet. Hosts come before pods, of which each host
// may have many: the answers about hosts decide whether a host is lost. But one in podsEvery requests is about pods,
// because the removal of endpoints waits for those answers.
type probeQueue struct {
	hosts, pods [][]probeTask
	turn        int
}

const podsEvery = 3

// startRound starts a round, and reports whether any host is suspect in it. Unsent requests of the last round are kept
// instead of the new ones.
func (e *probeQueue) startRound(hosts, pods [][]probeTask) (doubted bool) {
	doubted = len(hosts)+len(pods) > 0
	if len(e.hosts) == 0 || !doubted {
		e.hosts = hosts
	}
	if len(e.pods) == 0 || !doubted {
		e.pods = pods
	}
	return doubted
}

// restart starts a round without the requests left over, because another host has become suspect.
func (e *probeQueue) restart(hosts, pods [][]probeTask) (doubted bool) {
	e.hosts, e.pods = nil, nil
	return e.startRound(hosts, pods)
}

func (e *probeQueue) empty() bool { return len(e.hosts)+len(e.pods) == 0 }

func (e *probeQueue) next() (request []probeTask) {
	e.turn++
	from := &e.hosts
	if len(e.hosts) == 0 || (len(e.pods) > 0 && e.turn%podsEvery == 0) {
		from = &e.pods
	}
	request, *from = (*from)[0], (*from)[1:]
	return request
}

func tryAcquireSlot(slots chan struct{}) bool {
	select {
	case slots <- struct{}{}:
		return true
	default:
		return false
	}
}

func releaseSlot(slots chan struct{}) { <-slots }

func (a *agentPoller) fetchView(ctx context.Context) {
	call, done := context.WithTimeout(ctx, viewTimeout)
	defer done()
	asked := a.clock.Instant()
	view, err := a.agent.View(call, a.address)
	if ctx.Err() == nil {
		a.handleView(view, err, asked, false)
	}
}

// handleView takes a view, or the error of its request, and reports whether the view was valid. Of two requests in
// flight, the awaited view may be the newer one, whichever was requested first.
func (a *agentPoller) handleView(view wire.View, err error, asked evidence.Instant, awaited bool) bool {
	if err == nil {
		err = checkDuplicates(view)
	}
	if err != nil {
		a.logError(errorKind(err), a.node, err)
	}
	a.mu.Lock()
	v, arrived := a.peer, a.clock.Instant()
	was := v.answered
	v.answered, v.lastTry = err == nil, max(v.lastTry, asked)
	var news []string
	switch {
	case err != nil:
		if !v.fails {
			v.fails, v.failingSince = true, arrived
		}
	case !awaited && v.lastAwaited > asked:
		v.answeredOnce, v.fails, v.lastAnswer = true, false, arrived
	default:
		v.answeredOnce, v.fails, v.lastAnswer, v.lastView = true, false, arrived, arrived
		if awaited {
			v.lastAwaited = arrived
		}
		news = v.update(view, asked, arrived, a.wanted)
	}
	if was != v.answered {
		news = append(news, slices.Collect(maps.Keys(a.suspects))...)
	}
	close(a.updated)
	a.updated = make(chan struct{})
	a.mu.Unlock()
	a.notify(news)
	return err == nil
}

// wanted reports whether views of the host are kept. The caller holds mu.
func (a *agentPoller) wanted(host string) bool {
	_, listed := a.hosts[host]
	_, suspect := a.suspects[host]
	return listed || suspect
}

func (a *agentPoller) notify(hosts []string) {
	slices.Sort(hosts)
	for _, host := range slices.Compact(hosts) {
		a.onChange(host)
	}
}

// probeTask is one question about a host's agent, a host's port, or a pod.
type probeTask struct {
	host, pod string
	agent     bool
	// routine is true for a question about a healthy host, whose answer only adds to the history of its port.
	routine  bool
	question wire.Question
}

// probeRequests returns the probe requests of one round. They cover every suspect host but the agent's own: its agent,
// the ports of its kubelet and its agent, and its guarded pods. The agent's port is open wherever agents run, and the
// kernel refuses connections there if only the agent has died. No request contains both hosts and pods: an agent that
// refuses a request because of a pod's probe still probes the hosts.
func (a *agentPoller) probeRequests() (ofHosts, ofPods [][]probeTask) {
	a.mu.Lock()
	port := a.port
	var suspects []Host
	for _, h := range slices.SortedFunc(maps.Values(a.suspects), byName) {
		if a.canProbe(h) {
			suspects = append(suspects, h)
		}
	}
	a.mu.Unlock()
	var hosts, pods [][]probeTask
	for _, h := range suspects {
		ping := probeTask{host: h.Node, agent: true, question: wire.Question{Agent: h.Node, Address: h.Address}}
		hosts = append(hosts, append([]probeTask{ping}, portTasks(h, port)...))
		for _, t := range a.Targets(h.Node) {
			if all := a.podTasks(h.Node, t); len(all) > 0 {
				pods = append(pods, all)
			}
		}
	}
	ofHosts, ofPods = packRequests(hosts), packRequests(pods)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.peer.backlog = backlogOf(len(ofHosts) + len(ofPods))
	return ofHosts, ofPods
}

// backlogOf returns how long one of so many requests may wait for its turn. At the worst, it shares one slot with all that are not sent at once.
func backlogOf(requests int) time.Duration {
	return time.Duration(max(0, requests-maxProbeRequests)) * wire.ProbeTimeoutMillis * time.Millisecond
}

// podTasks returns the questions for all probes of a pod, or none if any of them is not supported.
func (a *agentPoller) podTasks(host string, t observation.Target) []probeTask {
	var out []probeTask
	for _, p := range t.Health.Probes {
		question, err := observation.QuestionOf(p, t)
		if err == nil {
			err = checkQuestion(question)
		}
		if err != nil {
			a.logError(UnsupportedProbe, t.Pod, err)
			return nil
		}
		out = append(out, probeTask{host: host, pod: t.UID, question: question})
	}
	if len(out) > wire.MaxQuestions || bytesOf(out) > wire.MaxBodyBytes {
		a.logError(UnsupportedProbe, t.Pod, errors.New("the pod has more or longer probes than an agent accepts in one request"))
		return nil
	}
	return out
}

// packRequests joins groups into requests that an agent accepts. It never splits a group.
func packRequests(groups [][]probeTask) (out [][]probeTask) {
	bytesLeft := 0
	for _, g := range groups {
		size := bytesOf(g)
		if len(out) == 0 || size > bytesLeft || len(out[len(out)-1])+len(g) > wire.MaxQuestions {
			out, bytesLeft = append(out, nil), wire.MaxBodyBytes
		}
		out[len(out)-1], bytesLeft = append(out[len(out)-1], g...), bytesLeft-size
	}
	return out
}

// bytesOf returns at least the size of a request with these questions. JSON needs six bytes for a character such as "&".
func bytesOf(tasks []probeTask) (size int) {
	const frame = 32 // for the question's number, and the request around it
	for _, task := range tasks {
		encoded, _ := json.Marshal(task.question) // it has only texts and numbers
		size += len(encoded) + frame
	}
	return size
}

// checkQuestion returns why agents do not support a question. An agent refuses a whole request because of one such
// question.
func checkQuestion(q wire.Question) error {
	ip, err := netip.ParseAddr(q.Address)
	if err != nil {
		return err
	}
	ip = ip.Unmap()
	if ip.Zone() != "" || !ip.IsGlobalUnicast() || (ip.Is4() && ip.As4()[0] == 0) {
		return errors.New(q.Address + " is not the unicast address of a host or pod")
	}
	if q.Port < 1 || q.Port > 65535 {
		return errors.New(strconv.Itoa(int(q.Port)) + " is not a TCP port")
	}
	return errors.Join(q.CheckSize(), probe.Check(q))
}

func (a *agentPoller) probe(ctx context.Context, request []probeTask) {
	questions := make([]wire.Question, len(request))
	for i, r := range request {
		questions[i] = r.question
		questions[i].Name = strconv.Itoa(i)
	}
	call, done := context.WithTimeout(ctx, probeTimeout)
	defer done()
	asked := a.clock.Instant()
	answer, err := a.agent.Probe(call, a.address, questions)
	if ctx.Err() != nil {
		return
	}
	if err == nil && len(answer.Answers) != len(request) {
		err = errors.New("the number of answers differs from the number of questions")
	}
	if err != nil {
		a.logError(errorKind(err), a.node, err)
		return
	}
	a.mu.Lock()
	arrived := a.clock.Instant()
	news := a.peer.updateProbes(a.Owners, request, answer.Answers, evidence.LifeSign{Heard: true, NotBefore: asked, NotAfter: arrived})
	a.mu.Unlock()
	a.notify(news)
}

// updateProbes takes the answers to one request, and returns the hosts that have changed. Each answer was given between
// the two instants of sign, at which the request was sent and its answer arrived.
func (v *peer) updateProbes(owners Owners, request []probeTask, answers []wire.Answer, sign evidence.LifeSign) (news []string) {
	pods := map[[2]string][]wire.Outcome{} // by host and pod
	ports := map[string][]portAnswer{}     // by host
	for i, r := range request {
		s, answer := v.viewOf(r.host), answers[i]
		switch {
		case r.pod != "":
			key := [2]string{r.host, r.pod}
			if answer.Outcome == wire.NoRoute && v.reachesOthers(r.host) {
				answer.Outcome = wire.Unreachable
			}
			pods[key] = append(pods[key], answer.Outcome)
		case r.agent:
			if answer.Outcome == wire.Answered && observation.ValidBootID(answer.BootID) != "" {
				s.observeAgent(sign, answer.BootID)
			}
		default:
			ports[r.host] = append(ports[r.host], portAnswer{r, answer})
		}
	}
	for host, all := range ports {
		seen := v.judgePorts(owners, all, sign.NotBefore)
		if !all[0].routine && v.viewOf(host).observePort(seen, sign) {
			news = append(news, host)
		}
	}
	for key, outcomes := range pods {
		if v.viewOf(key[0]).observePod(key[1], outcomes, sign) {
			news = append(news, key[0])
		}
	}
	return news
}

// observePod takes the outcomes of all probes of a pod, and reports whether the combined answer has changed.
func (s *hostView) observePod(uid string, outcomes []wire.Outcome, sign evidence.LifeSign) bool {
	i := slices.IndexFunc(s.Apps, func(a evidence.RemoteProbe) bool { return a.PodUID == uid })
	if i < 0 {
		s.Apps, i = append(s.Apps, evidence.RemoteProbe{PodUID: uid}), len(s.Apps)
	}
	there := &s.Apps[i]
	for _, o := range outcomes {
		switch o {
		case wire.Answered:
			there.Answered, there.Replied = latestSign(there.Answered, sign), latestSign(there.Replied, sign)
		case wire.Failed:
			there.Replied = latestSign(there.Replied, sign)
		}
	}
	if sign.NotBefore < there.Asked {
		return false
	}
	was := there.Answer
	there.Answer, there.Asked = remoteAnswer(outcomes), sign.NotBefore
	return was != there.Answer
}

// remoteAnswer combines the probes of one pod. All must pass. One failed probe decides, even if others were not tried.
func remoteAnswer(outcomes []wire.Outcome) evidence.RemoteAnswer {
	has := func(which ...wire.Outcome) bool {
		return slices.ContainsFunc(outcomes, func(o wire.Outcome) bool { return slices.Contains(which, o) })
	}
	fails := has(wire.Failed, wire.Refused, wire.Silent, wire.Unreachable)
	switch {
	case fails && has(wire.Answered, wire.Failed):
		return evidence.RemoteFailed
	case fails && has(wire.Refused):
		return evidence.RemoteRefused
	case fails:
		return evidence.RemoteSilent
	case slices.ContainsFunc(outcomes, func(o wire.Outcome) bool { return o != wire.Answered }):
		return evidence.RemoteUnread
	default:
		return evidence.RemoteAnswered
	}
}

// errorKind returns the kind of a failed request.
func errorKind(err error) ErrorKind {
	var network *net.OpError
	switch {
	case errors.As(err, &network), errors.Is(err, context.DeadlineExceeded), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return NoAnswer
	default:
		return InvalidAnswer
	}
}

// logError counts an error, and logs it unless one of the same kind was logged within logErrorEvery.
func (w *Agents) logError(kind ErrorKind, about string, err error) {
	w.mu.Lock()
	w.counts[kind]++
	count, now := w.counts[kind], w.clock.Instant()
	last, before := w.lastLogged[kind]
	loud := !before || now.Sub(last) >= logErrorEvery
	if loud {
		w.lastLogged[kind] = now
	}
	w.mu.Unlock()
	if loud {
		w.Log.Info("Asking the witness agents failed", "kind", kind, "about", about, "why", err.Error(), "countOfThisKind", count)
	}
}

// ErrorCounts returns the number of errors of each kind.
func (w *Agents) ErrorCounts() map[ErrorKind]uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return maps.Clone(w.counts)
}
