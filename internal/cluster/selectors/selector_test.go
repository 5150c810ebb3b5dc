// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package selectors_test

import (
	"math/rand/v2"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/holdfast-dev/holdfast/internal/cluster/selectors"
)

func TestSelectorsAgreeWithTheLibrary(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	one := func(usual []string, odd ...string) string {
		if random.IntN(8) == 0 {
			return odd[random.IntN(len(odd))]
		}
		return usual[random.IntN(len(usual))]
	}
	key := func() string { return one([]string{"a", "example.com/b"}, "", "a ", "/a", strings.Repeat("k", 64)) }
	value := func() string {
		return one([]string{"", "x", "Y-1_2.z"}, "-x", "x.", "_", "x y", "ü", "x\n", strings.Repeat("v", 63), strings.Repeat("v", 64))
	}
	matches, invalid := 0, 0
	for range 20_000 {
		s, has := &metav1.LabelSelector{MatchLabels: map[string]string{}}, labels.Set{}
		for range random.IntN(2) {
			s.MatchLabels[key()] = value()
		}
		for range random.IntN(3) {
			r := metav1.LabelSelectorRequirement{Key: key(), Operator: metav1.LabelSelectorOperator(one([]string{"In", "NotIn", "Exists", "DoesNotExist"}, "in", "=", "Gt"))}
			for range random.IntN(3) {
				r.Values = append(r.Values, value())
			}
			s.MatchExpressions = append(s.MatchExpressions, r)
		}
		for range random.IntN(3) {
			has[key()] = value()
		}
		parsed, want := metav1.LabelSelectorAsSelector(s)
		switch got := selectors.Check(s); {
		case (got == nil) != (want == nil):
			t.Fatalf("%+v: %v, and by the library %v", s, got, want)
		case want != nil:
			invalid++
		case selectors.Selects(s, has) != parsed.Matches(has):
			t.Fatalf("%+v on %v: the library says %t", s, has, parsed.Matches(has))
		case parsed.Matches(has):
			matches++
		}
	}
	if matches < 1000 || invalid < 1000 || selectors.Selects(nil, nil) {
		t.Errorf("%d selectors match and %d are invalid; nil selects: %t", matches, invalid, selectors.Selects(nil, nil))
	}
}
