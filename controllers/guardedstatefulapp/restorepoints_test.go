// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// TestKeepNewest writes restore points as claim and hour; x marks those that were missed, u those that
// no incident records, and - those that are not ready to use.
func TestKeepNewest(t *testing.T) {
	for what, c := range map[string]struct {
		points, kept, surplus string
		keep                  int
	}{
		"fewer than asked for":                       {"a1 a2", "a2 a1", "", 3},
		"the oldest go, for each claim":              {"a1 a2 b1 a3 b2", "a3 a2 b2 b1", "a1", 2},
		"a missed one takes nobody's place":          {"a1 a2 a3x", "a3x a2", "a1", 1},
		"a missed one goes when a newer is taken":    {"a1 a2x a3", "a3 a1", "a2x", 2},
		"the newest stays although it was missed":    {"a1x a2x", "a2x", "a1x", 1},
		"one that is not ready takes nobody's place": {"a1 a2 a3-", "a3- a2", "a1", 1},
		"a missed one stays until a newer is ready":  {"a1x a2-", "a2- a1x", "", 1},
		"one that never got ready goes in its turn":  {"a1- a2", "a2", "a1-", 1},
		"an unrecorded one takes nobody's place":     {"a1 a2u", "a2u a1", "", 1},
		"an unrecorded one goes only in its turn":    {"a1u a2 a3u a4", "a4 a3u a2", "a1u", 2},
		"nothing was ever taken in the status":       {"", "", "", 3},
		"two claims, and one of them never served":   {"a1x b1 b2", "a1x b2", "b1", 1},
	} {
		t.Run(what, func(t *testing.T) {
			kept, surplus := keepNewest(parsePoints(c.points), c.keep)
			if pointNames(kept) != c.kept || pointNames(surplus) != c.surplus {
				t.Errorf("keeps %q and deletes %q, want %q and %q", pointNames(kept), pointNames(surplus), c.kept, c.surplus)
			}
		})
	}
}

func parsePoints(text string) (out []v1alpha1.RestorePoint) {
	for _, name := range strings.Fields(text) {
		p := v1alpha1.RestorePoint{Claim: name[:1], VolumeSnapshot: name, At: metav1.Date(2026, 1, 1, int(name[1]-'0'), 0, 0, 0, time.UTC)}
		p.Incident, p.ReadyToUse = "i", name[2:] != "-"
		switch name[2:] {
		case "x":
			p.Missed = "late"
		case "u":
			p.Incident, p.Missed = "", unrecorded
		}
		out = append(out, p)
	}
	slices.SortFunc(out, newestFirst)
	return out
}

func pointNames(points []v1alpha1.RestorePoint) string {
	var out []string
	for _, p := range points {
		out = append(out, p.VolumeSnapshot)
	}
	return strings.Join(out, " ")
}
