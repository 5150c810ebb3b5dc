// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
)

// Many hosts share one account at a hypervisor or a PDU, and a few failed logins lock it: at vCenter, five in three minutes.
// This file keeps routine sessions from causing that. It delays no session of an incident, and no command.

const (
	// unclearPause follows a login that may have been rejected. It is short, because the cause may be a passing one, and the
	// manager does not see when the Secret of a fence agent is corrected.
	unclearPause = time.Minute
	// For loginTrustedFor after a reading, maxLogins routine sessions may use its credentials at a time. Otherwise one goes
	// ahead alone, because the password may have changed.
	loginTrustedFor = 5 * time.Second
	maxLogins       = 4
)

// loginKey is a hash of an address and the credentials for it.
type loginKey [sha256.Size]byte

// login is how the last reading with some credentials at some address has ended.
type login struct {
	at evidence.Instant
	// err is set if they were rejected, or may have been.
	err error
	// generations has those of the profiles that have met err, by their names.
	generations map[string]int64
}

// loginKeys returns one key for each device of the method. Without an address, targets need not be at the same place.
func (d Device) loginKeys() (keys []loginKey) {
	for _, part := range d.parts {
		keys = append(keys, part.loginKeys()...)
	}
	t := d.target
	if len(d.parts) > 0 || t.Address == "" {
		return keys
	}
	who := []string{t.Credentials.Username, t.Credentials.Password, t.Secret, t.Options["username"]} // the last two are for fence agents
	return []loginKey{sha256.Sum256(fmt.Appendf(nil, "%q %q", addressOf(t.Address, t.Port, ""), who))}
}

// noteLogin keeps the result of a reading of a single device. The parts of a method report theirs one by one.
func (d *Devices) noteLogin(dev Device, err error) {
	if len(dev.parts) > 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.logins == nil {
		d.logins = map[loginKey]login{}
	}
	now := d.Clock.Instant()
	for _, key := range dev.loginKeys() {
		last := d.logins[key]
		accepted := err == nil && now.Sub(last.at) > loginTrustedFor // an earlier success may have logged in before the rejection
		switch {
		case errors.Is(err, fencing.ErrLoginRejected), errors.Is(err, fencing.ErrLoginUnclear):
			d.logins[key] = login{at: now, err: dev.cutError(err), generations: map[string]int64{dev.profile: dev.generation}}
		case accepted, !last.pauses(now):
			d.logins[key] = login{at: now}
		}
	}
}

func (l login) pauses(now evidence.Instant) bool {
	if errors.Is(l.err, fencing.ErrLoginUnclear) {
		return now.Sub(l.at) < unclearPause
	}
	return l.err != nil && now.Sub(l.at) < deniedPause
}

// joinPause returns why no routine session may log in to the device, or nil. It ends a pause if the device's profile has changed
// since it joined. d.mu must be held.
func (d *Devices) joinPause(dev Device) error {
	for _, key := range dev.loginKeys() {
		last := d.logins[key]
		joinedWith, joined := last.generations[dev.profile]
		switch {
		case !last.pauses(d.Clock.Instant()):
		case joined && dev.generation > joinedWith:
			delete(d.logins, key)
		default:
			last.generations[dev.profile] = max(joinedWith, dev.generation)
			return dev.cutError(fmt.Errorf("a login with the same address and credentials has failed: %w", dev.explainDenial(last.err)))
		}
	}
	return nil
}

// loginsAhead returns the end of a routine session with the same credentials if no other may begin beside it, or else nil. d.mu
// must be held.
func (d *Devices) loginsAhead(dev Device) <-chan struct{} {
	for _, key := range dev.loginKeys() {
		room := 1
		if last, known := d.logins[key]; known && d.Clock.Instant().Sub(last.at) < loginTrustedFor {
			room = maxLogins
		}
		for l, open := range d.routine {
			if slices.Contains(open.logins, key) {
				room--
			}
			if room == 0 {
				return l.open
			}
		}
	}
	return nil
}

// explainDenial adds to a refusal which Secret it concerns, and when the device is asked again.
func (d Device) explainDenial(err error) error {
	if !errors.Is(err, fencing.ErrDenied) {
		return err
	}
	return fmt.Errorf("%w. So that the account is not locked, the device is asked again only after some minutes, "+
		"or when the Secret or the profile changes", d.nameSecrets(err))
}
