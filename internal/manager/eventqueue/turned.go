// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package eventqueue

import (
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Turned returns a condition that is worth an event: it has this status now, and had another status or reason before.
// Otherwise it returns nil.
func Turned(kind string, status metav1.ConditionStatus, before, after []metav1.Condition) *metav1.Condition {
	was, now := meta.FindStatusCondition(before, kind), meta.FindStatusCondition(after, kind)
	if now == nil || now.Status != status || was != nil && was.Status == now.Status && was.Reason == now.Reason {
		return nil
	}
	return now
}
