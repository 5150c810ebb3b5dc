// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package stagger connects to a device whose name has several addresses.
package stagger

import (
	"cmp"
	"context"
	"time"
)

// headStart is how long an address is tried alone before the next one is tried beside it, as in RFC 8305.
const headStart = 300 * time.Millisecond

// First tries the addresses in their order, and returns the first result that it gets, or the error of the first address. An
// address that is silent delays the next only briefly. The context of open ends when First returns. Results that come too late
// are given to discard.
func First[T any](ctx context.Context, addresses []string, open func(ctx context.Context, address string) (T, error), discard func(T)) (T, error) {
	type outcome struct {
		index  int
		result T
		err    error
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	outcomes, errs := make(chan outcome, len(addresses)), make([]error, len(addresses))
	for begun, running := 0, 0; begun < len(addresses) || running > 0; {
		var next <-chan time.Time
		if begun < len(addresses) {
			go func(i int) {
				result, err := open(ctx, addresses[i])
				outcomes <- outcome{i, result, err}
			}(begun)
			begun, running, next = begun+1, running+1, time.After(headStart)
		}
		select {
		case <-next:
		case o := <-outcomes:
			if running--; o.err != nil {
				errs[o.index] = o.err
				continue
			}
			go func(left int) {
				for range left {
					if late := <-outcomes; late.err == nil {
						discard(late.result)
					}
				}
			}(running)
			return o.result, nil
		}
	}
	var none T
	return none, cmp.Or(errs...)
}
