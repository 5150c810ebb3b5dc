// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulation

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"time"
)

func TestNetworkPacketLoss(t *testing.T) {
	const sent = 200 // fewer than a socket holds
	for loss, want := range map[float64][2]int{0: {sent, sent}, 0.5: {sent / 4, 3 * sent / 4}, 1: {0, 0}} {
		n := newNetwork(0)
		n.setLoss(loss)
		a, b := n.attach(1), n.attach(2)
		for range sent {
			if _, err := a.WriteTo([]byte("word"), b.address()); err != nil {
				t.Fatal(err)
			}
		}
		n.setLoss(0)
		n.delay = 100 * time.Millisecond // the end arrives after all other packets
		if _, err := a.WriteTo([]byte("end"), b.address()); err != nil {
			t.Fatal(err)
		}
		arrived := 0
		for p := range b.packets {
			if string(p.Buf) == "end" {
				break
			}
			arrived++
		}
		if arrived < want[0] || arrived > want[1] {
			t.Errorf("with a loss of %v %d of %d packets arrived", loss, arrived, sent)
		}
		if packets, bytes := a.sent.Load(), a.bytes.Load(); packets != sent+1 || bytes != sent*(4+headers)+3+headers {
			t.Errorf("%d packets of %d bytes were counted", packets, bytes)
		}
	}
}

// TestDisconnectedLinkIsSilent tests that packets to a disconnected host vanish without an error, and that streams to
// it time out.
func TestDisconnectedLinkIsSilent(t *testing.T) {
	n := newNetwork(0)
	a, b := n.attach(1), n.attach(2)
	go func() {
		c := <-b.streams
		_, _ = c.Write([]byte("heard"))
		_ = c.Close()
	}()
	c, err := a.DialTimeout(b.address(), time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if text, err := io.ReadAll(c); err != nil || string(text) != "heard" {
		t.Errorf("the stream said %q (%v)", text, err)
	}
	b.disconnect()
	if _, err := a.WriteTo([]byte("word"), b.address()); err != nil {
		t.Errorf("send a packet to a disconnected host: %v", err)
	}
	if _, err := a.DialTimeout(b.address(), 10*time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) || !strings.Contains(err.Error(), b.address()) {
		t.Errorf("open a stream to a disconnected host: %v", err)
	}
	if _, err := b.WriteTo([]byte("word"), a.address()); err != nil || b.sent.Load() != 0 {
		t.Errorf("send a packet from a disconnected host: %v, %d sent", err, b.sent.Load())
	}
}

// TestBufferedConnFlushesOnClose tests that data written before Close arrives.
func TestBufferedConnFlushesOnClose(t *testing.T) {
	here, far := pipe()
	for range 3 {
		if _, err := here.Write([]byte("word ")); err != nil {
			t.Fatal(err)
		}
	}
	if err := here.Close(); err != nil {
		t.Fatal(err)
	}
	if text, err := io.ReadAll(far); err != nil || string(text) != "word word word " {
		t.Errorf("%q was read (%v)", text, err)
	}
	if _, err := here.Write([]byte("late")); err == nil {
		t.Error("a closed connection accepted a write")
	}
	if _, err := here.Read(make([]byte, 1)); err == nil {
		t.Error("a closed connection returned data")
	}
	if err := far.Close(); err != nil {
		t.Error(err)
	}
}
