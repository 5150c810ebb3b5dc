// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/event"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// TestOwnLabelTriggersNoReconcile: LabelCarries changes whenever a host is lost.
func TestOwnLabelTriggersNoReconcile(t *testing.T) {
	node := func(labels map[string]string) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Labels: labels}}
	}
	rack := map[string]string{"rack": "1"}
	for says, c := range map[string]struct {
		before, after map[string]string
		want          bool
	}{
		"nothing":                         {rack, rack, false},
		"LabelCarries is added":           {rack, map[string]string{"rack": "1", v1alpha1.LabelCarries: "true"}, false},
		"LabelCarries is removed":         {map[string]string{v1alpha1.LabelCarries: "true"}, nil, false},
		"another label changes":           {rack, map[string]string{"rack": "2"}, true},
		"the last other label is removed": {rack, map[string]string{v1alpha1.LabelCarries: "true"}, true},
	} {
		if got := hostChanged().Update(event.UpdateEvent{ObjectOld: node(c.before), ObjectNew: node(c.after)}); got != c.want {
			t.Errorf("%s: reconcile %v, want %v", says, got, c.want)
		}
	}
}
