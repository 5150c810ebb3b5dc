// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"context"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/memory"
	"github.com/holdfast-dev/holdfast/internal/cluster/teardown"
)

// gatherStuck finds the guarded pod or volume that the kubelet has failed for longest to get rid of. The time counts on
// this process's own clock, and only while the kubelet reports.
func (l *look) gatherStuck(ctx context.Context) {
	var all []teardown.Stuck
	var leaving []memory.Leaving
	for _, writer := range l.Seen.Writers {
		if stuck, is := teardown.EndingPod(ctx, l.Cache, l.Pods[writer.UID]); is {
			all, leaving = append(all, stuck), append(leaving, memory.Leaving{Key: stuck.Key, Grace: stuck.Grace})
		}
	}
	for i := range l.Attached {
		if !slices.ContainsFunc(l.Seen.Attachments, func(a evidence.Attachment) bool { return a.Name == l.Attached[i].Name }) {
			continue // nobody guards it
		}
		if stuck, is := teardown.StuckVolume(ctx, l.Cache, &l.Attached[i]); is {
			all, leaving = append(all, stuck), append(leaving, memory.Leaving{Key: stuck.Key})
		}
	}
	for i, overdue := range l.Memory.Overdue(leaving, &l.Seen, l.Clock.Instant()) {
		if stuck := all[i]; overdue > l.Seen.Stuck.For {
			elsewhere := l.Prober.Compare(stuck.Host, stuck.Drivers, l.Clock.Since(stuck.Due))
			l.Seen.Stuck = evidence.Stuck{What: stuck.What, For: overdue, FailsElsewhere: elsewhere.FailsElsewhere}
		}
	}
}
