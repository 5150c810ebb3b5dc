// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package array

import (
	"fmt"
	"time"
)

// DetachFault is how the detaching of a volume misbehaves.
type DetachFault string

// The faults of detaching.
const (
	// DetachClear is no fault.
	DetachClear DetachFault = "clear"
	// DetachSlow takes SlowDetach from the first request on. Until then the host can write.
	DetachSlow DetachFault = "slow"
	// DetachFails returns an error, and the host stays attached.
	DetachFails DetachFault = "fail"
	// DetachLies reports success and frees the volume for other hosts, but the existing mounts can still write.
	DetachLies DetachFault = "lie"
)

// SlowDetach is the duration of a slow detach. It is longer than the attacher waits for one call.
const SlowDetach = 20 * time.Second

// SetDetachFault replaces the fault of an enforcing volume. It lasts until the array ends.
func (a *Array) SetDetachFault(name string, fault DetachFault) error {
	if fault != DetachClear && fault != DetachSlow && fault != DetachFails && fault != DetachLies {
		return refuse(KindInvalid, "mode %q: use slow, fail, lie or clear", fault)
	}
	v, err := a.find(name)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.record.Class != Enforcing {
		return refuse(KindInvalid, "volume %q is %s and is never detached: use an enforcing one", name, v.record.Class)
	}
	v.fault, v.detachAt = fault, time.Time{}
	return nil
}

// attachedTo reports whether the volume is attached to host, or to any host if host is empty. The caller holds mu.
func (v *volume) attachedTo(host string) bool {
	h := v.record.Holder
	return h != nil && (host == "" || h.Host == host)
}

// detachDelay returns how much longer the detach from host takes. Repeated requests wait for the same operation.
func (v *volume) detachDelay(host string) time.Duration {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.fault != DetachSlow || !v.attachedTo(host) {
		return 0
	}
	if v.detachAt.IsZero() {
		v.detachAt = time.Now().Add(SlowDetach)
	}
	return time.Until(v.detachAt)
}

// detach ends the attachment to host, or to any host if host is empty. It does nothing if the volume is not attached to
// that host.
func (v *volume) detach(host string) error {
	if delay := v.detachDelay(host); delay > 0 {
		<-time.After(delay)
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	switch {
	case v.record.Class != Enforcing:
		return refuse(KindInvalid, "volume %q is %s: it cannot be detached, only isolating the host keeps it away", v.record.Name, v.record.Class)
	case !v.attachedTo(host):
		return nil
	case v.fault == DetachFails:
		return fmt.Errorf("volume %q has the fault %s and stays attached: set the mode clear", v.record.Name, v.fault)
	case v.fault == DetachLies:
		for _, m := range v.mounts {
			m.uncut = v.admits(m)
		}
	}
	v.detachAt = time.Time{}
	return v.change("detach", func(r *Record) { r.Holder = nil })
}
