// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package workers keeps the slow or refused writes of one object from delaying the work on others. An admission webhook may
// take 30 s for each write.
package workers

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller"
)

const (
	// count is how many objects are worked on at the same time.
	count = 16
	// firstRetry and lastRetry bound the pause after a failed reconcile. By default it would grow to 17 minutes, and the repair
	// of a webhook causes no event that ends it.
	firstRetry, lastRetry = 5 * time.Millisecond, 10 * time.Second
)

// Several returns the options of a controller whose requests do not depend on each other.
func Several[request comparable]() controller.TypedOptions[request] {
	options := One[request]()
	options.MaxConcurrentReconciles = count
	return options
}

// One returns the options of a controller that reconciles one request at a time.
func One[request comparable]() controller.TypedOptions[request] {
	return controller.TypedOptions[request]{RateLimiter: workqueue.NewTypedItemExponentialFailureRateLimiter[request](firstRetry, lastRetry)}
}

// Each works on several items at the same time, and returns all errors once it has tried every item.
func Each[T any](items []T, work func(T) error) error {
	failed, places := make([]error, len(items)), make(chan struct{}, count)
	var all sync.WaitGroup
	for i, item := range items {
		places <- struct{}{}
		all.Go(func() {
			defer func() {
				if cause := recover(); cause != nil { // as controller-runtime does for the reconcile itself
					failed[i] = fmt.Errorf("panic: %v", cause)
				}
				<-places
			}()
			failed[i] = work(item)
		})
	}
	all.Wait()
	return errors.Join(failed...)
}
