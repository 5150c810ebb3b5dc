// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/fencing"
)

const machinesOnAccount = 8

// sharedAccount is a platform with one account for all its machines.
type sharedAccount struct {
	*cloud
	// refusal is the answer to every password but "new".
	refusal  error
	password string
	refused  atomic.Int32
	// Each reading waits for a value from proceed, if that is set.
	proceed chan struct{}
	open    atomic.Int32
}

func (a *sharedAccount) Observe(_ context.Context, t fencing.Target) (fencing.Reading, error) {
	a.open.Add(1)
	defer a.open.Add(-1)
	if a.proceed != nil {
		<-a.proceed
	}
	if a.refusal != nil && t.Credentials.Password != "new" {
		a.refused.Add(1)
		return fencing.Reading{Power: fencing.PowerUnreadable}, a.refusal
	}
	id, err := a.Machine(t)
	return fencing.Reading{Power: fencing.PowerOn, Identity: id}, err
}

func newSharedAccount(t *testing.T, refusal error) *sharedAccount {
	a := &sharedAccount{cloud: newCloud(t), refusal: refusal, password: "old"}
	a.devices.Drivers = DriversOf(fencing.Registry{"ec2": a})
	a.profile.Spec.Levels[0].Methods[0].Device.Address = "vcenter.example.com"
	return a
}

func (a *sharedAccount) device(i int) Device {
	n := a.a.DeepCopy()
	n.Name = fmt.Sprint("vm-", i)
	n.Spec.ProviderID = fmt.Sprint("cloud://i-", i)
	dev := a.deviceOf(n)
	dev.target.Credentials.Password = a.password
	return dev
}

func (a *sharedAccount) expectReason(dev Device, reason string) {
	a.t.Helper()
	if h, _ := a.devices.Readiness(a.t.Context(), dev, Check{Every: time.Minute}); h.Reason != reason {
		a.t.Errorf("%s has the reason %s (%s), want %s", h.NodeName, h.Reason, h.Message, reason)
	}
}

// checkAll checks all machines at once.
func (a *sharedAccount) checkAll(reason string) {
	var checks sync.WaitGroup
	for i := range machinesOnAccount {
		checks.Go(func() { a.expectReason(a.device(i), reason) })
	}
	checks.Wait()
}

func (a *sharedAccount) expectRefused(want int32) {
	a.t.Helper()
	if got := a.refused.Load(); got != want {
		a.t.Errorf("%d readings were refused, want %d", got, want)
	}
}

func TestRefusedReadingsInTwentyMinutes(t *testing.T) {
	for name, test := range map[string]struct {
		refusal error
		reason  string
		want    int32
	}{
		"a rejected login pauses the account":    {fencing.ErrLoginRejected, v1alpha1.ReasonDeviceDenied, 2},
		"an unclear one pauses it for a minute":  {fencing.ErrLoginUnclear, v1alpha1.ReasonDeviceUnreadable, 20},
		"a missing privilege pauses one machine": {fencing.ErrDenied, v1alpha1.ReasonDeviceDenied, 2 * machinesOnAccount},
	} {
		t.Run(name, func(t *testing.T) {
			a := newSharedAccount(t, test.refusal)
			for range 40 {
				a.checkAll(test.reason)
				a.source.Step(30 * time.Second)
			}
			a.expectRefused(test.want)
		})
	}
}

func TestOneLoginGoesAheadInEachRound(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newSharedAccount(t, nil)
		a.checkAll(v1alpha1.ReasonDeviceReady)
		a.source.Step(time.Minute)
		a.proceed = make(chan struct{})
		go a.checkAll(v1alpha1.ReasonDeviceReady)
		for _, want := range []int32{1, 4} {
			synctest.Wait()
			if got := a.open.Load(); got != want {
				t.Errorf("%d logins at once, want %d", got, want)
			}
			a.proceed <- struct{}{}
		}
		close(a.proceed)
		synctest.Wait()
	})
}

func TestPauseOfAnAccountEnds(t *testing.T) {
	for name, change := range map[string]func(*sharedAccount){
		"with a corrected Secret":      func(a *sharedAccount) { a.password = "new" },
		"with a change of the profile": func(a *sharedAccount) { a.profile.Generation++ },
		"at another address":           func(a *sharedAccount) { a.profile.Spec.Levels[0].Methods[0].Device.Address = "other.example.com" },
		"when an incident's own attempt succeeds": func(a *sharedAccount) {
			a.devices.Read(a.t.Context(), a.device(1), memory.Query{Wait: time.Second})
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newSharedAccount(t, fencing.ErrLoginRejected)
			a.expectReason(a.device(0), v1alpha1.ReasonDeviceDenied)
			a.refusal = nil
			a.source.Step(RetryEvery)
			a.expectReason(a.device(1), v1alpha1.ReasonDeviceDenied)
			change(a)
			a.expectReason(a.device(2), v1alpha1.ReasonDeviceReady)
		})
	}
}

func TestProfilesShareAPause(t *testing.T) {
	a := newSharedAccount(t, fencing.ErrLoginRejected)
	a.checkAll(v1alpha1.ReasonDeviceDenied)
	a.profile.Name = "another"
	a.profile.Generation += 5
	a.checkAll(v1alpha1.ReasonDeviceDenied)
	a.expectRefused(1)
}

func TestOnlyTheRejectedPartOfAMethodIsPaused(t *testing.T) {
	a := newSharedAccount(t, fencing.ErrLoginRejected)
	rejected := []Device{a.device(0), a.device(1)}
	a.password = "new"
	both := a.devices.joinDevices(a.a, "", []Device{rejected[0], a.device(2)})
	a.expectReason(both, v1alpha1.ReasonDeviceDenied)
	a.expectReason(rejected[1], v1alpha1.ReasonDeviceDenied)
	a.expectReason(a.device(3), v1alpha1.ReasonDeviceReady)
	a.expectRefused(1)
}
