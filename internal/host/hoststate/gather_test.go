// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"errors"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// newIdleReader returns a reader that has no devices, runs no probes, and whose clock stands still.
func newIdleReader(cache, live client.Reader) *Reader {
	own := monotonic.NewClock(clocktesting.NewFakeClock(time.Unix(1_700_000_000, 0)))
	prober := observation.NewProber(own, func(string) {})
	return NewReader(Sources{Cache: cache, Live: live, Clock: own, Leases: observation.NewLeases(own), Prober: prober})
}

// profileWithMethods returns a profile with the given methods, each a name and the address of host a's device.
func profileWithMethods(named ...[2]string) *v1alpha1.FencingProfile {
	p := &v1alpha1.FencingProfile{Spec: v1alpha1.FencingProfileSpec{Levels: []v1alpha1.FencingLevel{{}}}}
	for _, m := range named {
		p.Spec.Levels[0].Methods = append(p.Spec.Levels[0].Methods, v1alpha1.FencingMethod{Name: m[0], IPMI: &v1alpha1.IPMIMethod{Port: 623,
			Hosts: []v1alpha1.HostDevice{{NodeName: "b", Address: "bmc-of-b"}, {NodeName: "a", Address: m[1]}}}})
	}
	return p
}

// Holdfast sets a pod Ready only if its kubelet would.
func TestShouldBeReady(t *testing.T) {
	const gate = "example.org/gate"
	for says, c := range map[string]struct {
		containers, gated corev1.ConditionStatus
		gates, going      bool
		want              bool
	}{
		"the containers are ready":      {containers: corev1.ConditionTrue, want: true},
		"the containers are not ready":  {containers: corev1.ConditionFalse},
		"no condition is set":           {},
		"the readiness gate is true":    {containers: corev1.ConditionTrue, gates: true, gated: corev1.ConditionTrue, want: true},
		"the readiness gate is false":   {containers: corev1.ConditionTrue, gates: true, gated: corev1.ConditionFalse},
		"the readiness gate is not set": {containers: corev1.ConditionTrue, gates: true},
		"the pod is terminating":        {containers: corev1.ConditionTrue, going: true},
	} {
		p := &corev1.Pod{}
		for kind, status := range map[corev1.PodConditionType]corev1.ConditionStatus{corev1.PodReady: corev1.ConditionFalse,
			corev1.ContainersReady: c.containers, gate: c.gated} {
			if status != "" {
				p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: kind, Status: status})
			}
		}
		if c.gates {
			p.Spec.ReadinessGates = []corev1.PodReadinessGate{{ConditionType: gate}}
		}
		if c.going {
			p.DeletionTimestamp = &metav1.Time{}
		}
		if got := shouldBeReady(p); got != c.want {
			t.Errorf("%s: shouldBeReady is %v", says, got)
		}
	}
}

func TestAttemptMethodFollowsDevice(t *testing.T) {
	for says, c := range map[string]struct {
		profile    *v1alpha1.FencingProfile
		device     string // device of the attempt by method power
		distrusted []string
		method     string
		liars      []string
	}{
		"the device is unchanged":        {profileWithMethods([2]string{"power", "one"}), "one:623", nil, "power", nil},
		"the journal has no device":      {profileWithMethods([2]string{"power", "one"}), "", nil, "power", nil},
		"the method has another device":  {profileWithMethods([2]string{"power", "two"}), "one:623", nil, "power at one:623", nil},
		"another port is another device": {profileWithMethods([2]string{"power", "one"}), "one:6230", nil, "power at one:6230", nil},
		"an IPv6 address":                {profileWithMethods([2]string{"power", "2001:db8::1"}), "[2001:db8::1]:623", nil, "power", nil},
		"the method has another name":    {profileWithMethods([2]string{"other", "one"}), "one:623", nil, "other", nil},
		"method and device were removed": {profileWithMethods([2]string{"other", "two"}), "one:623", nil, "power", nil},
		"there is no profile":            {nil, "one:623", nil, "power", nil},
		"a distrusted method keeps its name": {profileWithMethods([2]string{"power", "two"}),
			"one:623", []string{"power"}, "power", []string{"power"}},
		"a distrusted device has another method": {profileWithMethods([2]string{"other", "one"}),
			"one:623", []string{"power"}, "power", []string{"power", "other"}},
		"a distrusted device is back": {profileWithMethods([2]string{"power", "one"}), "one:623",
			[]string{"power at one:623"}, "power", []string{"power at one:623", "power"}},
		"the successor of a distrusted device": {profileWithMethods([2]string{"power", "two"}), "one:623",
			[]string{"power at one:623"}, "power at one:623", []string{"power at one:623"}},
	} {
		l := newIdleReader(nil, nil).newLook("a", live, nil)
		l.profile, l.Node = c.profile, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a"}}
		l.Opened(l.State, &v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{Distrusted: c.distrusted,
			Attempts: []v1alpha1.Attempt{{ID: "off-1", Method: "power", Device: c.device}}}})
		l.gatherJournal()
		if got := l.Seen.Journal.Attempts[0].Method; got != c.method {
			t.Errorf("%s: the attempt counts for method %q, want %q", says, got, c.method)
		}
		if got := l.Seen.Journal.Distrusted; !slices.Equal(got, c.liars) {
			t.Errorf("%s: distrusted methods are %q, want %q", says, got, c.liars)
		}
	}
}

func TestBudgetIsEmptyWhenIncidentsUnread(t *testing.T) {
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	config.Spec.FenceBudget = v1alpha1.FenceBudget{Count: 2, WindowSeconds: 600}
	api := fakeapi.New(t, config)
	budget := func(incidentsRead bool) plan.Budget {
		l := newIdleReader(api, api).newLook("h", live, api)
		l.IncidentsRead = incidentsRead
		l.gatherPolicy(t.Context())
		return l.Budget
	}
	if got := budget(true); !got.Left() || got.Max != 2 {
		t.Errorf("no Off command was sent, and the budget is %+v", got)
	}
	if got := budget(false); got.Left() {
		t.Errorf("the journals are unread, and the budget is %+v", got)
	}
}

// TestAttestationNamesConfirmedCommand checks that the confirmed Off command is read, because an attestation closes
// only the command that it names.
func TestAttestationNamesConfirmedCommand(t *testing.T) {
	attestation := &v1alpha1.HostAttestation{ObjectMeta: metav1.ObjectMeta{Name: "word"},
		Spec: v1alpha1.HostAttestationSpec{NodeName: "h", BootID: "b1", ConfirmsOff: "h-1/off-1"}}
	l := newIdleReader(nil, fakeapi.New(t, attestation)).newLook("h", live, nil)
	l.gatherAttestations(t.Context())
	if got := l.Seen.Attestations; len(got) != 1 || got[0].BootID != "b1" || got[0].ConfirmsOff != "h-1/off-1" {
		t.Errorf("the attestations are %+v", got)
	}
}

// A pod that ended before its host shut down leaves its volume attached there. Its successor waits for the volume, so
// the app concerns the host.
func TestGatherFindsAppOfAttachedVolume(t *testing.T) {
	api := fakeapi.New(t, append(fixtures.GuardedPod(), fixtures.ReadyNode("h"), fixtures.FreshLease("h"))...)
	r := newIdleReader(api, api)
	claim := &corev1.PersistentVolumeClaim{}
	if err := errors.Join(
		api.Delete(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}}),
		api.Get(t.Context(), types.NamespacedName{Namespace: "shop", Name: "data"}, claim)); err != nil {
		t.Fatal(err)
	}
	claim.Spec.VolumeName = "pv-1"
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv-1"}}
	attached := &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "a"},
		Spec: storagev1.VolumeAttachmentSpec{Attacher: "csi.example.org",
			NodeName: "h", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &volume.Name}}}
	if err := errors.Join(api.Update(t.Context(), claim), api.Create(t.Context(), volume), api.Create(t.Context(), attached)); err != nil {
		t.Fatal(err)
	}
	state := r.Cached(t.Context(), "h")
	if len(state.Apps) != 1 || len(state.Seen.Unreleased()) != 1 {
		t.Errorf("%d apps concern the host, want 1; unreleased: %+v", len(state.Apps), state.Seen.Unreleased())
	}
	if err := api.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}); err != nil {
		t.Fatal(err)
	}
	if state := r.Cached(t.Context(), "h"); len(state.Apps) != 0 || state.Seen.Guarded() {
		t.Errorf("no app guards the claim, and %d apps concern the host", len(state.Apps))
	}
}

// The observer takes no snapshot, so its plan must not wait for one.
func TestObserverAwaitsNoRestorePoint(t *testing.T) {
	for observeOnly, want := range map[bool]int{false: 1, true: 0} {
		objects := fixtures.GuardedPod()
		objects[0].(*v1alpha1.GuardedStatefulApp).Spec.OnHostLoss.RestorePoint = &v1alpha1.TakeRestorePoint{}
		incident := &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "h-1"}}
		incident.Spec.NodeName, incident.Spec.ObserveOnly = "h", observeOnly
		api := fakeapi.New(t, append(objects, incident)...)
		r := newIdleReader(api, api)
		if observeOnly {
			r = r.ForObserver()
		}
		if got := r.Fresh(t.Context(), "h").Seen.RestorePoints; len(got) != want {
			t.Errorf("observeOnly is %t, and the restore points are %+v", observeOnly, got)
		}
	}
}
