// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"strings"
	"testing"
)

func TestQuoteKeepsTheCause(t *testing.T) {
	long := strings.Repeat("ü", 200)
	for message, want := range map[string]string{
		"device unreachable: Get Channel Authentication Capabilities: no answer: context deadline exceeded":   "device unreachable: no answer",
		`device unreachable: Get "https://bmc/redfish/v1": dial tcp 192.0.2.7:443: connect: no route to host`: "device unreachable: connect: no route to host",
		"device unreachable: dial tcp [2001:db8::7]:443: i/o timeout":                                         "device unreachable: i/o timeout",
		"VM 104 is locked (backup): wait for its end.":                                                        "VM 104 is locked (backup): wait for its end",
		"192.0.2.7 does not answer": "192.0.2.7 does not answer",
		"first: " + long + ": last": "first: last",
		"x" + long:                  "x" + long[:138] + "…",
	} {
		if got := quote(message); got != want {
			t.Errorf("%q is quoted as %q", message, got)
		}
	}
}
