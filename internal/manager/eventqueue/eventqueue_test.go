// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package eventqueue

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/events"
)

type sent struct {
	regarding, related runtime.Object
	message            string
}

// channelRecorder passes each event on.
type channelRecorder chan sent

func (c channelRecorder) Eventf(regarding, related runtime.Object, _, _, _, note string, args ...any) {
	c <- sent{regarding, related, args[0].(string)}
}

// TestEventsAreSentInOrder checks that a caller never waits, and that an event is about the object as it was.
func TestEventsAreSentInOrder(t *testing.T) {
	out := make(channelRecorder)
	q := New(out, clientgoscheme.Scheme)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0", UID: "1"}}
	for _, name := range []string{"db-0", "db-1"} {
		pod.Name = name
		q.Eventf(pod, nil, corev1.EventTypeWarning, "Held", "Held", "pod %s is held", name)
	}
	pod.Name = "another"
	go func() { _ = q.Start(t.Context()) }() // ends with the test
	for _, name := range []string{"db-0", "db-1"} {
		e := <-out
		if ref, ok := e.regarding.(*corev1.ObjectReference); !ok || ref.Name != name || ref.Kind != "Pod" || e.related != nil || e.message != "pod "+name+" is held" {
			t.Errorf("sent %+v, want the event of %s", e, name)
		}
	}
}

func TestLongMessagesAreCutToWhatAnEventTakes(t *testing.T) {
	out := make(channelRecorder, 1)
	q := New(out, clientgoscheme.Scheme)
	go func() { _ = q.Start(t.Context()) }() // ends with the test
	for _, to := range []events.EventRecorder{q, Direct{out}} {
		to.Eventf(&corev1.Pod{}, nil, corev1.EventTypeWarning, "Held", "Held", "it is refused: %s. Repair that", strings.Repeat("x", 900_000))
		if got := (<-out).message; len(got) > 1024 || !strings.HasPrefix(got, "it is refused") || !strings.HasSuffix(got, "Repair that") {
			t.Errorf("%T sends %d bytes: %.1100s", to, len(got), got)
		}
	}
}
