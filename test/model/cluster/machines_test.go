// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"io"
	"net"
	"slices"
	"syscall"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
)

// This file has the truth about the machines, and what their ports and fence devices show of it.

// change is something that happens to a machine.
type change string

const (
	losesPower     change = "loses power"
	getsPower      change = "gets power"
	hangs          change = "hangs"
	thaws          change = "thaws"
	kubeletDies    change = "loses its kubelet"
	kubeletCrashes change = "gets a kubelet that renews its Lease and opens its port at each start, and then crashes"
	kubeletReturns change = "gets its kubelet back"
	isCutOff       change = "is cut off"
	isConnected    change = "is connected again"
	breaks         change = "will not boot again"
	isRefusedFor   change = "gets a firewall that refuses connections while it is off"
	deviceStutters change = "gets a fence device that fails at two readings in four"
)

// ailment is what is wrong with a pod, wherever it runs.
type ailment string

const (
	isWell       ailment = "is well"
	isSilent     ailment = "does not answer"
	isNeverReady ailment = "does not become Ready after a start"
	findsNoNode  ailment = "fits on no node"
)

// bootTakes is the time from power to the kubelet's first report.
const bootTakes = 45 * time.Second

// machine is the truth about one node. The world's lock guards it.
type machine struct {
	name    string
	address string
	room    int
	device  *fake.Host
	// readings counts those of its device.
	readings int

	off         bool
	hung        bool
	kubeletDead bool
	crashes     bool
	cutOff      bool
	broken      bool
	refusedFor  bool
	stutters    bool

	changedAt time.Time

	// boots counts how often it has got power, and poweredAt is when it last did.
	boots     int
	poweredAt time.Time
	// renewedAt is when its kubelet last renewed its Lease, and renewedBoot in which boot.
	renewedAt   time.Time
	renewedBoot int
	// rebootedAt is when its kubelet last reported a new boot, and silentSince is the last renewal before that.
	rebootedAt  time.Time
	silentSince time.Time
	// fencedAt is when Holdfast last cut its power while it had some. It is owed the power until it has some again.
	fencedAt  time.Time
	owedPower bool
	// processes are the applications that run, or that go on when it thaws, by the UID of their pod.
	processes map[types.UID]process
}

type process struct{ pod, claim, address string }

func (m *machine) booted() bool { return !m.off && time.Since(m.poweredAt) >= bootTakes }

func (m *machine) isBooting() bool { return !m.off && !m.booted() }

// answers reports whether its kernel answers the manager.
func (m *machine) answers() bool { return m.booted() && !m.hung && !m.cutOff }

// reports reports whether its kubelet reaches the API server.
func (m *machine) reports() bool { return m.answers() && !m.kubeletDead }

// happen changes a machine. The caller holds the lock.
func (w *world) happen(m *machine, what change) {
	w.changedAt = time.Now()
	m.changedAt = time.Now()
	switch what {
	case losesPower:
		m.off = true
		m.device.SetPower(fencing.PowerOff)
		clear(m.processes)
	case getsPower:
		m.powerOn()
	case hangs, thaws:
		m.hung = what == hangs
	case kubeletDies, kubeletReturns:
		m.kubeletDead = what == kubeletDies
	case kubeletCrashes:
		m.kubeletDead = true
		m.crashes = true
	case isCutOff, isConnected:
		m.cutOff = what == isCutOff
	case breaks:
		m.broken = true
	case isRefusedFor:
		m.refusedFor = true
	case deviceStutters:
		m.stutters = true
	}
}

func (m *machine) powerOn() {
	if !m.off {
		return
	}
	m.device.SetPower(fencing.PowerOn)
	m.off = false
	m.owedPower = false
	m.hung = m.broken
	m.kubeletDead = false
	m.boots++
	m.poweredAt = time.Now()
}

func (w *world) machine(name string) *machine {
	return w.machines[slices.IndexFunc(w.machines, func(m *machine) bool { return m.name == name })]
}

// obey carries out what a fence device was told. Each has the name of its machine as its address.
func (w *world) obey(call fake.Call) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.machine(call.Address)
	w.followDevice(m)
	if call.Operation == fake.On {
		w.Note("Holdfast powers %s on", m.name)
		w.happen(m, getsPower)
	}
}

// followDevice cuts the power of a machine once an Off command has taken effect. The caller holds the lock.
func (w *world) followDevice(m *machine) {
	if m.off || m.device.Power() != fencing.PowerOff {
		return
	}
	w.Note("Holdfast powers %s off", m.name)
	m.fencedAt = time.Now()
	m.owedPower = true
	w.happen(m, losesPower)
}

// driver is the fake driver without credentials. Its readings take time.
type driver struct {
	fake.Driver
	world *world
}

func (d driver) Describe() fencing.Description {
	described := d.Driver.Describe()
	described.SecretOptional = true
	return described
}

func (d driver) Observe(ctx context.Context, t fencing.Target) (fencing.Reading, error) {
	reading, err := d.Driver.Observe(ctx, t)
	d.world.mu.Lock()
	m := d.world.machine(t.Address)
	d.world.followDevice(m)
	m.readings++
	fails := m.stutters && m.readings%4 < 2
	d.world.mu.Unlock()
	if fails {
		return fencing.Reading{}, fencing.ErrUnreachable
	}
	select {
	case <-time.After(d.world.readingTakes):
		return reading, err
	case <-ctx.Done():
		return fencing.Reading{}, fencing.ErrUnreachable
	}
}

// The played servers send these bytes at once. A kubelet's are an alert of TLS, which spares the test the handshakes.
const (
	kubeletSays = "\x15\x03\x03\x00\x02\x02\x28"
	appSays     = "ready"
)

// dial is the manager's network. It opens no socket.
func (w *world) dial(ctx context.Context, _, target string) (net.Conn, error) {
	address, _, err := net.SplitHostPort(target)
	if err != nil {
		return nil, err
	}
	says, refused := w.answerAt(address)
	if refused {
		return nil, syscall.ECONNREFUSED
	}
	if says == "" {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	client, server := net.Pipe()
	go func() { _, _ = io.Copy(io.Discard, server) }() // both end when the probe closes its side
	go func() { _, _ = io.WriteString(server, says) }()
	return client, nil
}

// answerAt returns what the server at an address says. It is empty if nothing answers.
func (w *world) answerAt(address string) (says string, refused bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.machineAt[address]
	switch {
	case m == nil:
		return "", false
	case !m.answers():
		return "", m.off && m.refusedFor
	case address == m.address:
		isStarting := m.crashes && time.Since(m.renewedAt) < time.Second
		return kubeletSays, m.kubeletDead && !isStarting
	}
	for _, p := range m.processes {
		if p.address == address && w.ailments[p.pod] != isSilent {
			return appSays, false
		}
	}
	return "", false
}
