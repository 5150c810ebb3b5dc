// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ipmi

import (
	"context"
	"crypto/rand"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
)

// strictness describes a board that answers each RAKP message of a handshake only once, and whose answers get lost.
type strictness struct {
	// question is the kind of message whose answer is lost, in so many handshakes.
	question byte
	losses   int
	// refusal is its status for a repetition. With 0 it ignores one.
	refusal byte
	// late delays that refusal until the same question of the next handshake, whose answer it replaces.
	late bool
}

// strictBoard counts the handshakes that the driver has begun, and those that it has ended with an error.
type strictBoard struct {
	board
	begun, ended int
}

func newStrictBoard(s strictness) *strictBoard {
	b := &strictBoard{board: board{privilege: ofRAKP1}}
	var asked bool
	var delayed []byte
	b.tamper = func(datagram []byte, honest func() []byte) []byte {
		kind, tag := datagram[5], datagram[payloadAt]
		switch {
		case kind == payloadOpenRequest:
			b.begun, asked = b.begun+1, false
		case kind == payloadRAKP3 && datagram[payloadAt+1] != 0:
			b.ended++
		case kind != s.question:
		case !asked && b.begun <= s.losses:
			asked = true
			honest()
			return nil
		case !asked && delayed != nil:
			refusal := delayed
			delayed = nil
			return refusal
		case !asked:
		case s.refusal == 0:
			return nil
		case s.late:
			delayed = setup(kind+1, []byte{tag, s.refusal})
			return nil
		default:
			return setup(kind+1, []byte{tag, s.refusal})
		}
		return honest()
	}
	return b
}

func TestStalledHandshakeBeginsAgain(t *testing.T) {
	const usual = 5 * time.Second // the default of timeoutSeconds
	a, err := accessOf(fencing.Target{Address: "bmc", Credentials: fencing.Credentials{Username: simUser, Password: simPassword}})
	if err != nil {
		t.Fatal(err)
	}
	for says, c := range map[string]struct {
		board      strictness
		limit      time.Duration
		want       error
		handshakes int
	}{
		"RAKP 2 is lost":                     {strictness{question: payloadRAKP1, losses: 1}, usual, nil, 2},
		"RAKP 4 is lost":                     {strictness{question: payloadRAKP3, losses: 1}, usual, nil, 2},
		"the board has dropped the session":  {strictness{question: payloadRAKP3, losses: 1, refusal: 0x02}, usual, nil, 2},
		"the old handshake is refused late":  {strictness{question: payloadRAKP3, losses: 1, refusal: 0x0F, late: true}, usual, nil, 2},
		"a refused login is not tried again": {strictness{question: payloadRAKP3, losses: 1, refusal: 0x0F}, usual, fencing.ErrUnreachable, 1},
		"a new handshake gets no new time":   {strictness{question: payloadRAKP1, losses: 2}, usual, fencing.ErrUnreachable, 2},
		"every handshake stalls":             {strictness{question: payloadRAKP1, losses: 100}, 2 * time.Minute, fencing.ErrUnreachable, maxHandshakes},
	} {
		t.Run(says, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, done := context.WithTimeout(t.Context(), c.limit)
				defer done()
				b := newStrictBoard(c.board)
				commands := 0
				s, err := openSession(ctx, b.slow(ctx, t, func(byte) time.Duration { return 0 }), a, rand.Reader)
				if err == nil {
					commands = 1
					_, err = s.control(ctx, powerDown, fencing.PowerOn)
				}
				wantKind(t, says, err, c.want)
				<-ctx.Done()
				synctest.Wait()
				ends := 0
				if c.board.question == payloadRAKP3 { // only a handshake that has had a RAKP 2 is ended
					ends = c.handshakes - 1
				}
				if b.begun != c.handshakes || b.ended != ends || b.controls != commands {
					t.Errorf("the board saw %d handshakes, the end of %d, and %d power commands; want %d, %d and %d",
						b.begun, b.ended, b.controls, c.handshakes, ends, commands)
				}
			})
		})
	}
}
