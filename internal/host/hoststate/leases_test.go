// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// leaseReader is an API server that has one Lease or returns an error. It records the requests.
type leaseReader struct {
	client.Reader
	lease *coordinationv1.Lease
	err   error

	mu    sync.Mutex
	asked []string
}

func (r *leaseReader) Get(_ context.Context, name client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.asked = append(r.asked, name.String())
	switch {
	case r.err != nil:
		return r.err
	case name != client.ObjectKeyFromObject(r.lease):
		return apierrors.NewNotFound(coordinationv1.Resource("leases"), name.Name)
	default:
		r.lease.DeepCopyInto(into.(*coordinationv1.Lease))
		return nil
	}
}

// silentAgent is an agent that does not answer.
type silentAgent struct{ agentclient.Agent }

func (silentAgent) View(context.Context, string) (wire.View, error) {
	return wire.View{}, context.DeadlineExceeded
}

func (silentAgent) Close() {}

func TestAgentLeaseIsNotAskedBeforeTheSettingsAreKnown(t *testing.T) {
	clock := monotonic.NewClock(clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)))
	agents := agentclient.NewAgents(clock, func(string) {})
	agents.ListHosts = func(context.Context) (agentclient.HostList, error) { return agentclient.HostList{On: true}, nil }
	l := NewReader(Sources{Clock: clock, Agents: agents}).newLook("h", live, nil)
	if l.gatherAgentLease(t.Context()); l.Seen.Asked.AgentLease {
		t.Error("a new leader could take a proof before it has read whether the machine sleeps")
	}
}

// A cluster may have thousands of agents. Only the Lease of the host's own agent is read each time, and twice a second
// those of its peers' agents.
func TestAgentLeasesReadOnlyForAskedAgents(t *testing.T) {
	fake := clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0))
	clock := monotonic.NewClock(fake)
	fake.Step(time.Minute)
	agents := agentclient.NewAgents(clock, func(string) {})
	agents.NewClient = func(string) agentclient.Agent { return silentAgent{} }
	agents.ListHosts = func(context.Context) (roll agentclient.HostList, _ error) {
		for _, node := range []string{"a", "b", "c", "d", "e", "f", "g", "h"} {
			roll.Hosts = append(roll.Hosts, agentclient.Host{Node: node, Address: "192.0.2.1", Ready: true})
		}
		roll.On = true
		return roll, nil
	}
	ctx, stop := context.WithCancel(t.Context())
	var ran sync.WaitGroup
	ran.Go(func() { _ = agents.Start(ctx) })
	defer ran.Wait()
	defer stop()
	for len(agents.PeerNames()) == 0 {
		runtime.Gosched()
	}
	reader := &leaseReader{lease: &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: wire.Namespace,
		Name: "b", ResourceVersion: "1"},
		Spec: coordinationv1.LeaseSpec{HolderIdentity: ptr.To("b1"), RenewTime: &metav1.MicroTime{Time: time.Unix(1, 0)}}}}
	r := NewReader(Sources{Clock: clock, Agents: agents, Leases: observation.NewLeases(clock), Live: reader})
	look := func(want ...string) {
		t.Helper()
		reader.asked = nil
		l := r.newLook("h", live, reader)
		l.gatherAgentLease(ctx)
		if slices.Sort(reader.asked); !slices.Equal(reader.asked, want) {
			t.Errorf("the Leases %q are read, want %q", reader.asked, want)
		}
		if got := l.Seen.AgentLease; !got.Read || !got.Missing {
			t.Errorf("the host's agent has no Lease, and the snapshot has %+v", got)
		}
	}
	all := []string{"holdfast-witness/a", "holdfast-witness/b", "holdfast-witness/c",
		"holdfast-witness/d", "holdfast-witness/e", "holdfast-witness/h"}
	look(all...)
	fake.Step(agentLeaseInterval - time.Millisecond)
	look("holdfast-witness/h")
	reader.lease.ResourceVersion = "2" // a write that changes nothing
	fake.Step(time.Millisecond)
	look(all...)
	summary := r.Leases.Summarize([]string{"b"}, func(evidence.Lease) bool { return true }, clock.Instant())
	if contrast, at := summary.OtherHostWrote("h", ""); !contrast || at != clock.Instant()-evidence.Instant(agentLeaseInterval) {
		t.Errorf("another host's agent wrote its Lease: got %v, not before %v", contrast, at)
	}
}

// Only a live read shows that an agent is silent, because a cache may lag.
func TestAgentLeaseIsReadLive(t *testing.T) {
	clock := monotonic.NewClock(clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)))
	agents := agentclient.NewAgents(clock, func(string) {})
	on := false
	agents.ListHosts = func(context.Context) (agentclient.HostList, error) { return agentclient.HostList{On: on}, nil }
	stored := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: wire.Namespace, Name: "a"},
		Spec: coordinationv1.LeaseSpec{HolderIdentity: ptr.To("b1"), LeaseDurationSeconds: ptr.To[int32](1),
			RenewTime: &metav1.MicroTime{Time: time.Unix(1, 0)}}}
	for says, c := range map[string]struct {
		on            bool
		how           readMode
		host          string
		err           error
		read, missing bool
		boot          string
		asked         int
	}{
		"the Lease exists":               {true, live, "a", nil, true, false, "b1", 1},
		"the Lease does not exist":       {true, live, "b", nil, true, true, "", 1},
		"the API server does not answer": {true, live, "a", context.DeadlineExceeded, false, false, "", 1},
		"the manager may not read it": {true, live, "a",
			apierrors.NewForbidden(coordinationv1.Resource("leases"), "a", nil), false, false, "", 1},
		"a read from the cache":    {true, fromCache, "a", nil, false, false, "", 0},
		"no agents are configured": {false, live, "a", nil, false, false, "", 0},
	} {
		on = c.on
		reader := &leaseReader{lease: stored, err: c.err}
		r := NewReader(Sources{Clock: clock, Agents: agents, Leases: observation.NewLeases(clock), Live: reader})
		ctx, stop := context.WithCancel(t.Context())
		var ran sync.WaitGroup
		ran.Go(func() { _ = agents.Start(ctx) })
		for agents.On() != c.on {
			runtime.Gosched()
		}
		l := r.newLook(c.host, c.how, reader)
		l.gatherAgentLease(ctx)
		stop()
		ran.Wait()
		if got := l.Seen.AgentLease; got.Read != c.read || got.Missing != c.missing || got.BootID != c.boot || len(reader.asked) != c.asked {
			t.Errorf("%s: %+v, after %d requests", says, got, len(reader.asked))
		}
	}
}
