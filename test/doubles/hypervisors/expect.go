// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hypervisors

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
)

// Within returns the context of a call that should not need its deadline.
func Within(t testing.TB) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

// Permit returns the permit that the manager gives for a target.
func Permit(target fencing.Target) func(string) error {
	return func(identity string) error { return fencing.SameMachine(identity, target.Identity) }
}

// WantPower fails unless the driver reads this power, with these words.
func WantPower(t testing.TB, d fencing.Driver, target fencing.Target, want fencing.Power, words ...string) {
	t.Helper()
	r, err := d.Observe(Within(t), target)
	if err != nil || r.Power != want {
		t.Fatalf("the driver reads %v (%s; error %v), want %v", r.Power, r.Detail, err, want)
	}
	wantWords(t, r.Detail, words)
}

// WantError fails unless the error is of that kind and has these words.
func WantError(t testing.TB, err, want error, words ...string) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
	if errors.Is(err, fencing.ErrLoginRejected) && !errors.Is(want, fencing.ErrLoginRejected) {
		t.Errorf("error %v says that the login was rejected", err)
	}
	if err != nil {
		wantWords(t, err.Error(), words)
	}
}

// WantRefused fails unless a reading knows nothing and a fence fails, both with this error.
func WantRefused(t testing.TB, d fencing.Driver, target fencing.Target, want error, words ...string) {
	t.Helper()
	r, err := d.Observe(Within(t), target)
	if r.Power != fencing.PowerUnreadable {
		t.Errorf("the driver reads %v (%s), want Unreadable", r.Power, r.Detail)
	}
	WantError(t, err, want, words...)
	_, canPin := errors.AsType[*fencing.UntrustedCertificateError](err)
	if err != nil && canPin != strings.Contains(err.Error(), "is not trusted") {
		t.Errorf("the error has a certificate to pin: %t, but says: %v", canPin, err)
	}
	_, err = d.Isolate(Within(t), target, Permit(target))
	WantError(t, err, want, words...)
}

func wantWords(t testing.TB, said string, words []string) {
	t.Helper()
	for _, w := range words {
		if !strings.Contains(said, w) {
			t.Errorf("%q is not in: %s", w, said)
		}
	}
}
