// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package liveread makes reads past the cache cheap: those of one reconcile run at the same time, and those that all
// reconciles need are shared.
package liveread

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/internal/cluster/history"
)

// Timeout is the longest time for one read.
const Timeout = 2 * time.Second

// Batch is a live reader to which reads can be announced. They then run at the same time, so they take only as long as the
// slowest. Each result is returned once, to the first read of that object or list. Any other read goes to the API server.
type Batch struct {
	client.Reader
	shared  *Shared
	pending map[string]*pendingRead
}

type pendingRead struct {
	done   chan struct{}
	object any // an object or a list
	err    error
	// askers is how many requests a shared read answers.
	askers int
}

// Batch returns a new batch of reads from api.
func (s *Shared) Batch(api client.Reader) *Batch {
	return &Batch{Reader: api, shared: s, pending: map[string]*pendingRead{}}
}

// WillGet starts to read an object.
func (b *Batch) WillGet(ctx context.Context, key client.ObjectKey, object client.Object) {
	b.start(ctx, getKey(key, object), object, func(c context.Context) error { return b.Reader.Get(c, key, object) })
}

// WillList starts to read a list. Nobody may change its objects.
func (b *Batch) WillList(ctx context.Context, list client.ObjectList, opts ...client.ListOption) {
	b.WillListAndTrim(ctx, list, func() {}, append(opts, client.UnsafeDisableDeepCopy)...)
}

// WillListAndTrim starts to read a list, and then calls trim.
func (b *Batch) WillListAndTrim(ctx context.Context, list client.ObjectList, trim func(), opts ...client.ListOption) {
	b.start(ctx, listKey(list, opts), list, func(c context.Context) error {
		defer trim()
		return b.Reader.List(c, list, opts...)
	})
}

// WillGetShared is WillGet for an object that other batches read too. Nobody may change the result.
func (b *Batch) WillGetShared(ctx context.Context, key client.ObjectKey, empty client.Object) {
	what := getKey(key, empty)
	b.pending[what] = b.shared.request(ctx, what, Timeout, func(c context.Context) (any, error) {
		object := empty.DeepCopyObject().(client.Object)
		return object, b.Reader.Get(c, key, object)
	})
}

// incidentsKey names the read of all incidents.
const incidentsKey = "incidents"

// WillListIncidents is the same for [history.List].
func (b *Batch) WillListIncidents(ctx context.Context) {
	b.pending[incidentsKey] = b.shared.request(ctx, incidentsKey, Timeout, func(c context.Context) (any, error) {
		all, err := history.List(c, b.Reader)
		return &all, err
	})
}

// Incidents implements [history.Lister].
func (b *Batch) Incidents(ctx context.Context) (all journal.Incidents, err error) {
	if asked, err := b.take(ctx, incidentsKey, &all); asked {
		return all, err
	}
	return history.List(ctx, b.Reader)
}

func (b *Batch) start(ctx context.Context, what string, object any, do func(context.Context) error) {
	q := &pendingRead{done: make(chan struct{}), object: object}
	b.pending[what] = q
	go func() {
		defer close(q.done)
		call, done := context.WithTimeout(ctx, Timeout)
		defer done()
		q.err = do(call)
	}()
}

func getKey(key client.ObjectKey, object client.Object) string {
	return fmt.Sprintf("%T %s", object, key)
}

func listKey(list client.ObjectList, opts []client.ListOption) string {
	o := (&client.ListOptions{}).ApplyOptions(opts)
	return fmt.Sprintf("%T %q %v %v %d %q", list, o.Namespace, o.FieldSelector, o.LabelSelector, o.Limit, o.Continue)
}

// take copies the result of an earlier request into the target, and reports whether there was such a request.
func (b *Batch) take(ctx context.Context, what string, into any) (asked bool, err error) {
	q, asked := b.pending[what]
	if !asked {
		return false, nil
	}
	delete(b.pending, what)
	if err := q.await(ctx, true); err != nil {
		return true, err
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(q.object).Elem())
	return true, nil
}

// await returns the read's error once it has ended. A brief read is awaited beyond the deadline of the context: it has a time limit
// of its own, which for a shared read begins only after the read before it.
func (q *pendingRead) await(ctx context.Context, brief bool) error {
	select {
	case <-q.done:
	case <-ctx.Done():
		if !brief || errors.Is(ctx.Err(), context.Canceled) {
			return ctx.Err()
		}
		<-q.done
	}
	return q.err
}

// Get implements client.Reader.
func (b *Batch) Get(ctx context.Context, key client.ObjectKey, object client.Object, opts ...client.GetOption) error {
	if asked, err := b.take(ctx, getKey(key, object), object); asked {
		return err
	}
	return b.Reader.Get(ctx, key, object, opts...)
}

// List implements client.Reader.
func (b *Batch) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if asked, err := b.take(ctx, listKey(list, opts), list); asked {
		return err
	}
	return b.Reader.List(ctx, list, opts...)
}
