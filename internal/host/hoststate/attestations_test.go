// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/fakeapi"
	"github.com/holdfast-dev/holdfast/test/doubles/fixtures"
)

func TestOverrideIsCheckedOnlyUnderProvenPolicies(t *testing.T) {
	created := time.Unix(1_700_000_000, 0)
	for says, c := range map[string]struct {
		status metav1.ConditionStatus
		since  time.Duration
		want   bool
	}{
		"the policies were proven before": {metav1.ConditionTrue, -time.Minute, true},
		"they were proven only later":     {metav1.ConditionTrue, time.Minute, false},
		"they are in doubt":               {metav1.ConditionFalse, -time.Minute, false},
	} {
		config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}, Status: v1alpha1.GuardConfigStatus{
			PolicyVersion: admission.Current().String(),
			Conditions:    []metav1.Condition{{Type: v1alpha1.ConditionPoliciesEffective, Status: c.status, LastTransitionTime: metav1.NewTime(created.Add(c.since))}}}}
		attestation := &v1alpha1.HostAttestation{ObjectMeta: metav1.ObjectMeta{Name: "word", CreationTimestamp: metav1.NewTime(created)},
			Spec: v1alpha1.HostAttestationSpec{NodeName: "h", BootID: "b1", Override: &v1alpha1.AttestationOverride{Incident: "h-b1-1", User: "on-call"}}}
		api := fakeapi.New(t, append(fixtures.GuardedPod(), fixtures.ReadyNode("h"), config, attestation)...)
		s := newIdleReader(api, api).newLook("h", live, api)
		s.gatherPolicy(t.Context())
		s.gatherAttestations(t.Context())
		if got := s.Seen.Attestations; len(got) != 1 || got[0].OverrideChecked != c.want {
			t.Errorf("%s: attestations %+v", says, got)
		}
	}
}
