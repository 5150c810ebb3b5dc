// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package simulation runs many agents in one process, over a network that loses packets. It measures the figures that
// docs/contributing/witness-agent.md gives for many hosts: how soon all agents notice a loss, how often a live host is suspected, and
// the traffic of the gossip and of a manager's requests.
//
// The agents are those of agent/gossip, with their own timings. The manager uses agent/call to ask agent/api. Network
// and time are simulated (testing/synctest): time advances only when all goroutines wait, so a slow machine delays
// nothing. The results are in docs/results/simulation.
package simulation

import (
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	prng "math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/go-logr/logr"

	"github.com/holdfast-dev/holdfast/agent/gossip"
	"github.com/holdfast-dev/holdfast/agent/wire"
)

// agent is one agent of the cluster.
type agent struct {
	*gossip.Member
	number int
	node   string
	link   *link
}

// cluster is the set of all agents.
type cluster struct {
	hosts   int
	dir     string
	network *network
	random  *prng.Rand
	// agents are those on live hosts. boots counts the boots of all hosts.
	agents  []*agent
	boots   int
	closing sync.WaitGroup
}

const (
	// delay is the least delay of a packet. The greatest is twice that.
	delay = 250 * time.Microsecond
	// seeds is the number of hosts in the seeds file. It is the same as in controllers/witness.
	seeds = 16
	// closeTime is how long an agent's last tasks may take, such as a TCP ping of a host.
	closeTime = time.Minute
	// convergeTimeout bounds the wait until all agents know each other, and until all news has spread.
	convergeTimeout = 10 * time.Minute
	// quietPacketRate is how many packets a host sends per second while there is no news and no loss. Agents repeat
	// news for minutes after all have heard it.
	quietPacketRate = 7
)

// startCluster starts all agents at once, like a new DaemonSet, and waits until each hears all others. dir is the
// directory of their files.
func startCluster(hosts int, dir string) (*cluster, error) {
	c := &cluster{hosts: hosts, dir: dir, network: newNetwork(delay)}
	c.reseed(0)
	if err := c.files(); err != nil {
		return nil, err
	}
	for number := 1; number <= hosts; number++ {
		if err := c.boot(number); err != nil {
			return nil, errors.Join(err, c.close())
		}
	}
	if err := c.awaitAllAlive(); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

// reseed restarts the random numbers for the network and for the choice of lost hosts. memberlist's own choice of hosts
// to probe is not affected.
func (c *cluster) reseed(seed uint64) {
	c.network.reseed(seed)
	c.random = prng.New(prng.NewPCG(seed, 2)) //nolint:gosec // the choice of lost hosts is no secret
}

// awaitQuiet waits without packet loss until all news has spread.
func (c *cluster) awaitQuiet() error {
	const span = 10 * time.Second
	c.network.setLoss(0)
	for began := time.Now(); time.Since(began) < convergeTimeout; {
		before, _ := c.traffic()
		time.Sleep(span)
		if after, _ := c.traffic(); float64(after-before) < quietPacketRate*span.Seconds()*float64(c.hosts) {
			return nil
		}
	}
	return fmt.Errorf("hosts still send more than %d packets a second after %s", quietPacketRate, convergeTimeout)
}

func (c *cluster) keys() string  { return filepath.Join(c.dir, "keys") }
func (c *cluster) seeds() string { return filepath.Join(c.dir, "seeds") }

func (c *cluster) files() error {
	if err := os.MkdirAll(c.keys(), 0o700); err != nil {
		return err
	}
	key := make([]byte, 32)
	if _, err := rand.Read(key); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(c.keys(), gossip.Primary), []byte(base64.StdEncoding.EncodeToString(key)), 0o600); err != nil {
		return err
	}
	var list strings.Builder
	for number := 1; number <= min(seeds, c.hosts); number++ {
		fmt.Fprintln(&list, ip(number))
	}
	return os.WriteFile(c.seeds(), []byte(list.String()), 0o600)
}

// boot starts the agent of a host, with a new boot ID.
func (c *cluster) boot(number int) error {
	c.boots++
	a := &agent{number: number, node: "node-" + strconv.Itoa(number), link: c.network.attach(number)}
	facts := wire.Facts{
		Node: a.node, BootID: fmt.Sprintf("00000000-0000-4000-8000-%012d", c.boots), SystemUUID: fmt.Sprintf("00000000-0000-4000-9000-%012d", number),
		Kubelet: wire.Alive, Runtime: wire.Alive, API: wire.Alive, Revision: 1,
	}
	var err error
	a.Member, err = gossip.Start(gossip.Config{Facts: facts, BindPort: port, AdvertiseAddress: a.link.ip.String(), KeyDir: c.keys(), SeedsFile: c.seeds(),
		PollFiles: true, Transport: a.link, Log: logr.Discard()})
	if err != nil {
		return err
	}
	c.agents = append(c.agents, a)
	return nil
}

// awaitAllAlive waits until each agent considers all others alive. It polls, since each agent's view changes once per
// host, and each view lists all hosts.
func (c *cluster) awaitAllAlive() error {
	began := time.Now()
	for _, a := range c.agents {
		for {
			v := a.View()
			if count(v, wire.StateAlive) == c.hosts && len(v.Hosts) == c.hosts {
				break
			}
			if time.Since(began) > convergeTimeout {
				return fmt.Errorf("%s knows %d of %d hosts after %s", a.node, count(v, wire.StateAlive), c.hosts, convergeTimeout)
			}
			time.Sleep(time.Second)
		}
	}
	return nil
}

func count(v wire.View, state wire.State) int {
	n := 0
	for _, h := range v.Hosts {
		if h.State == state {
			n++
		}
	}
	return n
}

// powerOff powers off several hosts at once. It chooses them at random among those whose agents the manager does not
// ask.
func (c *cluster) powerOff(hosts int) (lost []*agent) {
	for range hosts {
		i := askedAgents + c.random.IntN(len(c.agents)-askedAgents)
		a := c.agents[i]
		c.agents = append(c.agents[:i:i], c.agents[i+1:]...)
		lost = append(lost, a)
		a.link.disconnect()
		c.closing.Go(func() { _ = a.Close() }) // the host is off: its errors do not matter
	}
	return lost
}

// powerOn boots lost hosts, and waits until all agents know it.
func (c *cluster) powerOn(lost []*agent) error {
	for _, a := range lost {
		if err := c.boot(a.number); err != nil {
			return err
		}
	}
	return c.awaitAllAlive()
}

// close stops all agents. It lets simulated time pass until all that waits is over.
func (c *cluster) close() error {
	var mu sync.Mutex
	var errs []error
	for _, a := range c.agents {
		c.closing.Go(func() {
			err := a.Close()
			mu.Lock()
			defer mu.Unlock()
			errs = append(errs, err)
		})
	}
	c.closing.Wait()
	time.Sleep(closeTime)
	return errors.Join(errs...)
}

// traffic returns how much all live hosts have sent.
func (c *cluster) traffic() (packets, bytes int64) {
	for _, a := range c.agents {
		packets, bytes = packets+a.link.sent.Load(), bytes+a.link.bytes.Load()
	}
	return packets, bytes
}

func (c *cluster) dropped() (packets int64) {
	for _, a := range c.agents {
		packets += a.link.overrun.Load()
	}
	return packets
}
