// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package stagger

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestFirst(t *testing.T) {
	refused := errors.New("refused")
	open := func(ctx context.Context, address string) (string, error) {
		switch address {
		case "silent":
			<-ctx.Done()
			return "", ctx.Err()
		case "refuses":
			return "", refused
		case "slow":
			<-time.After(time.Second)
		}
		return address, nil
	}
	for name, c := range map[string]struct {
		addresses       []string
		want, discarded string
		err             error
	}{
		"the first answers":    {addresses: []string{"a", "b"}, want: "a"},
		"the first is silent":  {addresses: []string{"silent", "b"}, want: "b"},
		"the first refuses":    {addresses: []string{"refuses", "silent", "c"}, want: "c"},
		"the first comes late": {addresses: []string{"slow", "b"}, want: "b", discarded: "slow"},
		"only a slow one":      {addresses: []string{"slow", "silent"}, want: "slow"},
		"none answers":         {addresses: []string{"refuses", "silent"}, err: refused},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, done := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			defer done()
			discarded := make(chan string, 1)
			got, err := First(ctx, c.addresses, open, func(late string) { discarded <- late })
			if got != c.want || !errors.Is(err, c.err) {
				t.Errorf("%s: got %q, %v", name, got, err)
			}
			if c.discarded != "" && <-discarded != c.discarded {
				t.Errorf("%s: another result was discarded", name)
			}
		})
	}
}
