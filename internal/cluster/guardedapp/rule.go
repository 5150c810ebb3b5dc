// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// RuleSuffix ends the names of the apps that rules create, and of none that kubectl guard add prints.
const RuleSuffix = ".auto"

// IsOfRule reports whether a rule has created an app. A copy under another name is a written app.
func IsOfRule(g *v1alpha1.GuardedStatefulApp) bool {
	return strings.HasSuffix(g.Name, RuleSuffix) && metav1.HasAnnotation(g.ObjectMeta, v1alpha1.AnnotationRuleSettings)
}

// AwaitsEnforce reports whether an app is in mode Observe although its rule says Enforce.
func AwaitsEnforce(g *v1alpha1.GuardedStatefulApp) bool {
	return IsOfRule(g) && g.Spec.Mode == v1alpha1.ModeObserve && metav1.HasAnnotation(g.ObjectMeta, v1alpha1.AnnotationRuleAwaits)
}
