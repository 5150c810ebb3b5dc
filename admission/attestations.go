// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// attestationOverrideSince is the first Number with the rule AttestationOverride.
const attestationOverrideSince = 15

// attestationOverride: A HostAttestation with `spec.override` cannot be created in the name of another user, or without
// a separate RBAC permission.
//
// Remedy: You need the verb `override` in all namespaces, which the ClusterRole `holdfast-on-call` has. Holdfast is not
// exempt. See docs/runbooks/blocked.md#override-minimumproof-for-one-incident.
//
// Implementation: The spec is immutable, so the rule need not look at updates.
var attestationOverride = rule{
	name:       "AttestationOverride",
	operations: on(create),
	allow:      "variables.user == request.userInfo.username && variables.mayOverride",
	message: "'spec.override of this attestation is refused: spec.override.user must be your own name, which is ' + request.userInfo.username + " +
		"', and you need the verb override on guardedstatefulapps in all namespaces. The ClusterRole holdfast-on-call has it'",
}

// attestations returns the policy for HostAttestations. It takes one canary pod for an override in its creator's own name, so
// that a proof shows the rule to be in force on each API server.
func attestations(id Identity, stamp string) policy {
	const canary = "request.resource.resource == 'pods'"
	return policy{
		name:           "holdfast-attestations",
		match:          ownKinds(on(create), "hostattestations"),
		alsoCanary:     canaryAttestation,
		matchCondition: canary + " ? request.namespace == " + quote(id.withDefaults().Namespace) + " : has(dyn(object).spec.override)",
		variables: []variable{
			{"user", canary + " ? request.userInfo.username : string(dyn(object).spec.override.user)"},
			allVerbs(""),
			{"mayOverride", mayOverride("", "")},
			{"stamp", versionSuffixIf(canary, stamp)},
		},
		rules: []rule{attestationOverride},
	}
}

// CheckedOverride reports whether the rule for spec.override was proven when an attestation was created, and has been
// ever since.
func CheckedOverride(status v1alpha1.GuardConfigStatus, created time.Time) bool {
	c := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionPoliciesEffective)
	return c != nil && c.Status == metav1.ConditionTrue && created.After(c.LastTransitionTime.Time) &&
		ParseVersion(status.PolicyVersion).Number >= attestationOverrideSince
}
