// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package attestations says how long a HostAttestation counts.
package attestations

import (
	"cmp"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// clockSkew is how far this machine's clock may be behind the API server's. An attestation that was created later than
// that does not count.
const clockSkew = time.Minute

// Expired reports whether an attestation no longer counts. It expires by the wall clock, or when this
// process has watched it for its full duration, whichever is first: setting the clock back does not prolong it. An
// attestation from the future, beyond clockSkew, counts as expired.
func Expired(a *v1alpha1.HostAttestation, now time.Time, watched time.Duration) bool {
	span := Lasts(a)
	age := now.Sub(a.CreationTimestamp.Time)
	return age >= span || age < -clockSkew || watched >= span
}

// Lasts returns how long after its creation an attestation expires.
func Lasts(a *v1alpha1.HostAttestation) time.Duration {
	return time.Duration(cmp.Or(a.Spec.ExpiresInSeconds, 3600)) * time.Second
}
