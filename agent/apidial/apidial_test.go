// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package apidial

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeadServersCostOnePauseEach(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		working, other := net.Pipe()
		defer other.Close()
		conn, err := First(t.Context(), maxAttempts, againAfter, func(ctx context.Context, number int) (net.Conn, error) {
			switch number {
			case 1:
				return nil, errors.New("refused")
			case 3:
				return working, nil
			}
			<-ctx.Done()
			return nil, ctx.Err()
		})
		if took := time.Since(began); err != nil || conn != working || took != 2*againAfter {
			t.Errorf("got %v, %v after %s", conn, err, took)
		}
	})
}

func TestFirstErrorIsReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		errs := []error{errors.New("first"), errors.New("second")}
		_, err := First(t.Context(), len(errs), againAfter, func(_ context.Context, number int) (net.Conn, error) { return nil, errs[number] })
		if !errors.Is(err, errs[0]) {
			t.Error(err)
		}
	})
}

// TestLimitFollowsWrites keeps the short limit for as long as a write may be unacknowledged, and no longer.
func TestLimitFollowsWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		go func() { _, _ = io.Copy(io.Discard, far) }()
		var limit atomic.Int64
		conn := newLimitedConn(near, func(d time.Duration) { limit.Store(int64(d)) })
		expect := func(after, want time.Duration) {
			t.Helper()
			if time.Sleep(after); time.Duration(limit.Load()) != want {
				t.Errorf("the limit is %s, want %s", time.Duration(limit.Load()), want)
			}
		}
		for range 2 {
			expect(0, idleLimit)
			for range 3 {
				if _, err := conn.Write([]byte("request")); err != nil {
					t.Fatal(err)
				}
				expect(sendingLimit, sendingLimit)
			}
			expect(dialer.KeepAliveConfig.Interval/2, idleLimit)
		}
	})
}
