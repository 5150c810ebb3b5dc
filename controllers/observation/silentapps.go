// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package observation

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// SilentWith returns the other applications of which a pod has become silent at about the same time, sorted by name.
// They still count for the period linger after they answer again.
func (b *Prober) SilentWith(app string, since evidence.Instant, about, linger time.Duration) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := b.clock.Instant()
	together := func(other evidence.Instant) bool { return other.Sub(since).Abs() <= about }
	var out []string
	for _, p := range b.pods {
		s, last := p.silence(), p.lastSilence
		if p.target.App != app && (s.Silent && together(s.Since) || last.EndedWithin(linger, now) && together(last.Since)) {
			out = append(out, p.target.App)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}
