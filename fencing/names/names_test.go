// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package names_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/fencing/names"
)

// TestLookupGoesOnAfterItsCall: the first DNS server of two may be dead, and a resolver asks the second one after 5 s.
func TestLookupGoesOnAfterItsCall(t *testing.T) {
	answer := make(chan struct{})
	n := names.New(func(context.Context, string) ([]string, error) {
		<-answer
		return []string{"192.0.2.1"}, nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := n.Addresses(ctx, "bmc"); err == nil {
		t.Fatal("an answer came that nobody gave")
	}
	close(answer)
	if got, err := n.Addresses(t.Context(), "bmc"); err != nil || got[0] != "192.0.2.1" {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAddressIsNotLookedUp(t *testing.T) {
	var asked atomic.Bool
	n := names.New(func(context.Context, string) ([]string, error) { asked.Store(true); return nil, nil })
	for _, address := range []string{"192.0.2.1", "2001:db8::1", "fe80::1%eth0"} {
		if got, err := n.Addresses(t.Context(), address); err != nil || len(got) != 1 || got[0] != address || asked.Load() {
			t.Errorf("%s: got %v, %v; looked up: %v", address, got, err, asked.Load())
		}
	}
}

// TestUnusedNamesAreForgotten keeps a name that is asked for, however long it has not resolved.
func TestUnusedNamesAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var resolves atomic.Value
		n := names.New(func(_ context.Context, name string) ([]string, error) {
			if name != resolves.Load() {
				return nil, errors.New("no such host")
			}
			return []string{"192.0.2.1"}, nil
		})
		known := func(name string) bool { _, err := n.Addresses(t.Context(), name); return err == nil }
		for _, name := range []string{"used", "removed", "new", "newer"} {
			if resolves.Store(name); !known(name) || !known("used") {
				t.Fatalf("%s or the name in use is unknown", name)
			}
			time.Sleep(13 * time.Hour)
		}
		if known("removed") {
			t.Error("the name of a removed device is still known")
		}
	})
}
