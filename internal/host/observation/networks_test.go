// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"net"
	"slices"
	"syscall"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// network is a prober that watches three nodes. Their kubelets accept connections, unless an address has an error.
type network struct {
	*Prober
	source *clocktesting.FakeClock
	errors map[string]syscall.Errno
}

const addressA, addressB, addressC = "192.0.2.1", "192.0.2.2", "192.0.2.3"

func newNetwork(t *testing.T, addressesOfA ...string) *network {
	t.Helper()
	source, own := newFakeClock()
	n := &network{Prober: NewProber(own, func(string) {}), source: source, errors: map[string]syscall.Errno{}}
	n.Leases, n.ctx = NewLeases(own), t.Context()
	n.Dial = func(ctx context.Context, kind, address string) (net.Conn, error) {
		if host, _, _ := net.SplitHostPort(address); n.errors[host] != 0 {
			return nil, &net.OpError{Op: "dial", Err: n.errors[host]}
		}
		return acceptOnly(ctx, kind, address)
	}
	n.updateKubelets([]Kubelet{{Node: "a", Addresses: addressesOfA, Port: DefaultKubeletPort},
		{Node: "b", Addresses: []string{addressB}, Port: DefaultKubeletPort}, {Node: "c", Addresses: []string{addressC}, Port: DefaultKubeletPort}})
	return n
}

// pass lets half a minute pass in which the given nodes report, and calls probe after each of their reports.
func (n *network) pass(probe func(), reporting ...string) {
	for range 3 {
		n.source.Step(10 * time.Second)
		for _, name := range reporting {
			lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: name}}
			lease.Spec.RenewTime = new(metav1.NewMicroTime(n.source.Now()))
			n.Leases.ObserveLease(lease, n.clock.Instant(), false)
		}
		probe()
	}
}

func (n *network) probeAll() {
	for _, p := range n.ports {
		n.observePort(p, n.askPorts(n.ctx, p.kubelet))
	}
}

// loseA lets node a stop reporting while the addresses give these errors, and returns what the prober then says of its port.
func (n *network) loseA(errors map[string]syscall.Errno) evidence.Snapshot {
	n.errors, n.ports["a"].suspect = errors, true
	n.pass(n.probeAll, "b", "c")
	return evidence.Snapshot{Port: n.KubeletPort("a"), Lease: n.LeaseOf("a")}
}

// withoutRoute are Linux's errors for a missing route, for IPv6's "administratively prohibited" and for a blackhole route.
var withoutRoute = []syscall.Errno{syscall.ENETUNREACH, syscall.EACCES, syscall.EINVAL}

func TestMissingRouteIsSilenceOnlyWhileOthersAnswer(t *testing.T) {
	for _, errno := range withoutRoute {
		t.Run(errno.Error(), func(t *testing.T) {
			n := newNetwork(t, addressA)
			n.pass(n.probeAll, "a", "b", "c")
			if seen := n.loseA(map[string]syscall.Errno{addressA: errno}); !seen.PortSilent() {
				t.Errorf("only the route to the host is gone, and its port gives %q", seen.Port.Answer)
			}
			if seen := n.loseA(map[string]syscall.Errno{addressA: errno, addressB: errno, addressC: errno}); seen.PortSilent() {
				t.Error("a manager that has lost all its routes takes the host for silent")
			}
		})
	}
}

func TestPortWithoutRouteIsReportedBeforehand(t *testing.T) {
	for _, errno := range append([]syscall.Errno{syscall.ETIMEDOUT, syscall.EHOSTUNREACH}, withoutRoute...) {
		t.Run(errno.Error(), func(t *testing.T) {
			n := newNetwork(t, addressA)
			n.errors[addressA] = errno
			n.pass(n.probeAll, "a", "b", "c")
			if unreachable, _ := n.UnreachableHosts([]string{"a", "b"}); !slices.Equal(unreachable, []string{"a"}) {
				t.Errorf("the unreachable hosts are %v", unreachable)
			}
			if new(n.loseA(n.errors)).PortSilent() {
				t.Error("a port that has never answered counts as silent")
			}
		})
	}
}

func TestRefusalCountsOnlyIfItIsNew(t *testing.T) {
	const second = "2001:db8::1"
	for name, c := range map[string]struct {
		whileHealthy map[string]syscall.Errno
		wantSilent   bool
	}{
		"the second address has always refused": {map[string]syscall.Errno{second: syscall.ECONNREFUSED}, true},
		"the second address has accepted":       {nil, false},
	} {
		n := newNetwork(t, addressA, second)
		n.errors = c.whileHealthy
		n.pass(n.probeAll, "a", "b", "c")
		if seen := n.loseA(map[string]syscall.Errno{addressA: syscall.ETIMEDOUT, second: syscall.ECONNREFUSED}); seen.PortSilent() != c.wantSilent {
			t.Errorf("%s: the port gives %q", name, seen.Port.Answer)
		}
	}
}

func TestOwnerOfAnAddress(t *testing.T) {
	for name, c := range map[string]struct {
		ofB, atA  string
		reporting []string
		want      memory.Owner
	}{
		"the host's own certificate":     {"B", "A", []string{"b"}, memory.Owner{}},
		"that of a node that reports":    {"B", "B", []string{"b"}, memory.Owner{Heir: "node b"}},
		"that of a node that is silent":  {"B", "B", nil, memory.Owner{Stranger: true}},
		"that of no node":                {"B", "X", []string{"b"}, memory.Owner{Stranger: true}},
		"one that both nodes have shown": {"A", "A", []string{"b"}, memory.Owner{}},
	} {
		n := newNetwork(t, addressA)
		var got memory.Owner
		show := func(atA string) func() {
			return func() {
				n.OwnerOf("b", addressB, c.ofB, n.clock.Instant())
				got = n.OwnerOf("a", addressA, atA, n.clock.Instant())
			}
		}
		n.pass(show("A"), "a", "b")
		n.pass(show(c.atA), c.reporting...)
		if got != c.want {
			t.Errorf("%s: the owner is %+v, want %+v", name, got, c.want)
		}
	}
}

func TestPodInheritsAnAddressOnlyOnANodeThatReports(t *testing.T) {
	n := newNetwork(t, addressA)
	n.pass(func() {}, "b")
	for node, want := range map[string]string{"a": "", "b": "pod shop/web", "c": ""} {
		n.PodsAt = func(context.Context, string) []PodAt { return []PodAt{{Name: "shop/web", Node: node}} }
		if got := n.OwnerOf("a", addressA, "", n.clock.Instant()).Heir; got != want {
			t.Errorf("a pod on %s: the heir is %q, want %q", node, got, want)
		}
	}
}

func TestSharedAddressIsReportedBeforehand(t *testing.T) {
	for want, addresses := range map[string][]string{"node a shares its address 192.0.2.2 with node b": {addressB}, "": {addressB, addressA}} {
		n := newNetwork(t, addresses...)
		n.pass(func() {}, "a", "b")
		if got := n.SharedAddress("a"); got != want {
			t.Errorf("with the addresses %v: %q, want %q", addresses, got, want)
		}
	}
}

func TestNodeWithoutInternalAddressIsAskedAtTheExternalOne(t *testing.T) {
	var n corev1.Node
	n.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeExternalIP, Address: addressA}}
	if got := KubeletOf(&n).Addresses; !slices.Equal(got, []string{addressA}) {
		t.Errorf("it is asked at %v", got)
	}
}
