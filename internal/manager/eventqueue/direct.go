// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package eventqueue

import (
	"fmt"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"

	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// note returns the message of an Event. The API server refuses an Event with a longer one.
func note(format string, args ...any) string {
	return foreign.Cut(fmt.Sprintf(format, args...), foreign.MaxMessage)
}

// Direct is an events.EventRecorder that cuts messages as a Queue does, and sends them at once.
type Direct struct{ Recorder events.EventRecorder }

// Eventf implements events.EventRecorder.
func (d Direct) Eventf(regarding, related runtime.Object, kind, reason, action, format string, args ...any) {
	d.Recorder.Eventf(regarding, related, kind, reason, action, "%s", note(format, args...))
}
