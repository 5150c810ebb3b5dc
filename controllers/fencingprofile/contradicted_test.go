// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/fencing/fake"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

// checked is a Ready node whose plug the profile checks.
type checked struct {
	*testing.T
	r     *Reconciler
	plug  *fake.Host
	clock *clocktesting.FakeClock
	lease *coordinationv1.Lease
}

func newChecked(t *testing.T) checked {
	r, world, clock := newReconciler(t, [2]string{uuidA, uuidB}, [2]string{"", uuidB}, func(a, _ *v1alpha1.HostDevice) {
		a.Address, a.IdentityCheck = "plug", v1alpha1.IdentityCheckAddressOnly
	})
	c := checked{t, r, world.Add("plug", "", fencing.Credentials{Username: "u", Password: "p"}), clock, &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Namespace: corev1.NamespaceNodeLease, Name: "a"},
		Spec:       coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: clock.Now()}}}}
	c.must(r.Client.Create(t.Context(), c.lease))
	c.boot("b1")
	return c
}

func (c checked) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c checked) boot(id string) {
	status := `{"status":{"nodeInfo":{"bootID":"` + id + `"},"conditions":[{"type":"Ready","status":"True"}]}}`
	c.must(c.r.Client.Status().Patch(c.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a"}}, client.RawPatch(types.MergePatchType, []byte(status))))
}

func (c checked) renew() {
	c.lease.Spec.RenewTime.Time = c.clock.Now()
	c.must(c.r.Client.Update(c.Context(), c.lease))
}

const runs, silent = true, false

// reads lets the plug read so for a minute, and returns the result of the last check.
func (c checked) reads(state fencing.Power, kubelet bool) (got v1alpha1.HostReadiness) {
	c.plug.SetPower(state)
	for range time.Minute / power.RetryEvery {
		if c.clock.Step(power.RetryEvery); kubelet == runs {
			c.renew()
		}
		got = readiness(c.T, c.r)["a"]
	}
	return got
}

func (c checked) newLeader() {
	old := c.r.Devices
	c.r.Devices = &power.Devices{Secrets: old.Secrets, Namespace: old.Namespace, Drivers: old.Drivers, Cache: old.Cache, Clock: old.Clock}
}

func (c checked) want(when string, got v1alpha1.HostReadiness, reason string) {
	c.Helper()
	if got.Reason != reason {
		c.Errorf("%s: %+v", when, got)
	}
}

func TestPlugThatHasNeverReadOn(t *testing.T) {
	c := newChecked(t)
	c.want("it reads Off", c.reads(fencing.PowerOff, silent), v1alpha1.ReasonDeviceReadsOff)
}

// TestLateRenewalDoesNotContradictADevice: the kubelet has sent its last renewal before the loss of power, and a slow API server
// stores it 3 s after the device first read Off.
func TestLateRenewalDoesNotContradictADevice(t *testing.T) {
	c := newChecked(t)
	readiness(t, c.r)
	c.clock.Step(time.Minute)
	c.plug.SetPower(fencing.PowerOff)
	for _, pause := range []time.Duration{time.Second, 2 * time.Second} {
		readiness(t, c.r)
		c.clock.Step(pause)
	}
	c.renew()
	c.want("after the late renewal", c.reads(fencing.PowerOff, silent), v1alpha1.ReasonDeviceReady)
}

func caught(t *testing.T) checked {
	c := newChecked(t)
	c.want("at first", c.reads(fencing.PowerOn, runs), v1alpha1.ReasonDeviceReady)
	c.reads(fencing.PowerOff, runs)
	c.want("it reads Off while the node runs", c.reads(fencing.PowerOff, runs), v1alpha1.ReasonDeviceReadsOff)
	return c
}

func TestContradictionLastsUntilTheDeviceReadsOnBesideItsNode(t *testing.T) {
	c := caught(t)
	c.newLeader()
	c.reads(fencing.PowerUnreadable, runs)
	c.boot("b2")
	c.newLeader()
	for range 6 {
		c.want("it reads On while the node is silent", c.reads(fencing.PowerOn, silent), v1alpha1.ReasonDeviceReadsOff)
	}
	c.want("it reads On while the node runs", c.reads(fencing.PowerOn, runs), v1alpha1.ReasonDeviceReady)
}

func TestRepairedDeviceCountsAfterFiveMinutes(t *testing.T) {
	c := caught(t)
	for range 5 {
		c.want("within five minutes", c.reads(fencing.PowerOn, runs), v1alpha1.ReasonDeviceReadsOff)
		c.newLeader()
	}
	c.want("after them", c.reads(fencing.PowerOn, runs), v1alpha1.ReasonDeviceReady)
}

func TestContradictionEndsWithTheAddress(t *testing.T) {
	c := caught(t)
	var profiles v1alpha1.FencingProfileList
	c.must(c.r.Client.List(t.Context(), &profiles))
	profile := &profiles.Items[0]
	for _, method := range profile.Spec.Levels[0].Methods {
		method.IPMI.Hosts[0].Address = "another"
	}
	c.must(c.r.Client.Update(t.Context(), profile))
	readiness(t, c.r)
	if c.must(c.r.Client.Get(t.Context(), client.ObjectKeyFromObject(profile), profile)); len(profile.Status.Contradicted) > 0 {
		t.Errorf("%+v", profile.Status.Contradicted)
	}
}
