// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package selectors checks and evaluates label selectors, however large they are.
package selectors

import (
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// The library parses a selector before it matches: it runs a regular expression on each value, keeps an error for each wrong one,
// and needs quadratic time to print them. These functions give its results without that.

// Selects reports whether labels meet all requirements of a selector. A nil selector selects nothing. The result counts only
// if [Check] accepts the selector.
func Selects(s *metav1.LabelSelector, labels map[string]string) bool {
	if s == nil {
		return false
	}
	for key, wanted := range s.MatchLabels {
		if value, has := labels[key]; !has || value != wanted {
			return false
		}
	}
	return !slices.ContainsFunc(s.MatchExpressions, func(r metav1.LabelSelectorRequirement) bool { return !meets(labels, r) })
}

func meets(labels map[string]string, r metav1.LabelSelectorRequirement) bool {
	value, has := labels[r.Key]
	switch r.Operator {
	case metav1.LabelSelectorOpIn:
		return has && slices.Contains(r.Values, value)
	case metav1.LabelSelectorOpNotIn:
		return !has || !slices.Contains(r.Values, value)
	case metav1.LabelSelectorOpExists:
		return has
	case metav1.LabelSelectorOpDoesNotExist:
		return !has
	default:
		return false
	}
}

// Check returns the first error of a selector.
func Check(s *metav1.LabelSelector) error {
	if s == nil {
		return nil
	}
	for _, key := range slices.Sorted(maps.Keys(s.MatchLabels)) {
		if err := checkRequirement(key, metav1.LabelSelectorOpIn, []string{s.MatchLabels[key]}); err != nil {
			return fmt.Errorf("matchLabels: %w", err)
		}
	}
	for i, r := range s.MatchExpressions {
		if err := checkRequirement(r.Key, r.Operator, r.Values); err != nil {
			return fmt.Errorf("matchExpressions[%d]: %w", i, err)
		}
	}
	return nil
}

// maxQuoted is how much of a wrong word an error repeats.
const maxQuoted = 80

func checkRequirement(key string, operator metav1.LabelSelectorOperator, values []string) error {
	if len(validation.IsQualifiedName(key)) > 0 {
		return fmt.Errorf("%.*q is not the key of a label", maxQuoted, key)
	}
	switch operator {
	case metav1.LabelSelectorOpIn, metav1.LabelSelectorOpNotIn:
		if len(values) == 0 {
			return fmt.Errorf("operator %s needs values", operator)
		}
	case metav1.LabelSelectorOpExists, metav1.LabelSelectorOpDoesNotExist:
		if len(values) > 0 {
			return fmt.Errorf("operator %s takes no values", operator)
		}
	default:
		return fmt.Errorf("operator %.*q is none of In, NotIn, Exists and DoesNotExist", maxQuoted, string(operator))
	}
	if i := slices.IndexFunc(values, func(v string) bool { return !isLabelValue(v) }); i >= 0 {
		return fmt.Errorf("%.*q is not the value of a label, which has up to 63 letters and digits, with '-', '_' or '.' between them", maxQuoted, values[i])
	}
	return nil
}

func isLabelValue(v string) bool {
	for i := range len(v) {
		c := v[i]
		alphanumeric := 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
		inner := i > 0 && i < len(v)-1
		if !alphanumeric && (!inner || c != '-' && c != '_' && c != '.') {
			return false
		}
	}
	return len(v) <= validation.LabelValueMaxLength
}
