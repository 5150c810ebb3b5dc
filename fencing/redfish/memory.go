// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package redfish

import (
	"crypto/sha256"
	"errors"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
)

// memory is what a call leaves for the next one. It only saves requests: everything in it is checked before it counts.
type memory struct {
	// system is the path of the system that had the host's identity.
	system string
	scheme scheme
	// refused is the digest of the credentials that the last call was refused with, or zero.
	refused [sha256.Size]byte
	// dropsReused is true if each request needs a connection of its own.
	dropsReused bool
	stored      time.Time
}

// memoryLasts is how long a memory is kept that no call renews.
const memoryLasts = 24 * time.Hour

// memoryKey names a host at a device.
type memoryKey struct{ address, identity string }

// recall gives the connection what the driver knows. The refusal of other credentials says nothing about the scheme.
func (d Driver) recall(c *connection, identity string) {
	if d.memories == nil {
		return
	}
	if known, ok := d.memories.Load(memoryKey{c.address, identity}); ok {
		c.memory = known.(memory)
	}
	if c.refused != [sha256.Size]byte{} && c.refused != c.digest() {
		c.memory = memory{system: c.system, dropsReused: c.dropsReused}
	}
}

// remember keeps the scheme that has worked. After a refusal the next call uses the other one, because somebody may have
// switched this one off.
func (d Driver) remember(c *connection, identity string) {
	next := memory{system: c.system, scheme: basicOnly, dropsReused: c.dropsReused}
	switch {
	case d.memories == nil:
		return
	case c.token != "" && c.refused != [sha256.Size]byte{}:
		next.scheme = basicThenSession // the account may have been locked, and Basic authentication is faster
	case c.token != "":
		next.scheme = sessionOnly
	case errors.Is(c.refusal, fencing.ErrDenied):
		next.refused = c.digest()
		if c.scheme != sessionOnly {
			next.scheme = sessionOnly
		}
	case c.accepted && c.refusal == nil:
	case c.dropsReused:
		next.scheme = basicThenSession // the login may have failed for that
	default:
		return
	}
	d.keep(memoryKey{c.address, identity}, next)
}

// keep stores a memory. That of a new host makes room by dropping those of hosts that are gone.
func (d Driver) keep(key memoryKey, next memory) {
	next.stored = time.Now()
	if _, known := d.memories.Swap(key, next); known {
		return
	}
	d.memories.Range(func(other, old any) bool {
		if time.Since(old.(memory).stored) > memoryLasts {
			d.memories.CompareAndDelete(other, old)
		}
		return true
	})
}

func (c *connection) digest() [sha256.Size]byte {
	return sha256.Sum256([]byte(c.credentials.Username + "\x00" + c.credentials.Password))
}
