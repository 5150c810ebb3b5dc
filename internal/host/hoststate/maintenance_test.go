// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
)

// TestMaintenanceEndsWithItsAnnotation checks that the host still gets time to return after the annotation was removed,
// when the Node no longer shows the end.
func TestMaintenanceEndsWithItsAnnotation(t *testing.T) {
	start := time.Date(2026, 12, 21, 17, 30, 0, 0, time.UTC)
	var seen memory.Observer
	for _, c := range []struct {
		after time.Duration
		value string
		want  evidence.Maintenance
	}{
		{0, "", evidence.Maintenance{}},
		{time.Second, "soon", evidence.Maintenance{}},
		{2 * time.Second, "30m", evidence.Maintenance{Set: true, Left: 30 * time.Minute}},
		{time.Minute, "2026-12-21T18:00:00Z", evidence.Maintenance{Set: true, Left: 29 * time.Minute}},
		{2 * time.Minute, "", evidence.Maintenance{Set: true}},
		{3 * time.Minute, "", evidence.Maintenance{Set: true, Left: -time.Minute}},
		{4 * time.Minute, "2026-12-21T17:33:30Z", evidence.Maintenance{Set: true, Left: -30 * time.Second}}, // it ended before it was seen
		{5 * time.Minute, "1h", evidence.Maintenance{Set: true, Left: time.Hour}},
	} {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "a", Annotations: map[string]string{v1alpha1.AnnotationMaintenance: c.value}}}
		if got := seen.Host("a").ObserveMaintenance(maintenanceOf(node, start.Add(c.after)), evidence.Instant(c.after)); got != c.want {
			t.Errorf("after %s, %q: %+v, want %+v", c.after, c.value, got, c.want)
		}
	}
	if got := seen.Host("b").ObserveMaintenance(evidence.Maintenance{}, 0); got.Set {
		t.Errorf("another host: %+v", got)
	}
}
