// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const attestationPolicy = "holdfast-attestations/"

func TestAttestationOverride(t *testing.T) {
	const refused = attestationPolicy + "AttestationOverride"
	ctx := withPolicies(t)
	for says, c := range map[string]struct {
		by              identity
		user, refusedBy string
		hints           []string
	}{
		"a plain attestation needs no verb": {alice, "", "", nil},
		"in one's own name":                 {overrider, overrider.user, "", nil},
		"in the name of another":            {overrider, alice.user, refused, []string{"your own name, which is breaker"}},
		"without the verb":                  {alice, alice.user, refused, []string{"holdfast-on-call"}},
		"in the name of one who has it":     {alice, overrider.user, refused, nil},
		"by Holdfast":                       {holdfast, holdfast.user, refused, nil},
	} {
		t.Run(says, func(t *testing.T) {
			a := &v1alpha1.HostAttestation{ObjectMeta: metav1.ObjectMeta{GenerateName: "word-"},
				Spec: v1alpha1.HostAttestationSpec{NodeName: hostName, BootID: "boot", Reason: "both power cords are pulled"}}
			if c.user != "" {
				a.Spec.Override = &v1alpha1.AttestationOverride{Incident: "node-1-boot-1", User: c.user}
			}
			checkRefusal(t, c.by.client(t).Create(ctx, a, client.DryRunAll), c.refusedBy, c.hints)
		})
	}
}

func TestOverrideCountsOnlyUnderAProvenRule(t *testing.T) {
	proven := time.Date(2026, 12, 24, 3, 0, 0, 0, time.UTC)
	for says, c := range map[string]struct {
		version string
		status  metav1.ConditionStatus
		later   time.Duration
		want    bool
	}{
		"created afterwards":        {admission.Current().String(), metav1.ConditionTrue, time.Second, true},
		"created in that second":    {admission.Current().String(), metav1.ConditionTrue, 0, false},
		"the policies are in doubt": {admission.Current().String(), metav1.ConditionFalse, time.Second, false},
		"policies without the rule": {"13-abc", metav1.ConditionTrue, time.Second, false},
	} {
		status := v1alpha1.GuardConfigStatus{PolicyVersion: c.version, Conditions: []metav1.Condition{
			{Type: v1alpha1.ConditionPoliciesEffective, Status: c.status, LastTransitionTime: metav1.NewTime(proven)}}}
		if got := admission.CheckedOverride(status, proven.Add(c.later)); got != c.want {
			t.Errorf("%s: the override counts: %t", says, got)
		}
	}
}
