// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package eventqueue sends Kubernetes events at a limited rate. When many hosts fail at once, there are hundreds of
// events within seconds. Without a limit they would compete with the requests that hold the hosts' pods.
package eventqueue

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	"k8s.io/client-go/tools/reference"
	"k8s.io/client-go/util/flowcontrol"
	logf "sigs.k8s.io/controller-runtime/pkg/log"
)

const (
	// perSecond is how many events are sent a second, after a burst.
	perSecond, burst = 20, 60
	// length is how many events can wait, which is enough for the failover of 500 apps. Further ones are dropped: the status of
	// the objects says the same.
	length = 20_000
)

// Queue is an events.EventRecorder that returns at once and sends later, in order.
type Queue struct {
	recorder events.EventRecorder
	scheme   *runtime.Scheme
	waiting  chan *event
}

// event is one call of Eventf. Its objects may change until it is sent, so it has references to them.
type event struct {
	regarding, related            *corev1.ObjectReference
	kind, reason, action, message string
}

// New returns a queue before the recorder. It sends nothing until Start is called.
func New(recorder events.EventRecorder, scheme *runtime.Scheme) *Queue {
	return &Queue{recorder: recorder, scheme: scheme, waiting: make(chan *event, length)}
}

// Eventf implements events.EventRecorder.
func (q *Queue) Eventf(regarding, related runtime.Object, kind, reason, action, format string, args ...any) {
	e := &event{kind: kind, reason: reason, action: action, message: note(format, args...)}
	var err error
	if e.regarding, err = reference.GetReference(q.scheme, regarding); err != nil {
		logf.Log.Error(err, "Cannot send an event", "reason", reason, "message", e.message)
		return
	}
	if related != nil {
		e.related, _ = reference.GetReference(q.scheme, related) // without it the event is still useful
	}
	select {
	case q.waiting <- e:
	default:
		logf.Log.Info("Too many events wait, so one was dropped", "reason", reason, "message", e.message)
	}
}

// Start sends events until the context ends. It implements manager.Runnable.
func (q *Queue) Start(ctx context.Context) error {
	limit := flowcontrol.NewTokenBucketRateLimiter(perSecond, burst)
	for {
		select {
		case e := <-q.waiting:
			if limit.Wait(ctx) != nil {
				return nil
			}
			q.send(e)
		case <-ctx.Done():
			return nil
		}
	}
}

func (q *Queue) send(e *event) {
	var related runtime.Object
	if e.related != nil {
		related = e.related
	}
	q.recorder.Eventf(e.regarding, related, e.kind, e.reason, e.action, "%s", e.message)
}
