// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package eventqueue

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// IsRefusal reports whether a write has failed for another reason than that its object had changed or gone.
func IsRefusal(err error) bool {
	return err != nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) && !errors.Is(err, context.Canceled)
}

// TellRefusal sends a warning about an object if the error is a refusal. The recorder may be nil.
func TellRefusal(to events.EventRecorder, about runtime.Object, err error) {
	if to != nil && IsRefusal(err) {
		to.Eventf(about, nil, corev1.EventTypeWarning, v1alpha1.ReasonWriteRefused, "Write", "%s",
			note("a request of Holdfast fails, and is tried again: %v", err))
	}
}
