// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
)

const (
	// answerMaxAge is how long a device's answer to an incident replaces a check of its profile. An incident reads its
	// devices at least every 30 s.
	answerMaxAge = 45 * time.Second
	// heavyMaxAge and heavyRetry are the same for devices whose readings cost much, if they answered and if they failed.
	heavyMaxAge = 10 * time.Minute
	heavyRetry  = time.Minute
)

// maxAge returns how long the answer of a device is used.
func (a DeviceAnswer) maxAge(dev Device) time.Duration {
	switch {
	case dev.Driver == nil || !dev.Driver.Describe().Heavy:
		return answerMaxAge
	case a.Err != nil:
		return heavyRetry
	default:
		return heavyMaxAge
	}
}

// DeviceAnswer is a device's reading, or the error of that reading.
type DeviceAnswer struct {
	Reading fencing.Reading
	Err     error
	At      evidence.Instant
}

// RememberAnswer stores a device's answer, so that the check of its profile need not ask the device again. Some devices
// stop answering when they are asked often.
func (d *Devices) RememberAnswer(dev Device, a DeviceAnswer) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key, old := range d.answers {
		if a.At.Sub(old.At) > heavyMaxAge {
			delete(d.answers, key)
		}
	}
	if d.answers == nil {
		d.answers = map[string]DeviceAnswer{}
	}
	d.answers[dev.Fingerprint()] = a
}

// RecentAnswer returns the device's last answer if it is recent.
func (d *Devices) RecentAnswer(dev Device, now evidence.Instant) (DeviceAnswer, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	a, ok := d.answers[dev.Fingerprint()]
	return a, ok && now.Sub(a.At) <= a.maxAge(dev)
}

// Fingerprint returns a hash that changes with the host's boot, the device and its credentials, and does not reveal them.
func (d Device) Fingerprint() string {
	t := d.Target
	parts := ""
	for _, p := range d.parts {
		parts += p.Fingerprint()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%s %s %d %v %q %q %q %s", d.BootID, t.Address, t.Port, t.Options, t.Credentials.Username, t.Credentials.Password, t.Secret, parts))
	return hex.EncodeToString(sum[:8])
}
