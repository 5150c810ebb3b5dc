// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package support

import "testing"

func TestRedactionReplacesWholeNames(t *testing.T) {
	r := newRedactor()
	r.learn(kindApp, "db")
	r.learn(kindPod, "db-0")
	r.learn(kindClaim, "data-db-0-copy")
	r.learn(kindNode, "Alpha.example.com")
	r.learn(kindAddress, "[fd00::7]:443")
	for text, want := range map[string]string{
		"db db-0 db-01 DB-0, xdb db_0 db":     "app-1 pod-1 app-1-01 pod-1, xdb db_0 app-1",
		"data-db-0 data-db-0-copy é/db-0é":    "data-pod-1 claim-1 é/pod-1é",
		"alpha.example.com alpha.example.org": "node-1 node-1.example.org",
		"dial [fd00::7]:443: no route":        "dial address-1: no route",
	} {
		if got := r.text(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
}
