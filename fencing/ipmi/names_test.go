// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ipmi

import (
	"bytes"
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/names"
)

// dns is a DNS server that can fail, or be dead and answer nobody.
type dns struct {
	fails, dead atomic.Bool
	asked       atomic.Int32
}

func (d *dns) lookup(ctx context.Context, name string) ([]string, error) {
	d.asked.Add(1)
	switch {
	case d.dead.Load():
		<-ctx.Done()
		return nil, ctx.Err()
	case d.fails.Load():
		return nil, errors.New("lookup " + name + ": server misbehaving")
	}
	return []string{"127.0.0.1"}, nil
}

func TestDeviceGivenByNameIsReachedWhileItsNameDoesNotResolve(t *testing.T) {
	for says, fault := range map[string]func(*dns){
		"DNS answers with an error": func(d *dns) { d.fails.Store(true) },
		"DNS does not answer":       func(d *dns) { d.dead.Store(true) },
	} {
		t.Run(says, func(t *testing.T) {
			var server dns
			driver := Driver{names: names.New(server.lookup)}
			target := (&board{privilege: ofRAKP1, guid: bytes.Repeat([]byte{0x42}, 16)}).serve(t)
			target.Address = "bmc.example.com"
			for range 3 { // it resolves, then it does not, twice
				ctx, cancel := context.WithTimeout(t.Context(), 8*time.Second)
				r, err := driver.Observe(ctx, target)
				cancel()
				if err != nil || r.Power != fencing.PowerOn {
					t.Fatalf("got %+v, %v", r, err)
				}
				fault(&server)
			}
		})
	}
}

func TestNameThatNeverResolvedIsNotWaitedForWithinTheWholeCall(t *testing.T) {
	var server dns
	server.dead.Store(true)
	ctx, cancel := context.WithTimeout(t.Context(), 6*time.Second)
	defer cancel()
	_, err := Driver{names: names.New(server.lookup)}.Observe(ctx, fencing.Target{Address: "bmc.example.com", Credentials: fencing.Credentials{Username: "u", Password: "p"}})
	if !errors.Is(err, fencing.ErrUnreachable) || !strings.Contains(err.Error(), "bmc.example.com does not resolve") || ctx.Err() != nil {
		t.Errorf("error %v, the call's time is over: %v; want %v with the name, in time", err, ctx.Err(), fencing.ErrUnreachable)
	}
}

func TestDeviceIsReachedAtTheSecondAddressOfItsName(t *testing.T) {
	b := &board{privilege: ofRAKP1, guid: bytes.Repeat([]byte{0x42}, 16)}
	target := b.serve(t)
	silent, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 2), Port: target.Port})
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	target.Address = "bmc.example.com"
	both := names.New(func(context.Context, string) ([]string, error) { return []string{"127.0.0.2", "127.0.0.1"}, nil })
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if r, err := (Driver{names: both}).Observe(ctx, target); err != nil || r.Power != fencing.PowerOn {
		t.Errorf("got %+v, %v", r, err)
	}
}
