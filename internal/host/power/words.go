// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// This file bounds all that a driver returns before it is kept, whatever the driver itself has done about that.

// maxPlainWord is the length up to which a password may be a word of a message, such as "password". To hide it there would
// give it away, so only the drivers hide it, in what they quote.
const maxPlainWord = 8

// passwords returns those that are hidden in all messages about the device.
func (d Device) passwords() (all []string) {
	for _, p := range append([]Device{d}, d.parts...) {
		if password := p.target.Credentials.Password; len(password) > maxPlainWord {
			all = append(all, password)
		}
	}
	return all
}

func (d Device) cut(message string) string {
	return foreign.Cut(message, foreign.MaxMessage, d.passwords()...)
}

func (d Device) cutError(err error) error { return foreign.Error(err, d.passwords()...) }

func (d Device) cutReading(r fencing.Reading) fencing.Reading {
	r.Detail, r.Warning = d.cut(r.Detail), d.cut(r.Warning)
	r.Identity, r.Account = shortIdentity(r.Identity), foreign.ID(r.Account, foreign.MaxText)
	return r
}

// shortIdentity returns what compares as the whole identity does. observation.SystemUUID does the same for a Node's.
func shortIdentity(identity string) string {
	if len(identity) > foreign.MaxID {
		identity = fencing.Normalise(identity)
	}
	return foreign.ID(identity, foreign.MaxID)
}
