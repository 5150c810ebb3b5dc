// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission_test

import (
	"testing"

	"github.com/holdfast-dev/holdfast/admission"
)

// While a pod is held, an upgrade installs changed policies only if they have a higher number.
func TestChangedPoliciesHaveANewNumber(t *testing.T) {
	const recorded = "31-467c63987552"
	if got := admission.Current().String(); got != recorded {
		t.Errorf("the policies are %s and were %s: increase admission.Number, and record the new version here", got, recorded)
	}
}
