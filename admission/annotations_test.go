// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission_test

import (
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

// FuzzListsKeepTheirEntries puts any text between two entries of each list of a Namespace. It must come back as one entry or as none.
func FuzzListsKeepTheirEntries(f *testing.F) {
	for _, text := range []string{"data", "data-db-*", "a.b", "", " a", "*", "a*b", "..", "a/b", "a=b", "a@b", "a,b", "x,a/b=data-db-0", "x,db=data",
		"a\n", "Ä", strings.Repeat("a", 64), strings.Repeat("a", 254)} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		first, last := admission.Claim{App: "a", Name: "data-a-*", ExpectedPod: "a-*"}, admission.Claim{App: "z", Name: "data"}
		exists := len(validation.IsDNS1123Subdomain(text)) == 0
		for _, odd := range []admission.Claim{{App: text, Name: "data"}, {App: "db", Name: text}, {App: "db", Name: "data", ExpectedPod: text}} {
			got := admission.ParseClaims(admission.FormatClaims([]admission.Claim{first, odd, last}))
			mayChange, otherwise := !exists || len(odd.App) > validation.LabelValueMaxLength, []admission.Claim{first, last}
			if odd.ExpectedPod != "" { // its claim has to stay guarded
				otherwise = []admission.Claim{first, {App: "db", Name: "data"}, last}
			}
			if !slices.Equal(got, []admission.Claim{first, odd, last}) && !(mayChange && slices.Equal(got, otherwise)) {
				t.Errorf("%q comes back as %q", odd, got)
			}
		}
		if !admission.IsName(text) { // no other text gets into the following lists
			return
		}
		held := []admission.Hold{{Pod: text, Incident: "one"}, {Pod: "db-0", Incident: "two"}}
		if got := admission.ParseHeld(admission.FormatHeld(held)); !slices.Equal(got, held) {
			t.Errorf("%q comes back as %q", held, got)
		}
		admitted := []placement.Admission{{Claim: text, Pod: "one"}, {Claim: "data", Pod: "two"}}
		if got := placement.ParseAdmissions(placement.FormatAdmissions(admitted)); !slices.Equal(got, admitted) {
			t.Errorf("%q comes back as %q", admitted, got)
		}
	})
}
