// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package draw selects the faults of a chaos case, and returns the states of the scenario matrix that they lead to. It
// uses neither a clock nor a cluster.
package draw

import (
	"maps"
	"math/rand/v2"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/model/matrix"
)

// HostFault is a fault of the whole host.
type HostFault string

// Values of HostFault.
const (
	// NoFault leaves the host running.
	NoFault HostFault = ""
	// PowerLost cuts the power.
	PowerLost HostFault = "power lost"
	// HangUserspace stops all processes. The kernel still answers.
	HangUserspace HostFault = "hangs"
	// HangDead also makes the kernel silent.
	HangDead HostFault = "hangs, silent"
)

// Faults are the faults that one host gets at the same time.
type Faults struct {
	Host HostFault
	// Kubelet is killed. The others are paused and do not answer.
	Kubelet, Runtime, Agent, App bool
	// API and Peers are the directions in which the host is cut off from these. 0 means not at all.
	API, Peers fault.Direction
	Storage    bool
	// Device is the behaviour of the BMC from the fault on.
	Device bmc.Mode
}

var directions = []fault.Direction{fault.Both, fault.Both, fault.In, fault.Out}

// Case returns the n-th case of a seed. It does not depend on the others.
func Case(seed, n uint64) Faults {
	random := rand.New(rand.NewPCG(seed, n))
	chance := func(percent int) bool { return random.IntN(100) < percent }
	f := Faults{Device: bmc.Clear}
	switch d := random.IntN(100); {
	case d < 15:
		f.Device = bmc.Ignore
	case d < 30:
		f.Device = bmc.LieOff
	case d < 45:
		f.Device = bmc.Dead
	}
	switch d := random.IntN(100); {
	case d < 18:
		f.Host = PowerLost
		return f
	case d < 28:
		f.Host = HangUserspace
		return f
	case d < 36:
		f.Host = HangDead
		return f
	}
	f.Kubelet, f.Runtime, f.Agent, f.App, f.Storage = chance(40), chance(15), chance(30), chance(30), chance(15)
	if chance(35) {
		f.API = directions[random.IntN(len(directions))]
	}
	if chance(35) {
		f.Peers = directions[random.IntN(len(directions))]
	}
	return f
}

// String lists the faults.
func (f Faults) String() string {
	var words []string
	say := func(is bool, what string) {
		if is {
			words = append(words, what)
		}
	}
	say(f.Host != NoFault, string(f.Host))
	say(f.Kubelet, "kubelet killed")
	say(f.Runtime, "runtime stopped")
	say(f.Agent, "agent stopped")
	say(f.App, "app stopped")
	say(f.API != 0, "api cut "+f.API.String())
	say(f.Peers != 0, "peers cut "+f.Peers.String())
	say(f.Storage, "storage cut")
	say(f.Device != bmc.Clear, "bmc "+string(f.Device))
	if len(words) == 0 {
		return "nothing"
	}
	return strings.Join(words, " + ")
}

// States returns the possible states of the host in the matrix. There can be several, because the matrix does not have
// every fault: a path that is cut in one direction may count as alive or dead, an application without its volume may
// answer or not, a kubelet waits for a runtime that hangs, a device that reads On and ignores commands is between an
// obedient and an unreadable one, and a device with a false reading may be recognised.
func (f Faults) States() []matrix.State {
	s := matrix.State{}
	for plane, dead := range map[string]bool{"kubelet": f.Kubelet || f.Host != NoFault, "runtime": f.Runtime || f.Host != NoFault, "agent": f.Agent || f.Host != NoFault,
		"app": f.App || f.Host != NoFault, "api": f.API == fault.Both || f.Host == HangDead, "peer": f.Peers == fault.Both || f.Host == HangDead, "storage": f.Storage} {
		s[plane] = aliveOrDead(dead)
	}
	s["bmc"] = f.deviceState()
	if f.Host == PowerLost && s["bmc"] == "unreadable" { // without a device that reads Off, a lost power looks like a silent kernel
		s["api"], s["peer"] = "dead", "dead"
	}
	stopped := f.Kubelet && f.Runtime && f.Agent && f.App
	if (stopped || f.Host == HangUserspace) && s["bmc"] == "dead" { // an answering kernel contradicts the device, as any sign of life does
		s["runtime"] = "alive"
	}
	states := []matrix.State{s}
	if f.API == fault.In || f.API == fault.Out {
		states = withAlternative(states, "api", "dead")
	}
	if f.Peers == fault.In || f.Peers == fault.Out {
		states = withAlternative(states, "peer", "dead")
	}
	if f.Runtime && !f.Kubelet { // a kubelet waits minutes for its runtime before it reports a problem
		states = withAlternative(states, "runtime", "alive")
	}
	if f.Storage && !f.App { // the application may wait for its volume, and then does not answer
		states = withAlternative(states, "app", "dead")
	}
	if f.Device == bmc.Ignore && f.Host != PowerLost {
		states = withAlternative(states, "bmc", "unreadable")
	}
	if f.Device == bmc.LieOff && f.API == fault.In { // a renewal that was already sent arrives and contradicts the device, which then counts as unreadable
		states = withAlternative(states, "bmc", "unreadable")
	}
	if f.renewsAfterSilence() {
		unheard := maps.Clone(s)
		maps.Copy(unheard, matrix.State{"kubelet": "unheard", "agent": "unheard", "app": "unheard", "api": "dead", "peer": "dead"})
		states = append(states, unheard)
	}
	return states
}

// renewsAfterSilence reports whether the lease may be renewed once more, after all other sources fell silent. A kubelet
// that gets no packets from the API server can still send one request. The earlier silence then does not count.
func (f Faults) renewsAfterSilence() bool {
	return f.API == fault.In && f.Peers != 0 && !f.Kubelet && f.Host == NoFault
}

// deviceState returns the state of the device in the matrix.
func (f Faults) deviceState() string {
	switch {
	case f.Device == bmc.Dead:
		return "unreadable"
	case f.Device == bmc.LieOff, f.Host == PowerLost:
		return "dead"
	default:
		return "alive"
	}
}

func aliveOrDead(dead bool) string {
	if dead {
		return "dead"
	}
	return "alive"
}

// withAlternative adds a copy of each state with another value for one column.
func withAlternative(states []matrix.State, plane, other string) []matrix.State {
	out := states
	for _, s := range states {
		t := maps.Clone(s)
		t[plane] = other
		out = append(out, t)
	}
	return out
}
