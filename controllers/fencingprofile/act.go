// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/power"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
)

// maxConcurrentReads limits how many devices are read at a time. A device that takes longer than CallDeadline no longer
// counts.
const maxConcurrentReads = 16

const notAnsweredYet = "the device has not answered yet"

// act starts reading the devices of every host and returns a channel that is closed when all have answered. Until then
// the hosts without an answer keep their previous readiness.
func (r *Reconciler) act(ctx context.Context, s *state) (all <-chan struct{}) {
	s.answers = make([][]v1alpha1.HostReadiness, len(s.nodes))
	for i, n := range s.nodes {
		s.answers[i] = []v1alpha1.HostReadiness{{NodeName: n.Name, Ready: "False", Reason: v1alpha1.ReasonDeviceUnreadable, Power: "Unreadable", Identity: "Unchecked",
			Message: notAnsweredYet}}
		if old := s.previous[n.Name]; old != nil {
			s.answers[i] = old
		}
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		slots := make(chan struct{}, maxConcurrentReads)
		var reading sync.WaitGroup
		for i := range s.nodes {
			slots <- struct{}{}
			read := make(chan struct{})
			reading.Go(func() {
				defer close(read)
				h := r.checkHost(ctx, s, &s.nodes[i])
				s.mu.Lock()
				defer s.mu.Unlock()
				s.answers[i] = h
			})
			go func() {
				r.awaitDone(read)
				<-slots
			}()
		}
		reading.Wait()
	}()
	return done
}

// awaitDone waits until over is closed, but at most CallDeadline. It reports whether over was closed.
func (r *Reconciler) awaitDone(over <-chan struct{}) bool {
	timer := r.Clock.NewTimer(r.CallDeadline)
	defer timer.Stop()
	select {
	case <-over:
		return true
	case <-timer.C():
		return false
	}
}

// checkHost reads the devices of all the host's methods, so that a broken fallback is found before it is needed. The
// first method that is ready comes first in the result.
func (r *Reconciler) checkHost(ctx context.Context, s *state, n *corev1.Node) []v1alpha1.HostReadiness {
	if rival := s.otherProfiles[n.Name]; rival != "" {
		return []v1alpha1.HostReadiness{{NodeName: n.Name, Ready: "False", Reason: v1alpha1.ReasonOverlap, Message: overlapMessage(n.Name, rival)}}
	}
	var methods []v1alpha1.HostReadiness
	for _, d := range r.Devices.ForHost(ctx, &s.profile, n, n.Status.NodeInfo.SystemUUID) {
		h := r.checkDevice(ctx, n.Name, d)
		if h.Power == fencing.PowerOn.String() && h.Reason != v1alpha1.ReasonPartlyOn {
			h.OnInBoot = n.Status.NodeInfo.BootID
		}
		for _, old := range s.previous[n.Name] {
			if old.Method != h.Method {
				continue
			}
			h.LastGoodRead = cmp.Or(h.LastGoodRead, old.LastGoodRead)
			if old.Device == h.Device {
				h.OnInBoot = cmp.Or(h.OnInBoot, old.OnInBoot)
			}
		}
		methods = append(methods, h)
	}
	if i := slices.IndexFunc(methods, isReady); i > 0 {
		return slices.Concat(methods[i:i+1], methods[:i], methods[i+1:])
	}
	return methods
}

func isReady(h v1alpha1.HostReadiness) bool { return h.Ready == "True" }

func (r *Reconciler) checkDevice(ctx context.Context, node string, d power.Device) v1alpha1.HostReadiness {
	h := v1alpha1.HostReadiness{NodeName: node, Ready: "False", Method: d.Method, Device: d.Address(), Power: "Unreadable", Identity: "Unchecked"}
	reading, at, err := r.readDevice(ctx, d)
	if err != nil {
		h.Reason, h.Message = reason(err), err.Error()
		if d.SharedWith != "" && d.Err == nil {
			h.Message += "; the device is also that of " + d.SharedWith + ": correct the address of one"
		}
		return h
	}
	h.Power = reading.Power.String()
	if err := d.CheckIdentity(reading.Identity); err != nil {
		h.Identity, h.Reason, h.Message = "Differs", v1alpha1.ReasonIdentityMismatch, err.Error()
		return h
	}
	if !d.Unverified(reading.Identity) {
		h.Identity = "Matches"
	}
	if reading.Partly {
		h.Reason, h.Message = v1alpha1.ReasonPartlyOn, reading.Detail+", in the order of the method: switch the power supply on, or correct the device that reads Off"
		return h
	}
	if reading.Power != fencing.PowerOn && reading.Power != fencing.PowerOff {
		h.Reason, h.Message = v1alpha1.ReasonDeviceUnreadable, "the device answers "+reading.Power.String()+": "+reading.Detail
		return h
	}
	if err := r.checkRights(ctx, d); err != nil {
		h.Reason, h.Message = reason(err), err.Error()
		return h
	}
	h.Ready, h.Reason, h.LastGoodRead = "True", v1alpha1.ReasonDeviceReady, &metav1.Time{Time: at}
	h.Message = d.Caveats(reading.Identity)
	return h
}

// checkRightsEvery is how often a device is asked whether the account may command it.
const checkRightsEvery = time.Hour

// checkRights returns an error if the device says that the account may not switch the host off. Errors of the question
// itself do not count, because the device has just been read.
func (r *Reconciler) checkRights(ctx context.Context, d power.Device) error {
	driver, can := d.Driver.(fencing.RightsChecker)
	if !can {
		return nil
	}
	device, now := d.Fingerprint(), r.Clock.Instant()
	if last, asked := r.rightsAt.Load(device); asked && now.Sub(last.(evidence.Instant)) < checkRightsEvery {
		return nil
	}
	call, done := context.WithTimeout(ctx, d.Timeout)
	defer done()
	if err := driver.CheckRights(call, d.Target); errors.Is(err, fencing.ErrDenied) {
		return d.NameSecrets(err)
	}
	r.rightsAt.Store(device, now)
	return nil
}

// forgetOldRights drops the answers that no longer count. A fingerprint changes with every boot and every new password,
// so most of them would never be overwritten.
func (r *Reconciler) forgetOldRights() {
	now := r.Clock.Instant()
	for device, at := range r.rightsAt.Range {
		if now.Sub(at.(evidence.Instant)) >= checkRightsEvery {
			r.rightsAt.CompareAndDelete(device, at)
		}
	}
}

// readDevice reads the device and returns the time of the reading. It uses the reading of an incident if that is
// recent.
func (r *Reconciler) readDevice(ctx context.Context, d power.Device) (reading fencing.Reading, at time.Time, err error) {
	if d.Err != nil {
		return reading, at, d.Err
	}
	now := r.Clock.Instant()
	if noted, ok := r.Devices.RecentAnswer(d, now); ok {
		return noted.Reading, r.Clock.Now().Add(-now.Sub(noted.At)), noted.Err
	}
	reading, err = d.Observe(ctx)
	if d.Driver.Describe().Heavy {
		r.Devices.RememberAnswer(d, power.DeviceAnswer{Reading: reading, Err: err, At: now})
	}
	return reading, r.Clock.Now(), err
}

func reason(err error) string {
	for _, k := range []struct {
		err    error
		reason string
	}{
		{power.ErrSecretMissing, v1alpha1.ReasonSecretMissing}, {power.ErrSecretMalformed, v1alpha1.ReasonSecretMalformed},
		{power.ErrUnlisted, v1alpha1.ReasonHostUnlisted}, {fencing.ErrIdentity, v1alpha1.ReasonIdentityMismatch},
		{fencing.ErrDenied, v1alpha1.ReasonDeviceDenied}, {power.ErrIdentityShared, v1alpha1.ReasonIdentityShared}, {power.ErrAddressShared, v1alpha1.ReasonAddressShared},
	} {
		if errors.Is(err, k.err) {
			return k.reason
		}
	}
	return v1alpha1.ReasonDeviceUnreadable
}
