// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Only Linux has loopback addresses other than 127.0.0.1.
//go:build linux

package gossip

import (
	"bytes"
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/hashicorp/memberlist"

	"github.com/holdfast-dev/holdfast/agent/api"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// Member must implement the View that the agent's API serves.
var _ api.View = (*Member)(nil)

// waitLimit bounds every wait. Nothing should take this long.
const waitLimit = 90 * time.Second

// cluster is a group of agents on this machine, each at its own loopback address.
type cluster struct {
	t      *testing.T
	ctx    context.Context
	seeds  string
	keys   string
	key    []byte
	events chan struct{}
	at     int
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	t.Cleanup(cancel)
	dir := t.TempDir()
	c := &cluster{t: t, ctx: ctx, seeds: filepath.Join(dir, "seeds"), keys: filepath.Join(dir, "keys"), events: make(chan struct{}, 1)}
	if err := os.Mkdir(c.keys, 0o700); err != nil {
		t.Fatal(err)
	}
	c.key = newKey()
	c.putKey(Primary, c.key)
	c.putSeeds()
	return c
}

func newKey() []byte {
	key := make([]byte, keyBytes)
	_, _ = rand.Read(key)
	return key
}

// writeFile replaces a whole file, as the kubelet does for Secrets and ConfigMaps.
func writeFile(t *testing.T, path string, text string) {
	t.Helper()
	next := filepath.Join(filepath.Dir(path), "..next")
	if err := os.WriteFile(next, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(next, path); err != nil {
		t.Fatal(err)
	}
}

func (c *cluster) putKey(name string, key []byte) {
	c.t.Helper()
	writeFile(c.t, filepath.Join(c.keys, name), base64.StdEncoding.EncodeToString(key)+"\n")
}

func (c *cluster) putSeeds(addresses ...string) {
	c.t.Helper()
	writeFile(c.t, c.seeds, strings.Join(addresses, "\n")+"\n")
}

func (c *cluster) signal() { notify(c.events) }

func factsOf(node, boot string) wire.Facts {
	return wire.Facts{Node: node, BootID: boot, SystemUUID: "4c4c4544-0051-3610-8052-b4c04f4d3232", Kubelet: wire.Alive, Revision: 1}
}

// withSlowSuspicion makes suspicions so slow that a busy machine causes none.
func withSlowSuspicion(c *memberlist.Config) {
	c.ProbeInterval, c.ProbeTimeout, c.SuspicionMult = time.Second, 900*time.Millisecond, 30
}

// agent is an agent with a transport that can be cut.
type agent struct {
	*Member
	wire *cuttableTransport
	at   string
}

func (c *cluster) start(node, boot string, change ...func(*Config)) *agent {
	c.t.Helper()
	c.at++
	return c.startAt(fmt.Sprintf("127.0.1.%d:0", c.at), node, boot, change...)
}

func (c *cluster) startAt(at, node, boot string, change ...func(*Config)) *agent {
	c.t.Helper()
	host, portText, _ := net.SplitHostPort(at)
	port, err := net.LookupPort("tcp", portText)
	if err != nil {
		c.t.Fatal(err)
	}
	inner, err := memberlist.NewNetTransport(&memberlist.NetTransportConfig{BindAddrs: []string{host}, BindPort: port, Logger: log.New(c.t.Output(), node+" ", 0)})
	if err != nil {
		c.t.Fatal(err)
	}
	a := &agent{wire: newCuttableTransport(inner)}
	config := Config{
		Facts: factsOf(node, boot), BindPort: inner.GetAutoBindPort(), AdvertiseAddress: host, KeyDir: c.keys, SeedsFile: c.seeds,
		Transport: a.wire, Log: logr.Discard(), onEvent: c.signal,
	}
	for _, f := range change {
		f(&config)
	}
	if a.Member, err = Start(config); err != nil {
		c.t.Fatal(err)
	}
	a.at = a.Address()
	ctx, cancel := context.WithCancel(c.ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for index := a.View().Index; ctx.Err() == nil; c.signal() {
			index = a.Await(ctx, index).Index
		}
	})
	c.t.Cleanup(func() { cancel(); watching.Wait(); _ = a.Close() })
	return a
}

// await waits until is returns true. It checks after each event.
func (c *cluster) await(what string, is func() bool) {
	c.t.Helper()
	for !is() {
		select {
		case <-c.events:
		case <-c.ctx.Done():
			c.t.Fatalf("timed out while waiting until %s", what)
		}
	}
}

func hostIn(view wire.View, node string) wire.Host {
	for _, h := range view.Hosts {
		if h.Node == node {
			return h
		}
	}
	return wire.Host{}
}

// sees reports whether this agent considers the node's boot to be in that state.
func (a *agent) sees(node, boot string, state wire.State) bool {
	h := hostIn(a.View(), node)
	return h.State == state && h.BootID == boot
}

// startThree starts three agents, and waits until they know each other.
func (c *cluster) startThree(change ...func(*Config)) (a, b, third *agent) {
	c.t.Helper()
	a = c.start("a", "a1", change...)
	c.putSeeds(a.at)
	b, third = c.start("b", "b1", change...), c.start("c", "c1", change...)
	c.await("all agents see each other", func() bool {
		for _, one := range []*agent{a, b, third} {
			if !one.sees("a", "a1", wire.StateAlive) || !one.sees("b", "b1", wire.StateAlive) || !one.sees("c", "c1", wire.StateAlive) {
				return false
			}
		}
		return true
	})
	return a, b, third
}

// stableView returns the parts of a view that must not change when something is refused.
func stableView(view wire.View) string {
	var out []string
	for _, h := range view.Hosts {
		out = append(out, fmt.Sprint(h.Facts, h.State, h.HeardAge != nil))
	}
	return strings.Join(out, "\n")
}

// cuttableTransport is a transport that can be cut, in both directions.
type cuttableTransport struct {
	*memberlist.NetTransport
	cut     atomic.Bool
	packets chan *memberlist.Packet
	streams chan net.Conn
	done    chan struct{}
	once    sync.Once

	mu   sync.Mutex
	sent [][]byte
}

func newCuttableTransport(inner *memberlist.NetTransport) *cuttableTransport {
	c := &cuttableTransport{NetTransport: inner, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), done: make(chan struct{})}
	go func() {
		for {
			select {
			case p := <-inner.PacketCh():
				if !c.cut.Load() {
					select {
					case c.packets <- p:
					case <-c.done:
						return
					}
				}
			case conn := <-inner.StreamCh():
				if c.cut.Load() {
					_ = conn.Close()
					continue
				}
				select {
				case c.streams <- conn:
				case <-c.done:
					return
				}
			case <-c.done:
				return
			}
		}
	}()
	return c
}

func (c *cuttableTransport) PacketCh() <-chan *memberlist.Packet { return c.packets }
func (c *cuttableTransport) StreamCh() <-chan net.Conn           { return c.streams }

func (c *cuttableTransport) WriteToAddress(raw []byte, to memberlist.Address) (time.Time, error) {
	if c.cut.Load() {
		return time.Now(), nil
	}
	c.mu.Lock()
	c.sent = append(c.sent, slices.Clone(raw))
	c.mu.Unlock()
	return c.NetTransport.WriteToAddress(raw, to)
}

func (c *cuttableTransport) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	if c.cut.Load() {
		return nil, errors.New("cut")
	}
	return c.NetTransport.DialAddressTimeout(to, timeout)
}

func (c *cuttableTransport) Shutdown() error {
	err := c.NetTransport.Shutdown()
	c.once.Do(func() { close(c.done) })
	return err
}

func (c *cuttableTransport) recorded() [][]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.sent)
}

// send sends a UDP packet that comes from no agent.
func (c *cluster) send(to string, packet []byte) {
	c.t.Helper()
	conn, err := net.Dial("udp", to)
	if err != nil {
		c.t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write(packet); err != nil {
		c.t.Fatal(err)
	}
}

// seal encrypts a message with the cluster's key.
func (c *cluster) seal(message []byte) []byte {
	c.t.Helper()
	block, err := aes.NewCipher(c.key)
	if err != nil {
		c.t.Fatal(err)
	}
	gcm, err := cipher.NewGCM(block)
	if err != nil {
		c.t.Fatal(err)
	}
	head := make([]byte, 1+nonceBytes)
	head[0] = sealVersion
	_, _ = rand.Read(head[1:])
	return gcm.Seal(head, head[1:], message, nil)
}

// memberlistMessage encodes a message of memberlist: a byte for the type, and a map in msgpack. It encodes numbers with
// 32 bits, and byte slices as strings.
func memberlistMessage(kind byte, fields ...any) []byte {
	out := []byte{kind, 0x80 | byte(len(fields)/2)}
	for _, f := range fields {
		switch f := f.(type) {
		case int:
			out = binary.BigEndian.AppendUint32(append(out, 0xce), uint32(f))
		case string:
			out = append(binary.BigEndian.AppendUint16(append(out, 0xda), uint16(len(f))), f...)
		}
	}
	return out
}

const (
	suspectMessage = 3
	aliveMessage   = 4
	deadMessage    = 5
)

func aliveFrom(at *agent, node, meta string) []byte {
	host, port, _ := net.SplitHostPort(at.at)
	n, _ := net.LookupPort("udp", port)
	return memberlistMessage(aliveMessage, "Incarnation", 1000, "Node", node, "Addr", string(net.ParseIP(host).To4()), "Port", n, "Meta", meta, "Vsn", "\x01\x05\x02\x00\x00\x00")
}

// Other code relies on these timings. A host must not be considered dead before its own agent can notice that it is cut
// off (ADR 9). An unconfirmed suspicion must last no longer than a confirmed one. An agent that probes for another one
// must report a failure before the next probe.
func TestMemberlistTimings(t *testing.T) {
	c := new(Member).memberlistConfig(nil, nil)
	if soonest := c.ProbeInterval + time.Duration(c.SuspicionMult)*c.ProbeInterval; soonest < 1200*time.Millisecond {
		t.Errorf("a host is considered dead %s after it was last heard, want at least 1.2 s", soonest)
	}
	if c.SuspicionMaxTimeoutMult != 1 {
		t.Errorf("an unconfirmed suspicion lasts %d times as long, want the same time", c.SuspicionMaxTimeoutMult)
	}
	if said := 2 * c.ProbeTimeout; said+50*time.Millisecond > c.ProbeInterval {
		t.Errorf("an indirect probe reports its failure after %s, and the next probe comes after %s", said, c.ProbeInterval)
	}
}

func TestSilentHostDiesAndReturnsWithNewBoot(t *testing.T) {
	c := newCluster(t)
	a, b, third := c.startThree()
	c.await("c has answered both", func() bool {
		return hostIn(a.View(), "c").HeardAge != nil && hostIn(b.View(), "c").HeardAge != nil
	})
	third.wire.cut.Store(true)
	// The suspicion comes from a line in memberlist's log, its only sign of one.
	c.await("a or b suspects c", func() bool { return a.sees("c", "c1", wire.StateSuspect) || b.sees("c", "c1", wire.StateSuspect) })
	c.await("a and b consider c dead", func() bool {
		return a.sees("c", "c1", wire.StateDead) && b.sees("c", "c1", wire.StateDead)
	})
	before := hostIn(a.View(), "c")
	if before.HeardAge == nil {
		t.Fatal("the time of the last answer of c was lost with its death")
	}
	// Answers of other hosts must not change the age of c's last answer.
	if _, err := a.Ping(c.ctx, "b", b.at); err != nil {
		t.Fatal(err)
	}
	if after := hostIn(a.View(), "c"); after.HeardAge == nil || *after.HeardAge < *before.HeardAge {
		t.Fatalf("c was heard %v ms ago, and later %v ms ago", before.HeardAge, after.HeardAge)
	}
	if err := third.Close(); err != nil {
		t.Fatal(err)
	}
	again := c.startAt(third.at, "c", "c2")
	c.await("c is alive in its second boot", func() bool {
		return a.sees("c", "c2", wire.StateAlive) && b.sees("c", "c2", wire.StateAlive) && again.sees("a", "a1", wire.StateAlive)
	})
	if boot, err := a.Ping(c.ctx, "c", again.at); err != nil || boot != "c2" {
		t.Fatalf("the agent of c answers with boot %q, %v", boot, err)
	}
}

func TestIsolatedHostRejoinsWithoutSeeds(t *testing.T) {
	c := newCluster(t)
	// memberlist forgets dead hosts at once here, and there are no seeds. Only the memory of the agents can bring them
	// together again.
	a, b, third := c.startThree(func(config *Config) {
		config.tune = func(m *memberlist.Config) { m.GossipToTheDeadTime = time.Nanosecond }
	})
	c.putSeeds()
	c.await("no agent has seeds", func() bool {
		for _, one := range []*agent{a, b, third} {
			one.mu.Lock()
			seeds := len(one.seeds)
			one.mu.Unlock()
			if seeds > 0 {
				return false
			}
		}
		return true
	})
	third.wire.cut.Store(true)
	c.await("c and the others consider each other dead", func() bool {
		return a.sees("c", "c1", wire.StateDead) && b.sees("c", "c1", wire.StateDead) &&
			third.sees("a", "a1", wire.StateDead) && third.sees("b", "b1", wire.StateDead)
	})
	third.wire.cut.Store(false)
	c.await("they see each other again", func() bool {
		return a.sees("c", "c1", wire.StateAlive) && b.sees("c", "c1", wire.StateAlive) &&
			third.sees("a", "a1", wire.StateAlive) && third.sees("b", "b1", wire.StateAlive)
	})
}

func TestUpdateFactsReachesOthers(t *testing.T) {
	c := newCluster(t)
	a, b, third := c.startThree()
	facts := factsOf("c", "c1")
	facts.Kubelet, facts.Runtime, facts.API, facts.Revision = wire.Dead, wire.Alive, wire.Dead, 7
	facts.Storage, facts.Memory, facts.IO = wire.Dead, wire.Unread, wire.Dead
	if err := third.UpdateFacts(facts); err != nil {
		t.Fatal(err)
	}
	c.await("the others have the facts", func() bool { return hostIn(a.View(), "c").Facts == facts && hostIn(b.View(), "c").Facts == facts })
}

func TestUpdateFactsRefusesInvalidFacts(t *testing.T) {
	c := newCluster(t)
	a := c.start("a", "a1")
	big, other, moved := factsOf("a", "a1"), factsOf("b", "a1"), factsOf("a", "a2")
	big.SystemUUID = strings.Repeat("4", 600)
	if err := a.UpdateFacts(big); !errors.Is(err, errTooBig) || !strings.Contains(err.Error(), "system UUID 600") {
		t.Fatalf("too many bytes: %v", err)
	}
	for _, f := range []wire.Facts{other, moved} {
		if err := a.UpdateFacts(f); err == nil || !strings.Contains(err.Error(), "restart the agent") {
			t.Fatalf("facts of %s in boot %s: %v", f.Node, f.BootID, err)
		}
	}
	if got := hostIn(a.View(), "a").Facts; got != factsOf("a", "a1") {
		t.Fatalf("the facts are %+v", got)
	}
}

func TestLeaveRemovesHostFromViews(t *testing.T) {
	c := newCluster(t)
	a, b, third := c.startThree()
	if err := third.Leave(c.ctx); err != nil {
		t.Fatal(err)
	}
	c.await("c is in no view", func() bool { return hostIn(a.View(), "c").Node == "" && hostIn(b.View(), "c").Node == "" })
}

func TestKeyRotationUnderLoad(t *testing.T) {
	c := newCluster(t)
	a, b, third := c.startThree(func(config *Config) { config.tune = withSlowSuspicion })
	all := []*agent{a, b, third}
	revision := uint64(1)
	// After each step all agents change their facts, and all others must receive them with the new keys.
	step := func(name string) {
		t.Helper()
		revision++
		for _, one := range all {
			facts := factsOf(one.config.Facts.Node, one.config.Facts.BootID)
			facts.Revision = revision
			if err := one.UpdateFacts(facts); err != nil {
				t.Fatal(err)
			}
		}
		c.await("all agents have the facts of step "+name, func() bool {
			for _, one := range all {
				for _, h := range one.View().Hosts {
					if h.State != wire.StateAlive || h.Revision != revision {
						return false
					}
				}
			}
			return true
		})
	}
	holds := func(keys ...[]byte) func() bool {
		return func() bool {
			for _, one := range all {
				have := one.ring.GetKeys()
				if len(have) != len(keys) || !bytes.Equal(have[0], keys[0]) {
					return false
				}
			}
			return true
		}
	}
	ctx, stop := context.WithCancel(c.ctx)
	var writers sync.WaitGroup
	for _, one := range all {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				// The answer is encrypted with the current keys.
				if _, err := one.Ping(ctx, all[i%3].config.Facts.Node, all[i%3].at); err != nil && ctx.Err() == nil {
					t.Error(err)
				}
				c.signal()
			}
		})
	}
	old, next := c.key, newKey()
	step("before")
	c.putKey("next", next)
	c.await("all accept the new key", holds(old, next))
	step("accepted")
	c.putKey("old", old)
	c.putKey(Primary, next)
	c.await("all encrypt with the new key", holds(next, old))
	step("sent with")
	for _, name := range []string{"next", "old"} {
		if err := os.Remove(filepath.Join(c.keys, name)); err != nil {
			t.Fatal(err)
		}
	}
	c.putKey(Primary, next)
	c.await("no agent has the old key", holds(next))
	step("after")
	stop()
	writers.Wait()
	for _, one := range all {
		if counts := one.Counts(); counts.Undecryptable != 0 || counts.Replayed != 0 {
			t.Fatalf("%s refused %+v", one.config.Facts.Node, counts)
		}
	}
}

func TestInvalidKeysAreIgnored(t *testing.T) {
	c := newCluster(t)
	a := c.start("a", "a1")
	for i, bad := range []string{"short", base64.StdEncoding.EncodeToString(make([]byte, 16)), ""} {
		writeFile(t, filepath.Join(c.keys, "next"), bad)
		c.await("the key is refused", func() bool { return a.Counts().Keys > uint64(i) })
	}
	if keys := a.ring.GetKeys(); len(keys) != 1 || !bytes.Equal(keys[0], c.key) {
		t.Fatalf("the ring has %d keys", len(keys))
	}
	if err := os.Remove(filepath.Join(c.keys, Primary)); err != nil {
		t.Fatal(err)
	}
	if _, err := readKeys(c.keys); err == nil {
		t.Fatal("keys without a primary one were accepted")
	}
	if _, err := Start(Config{Facts: factsOf("b", "b1"), KeyDir: t.TempDir(), Log: logr.Discard()}); err == nil || !strings.Contains(err.Error(), `no file "primary"`) {
		t.Fatalf("an agent without keys: %v", err)
	}
}

func TestRefusedPacketsAreCounted(t *testing.T) {
	c := newCluster(t)
	a, b, _ := c.startThree(func(config *Config) { config.tune = withSlowSuspicion })
	c.await("b and c have answered", func() bool { return hostIn(a.View(), "b").HeardAge != nil && hostIn(a.View(), "c").HeardAge != nil })
	before := stableView(a.View())
	unchanged := func(t *testing.T) {
		t.Helper()
		if after := stableView(a.View()); after != before {
			t.Fatalf("the view was\n%s\nand is\n%s", before, after)
		}
	}
	t.Run("garbage", func(t *testing.T) {
		was := a.Counts().Undecryptable
		for _, garbage := range [][]byte{{0}, {1}, {244, 3, 'x'}, []byte("GET / HTTP/1.1\r\n"), make([]byte, 1400), append([]byte{1}, make([]byte, 28)...), memberlistMessage(deadMessage, "Incarnation", 9, "Node", "b", "From", "c")} {
			c.send(a.at, garbage)
			was++
			c.await("the packet is counted", func() bool { return a.Counts().Undecryptable == was })
		}
		unchanged(t)
	})
	t.Run("a replayed packet", func(t *testing.T) {
		was := a.Counts().Replayed
		if _, err := b.Ping(c.ctx, "a", a.at); err != nil {
			t.Fatal(err)
		}
		recorded := b.wire.recorded()
		for _, packet := range recorded {
			c.send(a.at, packet)
		}
		// Some of the packets went to c, so a sees them for the first time. It must refuse each of them the second
		// time.
		for _, packet := range recorded {
			c.send(a.at, packet)
		}
		c.await("all replayed packets are counted", func() bool { return a.Counts().Replayed >= was+uint64(len(recorded)) })
		unchanged(t)
	})
	t.Run("another key", func(t *testing.T) {
		foreign := newCluster(t)
		foreign.events = c.events
		foreign.putSeeds(a.at)
		was := a.Counts()
		x := foreign.start("x", "x1")
		c.await("its stream is counted", func() bool { return a.Counts().Streams > was.Streams })
		ctx, cancel := context.WithCancel(c.ctx)
		go func() { _, _ = x.Ping(ctx, "a", a.at) }()
		c.await("its packet is counted", func() bool { return a.Counts().Undecryptable > was.Undecryptable })
		cancel()
		if len(x.View().Hosts) != 1 {
			t.Fatalf("it learned of %v", x.View().Hosts)
		}
		unchanged(t)
	})
	t.Run("a name that another host uses", func(t *testing.T) {
		was := a.Counts().Claims
		c.start("b", "b666", func(config *Config) { config.tune = withSlowSuspicion })
		c.await("the claim is counted", func() bool { return a.Counts().Claims > was })
		unchanged(t)
		if boot, err := a.Ping(c.ctx, "b", b.at); err != nil || boot != "b1" {
			t.Fatalf("b is in boot %q, %v", boot, err)
		}
		unchanged(t)
	})
}

func TestUnreadableFactsAreEmpty(t *testing.T) {
	for name, meta := range map[string]string{"oversize": `{"b":"` + strings.Repeat("b", 600) + `"}`, "garbled": "\x00\xff", "no boot": `{"n":3}`} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			a := c.start("a", "a1", func(config *Config) { config.tune = withSlowSuspicion })
			b := c.start("elsewhere", "e1", func(config *Config) { config.tune = withSlowSuspicion })
			c.send(a.at, c.seal(aliveFrom(b, "b", meta)))
			c.await("b is in the view", func() bool { return hostIn(a.View(), "b").Node == "b" })
			got := hostIn(a.View(), "b")
			if got.Facts != (wire.Facts{Node: "b"}) || got.HeardAge != nil {
				t.Fatalf("b is %+v", got)
			}
			if counts := a.Counts(); counts.Oversize+counts.Garbled == 0 || (counts.Oversize > 0) != (name == "oversize") {
				t.Fatalf("counted %+v", counts)
			}
		})
	}
}

func TestLiveHostRefutesItsDeath(t *testing.T) {
	c := newCluster(t)
	a, _, _ := c.startThree(func(config *Config) { config.tune = withSlowSuspicion })
	c.await("b has answered", func() bool { return hostIn(a.View(), "b").HeardAge != nil })
	index := a.View().Index
	c.send(a.at, c.seal(memberlistMessage(deadMessage, "Incarnation", 1000, "Node", "b", "From", "c")))
	if view := a.Await(c.ctx, index); hostIn(view, "b").State != wire.StateDead || hostIn(view, "b").HeardAge == nil {
		t.Fatalf("after a message that b is dead it is %+v", hostIn(view, "b"))
	}
	c.await("b is alive", func() bool { return a.sees("b", "b1", wire.StateAlive) })
}

func TestPingOfWrongHostTimesOut(t *testing.T) {
	c := newCluster(t)
	a, b, _ := c.startThree()
	ctx, cancel := context.WithTimeout(c.ctx, 3*resendPeriod)
	defer cancel()
	// The agent of b must not answer a question for another host.
	if boot, err := a.Ping(ctx, "nobody", b.at); !errors.Is(err, context.DeadlineExceeded) || boot != "" {
		t.Fatalf("answered %q, %v", boot, err)
	}
}

func TestNameThatNoNodeCanHaveStaysOutOfTheView(t *testing.T) {
	c := newCluster(t)
	a := c.start("a", "a1")
	longest := strings.Repeat("n", maxName)
	c.send(a.at, c.seal(aliveFrom(a, longest+"n", `{"b":"b1"}`)))
	c.send(a.at, c.seal(aliveFrom(a, longest, `{"b":"b1"}`)))
	c.await("a knows one name and has refused one", func() bool { return hostIn(a.View(), longest).Node != "" && a.problems.totals().Other > 0 })
	if hosts := a.View().Hosts; len(hosts) != 2 {
		t.Errorf("the view has %d hosts", len(hosts))
	}
}
