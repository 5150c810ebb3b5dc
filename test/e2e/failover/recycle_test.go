// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"context"
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// recycledApp is an app that can have more than one member.
var recycledApp = cluster.AppSpec{Name: "pool", Kind: "StatefulSet", Class: "enforcing"}

const (
	// recyclePatch asks for half of all connections to be recycled, one per second.
	recyclePatch = `{"spec":{"connections":{"recycle":{"after":["ScaleOut"],"ports":["http"],"perSecond":1,"maxPercent":50}}}}`
	// idleTime is several times the wait for a new pod, and several intervals of the app's reconcile.
	idleTime = 45 * time.Second
	// shortLivedConnections is how many short connections, such as those of probes, may be open when the agents count.
	shortLivedConnections = 2
)

// connectionsRecycled: an app gets a second member while clients on every host keep connections to the first. By
// default the connections stay. If the app asks for recycling, half of them are ended, one per second, and the clients
// also reach the second member when they connect again. The other connections, and those of another app, stay, also
// after a change of leader.
func connectionsRecycled(t *testing.T) {
	s := startScenario(t, freeHost)
	s.enableAgents()
	app := s.startApp(recycledApp)
	apart := s.connectFromAllHosts(s.App)
	s.markFault()

	open := s.connectFromAllHosts(app)
	s.Must(app.SetReplicas(s.waitContext(), 2))
	s.sleep(idleTime)
	s.checkOpen("by default", slices.Concat(open, apart))
	if g := s.awaitRecycleStatus(app, "anything", func(*v1alpha1.ConnectionsStatus) bool { return true }); g != nil {
		t.Errorf("recycling is off, and the journal is %+v", g)
	}
	s.Must(app.SetReplicas(s.waitContext(), 1))

	s.Must(app.PatchGuard(s.ctx, recyclePatch))
	s.awaitRecycleStatus(app, "one member to be known", func(j *v1alpha1.ConnectionsStatus) bool { return j != nil && j.Size == 1 && len(j.Known) == 1 })
	s.checkOpen("by having asked for it", slices.Concat(open, apart))
	s.Must(app.SetReplicas(s.waitContext(), 2))
	if !s.CanProbeApps() {
		s.awaitRecycleStatus(app, "a round to wait until the probes are heard", func(j *v1alpha1.ConnectionsStatus) bool { return j != nil && strings.Contains(j.Waits, "probes") })
		s.checkOpen("while nobody hears the app's probes", slices.Concat(open, apart))
		s.checkUndisturbed()
		return
	}
	round := s.awaitRecycleStatus(app, "a round to be over", roundEnded).Round
	s.markTime("recovered")
	s.checkOpen("of another app", apart)
	kept := s.checkRecycled(round, open)
	kept = append(kept, s.reconnect(app, len(open)-len(kept))...)

	leader, err := s.Leader(s.waitContext())
	s.Must(err)
	s.Must(s.Client.Delete(s.ctx, leader))
	_, err = s.AwaitLeader(s.waitContext(), leader.Name)
	s.Must(err)
	s.sleep(idleTime)
	s.checkOpen("under another leader", slices.Concat(kept, apart))
	if j := s.awaitRecycleStatus(app, "it to be over yet", roundEnded); j.Round.Number != 1 {
		t.Errorf("the next leader recycled again: %+v", j.Round)
	}
	s.checkUndisturbed()
}

// startApp starts an app for the scenario. Its first member runs on a host that accepts no other.
func (s *scenario) startApp(r cluster.AppSpec) *cluster.App {
	s.Helper()
	a, err := s.StartApp(s.waitContext(), r)
	s.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout())
		defer cancel()
		if a == nil {
			return
		}
		if err := a.Remove(ctx); err != nil {
			s.Error(err)
		}
	})
	s.Must(err)
	first, err := a.CurrentPod(s.ctx)
	s.Must(err)
	_, err = s.Kubectl(s.waitContext(), "cordon", first.Spec.NodeName) // undone after the scenario
	s.Must(err)
	return a
}

// connectFromAllHosts opens lasting connections to an app from every host.
func (s *scenario) connectFromAllHosts(to *cluster.App) (open []*cluster.Connection) {
	s.Helper()
	for _, h := range s.Lab.Hosts() {
		for _, seat := range s.ReachableClients(h.Name()) {
			open = append(open, s.connect(to, seat))
		}
	}
	return open
}

func (s *scenario) connect(to *cluster.App, seat cluster.ClientSpec) *cluster.Connection {
	s.Helper()
	c, err := to.Connect(s.waitContext(), seat)
	s.Must(err)
	s.Cleanup(func() { _ = c.Close() }) // the scenario is over by then
	return c
}

func (s *scenario) checkOpen(why string, of []*cluster.Connection) {
	s.Helper()
	for _, c := range of {
		if !c.IsOpen() {
			_, how, err := c.AwaitEnd(s.ctx)
			s.Errorf("%s: the connection of the client in a %s has ended: %v", why, c.ClientSpec, errors.Join(how, err))
		}
	}
}

func roundEnded(j *v1alpha1.ConnectionsStatus) bool {
	return j != nil && j.Round != nil && j.Round.EndedAt != nil
}

func (s *scenario) awaitRecycleStatus(of *cluster.App, what string, reached func(*v1alpha1.ConnectionsStatus) bool) *v1alpha1.ConnectionsStatus {
	s.Helper()
	g, err := of.AwaitGuard(s.waitContext(), what, func(g *v1alpha1.GuardedStatefulApp) bool { return reached(g.Status.Connections) })
	s.Must(err)
	return g.Status.Connections
}

// checkRecycled checks the effect of a round on the connections that were open at its start, and returns those that
// stayed open.
func (s *scenario) checkRecycled(round *v1alpha1.RecycleRound, open []*cluster.Connection) (kept []*cluster.Connection) {
	s.Helper()
	if int(round.Hosts) != len(s.Lab.Hosts()) || int(round.Found) < len(open) || int(round.Found) > len(open)+shortLivedConnections || round.Limit != round.Found/2 || round.Ended != round.Limit ||
		round.After != v1alpha1.RecycleAfterScaleOut || !slices.Equal(round.Pods, []string{recycledApp.Name + "-1"}) || !strings.Contains(round.Because, "done") {
		s.Errorf("%d connections were open on %d hosts, and the round is %+v", len(open), len(s.Lab.Hosts()), round)
	}
	var ends []mono.Stamp
	hosts := map[string]int{}
	for _, c := range open {
		if c.IsOpen() {
			kept = append(kept, c)
			continue
		}
		at, how, err := c.AwaitEnd(s.ctx)
		s.Must(err)
		want := syscall.ECONNABORTED
		if c.InPod {
			want = syscall.ECONNRESET
		}
		if !errors.Is(how, want) {
			s.Errorf("the connection of the client in a %s ended by %v, want %v", c.ClientSpec, how, want)
		}
		ends = append(ends, at)
		hosts[c.Host]++
	}
	slices.SortFunc(ends, func(a, b mono.Stamp) int { return int(a.Mono - b.Mono) })
	if n := len(ends); n > int(round.Limit) || n < int(round.Limit)-shortLivedConnections || len(hosts) != len(s.Lab.Hosts()) {
		s.Fatalf("of %d connections %d ended, %v; the round is %+v", len(open), n, hosts, round)
	}
	took := time.Duration(ends[len(ends)-1].Mono - ends[0].Mono)
	if least := time.Duration(len(ends)-2) * time.Second; took < least { // a client may notice the end up to a second late
		s.Errorf("%d connections ended within %s, want one per second", len(ends), took)
	}
	s.Logf("%d of %d connections ended within %s, %v", len(ends), len(open), took, hosts)
	return kept
}

// reconnect opens this number of connections again, and then more until one reaches the second member. Each has a
// chance of one half.
func (s *scenario) reconnect(to *cluster.App, clients int) (open []*cluster.Connection) {
	s.Helper()
	first, err := to.CurrentPod(s.ctx)
	s.Must(err)
	hosts, found := s.Lab.Hosts(), 0
	for n := 0; n < clients || found == 0 && n < 64; n++ {
		c := s.connect(to, cluster.ClientSpec{Host: hosts[n%len(hosts)].Name(), InPod: n%2 == 0 || !s.CanProbeApps()})
		open = append(open, c)
		if c.ServerHost != first.Spec.NodeName {
			found++
		}
	}
	if found == 0 {
		s.Errorf("of %d clients that connected again none reached the second member", len(open))
	}
	s.Logf("of %d clients that connected again %d reached the second member", len(open), found)
	return open
}
