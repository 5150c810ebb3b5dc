// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostincident

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/fake"
	"github.com/holdfast-dev/holdfast/internal/host/power"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

// releasedHost is a manager with a host that Holdfast switched off and released.
type releasedHost struct {
	*Reconciler
	*testing.T
	bmcs *fake.World
	bmc  *fake.Host
	host types.NamespacedName
	// earlier is another incident of the host.
	incident, earlier *v1alpha1.HostIncident
	profile           *v1alpha1.FencingProfile
}

const uuid = "4c4c4544-0042-3510-8052-b4c04f4a4e32"

func offAttempts(ago time.Duration, state v1alpha1.AttemptState) []v1alpha1.Attempt {
	return []v1alpha1.Attempt{{ID: "off-1", Method: "bmc", Level: 1, State: state, PowerBefore: "On",
		IntendedAt: metav1.NewTime(time.Now().Add(-ago))}}
}

// newReleasedHost calls change before it creates the objects.
func newReleasedHost(t *testing.T, change func(*releasedHost)) *releasedHost {
	t.Helper()
	r := &releasedHost{T: t, bmcs: fake.NewWorld(), host: types.NamespacedName{Name: "h"}}
	secret := fencing.Credentials{Username: "u", Password: "p"}
	r.bmc = r.bmcs.Add("bmc-h", uuid, secret)
	r.bmc.SetPower(fencing.PowerOff)
	r.profile = &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: "rack"}, Spec: v1alpha1.FencingProfileSpec{
		NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"rack": "a"}},
		Levels: []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "bmc", TimeoutSeconds: 1, IPMI: &v1alpha1.IPMIMethod{
			CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmc"}, Hosts: []v1alpha1.HostDevice{{NodeName: "h", Address: "bmc-h"}}}}}}}}}
	r.incident = &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "h-2"},
		Spec: v1alpha1.HostIncidentSpec{NodeName: "h", NodeUID: "n1", BootID: "b1", SystemUUID: uuid, Episode: 1},
		Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepResolved, Attempts: offAttempts(time.Minute, v1alpha1.AttemptSettled),
			Proof:     &v1alpha1.Proof{Strength: "PowerOff", Method: "bmc", BootID: "b1", AttemptID: "off-1"},
			PowerBack: &v1alpha1.PowerBack{State: v1alpha1.PowerBackOwed}}}
	r.earlier = &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "h-1"},
		Spec:   v1alpha1.HostIncidentSpec{NodeName: "h", NodeUID: "n1", BootID: "b0", SystemUUID: uuid, Episode: 1},
		Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed, Attempts: offAttempts(25*time.Hour, v1alpha1.AttemptSettled)}}
	node := fixtures.ReadyNode("h")
	node.Labels, node.Status.NodeInfo.SystemUUID = map[string]string{"rack": "a"}, uuid
	node.Status.Conditions[0].Status = corev1.ConditionUnknown
	node.Spec.Taints = []corev1.Taint{{Key: v1alpha1.TaintFenced, Value: "h-2", Effect: corev1.TaintEffectNoExecute}}
	if change != nil {
		change(r)
	}
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	api := fakeapi.WithIndexes(fakeapi.NewClientBuilder(scheme).WithStatusSubresource(&v1alpha1.HostIncident{}, &corev1.Node{}).
		WithObjects(&v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}, node,
			fixtures.FreshLease("h"), r.profile, r.incident, r.earlier,
			&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "holdfast", Name: "bmc"},
				Data: map[string][]byte{"username": []byte("u"), "password": []byte("p")}})).Build()
	r.Reconciler = newIdleReconciler(api, api, clock.RealClock{})
	r.Devices.Secrets, r.Devices.Namespace, r.Devices.Drivers = api, "holdfast", power.DriversOf(fencing.Registry{"ipmi": r.bmcs.Driver()})
	return r
}

func (r *releasedHost) reconcile() {
	r.Helper()
	if _, err := r.Reconcile(r.Context(), ctrl.Request{NamespacedName: r.host}); err != nil {
		r.Fatal(err)
	}
}

func (r *releasedHost) stored() v1alpha1.HostIncidentStatus {
	r.Helper()
	var h v1alpha1.HostIncident
	if err := r.Client.Get(context.Background(), types.NamespacedName{Name: "h-2"}, &h); err != nil {
		r.Fatal(err)
	}
	return h.Status
}

func (r *releasedHost) countOn() int {
	return len(slices.DeleteFunc(r.bmcs.Calls(), func(c fake.Call) bool { return c.Operation != fake.On }))
}

// TestSwitchOnIsJournalledFirst checks that the command is journalled before the device is called, and not repeated at
// once, whatever the result.
func TestSwitchOnIsJournalledFirst(t *testing.T) {
	for fault, want := range map[fake.Fault]v1alpha1.PowerBackState{
		fake.FaultNone: v1alpha1.PowerBackAccepted, fake.FaultUnanswered: v1alpha1.PowerBackUnclear,
		fake.FaultUnsupported: v1alpha1.PowerBackFailed,
	} {
		t.Run(string(want), func(t *testing.T) {
			r := newReleasedHost(t, func(r *releasedHost) { r.bmc.SetFault(fault) })
			var journalled *v1alpha1.PowerBack
			r.bmcs.Tap(func(c fake.Call) {
				if c.Operation == fake.On {
					journalled = r.stored().PowerBack
					r.bmc.SetPower(fencing.PowerOff) // the host does not stay on
				}
			})
			for range 3 {
				r.reconcile()
			}
			if n := r.countOn(); n > 1 || n == 0 && want != v1alpha1.PowerBackFailed {
				t.Errorf("the command was sent %d times", n)
			}
			if journalled != nil && (journalled.State != v1alpha1.PowerBackIntended || journalled.By != "manager" || journalled.Method != "bmc") {
				t.Errorf("when the device was called, the journal had %+v", journalled)
			}
			if got := r.stored().PowerBack; got.State != want || got.AnsweredAt == nil || got.Message == "" {
				t.Errorf("the journal has %+v", got)
			}
		})
	}
}

func TestSecondFenceWithinADayOnlyWarns(t *testing.T) {
	for ago, wantWarning := range map[time.Duration]bool{23 * time.Hour: true, 25 * time.Hour: false} {
		r := newReleasedHost(t, func(r *releasedHost) { r.earlier.Status.Attempts = offAttempts(ago, v1alpha1.AttemptSettled) })
		sent := events.NewFakeRecorder(100)
		r.Events = sent
		r.reconcile()
		r.reconcile()
		warned := false
		for range len(sent.Events) {
			event := <-sent.Events
			warned = warned || (strings.HasPrefix(event, "Warning FencedAgain") && strings.Contains(event, "in incident h-1"))
		}
		if r.countOn() != 1 || warned != wantWarning {
			t.Errorf("%s after another fence, On was sent %d times; warned: %t", ago, r.countOn(), warned)
		}
	}
}

// TestSwitchOnIsRefusedWithReason checks that the incident's status has the reason.
func TestSwitchOnIsRefusedWithReason(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*releasedHost)
		says   string
	}{
		"the journal is from the first release": {func(r *releasedHost) { r.incident.Status.PowerBack = nil },
			"does not say that Holdfast is to switch it on"},
		"a release that did not count has commanded it": {func(r *releasedHost) {
			r.incident.Status.PowerBack.State = v1alpha1.PowerBackAccepted
		}, "it was commanded on before"},
		"the host has had its power back": {func(r *releasedHost) {
			r.incident.Status.PowerBack.SeenOnAt = &metav1.Time{Time: time.Now()}
		}, "it was commanded on before"},
		"a leader that died journalled the command": {func(r *releasedHost) {
			r.incident.Status.PowerBack = &v1alpha1.PowerBack{State: v1alpha1.PowerBackIntended, Commands: 1}
		}, "it is repeated after 30s"},
		"the profile forbids it": {func(r *releasedHost) { r.profile.Spec.AfterRelease = v1alpha1.AfterReleaseStayOff },
			"afterRelease of its FencingProfile is StayOff"},
		"the host was off before the command": {func(r *releasedHost) { r.incident.Status.Attempts[0].PowerBefore = "Off" },
			"it was off before Holdfast commanded its device"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newReleasedHost(t, c.change)
			r.reconcile()
			if got := r.stored().Next; r.countOn() != 0 || !strings.Contains(got, c.says) {
				t.Errorf("the command was sent %d times; next %q", r.countOn(), got)
			}
		})
	}
}

// TestSwitchOnRechecksBeforeCommand changes the state after the command was journalled. The device must not be called,
// and the state must stay Owed.
func TestSwitchOnRechecksBeforeCommand(t *testing.T) {
	for name, change := range map[string]func(*releasedHost){
		"the device belongs to another machine": func(r *releasedHost) { r.bmc.SetIdentity("0badc0de-0000-4000-8000-00000badc0de") },
		"a human switched the host on":          func(r *releasedHost) { r.bmc.SetPower(fencing.PowerOn) },
		"this process is no longer the leader":  func(r *releasedHost) { r.Devices.IsLeader = func() bool { return false } },
	} {
		t.Run(name, func(t *testing.T) {
			r := newReleasedHost(t, nil)
			r.Hosts.Live = changingReader{r.Hosts.Live, func() bool { return r.stored().PowerBack.State == v1alpha1.PowerBackIntended },
				sync.OnceFunc(func() { change(r) })} // lists are read in parallel
			r.reconcile()
			if got := r.stored().PowerBack; r.countOn() != 0 || got.State != v1alpha1.PowerBackOwed ||
				!strings.HasPrefix(got.Message, power.Withdrawn) {
				t.Errorf("the command was sent %d times; the journal has %+v", r.countOn(), got)
			}
		})
	}
}

// changingReader calls change before every list that is read while when returns true.
type changingReader struct {
	client.Reader
	when   func() bool
	change func()
}

func (c changingReader) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if c.when() {
		c.change()
	}
	return c.Reader.List(ctx, list, opts...)
}
