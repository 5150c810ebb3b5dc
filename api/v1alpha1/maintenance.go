// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

import (
	"errors"
	"fmt"
	"regexp"
	"time"
)

// MaintenanceMost is how long the maintenance of a host may last.
const MaintenanceMost = 7 * 24 * time.Hour

// Patterns of the two forms that AnnotationMaintenance takes. The admission policies use them too, so they have neither
// quotes nor backslashes.
const (
	// MaintenanceDuration matches a duration such as 30m or 1h30m.
	MaintenanceDuration = "^([0-9]{1,3}h)?([0-9]{1,5}m)?([0-9]{1,6}s)?$"
	// MaintenanceEnd matches a time such as 2026-12-21T18:00:00Z (RFC 3339).
	MaintenanceEnd = "^20[0-9]{2}-((0[1-9]|1[0-2])-(0[1-9]|[12][0-9])|(0[13-9]|1[0-2])-30|(0[13578]|1[02])-31)T" +
		"([01][0-9]|2[0-3]):[0-5][0-9]:[0-5][0-9](Z|[+-]([01][0-9]|2[0-3]):[0-5][0-9])$"
)

// maintenanceSkew is the allowed clock skew between the writer and the reader of an end time.
const maintenanceSkew = time.Minute

var maintenanceDuration, maintenanceEnd = regexp.MustCompile(MaintenanceDuration), regexp.MustCompile(MaintenanceEnd)

// ParseMaintenance parses the value of AnnotationMaintenance. left is the time until the maintenance ends, and is
// negative afterwards. ends is false while the value is a duration. A duration begins when Holdfast replaces it with
// the end time. An error says why the value is invalid.
func ParseMaintenance(value string, now time.Time) (left time.Duration, ends bool, err error) {
	switch {
	case value == "":
		return 0, false, errors.New("is empty")
	case maintenanceDuration.MatchString(value):
		left, err = time.ParseDuration(value)
		if err == nil && left <= 0 {
			err = errors.New("is no time at all")
		}
	case maintenanceEnd.MatchString(value):
		var end time.Time
		end, err = time.Parse(time.RFC3339, value)
		left, ends = end.Sub(now), true
	default:
		err = errors.New("is neither a duration nor a time")
	}
	if err == nil && left > MaintenanceMost && (!ends || left > MaintenanceMost+maintenanceSkew) {
		err = fmt.Errorf("is more than a week (%s)", MaintenanceMost)
	}
	if err != nil {
		return 0, false, err
	}
	return left, ends, nil
}
