// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"regexp"
	"strings"
	"testing"
	"unicode"
)

// retired maps names and phrases that only insiders understood to those that replaced them. They are also found in
// plurals, and as parts of identifiers and file names.
var retired = map[string]string{
	"badge": "client certificate", "bolt": "deletion lock", "bolted": "locked", "brake": "check", "braked": "refused",
	"crew": "the app's pods", "deed": "action", "doubter": "leader self-check", "doubting": "before the fence",
	"ears": "delegate", "err softer": "errPlanChanged", "leash": "feeder", "newcomer": "waiting pod", "nurse": "retry",
	"patience": "grace, or wait limit", "ripe": "provable", "sight": "observation", "sighting": "state",
	"slacken": "set the timer slack", "sleepers": "unreachable hosts", "stranger": "other workload, or unknown",
	"theatre": "test cluster", "vantage": "agent on another host", "warmth": "cache readiness", "woke": "answered",

	"let in": "admitted", "let go": "released", "lets go": "is no longer fed", "letting go": "watchdog",
	"as mighty as": "has the same rights as", "had their chance": "were tried again", "told to nobody": "never shown",
	"occasion of its own": "reconciled again", "this very word": "unchanged", "fed no more": "no longer fed",
	"at fault before": "more likely wrong than", "that is none": "malformed",
}

// retiredIdentifiers are ordinary words in prose, so only this spelling is retired.
var retiredIdentifiers = []string{"AppThere", "Board", "Careful", "Hands"}

// keptForCompatibility are released names with a retired word: of a gate, a condition, and admission rules and policies.
var keptForCompatibility = strings.NewReplacer("GateNewcomer", "", "holdfast.dev/newcomer", "", "LetIn", "",
	"NewcomerOnNode", "", "UngatedNewcomer", "", "NewcomerGate", "", "holdfast-newcomers", "", "holdfast-gated-newcomers", "")

func TestNoRetiredWords(t *testing.T) {
	for _, file := range trackedFiles(t, ":!hack/verify/words_test.go", ":!test/compat", ":!*.csv", ":!*.png", ":!*go.sum", ":!*go.mod") {
		for _, found := range retiredIn(file + "\n" + read(t, file)) {
			t.Errorf("%s has a retired word: %s", file, found)
		}
	}
}

func TestRetiredWordsAreFound(t *testing.T) {
	for text, want := range map[string]int{
		"func TestCase6Newcomers(": 1, "test/brakes_test.go": 1, "// the pod is let\n// in": 1, "type Board struct": 1,
		"v1alpha1.GateNewcomer": 0, "the kubelet in years, on a board": 0,
	} {
		if found := retiredIn(text); len(found) != want {
			t.Errorf("%q has %q, want %d retired words", text, found, want)
		}
	}
}

// retiredIn returns the retired words of a text, with advice.
func retiredIn(text string) (found []string) {
	words := lowerWords(keptForCompatibility.Replace(text))
	for old, plain := range retired {
		if strings.Contains(words, " "+old+" ") || strings.Contains(words, " "+old+"s ") {
			found = append(found, old+" (write: "+plain+")")
		}
	}
	for _, name := range retiredIdentifiers {
		if strings.Contains(text, name) && regexp.MustCompile(`\b`+name+`\b`).MatchString(text) {
			found = append(found, name)
		}
	}
	return found
}

// lowerWords returns the words of a text in lower case, each between two blanks. It splits names in camel case.
func lowerWords(text string) string {
	var out strings.Builder
	last := ' '
	for _, r := range text {
		if unicode.IsLetter(r) {
			if !unicode.IsLetter(last) || unicode.IsUpper(r) && unicode.IsLower(last) {
				out.WriteByte(' ')
			}
			out.WriteRune(unicode.ToLower(r))
		}
		last = r
	}
	return out.String() + " "
}
