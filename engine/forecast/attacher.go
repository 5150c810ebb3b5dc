// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"fmt"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"
)

const (
	// DefaultAttacherRate is how many requests a second a CSI attacher sends at most. Its burst is twice that.
	DefaultAttacherRate = 5
	// requestsPerVolume are the attacher's two for the detach, and its two for the attach.
	requestsPerVolume = 4
)

// AttacherHasQueue reports whether so many volumes of one driver on a host can keep its attacher busy for long.
func AttacherHasQueue(volumes int) bool { return volumes > plan.MaxReleases }

// AttacherQueue returns how long the rate of a driver's attacher can delay the last of a host's volumes. It counts whole turns of
// releases, so that the forecasts of a full host do not change with each of its pods.
func AttacherQueue(driver string, volumes int, rate float64) Term {
	volumes = (volumes + plan.MaxReleases - 1) / plan.MaxReleases * plan.MaxReleases
	seconds := max(0, float64(requestsPerVolume*volumes)-2*rate) / rate
	return Term{Setting: fmt.Sprintf("the rate of the attacher of driver %s, for up to %d volumes", driver, volumes),
		Takes: time.Duration(seconds) * time.Second}
}
