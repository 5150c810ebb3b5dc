// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
)

var outcomes = map[forecast.Outcome]v1alpha1.Outcome{
	forecast.Moves:           v1alpha1.OutcomeMoves,
	forecast.RestartsInPlace: v1alpha1.OutcomeRestartsInPlace,
	forecast.StaysHeld:       v1alpha1.OutcomeStaysHeld,
}

// Status returns the forecasts for the app's status. They name only neighbours of the app's own namespace.
func (f Pod) Status(namespace string) (ifDies, ifDark *v1alpha1.Forecast) {
	status := func(r forecast.Result) *v1alpha1.Forecast {
		return &v1alpha1.Forecast{Outcome: outcomes[r.Outcome], OnlyIfHung: r.OnlyIfHung, MovesOnceGone: r.MovesOnceGone,
			Host: f.Host, Reason: r.Reason, NoOtherHost: f.noOtherHost, LacksRoom: f.lacksRoom,
			WithinSeconds: InSeconds(r.Within()), Step: string(r.Step), Remedy: r.Remedy,
			Message: forecast.NameNeighbours(r.Message, NameNeighbours(r.Neighbours, namespace))}
	}
	return status(f.Result), status(f.IfDark)
}

// NameNeighbours lists apps for the status of an app in a namespace. Those of other namespaces are not named.
func NameNeighbours(apps []string, namespace string) string {
	names := slices.DeleteFunc(slices.Clone(apps), func(app string) bool {
		return strings.Contains(app, "/") && !strings.HasPrefix(app, namespace+"/")
	})
	if len(names) < len(apps) {
		names = append(names, "an app of another namespace")
	}
	return strings.Join(names, ", ")
}

// InSeconds returns whole seconds, as the API has them.
func InSeconds(d time.Duration) int32 { return int32(min(d/time.Second, math.MaxInt32)) } //nolint:gosec // it fits

// Worst returns the worst forecasts of the members.
func Worst(members []v1alpha1.Member) (ifDies, ifDark *v1alpha1.Forecast) {
	for _, m := range members {
		ifDies, ifDark = worse(ifDies, m.IfHostDies), worse(ifDark, m.IfHostGoesDark)
	}
	return ifDies.DeepCopy(), ifDark.DeepCopy()
}

// worse returns the forecast with the worse outcome, then the one that holds for any death, then the one that takes longer, and
// then the first. Either may be nil.
func worse(a, b *v1alpha1.Forecast) *v1alpha1.Forecast {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	if a.OnlyIfHung && !b.OnlyIfHung && b.Outcome == a.Outcome {
		return b
	}
	if cmp.Or(cmp.Compare(forecast.Rank(b.Outcome), forecast.Rank(a.Outcome)), cmp.Compare(b.WithinSeconds, a.WithinSeconds)) > 0 {
		return b
	}
	return a
}
