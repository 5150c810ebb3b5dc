// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
)

// TestAllThatADriverSaysIsCut has a driver that cuts and hides nothing.
func TestAllThatADriverSaysIsCut(t *testing.T) {
	junk := strings.Repeat(password+"\x00", 20_000)
	short := func(what string, kept ...any) {
		t.Helper()
		if text := fmt.Sprint(kept...); len(text) > 8<<10 || strings.Contains(text, password[:8]) || strings.Contains(text, "\x00") {
			t.Errorf("%s keeps %d bytes: %.300q", what, len(text), text)
		}
	}
	for name, c := range map[string]struct {
		says   fencing.Reading
		err    error
		reason string
	}{
		"an error":    {fencing.Reading{}, fmt.Errorf("%s: %w", junk, fencing.ErrDenied), v1alpha1.ReasonDeviceDenied},
		"a detail":    {fencing.Reading{Power: fencing.PowerUnreadable, Identity: uuidA, Detail: junk}, nil, v1alpha1.ReasonDeviceUnreadable},
		"a warning":   {fencing.Reading{Power: fencing.PowerOn, Identity: uuidA, Warning: junk, Account: junk}, nil, v1alpha1.ReasonDeviceWarning},
		"an identity": {fencing.Reading{Power: fencing.PowerOn, Identity: junk}, nil, v1alpha1.ReasonIdentityMismatch},
	} {
		b := newBench(t)
		b.says, b.err, b.dev.target.Credentials.Password = c.says, c.err, password
		reading := b.reads(c.says.Power)
		ready, _ := b.Readiness(t.Context(), b.dev, Check{})
		if short(name, reading, ready, b.record(b.dev).last.Reading); ready.Reason != c.reason {
			t.Errorf("%s: the reason is %s, want %s", name, ready.Reason, c.reason)
		}
	}
	for want, err := range map[evidence.AttemptState]error{
		evidence.AttemptAccepted: nil, evidence.AttemptFailed: errors.New(junk), evidence.AttemptUnclear: fmt.Errorf("%s: %w", junk, fencing.ErrUnclear),
	} {
		b := newBench(t)
		b.dev.target.Credentials.Password = password
		b.driver.isolate = func(context.Context, func(string) error) (fencing.Receipt, error) {
			return fencing.Receipt{Detail: junk, After: fencing.Reading{Power: fencing.PowerOff, Identity: junk, Detail: junk}}, err
		}
		got := b.SwitchOff(t.Context(), b.dev, orderFor(b.dev))
		if short("a command", got.Message, b.record(b.dev).last.Reading); got.State != want {
			t.Errorf("the command is %s, want %s", got.State, want)
		}
	}
}

func TestIdentitiesAreComparedUncut(t *testing.T) {
	blanks, serial := strings.Repeat(" ", 1<<20), strings.Repeat("s", 1<<20)
	for name, c := range map[string]struct {
		ofNode, ofDevice string
		want             evidence.Identity
	}{
		"blanks around":           {uuidA, blanks + uuidA + blanks, evidence.IdentityMatches},
		"more after the blanks":   {uuidA, uuidA + blanks + "x", evidence.IdentityDiffers},
		"equal and long":          {serial, serial, evidence.IdentityMatches},
		"different in the middle": {serial + "a" + serial, serial + "b" + serial, evidence.IdentityDiffers},
	} {
		b := newBench(t)
		b.dev.SystemUUID, b.says.Identity = HostOf(node("a", c.ofNode)).SystemUUID, c.ofDevice
		if got := b.reads(fencing.PowerOff).Identity; got != c.want {
			t.Errorf("%s: the identity %s, want %s", name, got, c.want)
		}
	}
}

func TestLongFieldOfANodeIsNoAddress(t *testing.T) {
	n, long := node("a", uuidA), strings.Repeat("x", 2000)
	n.Annotations = map[string]string{"short": "bmc-a", "long": long}
	m := v1alpha1.DeviceMethod{Driver: "redfish", HostTemplate: &v1alpha1.HostTemplate{Address: "${metadata.annotations['short']}",
		Options: map[string]string{"certificateAuthority": "${metadata.annotations['long']}"}}}
	if h, err := hostEntry(m, n); err != nil || h.Options["certificateAuthority"] != long {
		t.Errorf("a long certificate: %v", err)
	}
	m.HostTemplate.Address = "${metadata.annotations['long']}"
	_, err := hostEntry(m, n)
	wantError(t, err, fencing.ErrInvalidTarget, "hostTemplate.address", "1024 bytes")
}
