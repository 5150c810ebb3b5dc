// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report_test

import (
	"testing"

	"github.com/holdfast-dev/holdfast/engine/report"
)

func TestTextNamesNoOtherTenant(t *testing.T) {
	tenants := report.Tenants{"shop": true, "payroll": true, "dev": true}
	for text, want := range map[string]string{
		"the application in payroll/db-0, shop/db-0 answers.":      "the application in (of another namespace), shop/db-0 answers.",
		"Next: pod payroll/db.a-0 has not started: no image wages": "Next: pod (of another namespace) has not started",
		"claim unknown/data cannot be detached: no array wages":    "claim (of another namespace) cannot be detached",
		"pod shop/db-0 has not started: no image":                  "",
		"remove guard.holdfast.dev/hold: see docs/limits.md":       "",
	} {
		if want == "" {
			want = text
		}
		if got := tenants.TextFor("shop", text); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
