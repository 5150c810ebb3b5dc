// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package array

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// withFault returns an array whose volume has a fault, and the mount of host-1 with an open file.
func withFault(t *testing.T, fault DetachFault) (*Array, session) {
	t.Helper()
	a := withVolume(t, Enforcing)
	if _, err := a.Attach("v", "host-1"); err != nil {
		t.Fatal(err)
	}
	if err := a.SetDetachFault("v", fault); err != nil {
		t.Fatal(err)
	}
	old := mounted(t, a, "host-1", "b1")
	old.createFile(t)
	return a, old
}

func TestSlowDetachCutsTheHostAtItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, old := withFault(t, DetachSlow)
		begin, ended := time.Now(), make(chan error)
		detach := func() { _, err := a.Detach("v", "host-1"); ended <- err }
		go detach()
		<-time.After(SlowDetach / 2)
		if errno := old.appendText("x"); errno != 0 {
			t.Errorf("a write during the detach: %v", errno)
		}
		go detach() // the attacher repeats its call
		for range 2 {
			if err := <-ended; err != nil || time.Since(begin) != SlowDetach {
				t.Errorf("a call ended after %v with %v", time.Since(begin), err)
			}
		}
		if errno := old.appendText("x"); errno != syscall.EIO {
			t.Errorf("a write after the detach: %v, want EIO", errno)
		}
	})
}

func TestFailedDetachKeepsTheHostAttached(t *testing.T) {
	a, old := withFault(t, DetachFails)
	if _, err := a.Detach("v", "host-1"); err == nil {
		t.Error("the detach succeeded")
	}
	if _, err := a.Attach("v", "host-2"); err == nil {
		t.Error("a second host was attached")
	}
	if errno := old.appendText("x"); errno != 0 {
		t.Errorf("a write after the failure: %v", errno)
	}
	if err := a.SetDetachFault("v", DetachClear); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Detach("v", "host-1"); err != nil || old.appendText("x") != syscall.EIO {
		t.Errorf("without the fault, the detach did not cut the host off: %v", err)
	}
}

func TestLyingDetachAllowsTwoWriters(t *testing.T) {
	a, old := withFault(t, DetachLies)
	if _, err := a.Detach("v", "host-1"); err != nil {
		t.Fatal(err)
	}
	if _, err := a.Attach("v", "host-2"); err != nil {
		t.Fatal(err)
	}
	next := mounted(t, a, "host-2", "b1")
	next.createFile(t)
	if first, second := next.appendText("x"), old.appendText("x"); first != 0 || second != 0 {
		t.Errorf("the new host's write: %v; the old host's: %v", first, second)
	}
}

func TestDetachFaultsAreChecked(t *testing.T) {
	if err := withVolume(t, Enforcing).SetDetachFault("v", "late"); err == nil || !strings.Contains(err.Error(), "use slow, fail, lie or clear") {
		t.Errorf("an unknown mode: %v", err)
	}
	if err := withVolume(t, Permissive).SetDetachFault("v", DetachSlow); err == nil || !strings.Contains(err.Error(), "never detached") {
		t.Errorf("a permissive volume: %v", err)
	}
}
