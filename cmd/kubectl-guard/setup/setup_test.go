// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestDefaultsAreThoseOfTheAPI(t *testing.T) {
	for _, c := range []struct {
		file, field string
		value       any
	}{
		{"guardedstatefulapp", "ConfirmAfterSeconds", defaultConfirmAfterSeconds}, {"guardedstatefulapp", "StartupSeconds", defaultStartupSeconds},
		{"fencingprofile", "TimeoutSeconds", defaultTimeoutSeconds}, {"fencingprofile", "SettleSeconds", defaultSettleSeconds},
		{"guardconfig", "Trusted", "{" + strings.Join(defaultProviders, ",") + "}"},
	} {
		source, err := os.ReadFile("../../../api/v1alpha1/" + c.file + ".go")
		if err != nil {
			t.Fatal(err)
		}
		if !regexp.MustCompile(`kubebuilder:default=` + regexp.QuoteMeta(fmt.Sprint(c.value)) + `\n(\t//.*\n)*\t` + c.field + ` `).Match(source) {
			t.Errorf("the default of %s is not %v", c.field, c.value)
		}
	}
}

func TestTextFromTheClusterStaysAComment(t *testing.T) {
	const hostile = "x\n---\nkind: Secret\u2028kind: Pod\rkind: Job"
	var out strings.Builder
	if err := (Plan{Found: []string{hostile}, After: []Step{{hostile, []string{hostile}}}, Expect: []string{hostile}}).Write(&out); err != nil {
		t.Fatal(err)
	}
	for _, line := range strings.FieldsFunc(out.String(), func(r rune) bool { return strings.ContainsRune("\n\r\u2028", r) }) {
		if !strings.HasPrefix(line, "#") {
			t.Errorf("this line is no comment: %q", line)
		}
	}
}
