// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package gossip connects the agents with hashicorp/memberlist. Keys and seeds come from files, and facts travel as
// metadata. Only an answer of a host's own agent dates its last sign of life. See docs/contributing/witness-agent.md#gossip and
// docs/adr/0011-gossip.md.
package gossip

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"math/big"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"github.com/hashicorp/memberlist"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// Timings of memberlist. docs/adr/0011-gossip.md has the reasons.
const (
	probeInterval  = 300 * time.Millisecond
	probeTimeout   = 100 * time.Millisecond
	gossipInterval = 100 * time.Millisecond
	suspicionMult  = 3
	// reclaimAfter is how long a host must be dead before another address can use its name.
	reclaimAfter = 30 * time.Second
	tcpTimeout   = 2 * time.Second
)

// Periods of the agent's own tasks.
const (
	// joinPeriod is how often an agent that hears no other tries the seeds. reconnectPeriod is how often an agent that
	// hears others tries one that it does not hear, so that the parts of a divided cluster find each other again.
	joinPeriod      = 2 * time.Second
	reconnectPeriod = 10 * time.Second
	joinBatch       = 3
	// rereadPeriod is how often files are read without a notice of a change.
	rereadPeriod = 30 * time.Second
	// announceTimeout bounds how long a change of facts waits for another host to take it.
	announceTimeout = time.Second
)

// Config configures a Member.
type Config struct {
	// Facts are the initial facts of this host. Node and BootID cannot change later.
	Facts wire.Facts
	// BindAddress and BindPort are where the member listens. The defaults are all addresses and any free port.
	// AdvertiseAddress is where other hosts reach this one. It is required unless BindAddress is a single address.
	BindAddress      string
	BindPort         int
	AdvertiseAddress string
	// KeyDir is the directory of the keys. SeedsFile has the addresses of the first hosts to join. A member without
	// seeds waits for others.
	KeyDir    string
	SeedsFile string
	// PollFiles reads the files every half a minute only, without kernel events. Simulations need it, since their clock
	// is not the kernel's.
	PollFiles bool
	// Transport carries packets and streams. The default is UDP and TCP.
	Transport memberlist.NodeAwareTransport
	Log       logr.Logger
	Clock     clock.WithTicker

	// tune changes the timings in tests. onEvent is called in tests after each counted problem, answer or change of
	// files.
	tune    func(*memberlist.Config)
	onEvent func()
}

// Member is this agent in the gossip.
type Member struct {
	config Config
	port   int
	// ownAddress is the address that other hosts use.
	ownAddress string
	ring       *memberlist.Keyring
	hosts      *hosts
	questions  questions
	problems   *problemLog
	list       atomic.Pointer[memberlist.Memberlist]

	mu    sync.Mutex
	meta  []byte
	seeds []string

	// announceNow wakes announce, and joinNow wakes joinLoop.
	announceNow, joinNow chan struct{}
	stop                 context.CancelFunc
	ctx                  context.Context
	tasks                sync.WaitGroup
}

// Start listens and joins the others in the background. It fails if there are no keys or the facts do not fit.
func Start(config Config) (*Member, error) {
	if config.Clock == nil {
		config.Clock = clock.RealClock{}
	}
	meta, err := pack(config.Facts)
	if err != nil {
		return nil, err
	}
	keys, err := readKeys(config.KeyDir)
	if err != nil {
		return nil, err
	}
	ring, err := memberlist.NewKeyring(keys[1:], keys[0])
	if err != nil {
		return nil, err
	}
	m := &Member{
		config: config, meta: meta, ring: ring, problems: newProblemLog(config.Log, config.Clock),
		announceNow: make(chan struct{}, 1), joinNow: make(chan struct{}, 1), questions: newQuestions(),
	}
	m.problems.onSuspect = m.onSuspect
	if config.onEvent != nil {
		m.problems.onEvent = config.onEvent
	}
	m.ctx, m.stop = context.WithCancel(context.Background())
	if err := m.listen(); err != nil {
		m.stop()
		return nil, err
	}
	m.tasks.Go(m.announce)
	m.tasks.Go(m.joinLoop)
	m.tasks.Go(m.followFiles)
	return m, nil
}

func (m *Member) listen() error {
	logger := log.New(m.problems, "", 0)
	inner := m.config.Transport
	m.port = m.config.BindPort
	if inner == nil {
		bind := m.config.BindAddress
		if bind == "" {
			bind = "0.0.0.0"
		}
		transport, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{BindAddrs: []string{bind}, BindPort: m.port, Logger: logger})
		if err != nil {
			return fmt.Errorf("listen for gossip: %w", err)
		}
		inner, m.port = transport, transport.GetAutoBindPort()
	}
	address, port, err := inner.FinalAdvertiseAddr(m.config.AdvertiseAddress, m.port)
	if err != nil {
		return errors.Join(fmt.Errorf("find the address at which other hosts reach this one: %w", err), inner.Shutdown())
	}
	m.ownAddress = net.JoinHostPort(address.String(), strconv.Itoa(port))
	m.hosts = newHosts(m.config.Facts, m.ownAddress, m.config.Clock)
	filter := newFilter(inner, m.ring, m.problems)
	list, err := memberlist.Create(m.memberlistConfig(filter, logger))
	if err != nil {
		return errors.Join(fmt.Errorf("start gossip: %w", err), filter.Shutdown())
	}
	m.list.Store(list)
	return nil
}

func (m *Member) memberlistConfig(transport memberlist.Transport, logger *log.Logger) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = m.config.Facts.Node
	c.Transport, c.Logger, c.Keyring = transport, logger, m.ring
	c.BindPort, c.AdvertiseAddr, c.AdvertisePort = m.port, m.config.AdvertiseAddress, m.port
	callbacks := delegate{m}
	c.Delegate, c.Events, c.Conflict, c.Ping, c.Alive = callbacks, callbacks, callbacks, callbacks, callbacks
	c.ProbeInterval, c.ProbeTimeout, c.GossipInterval = probeInterval, probeTimeout, gossipInterval
	// A suspicion lasts equally long whether or not other hosts confirm it. Otherwise it would last six times as long
	// where few hosts are left.
	c.SuspicionMult, c.SuspicionMaxTimeoutMult = suspicionMult, 1
	c.DeadNodeReclaimTime, c.TCPTimeout = reclaimAfter, tcpTimeout
	// Messages are short. Compressing them takes more memory than the rest of the agent.
	c.EnableCompression = false
	if m.config.tune != nil {
		m.config.tune(c)
	}
	return c
}

// Address returns the address at which others reach this member.
func (m *Member) Address() string { return m.ownAddress }

// View returns the current view.
func (m *Member) View() wire.View { return m.hosts.now() }

// Reachability says how many other agents this agent hears.
type Reachability struct {
	// LastAnswer is the time of the last question that another agent answered, or zero.
	LastAnswer time.Time
	// Others is the number of other hosts that gossip knows, and Heard how many of them it considers alive. Hosts that
	// have been dead for more than a minute do not count. There is one exception: if at most half of all hosts were
	// left, the dead ones count for an hour, or until more than half are heard.
	Others, Heard int
}

// Reachability returns how many others are heard now.
func (m *Member) Reachability() Reachability { return m.hosts.reachability() }

// Await returns the view once its index differs from index, or when ctx ends.
func (m *Member) Await(ctx context.Context, index uint64) wire.View { return m.hosts.await(ctx, index) }

// Counts returns how many problems there were since the start.
func (m *Member) Counts() Counts {
	counts := m.problems.totals()
	counts.HealthScore = m.list.Load().GetHealthScore()
	return counts
}

// UpdateFacts sends new facts of this host to the others. It refuses facts that do not fit or that belong to another
// host or boot, and keeps the old ones.
func (m *Member) UpdateFacts(facts wire.Facts) error {
	if facts.Node != m.config.Facts.Node || facts.BootID != m.config.Facts.BootID {
		return fmt.Errorf("the facts are of %s in boot %s, and this agent is on %s in boot %s: restart the agent",
			facts.Node, facts.BootID, m.config.Facts.Node, m.config.Facts.BootID)
	}
	meta, err := pack(facts)
	if err != nil {
		return err
	}
	m.mu.Lock()
	m.meta = meta
	m.mu.Unlock()
	m.hosts.setOwn(facts)
	notify(m.announceNow)
	return nil
}

// Leave tells the others that this host leaves, so that they do not take it for dead, and stops.
func (m *Member) Leave(ctx context.Context) error {
	list := m.list.Load()
	m.sendFarewells(list)
	timeout := announceTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = min(timeout, time.Until(deadline))
	}
	return errors.Join(list.Leave(timeout), m.Close())
}

// Close stops without a farewell. The others will consider this host dead.
func (m *Member) Close() error {
	m.mu.Lock()
	m.stop()
	m.mu.Unlock()
	err := m.list.Load().Shutdown()
	m.tasks.Wait()
	return err
}

func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// announce sends the facts to the others when they change.
func (m *Member) announce() {
	for {
		select {
		case <-m.announceNow:
			// There may be no other host yet. Hosts that join later ask for the facts.
			if err := m.list.Load().UpdateNode(announceTimeout); err != nil {
				m.config.Log.V(1).Info("No other host has taken the changed facts yet", "why", err.Error())
			}
		case <-m.ctx.Done():
			return
		}
	}
}

// joinLoop joins other hosts until the member stops.
func (m *Member) joinLoop() {
	alone := m.config.Clock.NewTicker(joinPeriod)
	defer alone.Stop()
	others := m.config.Clock.NewTicker(reconnectPeriod)
	defer others.Stop()
	for {
		m.hosts.dropLongDead()
		heard := m.hosts.addresses(wire.StateAlive, wire.StateSuspect)
		if len(heard) == 0 {
			m.joinSome(joinBatch, nil)
		}
		select {
		case <-m.joinNow:
		case <-alone.C():
		case <-others.C():
			m.joinSome(1, heard)
		case <-m.ctx.Done():
			return
		}
	}
}

// joinSome joins some hosts that are not heard, chosen at random from the seeds and the dead hosts.
func (m *Member) joinSome(some int, heard []string) {
	m.mu.Lock()
	candidates := slices.Clone(m.seeds)
	m.mu.Unlock()
	candidates = append(candidates, m.hosts.addresses(wire.StateDead)...)
	slices.Sort(candidates)
	candidates = slices.DeleteFunc(slices.Compact(candidates), func(address string) bool { return address == m.ownAddress || slices.Contains(heard, address) })
	for ; some > 0 && len(candidates) > 0 && m.ctx.Err() == nil; some-- {
		i := randomIndex(len(candidates))
		if _, err := m.list.Load().Join(candidates[i : i+1]); err != nil {
			m.config.Log.V(1).Info("Cannot join a host", "address", candidates[i], "why", err.Error())
		}
		candidates = slices.Delete(candidates, i, i+1)
	}
}

func randomIndex(n int) int {
	i, err := rand.Int(rand.Reader, big.NewInt(int64(n)))
	if err != nil {
		return 0
	}
	return int(i.Int64())
}

// followFiles reads the keys and seeds again when they change.
func (m *Member) followFiles() {
	dirs := []string{m.config.KeyDir}
	if m.config.SeedsFile != "" && filepath.Dir(m.config.SeedsFile) != m.config.KeyDir {
		dirs = append(dirs, filepath.Dir(m.config.SeedsFile))
	}
	every := m.config.Clock.NewTicker(rereadPeriod)
	defer every.Stop()
	follow := watch
	if m.config.PollFiles {
		follow = poll
	}
	for m.ctx.Err() == nil {
		if err := follow(m.ctx, every.C(), dirs, m.readFiles); err != nil {
			m.problems.record(kindFiles, err.Error())
			m.readFiles()
			select {
			case <-every.C():
			case <-m.ctx.Done():
			}
		}
	}
}

func (m *Member) readFiles() {
	if keys, err := readKeys(m.config.KeyDir); err != nil {
		m.problems.record(kindKeys, err.Error())
	} else if err := setKeys(m.ring, keys); err != nil {
		m.problems.record(kindKeys, err.Error())
	}
	seeds, err := readSeeds(m.config.SeedsFile, m.port)
	if err != nil {
		m.problems.record(kindSeeds, err.Error())
	}
	if err != nil && len(seeds) == 0 {
		return
	}
	m.mu.Lock()
	changed := !slices.Equal(m.seeds, seeds)
	m.seeds = seeds
	m.mu.Unlock()
	if changed {
		notify(m.joinNow)
		m.problems.onEvent()
	}
}

// onSuspect is called when memberlist's own probe of a host has failed. The host is asked again at once, since
// memberlist probes all other hosts before it returns to this one.
func (m *Member) onSuspect(node string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	// Close cancels ctx under this lock and then waits for all tasks, so no task may start after it.
	if m.ctx.Err() == nil && m.hosts.suspect(node) {
		m.tasks.Go(func() { m.retryUntilAnswered(node) })
	}
}

func (m *Member) retryUntilAnswered(node string) {
	for m.ctx.Err() == nil {
		state, address := m.hosts.stateOf(node)
		if state != wire.StateSuspect {
			return
		}
		ctx, cancel := context.WithTimeout(m.ctx, time.Second)
		// hosts records an answer, which ends the suspicion. An immediate error, such as a missing route, must not lead
		// to a busy loop.
		if _, err := m.Ping(ctx, node, address); err != nil {
			<-ctx.Done()
		}
		cancel()
	}
}

// Ping asks the agent of one host directly and returns its boot ID. It repeats the question until it is answered or ctx
// ends. address is an IP address. Without a port this member's own port is used.
func (m *Member) Ping(ctx context.Context, node, address string) (bootID string, err error) {
	if ip, err := netip.ParseAddr(address); err == nil {
		address = net.JoinHostPort(ip.String(), strconv.Itoa(m.port))
	}
	asked := m.config.Clock.Now()
	got, err := m.ask(ctx, node, address)
	if err != nil {
		return "", fmt.Errorf("ask the agent of %s at %s: %w", node, address, err)
	}
	m.recordAnswer(node, got.BootID, asked)
	return got.BootID, nil
}

// recordAnswer dates the last answer of a host's own agent. Nothing else does.
func (m *Member) recordAnswer(node, bootID string, asked time.Time) {
	if !m.hosts.answered(node, bootID, asked) {
		m.problems.count(kindOtherBoot)
		return
	}
	m.problems.onEvent()
}
