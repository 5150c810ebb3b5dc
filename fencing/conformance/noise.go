// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package conformance

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-dev/holdfast/fencing"
)

// maxWords limits an error or a detail. Statuses have one for each node and command.
const maxWords = 2000

// relayed is a bench whose target is a relay.
type relayed struct {
	*bench
	*relay
}

func ofRelay(clause func(relayed)) func(*bench) {
	return func(b *bench) {
		if b.protocol != "" {
			clause(relayed{b, startRelay(b)})
		}
	}
}

// outcome is what one call has returned.
type outcome struct {
	power fencing.Power
	words []string
	err   error
}

func (b relayed) observeOnce(ctx context.Context) outcome {
	r, err := b.driver.Observe(ctx, b.host.Target)
	return outcome{r.Power, []string{r.Detail, r.Warning, r.Account}, err}
}

func (b relayed) isolateOnce(ctx context.Context) outcome {
	r, err := b.driver.Isolate(ctx, b.host.Target, func(string) error { return nil })
	return outcome{r.After.Power, []string{r.Detail, r.After.Detail, r.After.Warning}, err}
}

func (b relayed) checkRightsOnce(ctx context.Context) (o outcome) {
	if checker, can := b.driver.(fencing.RightsChecker); can {
		o.err = checker.CheckRights(ctx, b.host.Target)
	}
	return o
}

// answersOf returns the number of answers that a call needs of an honest device, once the driver has learned what it keeps.
func (b relayed) answersOf(call func(context.Context) outcome) (n int) {
	b.Helper()
	for range 2 {
		var o outcome
		if n = b.play(b.context(), noise{once: true}, 0, func(ctx context.Context) { o = call(ctx) }); o.err != nil {
			b.Fatalf("through a relay that changes nothing: %v", o.err)
		}
	}
	return n
}

// disturb makes a call in which the noise follows the first answers, and checks what holds for every such call.
func (b relayed) disturb(call func(context.Context) outcome, with noise, first int) (o outcome, what string) {
	b.Helper()
	what = fmt.Sprintf("%s after %d honest answers", with.name, first)
	if b.play(b.context(), with, first, func(ctx context.Context) { o = call(ctx) }); b.exhausted.Swap(false) {
		b.Errorf("%s: the driver reads more than %d MiB", what, endless>>20)
	}
	if o.err != nil {
		o.words = append(o.words, o.err.Error())
	}
	password := b.host.Target.Credentials.Password
	piece := min(len(password), 8)
	for _, words := range o.words {
		switch {
		case len(words) > maxWords:
			b.Errorf("%s: the words have %d bytes: %.200q", what, len(words), words)
		case !utf8.ValidString(words) || strings.ContainsFunc(words, func(r rune) bool { return !unicode.IsPrint(r) }):
			b.Errorf("%s: the words are not printable: %q", what, words)
		case piece > 0 && (strings.Contains(words, password[:piece]) || strings.Contains(words, password[len(password)-piece:])):
			b.Errorf("%s: the words have a part of the password: %q", what, words)
		}
	}
	return o, what
}

// noiseIsNoReading has a host that is really off, so that an answer which only goes on for too long begins with the truth.
func noiseIsNoReading(b relayed) {
	b.host.Truth.SetOn(b, false)
	for first := range b.answersOf(b.observeOnce) {
		without, _ := b.disturb(b.observeOnce, b.lost, first)
		for _, with := range b.noises {
			o, what := b.disturb(b.observeOnce, with, first)
			if o.power != fencing.PowerUnreadable && o.power != without.power || errors.Is(o.err, fencing.ErrNotFound) {
				b.Errorf("%s: observe says %v (%v), and without those answers %v", what, o.power, o.err, without.power)
			}
		}
	}
	b.wantOff(0)
}

func noiseIsNoRefusal(b relayed) {
	isolate := func(ctx context.Context) outcome {
		b.host.Truth.SetOn(b, true)
		return b.isolateOnce(ctx)
	}
	for first := range b.answersOf(isolate) {
		for _, with := range b.noises {
			before := b.taken().Off
			if o, what := b.disturb(isolate, with, first); b.taken().Off > before && o.err != nil && !errors.Is(o.err, fencing.ErrUnclear) {
				b.Errorf("%s: error %v says that nothing was commanded, the device took off", what, o.err)
			}
		}
	}
}

// swollenFields makes one text of one answer long and unprintable at a time. The host stays on.
func swollenFields(b relayed) {
	if b.protocol != HTTPS {
		return // the relay cannot read the fields
	}
	b.setFault(FaultIgnore)
	type change struct {
		call          func(context.Context) outcome
		answer, field int
	}
	var changes []change
	known := map[string]bool{}
	for _, call := range []func(context.Context) outcome{b.observeOnce, b.checkRightsOnce, b.isolateOnce} {
		b.answersOf(call)
		for answer, body := range b.honestBodies() {
			for field := range fieldsOf(body) {
				if !known[body] {
					changes = append(changes, change{call, answer, field})
				}
			}
			known[body] = true
		}
	}
	for _, c := range changes {
		if o, what := b.disturb(c.call, swollen(c.field, b.junk), c.answer); o.power == fencing.PowerOff || o.power == fencing.PowerGone {
			b.Errorf("%s: the driver says %v of a host that is on", what, o.power)
		}
	}
}
