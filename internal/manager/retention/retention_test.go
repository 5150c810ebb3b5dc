// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package retention

import (
	"fmt"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

const ownNamespace = "holdfast-system"

// replica is a leader's cleaner, with the memory of its readers.
type replica struct {
	*Cleaner
	t       *testing.T
	time    *clocktesting.FakeClock
	readers []*hoststate.Reader
}

func newReplica(t *testing.T, objects ...client.Object) *replica {
	source, api, elected := clocktesting.NewFakeClock(time.Now()), fakeapi.New(t, objects...), make(chan struct{})
	close(elected)
	clock := monotonic.NewClock(source)
	reader := hoststate.NewReader(hoststate.Sources{Cache: api, Live: api, Clock: clock, Leases: observation.NewLeases(clock), Prober: observation.NewProber(clock, func(string) {})})
	observing := reader.ForObserver()
	return &replica{&Cleaner{Client: api, Live: api, Clock: clock, Namespace: ownNamespace, Elected: elected, Memories: []Memory{reader, observing}},
		t, source, []*hoststate.Reader{reader, observing}}
}

// run cleans now, and regularly for a time.
func (r *replica) run(lasts time.Duration) {
	r.t.Helper()
	for ; lasts >= 0; lasts -= cleanEvery {
		if err := r.clean(r.t.Context()); err != nil {
			r.t.Fatal(err)
		}
		r.time.Step(cleanEvery)
	}
}

func (r *replica) has(o client.Object) bool {
	return r.Client.Get(r.t.Context(), client.ObjectKeyFromObject(o), o.DeepCopyObject().(client.Object)) == nil
}

func lease(namespace, name string) *coordinationv1.Lease {
	return &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name, UID: types.UID(name)},
		Spec: coordinationv1.LeaseSpec{HolderIdentity: ptr.To("b1"), RenewTime: ptr.To(metav1.NowMicro())}}
}

func incident(step v1alpha1.IncidentStep) *v1alpha1.HostIncident {
	return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "h-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "h"}, Status: v1alpha1.HostIncidentStatus{Step: step}}
}

func TestWhatIsKeptOfANode(t *testing.T) {
	attachment := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "a", Labels: map[string]string{v1alpha1.LabelGuardedVolume: "true"}},
		Spec: storagev1.VolumeAttachmentSpec{NodeName: "h"}}
	for name, c := range map[string]struct {
		left []client.Object
		kept bool
	}{
		"nothing is left of it":       {},
		"its incident is closed":      {left: []client.Object{incident(v1alpha1.StepClosed)}},
		"its Node exists":             {[]client.Object{fixtures.ReadyNode("h")}, true},
		"its incident is open":        {[]client.Object{incident("")}, true},
		"it has a guarded pod":        {fixtures.GuardedPod(), true},
		"it has a guarded attachment": {[]client.Object{attachment}, true},
	} {
		t.Run(name, func(t *testing.T) {
			ofAgent, ofManager, ofLeader := lease(wire.Namespace, "h"), lease(ownNamespace, observation.RecordsLeasePrefix+"h"), lease(ownNamespace, admission.ManagersLease)
			r := newReplica(t, append(c.left, ofAgent, ofManager, ofLeader)...)
			for _, reader := range r.readers {
				reader.Leases.Watched(ofAgent)
				reader.Cached(t.Context(), "h")
			}
			if r.run(leaseKeptFor - cleanEvery); !r.has(ofAgent) || !r.has(ofManager) {
				t.Error("a Lease was deleted early")
			}
			if r.run(0); r.has(ofAgent) != c.kept || r.has(ofManager) != c.kept || !r.has(ofLeader) {
				t.Errorf("the Lease of the agent exists: %v, that of the manager: %v, and that of the leader: %v", r.has(ofAgent), r.has(ofManager), r.has(ofLeader))
			}
			for _, reader := range r.readers {
				if hosts := reader.Hosts(); len(hosts) > 0 != c.kept {
					t.Errorf("a reader remembers %v", hosts)
				}
			}
		})
	}
}

func TestLeaseOfAnAgentThatStillWritesIsKept(t *testing.T) {
	ofAgent := lease(wire.Namespace, "h")
	r := newReplica(t, ofAgent)
	for range 3 {
		r.run(leaseKeptFor / 2)
		if err := r.Client.Update(t.Context(), ofAgent); err != nil {
			t.Fatal(err)
		}
	}
}

func TestLeaseIsKeptIfOnlyTheCacheLacksItsNode(t *testing.T) {
	ofAgent := lease(wire.Namespace, "h")
	r := newReplica(t, ofAgent)
	r.Live = fakeapi.New(t, fixtures.ReadyNode("h"))
	if r.run(2 * leaseKeptFor); !r.has(ofAgent) {
		t.Error("the Lease was deleted")
	}
}

func TestStandbyForgetsNodesAndDeletesNothing(t *testing.T) {
	ofAgent := lease(wire.Namespace, "h")
	r := newReplica(t, ofAgent, fixtures.ReadyNode("stays"))
	r.Elected = nil
	leases := r.readers[0].Leases
	leases.Watched(fixtures.ReadyNode("stays"))
	for i := range 300 {
		name := fmt.Sprint("spot-", i)
		for _, o := range []client.Object{fixtures.ReadyNode(name), fixtures.FreshLease(name), lease(wire.Namespace, name)} {
			leases.Watched(o)
		}
	}
	if r.run(2 * leaseKeptFor); len(leases.Hosts()) != 1 || leases.BootOf("stays") == "" || !r.has(ofAgent) {
		t.Errorf("it remembers %d hosts, and the Lease exists: %v", len(leases.Hosts()), r.has(ofAgent))
	}
}

func TestOldAttestationsAreDeleted(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		age  time.Duration
		boot string
		left []client.Object
		kept bool
	}{
		"its Node is gone":           {age: 2 * day},
		"its node has booted again":  {age: 2 * day, boot: "b0", left: []client.Object{fixtures.ReadyNode("h")}},
		"its Node shows its boot":    {2 * day, "b1", []client.Object{fixtures.ReadyNode("h")}, true},
		"its node has an incident":   {2 * day, "b0", []client.Object{incident("")}, true},
		"it expired less than a day": {age: day + 59*time.Minute, kept: true},
	} {
		t.Run(name, func(t *testing.T) {
			config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
			config.Spec.IncidentRetention.MaxAgeSeconds = int32(day.Seconds())
			a := &v1alpha1.HostAttestation{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Spec: v1alpha1.HostAttestationSpec{NodeName: "h", BootID: c.boot}}
			a.CreationTimestamp = metav1.NewTime(time.Unix(1_700_000_000, 0))
			r := newReplica(t, append(c.left, config, a)...)
			r.time.SetTime(a.CreationTimestamp.Add(c.age))
			if r.run(0); r.has(a) != c.kept {
				t.Errorf("the attestation exists: %v", r.has(a))
			}
		})
	}
}
