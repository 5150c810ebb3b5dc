// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package liveread

import (
	"context"
	"fmt"
	"reflect"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// listsAtOnce is how many lists of one lane are read at a time. The cluster decides their size, and hundreds of workers may ask.
const listsAtOnce = 16

// Lists is a live reader that shares equal lists as [Shared] does, and reads a limited number at a time.
type Lists struct {
	client.Reader
	Clock  clock.PassiveClock
	shared Shared
	// slots has a semaphore for each lane.
	slots sync.Map
}

// lane is what lists have in common that wait for each other. The look at a failing host has short time limits, so it never waits
// for the lists of a controller that has time.
type lane struct {
	kind  string
	limit time.Duration
}

// noHurry is the time limit for all other lists. The API server ends any request after it.
const noHurry = time.Minute

func (l *Lists) laneOf(ctx context.Context, list client.ObjectList) lane {
	kind := fmt.Sprintf("%T %s", list, list.GetObjectKind().GroupVersionKind())
	deadline, has := ctx.Deadline()
	for _, limit := range []time.Duration{Timeout, 2 * Timeout} {
		if has && deadline.Sub(l.Clock.Now()) <= limit {
			return lane{kind, limit}
		}
	}
	return lane{kind, noHurry}
}

// List implements client.Reader. As from a cache, the caller gets objects of its own unless it passes client.UnsafeDisableDeepCopy.
func (l *Lists) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	its, empty := l.laneOf(ctx, list), list.DeepCopyObject()
	read := l.shared.request(ctx, fmt.Sprint(its, describe(opts)), its.limit, func(ctx context.Context) (any, error) {
		into := empty.DeepCopyObject().(client.ObjectList)
		return into, l.listInTurn(ctx, its, into, opts)
	})
	if err := read.await(ctx, its.limit != noHurry); err != nil {
		return err
	}
	result := read.object.(runtime.Object)
	onlyReads := ptr.Deref((&client.ListOptions{}).ApplyOptions(opts).UnsafeDisableDeepCopy, false)
	if read.askers > 1 && !onlyReads {
		result = result.DeepCopyObject()
	}
	into := reflect.ValueOf(list).Elem()
	into.Set(reflect.ValueOf(result).Elem())
	if items := into.FieldByName("Items"); read.askers > 1 && onlyReads { // the caller may still sort or filter its list
		items.Set(reflect.AppendSlice(reflect.Zero(items.Type()), items))
	}
	return nil
}

func (l *Lists) listInTurn(ctx context.Context, its lane, into client.ObjectList, opts []client.ListOption) error {
	stored, _ := l.slots.LoadOrStore(its, semaphore.NewWeighted(listsAtOnce))
	slots := stored.(*semaphore.Weighted)
	if err := slots.Acquire(ctx, 1); err != nil {
		return err
	}
	defer slots.Release(1)
	return l.Reader.List(ctx, into, opts...)
}

// describe returns the same text for options that ask for the same list.
func describe(opts []client.ListOption) string {
	all := (&client.ListOptions{}).ApplyOptions(opts)
	var hosts OnHosts
	if len(opts) > 0 {
		hosts, _ = opts[0].(OnHosts)
	}
	return fmt.Sprintf(" %q %v %v %d %q %v %p", all.Namespace, all.FieldSelector, all.LabelSelector, all.Limit, all.Continue, all.Raw, hosts.Hosts)
}
