// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ports_test

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/holdfast-dev/holdfast/test/lab/ports"
)

func listen(t *testing.T, address string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// TestReservedPortGoesToNobodyElse draws so many ports that Linux would repeat about 14 of those that were only found free.
func TestReservedPortGoesToNobodyElse(t *testing.T) {
	reserved := map[string]bool{}
	for range 50 {
		reserved[ports.Reserve(t).String()] = true
	}
	for range 2000 {
		l := listen(t, "127.0.0.1:0")
		_ = l.Close()
		if reserved[l.Addr().String()] {
			t.Fatalf("another listener got %s", l.Addr())
		}
	}
}

func TestReservedPortAnswersOnlyWhileAServerListens(t *testing.T) {
	address := ports.Reserve(t).String()
	for range 2 {
		if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("without a server: %v, want a refusal", err)
		}
		l := listen(t, address)
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatalf("with a server: %v", err)
		}
		_, _ = conn.Close(), l.Close()
	}
}
