// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// WorseBeside returns the other apps on the host for which some death has a worse outcome than if one app did not guard there.
// othersPolicy is the host's policy without that app.
func (h Host) WorseBeside(app string, othersPolicy verdict.Policy) (worse []string) {
	without := h
	without.Policy = othersPolicy
	without.Pods = slices.DeleteFunc(slices.Clone(h.Pods), func(p Pod) bool { return p.App == app })
	for _, death := range []Death{Hang, PowerLoss, Dark} {
		for _, p := range without.Pods {
			if Rank(h.After(death, p).Outcome) > Rank(without.After(death, p).Outcome) {
				worse = append(worse, p.App)
			}
		}
	}
	slices.Sort(worse)
	return slices.Compact(worse)
}
