// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package liveread

import (
	"context"
	"testing"
)

func TestSharedReadBeginsAfterItWasAskedFor(t *testing.T) {
	var shared Shared
	begun, answer := make(chan struct{}), make(chan int)
	ask := func() *pendingRead {
		return shared.request(t.Context(), "list", Timeout, func(context.Context) (any, error) {
			begun <- struct{}{}
			return new(<-answer), nil
		})
	}
	first := ask()
	<-begun
	second, third := ask(), ask()
	if second == first || third != second {
		t.Fatal("those who ask during a read do not share the next one")
	}
	answer <- 1
	<-begun
	answer <- 2
	if <-second.done; *first.object.(*int) != 1 || *second.object.(*int) != 2 {
		t.Errorf("the answers are %d and %d, want 1 and 2", *first.object.(*int), *second.object.(*int))
	}
}
