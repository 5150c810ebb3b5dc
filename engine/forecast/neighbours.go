// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// prospect is what the outcomes of a host's pods differ by. One pod is asked for all that are alike, because a full host has a hundred.
type prospect struct {
	settings              verdict.Settings
	bound, refused, loose bool
}

// WorseBeside returns the other apps on the host for which some death has a worse outcome than if one app did not guard there.
// othersPolicy is the host's policy without that app.
func (h Host) WorseBeside(app string, othersPolicy verdict.Policy) (worse []string) {
	without := h
	without.Policy = othersPolicy
	without.Pods = slices.DeleteFunc(slices.Clone(h.Pods), func(p Pod) bool { return p.App == app })
	known := map[prospect]bool{}
	for _, p := range without.Pods {
		alike := prospect{h.Policy.Of(p.App), p.NoOtherHost != "", p.SuccessorRefusal != "", p.LooseClaim != ""}
		isWorse, isKnown := known[alike]
		if !isKnown {
			isWorse = slices.ContainsFunc([]Death{Hang, PowerLoss, Dark}, func(death Death) bool {
				return Rank(h.After(death, p).Outcome) > Rank(without.After(death, p).Outcome)
			})
			known[alike] = isWorse
		}
		if isWorse {
			worse = append(worse, p.App)
		}
	}
	slices.Sort(worse)
	return slices.Compact(worse)
}
