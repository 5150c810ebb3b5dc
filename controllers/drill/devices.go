// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/fencing"
)

// readPower reads a device. An identity that it reports has to be the host's.
func readPower(ctx context.Context, d power.Device) (fencing.Power, error) {
	if d.Err != nil {
		return fencing.PowerUnreadable, d.Err
	}
	reading, err := d.Observe(ctx)
	if err == nil && reading.Identity != "" {
		err = d.CheckIdentity(reading.Identity)
	}
	return reading.Power, err
}

// testDevices commands each method off and on. The host is off, so this takes no power from anything.
func (r *Reconciler) testDevices(ctx context.Context, p *v1alpha1.FencingProfile, node *corev1.Node, devices []power.Device) error {
	d := p.Status.Drill
	r.begin(d, v1alpha1.DrillTesting, "the devices are commanded off and on")
	if err := r.save(ctx, p); err != nil { // another leader must not command them off while the host boots
		return err
	}
	took := make([]time.Duration, len(devices))
	var failed error
	for i, device := range devices {
		var err error
		if took[i], err = r.testOff(ctx, node.Name, device); err != nil {
			failed = errors.Join(failed, fmt.Errorf("method %s: %w", device.Method, err))
		}
	}
	if err := errors.Join(failed, r.switchOn(ctx, devices)); err != nil {
		r.end(p, err)
		return nil
	}
	r.verify(p, node, devices, took)
	r.begin(d, v1alpha1.DrillAwaitingReturn, "the devices were commanded off and on; waiting until the host is Ready")
	return nil
}

// onAttempts is how often each device is commanded on, if it does not take the command.
const onAttempts = 3

// switchOn commands all devices on, because a host may need more than one.
func (r *Reconciler) switchOn(ctx context.Context, devices []power.Device) (failed error) {
	for _, d := range devices {
		var err error
		for range onAttempts {
			call, done := context.WithTimeout(ctx, d.Timeout)
			_, err = d.Driver.Release(call, d.Target)
			done()
			if err == nil {
				break
			}
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("method %s: %w. Switch the host on by hand", d.Method, err))
		}
	}
	return failed
}

// testOff commands a device off while its host is silent, and reads it. It returns how long both took.
func (r *Reconciler) testOff(ctx context.Context, node string, d power.Device) (time.Duration, error) {
	began := r.Clock.Instant()
	call, done := context.WithTimeout(ctx, d.Timeout)
	defer done()
	_, err := d.Driver.Isolate(call, d.Target, func(string) error {
		silent, err := r.silentFor(ctx, node)
		if err == nil && silent < silentWhenOff {
			err = errors.New("the host runs again")
		}
		return err
	})
	if err != nil && !errors.Is(err, fencing.ErrUnsupported) { // some fence agents command no machine that reads off
		return 0, err
	}
	power, err := readPower(ctx, d)
	if err == nil && power != fencing.PowerOff {
		err = fmt.Errorf("it reads %s after an Off command", power)
	}
	return r.Clock.Instant().Sub(began), err
}

// verify records that the devices belong to the host.
func (r *Reconciler) verify(p *v1alpha1.FencingProfile, node *corev1.Node, devices []power.Device, took []time.Duration) {
	for i, d := range devices {
		p.Status.Verified = slices.DeleteFunc(p.Status.Verified, func(v v1alpha1.VerifiedDevice) bool { return v.NodeName == node.Name && v.Method == d.Method })
		p.Status.Verified = append(p.Status.Verified, v1alpha1.VerifiedDevice{NodeName: node.Name, Method: d.Method, Device: d.Address(),
			SystemUUID: node.Status.NodeInfo.SystemUUID, At: metav1.Time{Time: r.Clock.Now()}, OffMilliseconds: took[i].Milliseconds()})
	}
	slices.SortFunc(p.Status.Verified, func(a, b v1alpha1.VerifiedDevice) int {
		return strings.Compare(a.NodeName+" "+a.Method, b.NodeName+" "+b.Method)
	})
}
