// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

// Package agents tests real agents on the lab's hosts while faults are applied to these.
package agents

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/authority"
	"github.com/holdfast-dev/holdfast/agent/call"
	"github.com/holdfast-dev/holdfast/agent/identity"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
)

// waitTimeout bounds waits that should take seconds.
const waitTimeout = time.Minute

// agentTest is a lab with an agent on each host, and a client outside the hosts that asks them as the manager does.
type agentTest struct {
	testing.TB
	lab             *lab.Lab
	program         string
	dir             string
	authority       *authority.Authority
	managerIdentity *identity.Source
	agents          map[string]*exec.Cmd
	// others has the programs of the hosts that do not run the agent of this checkout.
	others map[string]string
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newAgentTest creates the lab and starts the agents.
func newAgentTest(t testing.TB, others map[string]string) *agentTest {
	t.Helper()
	name := fmt.Sprintf("t%d-agents", os.Getpid())
	l, err := lab.Up(t.Context(), lab.Options{Name: name, Hosts: 3, Timings: lab.FastTimings, Progress: t.Output()})
	t.Cleanup(func() {
		if _, err := lab.Down(context.Background(), name); err != nil {
			t.Error(err)
		}
	})
	must(t, err)
	c := &agentTest{TB: t, lab: l, dir: t.TempDir(), agents: map[string]*exec.Cmd{}, others: others}
	c.program = filepath.Join(c.dir, "witness")
	must(t, gobuild.Program(t.Context(), l.Root(), "./cmd/witness", c.program))
	c.authority, err = authority.New(time.Now())
	must(t, err)
	c.write("keys/primary", key(t))
	var seeds string
	for _, h := range l.Hosts() {
		seeds += h.Address() + "\n"
		c.writeCertificate(h.Name(), wire.AgentName(h.Name()))
	}
	c.write("seeds", []byte(seeds))
	c.writeCertificate("manager", wire.ManagerName)
	c.managerIdentity, err = c.identity("manager")
	must(t, err)
	for _, h := range l.Hosts() {
		c.start(h)
	}
	return c
}

func key(t testing.TB) []byte {
	t.Helper()
	raw := make([]byte, 32)
	_, err := rand.Read(raw)
	must(t, err)
	return []byte(base64.StdEncoding.EncodeToString(raw) + "\n")
}

func (c *agentTest) path(names ...string) string {
	return filepath.Join(append([]string{c.dir}, names...)...)
}

func (c *agentTest) write(name string, text []byte) {
	c.Helper()
	must(c, os.MkdirAll(filepath.Dir(c.path(name)), 0o700))
	must(c, os.WriteFile(c.path(name), text, 0o600))
}

// writeCertificate writes a certificate for a name.
func (c *agentTest) writeCertificate(dir, name string) {
	c.Helper()
	certificate, private, err := c.authority.IssueKeyPair(name, time.Now())
	must(c, err)
	ca, _, err := c.authority.PEM()
	must(c, err)
	c.write(filepath.Join(dir, "tls.crt"), certificate)
	c.write(filepath.Join(dir, "tls.key"), private)
	c.write(filepath.Join(dir, "ca.crt"), ca)
}

func (c *agentTest) identity(dir string) (*identity.Source, error) {
	return identity.Open(identity.Files{Certificate: c.path(dir, "tls.crt"), Key: c.path(dir, "tls.key"), Authorities: c.path(dir, "ca.crt")})
}

// start starts the agent of a host, on the host. It ends with the host.
func (c *agentTest) start(h *lab.Host) {
	c.Helper()
	command, err := h.Command(context.Background(), cmp.Or(c.others[h.Name()], c.program), "--node", h.Name(), "--address", h.Address(), "--keys", c.path("keys"), "--seeds", c.path("seeds"),
		"--identity", c.path(h.Name()), "--api", "https://10.90.0.2:6443/readyz", "--api-ca", c.lab.Authority())
	must(c, err)
	log, err := os.OpenFile(c.path(h.Name()+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	must(c, err)
	defer log.Close()
	command.Stdout, command.Stderr = log, log
	must(c, command.Start())
	c.agents[h.Name()] = command
	c.Cleanup(func() {
		_ = command.Process.Kill() // it may have ended with its host
		_ = command.Wait()
		if text, err := os.ReadFile(c.path(h.Name() + ".log")); err == nil && c.Failed() {
			c.Logf("the agent on %s:\n%s", h.Name(), text)
		}
	})
}

func (c *agentTest) host(n int) *lab.Host { return c.lab.Hosts()[n-1] }

// client returns a client of a host's agent, outside the hosts.
func (c *agentTest) client(h *lab.Host) *call.Client {
	client := call.New(h.Name(), c.managerIdentity)
	client.Dial = c.lab.Dialer("client")
	return client
}

func address(h *lab.Host) string { return net.JoinHostPort(h.Address(), strconv.Itoa(wire.Port)) }

// awaitState waits until the agent of a host reports this state of another host, and returns the report.
func (c *agentTest) awaitState(by, of *lab.Host, what string, is func(wire.Host) bool) wire.Host {
	c.Helper()
	ctx, cancel := context.WithTimeout(c.Context(), waitTimeout)
	defer cancel()
	client := c.client(by)
	defer client.Close()
	retry := time.NewTicker(100 * time.Millisecond)
	defer retry.Stop()
	var view wire.View
	for index := uint64(0); ; {
		next, err := client.Await(ctx, address(by), index)
		if err == nil {
			view, index = next, next.Index
			for _, h := range view.Hosts {
				if h.Node == of.Name() && is(h) {
					return h
				}
			}
			continue
		}
		select {
		case <-retry.C:
		case <-ctx.Done():
			c.Fatalf("%s does not report %s as %s; last report: %+v; then: %v", by.Name(), of.Name(), what, view.Hosts, err)
		}
	}
}

func alive(h wire.Host) bool { return h.State == wire.StateAlive && h.HeardAge != nil }

func dead(h wire.Host) bool { return h.State == wire.StateDead }

// awaitAllAlive waits until every agent hears every other one directly.
func (c *agentTest) awaitAllAlive() {
	c.Helper()
	for _, by := range c.lab.Hosts() {
		for _, of := range c.lab.Hosts() {
			if by.Name() != of.Name() {
				c.awaitState(by, of, "alive", alive)
			}
		}
	}
}

func TestAgents(t *testing.T) {
	c := newAgentTest(t, nil)
	for name, check := range map[string]func(*testing.T, *agentTest){
		"report which host is heard, and which part of it died": checkReportedFailures,
		"answer the manager only":                               checkAnswersManagerOnly,
	} {
		t.Run(name, func(t *testing.T) {
			c.awaitAllAlive()
			check(t, c)
		})
	}
}

func checkReportedFailures(t *testing.T, c *agentTest) {
	one, two, three := c.host(1), c.host(2), c.host(3)
	boot, err := three.BootID()
	must(t, err)

	well := c.awaitState(one, three, "well", func(h wire.Host) bool {
		return alive(h) && h.Kubelet == wire.Alive && h.Runtime == wire.Alive && h.API == wire.Alive
	})
	if well.BootID != boot {
		t.Errorf("host-3 is reported in boot %s, and is in %s", well.BootID, boot)
	}

	t.Log("a kubelet dies, and nothing else")
	must(t, three.KillKubelet(t.Context()))
	c.awaitState(one, three, "without a kubelet", func(h wire.Host) bool {
		return alive(h) && h.Kubelet == wire.Dead && h.Runtime == wire.Alive && h.API == wire.Alive
	})
	must(t, three.StartKubelet(t.Context()))
	c.awaitState(one, three, "with a kubelet", func(h wire.Host) bool { return h.Kubelet == wire.Alive })

	t.Log("a host loses the API, and nothing else")
	must(t, three.Cut(t.Context(), fault.API, fault.Both))
	c.awaitState(two, three, "cut from the API", func(h wire.Host) bool { return alive(h) && h.Kubelet == wire.Alive && h.API == wire.Dead })
	must(t, three.Heal(t.Context(), fault.API, fault.Both))
	c.awaitState(two, three, "with the API", func(h wire.Host) bool { return h.API == wire.Alive })

	for _, direction := range []fault.Direction{fault.Both, fault.In, fault.Out} {
		t.Logf("a host loses its peers (%s), and nothing else", direction)
		must(t, three.Cut(t.Context(), fault.Peers, direction))
		c.awaitState(one, three, "dead", dead)
		c.awaitState(two, three, "dead", dead)
		c.awaitState(three, one, "dead", dead) // it still answers questions
		must(t, three.Heal(t.Context(), fault.Peers, direction))
		c.awaitAllAlive()
	}

	t.Log("a host loses its power, and comes back")
	must(t, three.PowerOff(t.Context()))
	for _, by := range []*lab.Host{one, two} {
		if gone := c.awaitState(by, three, "dead", dead); gone.BootID != boot {
			t.Errorf("%s reports that host-3 died in boot %s, want %s", by.Name(), gone.BootID, boot)
		}
	}
	must(t, three.PowerOn(t.Context()))
	c.start(three)
	again, err := three.BootID()
	must(t, err)
	for _, by := range []*lab.Host{one, two} {
		c.awaitState(by, three, "alive in its new boot", func(h wire.Host) bool { return alive(h) && h.BootID == again })
	}
}

// checkAnswersManagerOnly checks that agents answer the manager, from their own host, and refuse all other clients.
func checkAnswersManagerOnly(t *testing.T, c *agentTest) {
	one, two, three := c.host(1), c.host(2), c.host(3)
	questions := []wire.Question{
		{Name: "agent", Agent: three.Name(), Address: three.Address()},
		{Name: "kubelet", Address: three.Address(), Port: 10250, TLS: true},
		{Name: "nothing", Address: three.Address(), Port: 1},
	}
	client := c.client(one)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	var answer wire.ProbeAnswer
	must(t, await.Until(ctx, "an answer of host-3's kubelet, which may have just started", func() (done bool, err error) {
		answer, err = client.Probe(ctx, address(one), questions)
		return err == nil && answer.Answers[1].Outcome == wire.Answered, err
	}))
	boot, err := three.BootID()
	must(t, err)
	for i, want := range []wire.Answer{{Name: "agent", Outcome: wire.Answered, BootID: boot}, {Name: "kubelet", Outcome: wire.Answered}, {Name: "nothing", Outcome: wire.Refused}} {
		if got := answer.Answers[i]; got.Name != want.Name || got.Outcome != want.Outcome || got.BootID != want.BootID {
			t.Errorf("host-1 found %+v, want %+v", got, want)
		}
	}
	must(t, three.Cut(t.Context(), fault.Peers, fault.Both))
	answer, err = client.Probe(t.Context(), address(one), questions[:2])
	must(t, err)
	for _, got := range answer.Answers {
		if got.Outcome != wire.Silent {
			t.Errorf("host-1 found %+v of a host that is cut off", got)
		}
	}
	must(t, three.Heal(t.Context(), fault.Peers, fault.Both))
	agent, err := c.identity(two.Name())
	must(t, err)
	other := call.New(one.Name(), agent)
	other.Dial = c.lab.Dialer("client")
	defer other.Close()
	if view, err := other.View(t.Context(), address(one)); err == nil {
		t.Errorf("the agent of host-2 answers another client with %+v", view)
	}
}

// BenchmarkLoss measures the time from cutting a host's link until the agents of both other hosts report it dead.
func BenchmarkLoss(b *testing.B) {
	c := newAgentTest(b, nil)
	one, two, three := c.host(1), c.host(2), c.host(3)
	var took []time.Duration
	for b.Loop() {
		c.awaitAllAlive()
		began := time.Now()
		must(b, three.SetLink(false))
		var seen sync.WaitGroup
		for _, by := range []*lab.Host{one, two} {
			seen.Go(func() { c.awaitState(by, three, "dead", dead) })
		}
		seen.Wait()
		took = append(took, time.Since(began))
		must(b, three.SetLink(true))
	}
	slices.Sort(took)
	for name, share := range map[string]float64{"p50-s": 0.5, "p90-s": 0.9, "max-s": 1} {
		b.ReportMetric(took[min(len(took)-1, int(share*float64(len(took))))].Seconds(), name)
	}
}

// BenchmarkRest measures an agent's memory and processor time while nothing happens.
func BenchmarkRest(b *testing.B) {
	c := newAgentTest(b, nil)
	c.awaitAllAlive()
	agents := c.processes()
	before := make([]time.Duration, len(agents))
	for i, p := range agents {
		before[i] = usageOf(b, p).cpuTime
	}
	began := time.Now()
	for b.Loop() {
		c.awaitState(c.host(1), c.host(2), "alive", alive) // asked as often as by the manager
		select {
		case <-time.After(time.Second):
		case <-b.Context().Done():
		}
	}
	wall := time.Since(began)
	var dearest usage
	var cpu float64
	for i, p := range agents {
		now := usageOf(b, p)
		if now.resident > dearest.resident {
			dearest = now
		}
		cpu = max(cpu, 100*float64(now.cpuTime-before[i])/float64(wall))
	}
	b.ReportMetric(float64(dearest.resident)/(1<<20), "MiB")
	b.ReportMetric(float64(dearest.program)/(1<<20), "MiB-of-program")
	b.ReportMetric(cpu, "%core")
}

// processes returns the processes of the agents' program on this machine.
func (c *agentTest) processes() []string {
	c.Helper()
	links, err := filepath.Glob("/proc/[0-9]*/exe")
	must(c, err)
	var found []string
	for _, link := range links {
		if program, err := os.Readlink(link); err == nil && program == c.program {
			found = append(found, filepath.Dir(link))
		}
	}
	if len(found) != len(c.lab.Hosts()) {
		c.Fatalf("%d agents run on %d hosts", len(found), len(c.lab.Hosts()))
	}
	return found
}

// usage is the memory and processor time of a process.
type usage struct {
	// resident is in bytes. program is the part of it that is pages of the program's file (proc_pid_statm(5): resident
	// and shared).
	resident, program int64
	// cpuTime is the processor time (proc_pid_stat(5), fields 14 and 15; a tick is 10 ms).
	cpuTime time.Duration
}

func usageOf(t testing.TB, process string) usage {
	t.Helper()
	read := func(name string) string {
		text, err := os.ReadFile(filepath.Join(process, name))
		must(t, err)
		return string(text)
	}
	number := func(field string) int64 {
		n, err := strconv.ParseInt(field, 10, 64)
		must(t, err)
		return n
	}
	stat, statm, page := read("stat"), strings.Fields(read("statm")), int64(os.Getpagesize())
	after := strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:]) // from field 3 on
	return usage{number(statm[1]) * page, number(statm[2]) * page, time.Duration(number(after[11])+number(after[12])) * 10 * time.Millisecond}
}
