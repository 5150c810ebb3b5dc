// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"strings"
	"testing"
)

// TestCheckoutExplainsNamesRolesAndAlerts brings the checks of these pages into make test, which does not run make docs.
func TestCheckoutExplainsNamesRolesAndAlerts(t *testing.T) {
	t.Chdir("../..")
	for _, page := range []func() (string, error){namesPage, eventsPage, exceptionsPage, rbacPage, metricsPage} {
		if _, err := page(); err != nil {
			t.Error(err)
		}
	}
}

func TestRoleNeedsReasonsAndHasNoWildcard(t *testing.T) {
	const role = "# For tests.\nkind: Role\nmetadata: {name: odd}\nrules:\n# It reads.\n- {apiGroups: [apps], resources: [deployments], verbs: [get]}\n"
	if _, err := roleSections(role); err != nil {
		t.Fatal(err)
	}
	for old, wrong := range map[string]string{
		"# For tests.\n": "", "# It reads.\n": "", "rules:": "aggregationRule: {}\nrules:", "[apps]": `["*"]`, "[deployments]": `["*"]`, "[get]": `["*"]`,
	} {
		if _, err := roleSections(strings.Replace(role, old, wrong, 1)); err == nil {
			t.Errorf("a role with %q in place of %q is accepted", wrong, old)
		}
	}
}
