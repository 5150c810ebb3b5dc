// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/fencing"
)

func TestWarningLastsAsLongAsTheDriverGivesIt(t *testing.T) {
	c := newCloud(t)
	c.machines["i-a"] = fencing.Reading{Power: fencing.PowerOn, Warning: "add a right"}
	if h := c.check(); h.Ready != "True" || h.Reason != v1alpha1.ReasonDeviceWarning || h.Message != "add a right" {
		t.Errorf("with a warning: %+v", h)
	}
	c.machines["i-a"] = running
	if h := c.check(); h.Ready != "True" || h.Reason != v1alpha1.ReasonDeviceReady || h.Message != "" {
		t.Errorf("without a warning: %+v", h)
	}
}

func TestWarningHidesNoProblem(t *testing.T) {
	c := newCloud(t)
	c.machines["i-a"], c.rightsErr = fencing.Reading{Power: fencing.PowerOn, Warning: "add a right"}, fencing.ErrDenied
	if h := c.check(); h.Ready != "False" || h.Reason != v1alpha1.ReasonCannotSwitchOff {
		t.Errorf("with an account that may only read: %+v", h)
	}
}
