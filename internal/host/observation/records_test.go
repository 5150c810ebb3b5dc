// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// replica is a manager process that probes the kubelet port of host a.
type replica struct {
	prober *Prober
	leases *Leases
}

func newReplica(t *testing.T, source clock.WithTicker, stored string) *replica {
	t.Helper()
	r := &replica{}
	own := monotonic.NewClock(source)
	r.leases, r.prober = NewLeases(own), NewProber(own, func(string) {})
	r.prober.Leases, r.prober.Records = r.leases, NewRecords(own, r.leases, r.prober)
	r.prober.Records.Load = func(context.Context) (StoredRecords, error) { return StoredRecords{Text: stored}, nil }
	r.prober.Records.load(t.Context())
	r.prober.ports["a"] = &portState{kubelet: hostA}
	r.prober.pods["u"] = &podProbes{target: Target{Host: "a"}}
	return r
}

// renews makes the replica observe a renewal of the kubelet's lease.
func (r *replica) renews(at time.Time) {
	micro := metav1.NewMicroTime(at)
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: "a"}, Spec: coordinationv1.LeaseSpec{RenewTime: &micro}}
	r.leases.ObserveLease(lease, r.prober.clock.Instant(), false)
}

func (r *replica) asks(answer evidence.Answer) {
	r.prober.observePort(r.prober.ports["a"], memory.Round{Asked: r.prober.clock.Instant(), Replies: []memory.Reply{{Answer: answer}}})
}

// stored returns the records that the replica saves.
func (r *replica) stored(t *testing.T) (text string) {
	t.Helper()
	r.prober.Records.Save = func(_ context.Context, s string) error { text = s; return nil }
	r.prober.Records.update()
	if err := r.prober.Records.save(t.Context()); err != nil {
		t.Fatal(err)
	}
	return text
}

func (r *replica) heard() bool {
	seen := evidence.Snapshot{Lease: r.leases.Lease("a", true, false)}
	return seen.WasReachable(r.prober.KubeletPort("a").ProbeHistory)
}

// TestRecordsSurviveRestart: a record is valid while the kubelet has not reported for long since the record was
// written.
func TestRecordsSurviveRestart(t *testing.T) {
	source, _ := newFakeClock()
	begin := time.Unix(1e9, 0)
	first := newReplica(t, source, "")
	first.renews(begin)
	if first.asks(evidence.AnswerSpoke); !first.heard() {
		t.Fatal("a port that answers does not count as reachable")
	}
	stored := first.stored(t)
	for what, c := range map[string]struct {
		last time.Duration // from the recorded renewal to the kubelet's last one
		want bool
	}{
		"no report since":                  {0, true},
		"one more report":                  {10 * time.Second, true},
		"reports for long without a probe": {evidence.AnswerValidFor + time.Second, false},
		"kubelet clock set back":           {-time.Second, false},
	} {
		next := newReplica(t, source, stored)
		next.renews(begin.Add(c.last))
		if next.asks(evidence.AnswerNone); next.heard() != c.want {
			t.Errorf("%s: reachable %v, want %v", what, !c.want, c.want)
		}
	}
	if newReplica(t, source, "{").heard() || newReplica(t, source, "").heard() {
		t.Error("reachable without a readable record")
	}
}

func TestRecordsAreLoadedAgainAfterAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := monotonic.NewClock(clock.RealClock{})
		prober := NewProber(own, func(string) {})
		prober.Leases = NewLeases(own)
		prober.Records = NewRecords(own, prober.Leases, prober)
		failure := errors.New("the API server does not answer")
		prober.Records.Save = func(context.Context, string) error { return nil }
		prober.Records.Load = func(context.Context) (_ StoredRecords, err error) {
			err, failure = failure, nil
			return StoredRecords{}, err
		}
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		if err := prober.Records.Start(ctx); err != nil || !prober.CameLate("a") {
			t.Errorf("the first manager on a node does not know that it has come late (%v)", err)
		}
	})
}

func TestUnreachableHosts(t *testing.T) {
	source, _ := newFakeClock()
	r := newReplica(t, source, "")
	begin := time.Unix(1e9, 0)
	r.renews(begin)
	r.asks(evidence.AnswerSpoke)
	if unreachable, known := r.prober.UnreachableHosts([]string{"a", "b"}); len(unreachable) != 0 || known != 1 {
		t.Errorf("unreachable: %v of %d, want none of 1", unreachable, known)
	}
	source.Step(10 * time.Second)
	r.asks(evidence.AnswerNone)
	if !r.heard() {
		t.Error("silence does not count although the kubelet has not reported since")
	}
	source.Step(10 * time.Second)
	if r.renews(begin.Add(20 * time.Second)); r.heard() {
		t.Error("silence counts although the kubelet reported after it")
	}
	r.asks(evidence.AnswerNone)
	if unreachable, known := r.prober.UnreachableHosts([]string{"a", "b"}); len(unreachable) != 1 || known != 1 {
		t.Errorf("unreachable: %v of %d, want a of 1", unreachable, known)
	}
	if r.asks(evidence.AnswerSpoke); !r.heard() {
		t.Error("a port that was opened again does not count as reachable")
	}
}

func TestPortOfReturnedHostIsAskedAgainBeforeItIsUnreachable(t *testing.T) {
	source, _ := newFakeClock()
	r := newReplica(t, source, "")
	begin := time.Unix(1e9, 0)
	r.renews(begin)
	r.asks(evidence.AnswerSpoke)
	source.Step(10 * time.Second)
	r.prober.portsToSweep()
	r.asks(evidence.AnswerNone)
	source.Step(10 * time.Second)
	if len(r.prober.portsToSweep()) != 0 {
		t.Error("the port of a host that is down is due before its time")
	}
	r.renews(begin.Add(20 * time.Second))
	if unreachable, _ := r.prober.UnreachableHosts([]string{"a"}); len(unreachable) != 0 {
		t.Error("the port is unreachable, although it failed only while the host was down")
	}
	if len(r.prober.portsToSweep()) != 1 {
		t.Error("the port of a host that is back is not due")
	}
	if r.asks(evidence.AnswerNone); len(r.prober.portsToSweep()) != 0 {
		t.Error("a port behind a firewall is due again and again")
	}
}

// TestRecordsOfManyHosts: the records of 5000 hosts fit into an annotation, and can be read back.
func TestRecordsOfManyHosts(t *testing.T) {
	hosts := map[string]hostRecord{}
	for i := range 5000 {
		uid := string(uuid.NewUUID())
		hosts[fmt.Sprintf("node-%d.eu.example.com", i)] = hostRecord{Renewed: time.Unix(1e9, int64(i)*1e3).UTC(), Port: true, Pods: map[string]int{uid: podPassed | podReplied}}
	}
	text, err := pack(hosts)
	if err != nil || len(text) > maxRecordBytes {
		t.Fatalf("%d bytes, %v; want at most %d", len(text), err, maxRecordBytes)
	}
	if got, err := unpack(text); err != nil || !reflect.DeepEqual(got, hosts) {
		t.Errorf("unpacked: %d hosts, %v; want the packed ones", len(got), err)
	}
	for _, damaged := range []string{"}", text[:len(text)/2], "{"} {
		if _, err := unpack(damaged); err == nil {
			t.Errorf("no error for a damaged text of %d bytes", len(damaged))
		}
	}
}

// TestRecordsEndWithGuardedPods: a record is kept while a new process does not know the pods yet, and removed when it
// is no longer valid.
func TestRecordsEndWithGuardedPods(t *testing.T) {
	source, _ := newFakeClock()
	begin := time.Unix(1e9, 0)
	first := newReplica(t, source, "")
	first.renews(begin)
	first.asks(evidence.AnswerSpoke)
	next := newReplica(t, source, first.stored(t))
	clear(next.prober.pods)
	next.renews(begin.Add(10 * time.Second))
	if next.stored(t) == "{}" {
		t.Error("the record of a host was removed before its pods were known")
	}
	next.renews(begin.Add(evidence.AnswerValidFor + time.Second))
	if text := next.stored(t); text != "{}" {
		t.Errorf("the record of a host without guarded pods is still saved: %s", text)
	}
}

func TestStoredRecordOpensWhole(t *testing.T) {
	stored, err := os.ReadFile("../../../test/compat/testdata/d41ea796/heard.json")
	if err != nil {
		t.Fatal(err)
	}
	source, _ := newFakeClock()
	again, err := json.Marshal(newReplica(t, source, string(stored)).prober.Records.hosts)
	if err != nil || string(again) != strings.TrimSpace(string(stored)) {
		t.Errorf("it was read as %s (%v)", again, err)
	}
}
