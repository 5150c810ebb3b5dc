// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission_test

import (
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The API server evaluates a policy once for each of its params, so others' requests would pay for each closed incident.
func TestNoPolicyReadsTheHistory(t *testing.T) {
	closed := labels.Set{v1alpha1.LabelNoBackup: "true", v1alpha1.LabelOver: "true"}
	for _, minor := range []uint{oldest, newest} {
		kinds, params := map[string]*admissionv1.ParamKind{}, map[string]*admissionv1.ParamRef{}
		for _, o := range admission.Objects(admission.Identity{}, capabilities(minor)) {
			switch o := o.(type) {
			case *admissionv1.ValidatingAdmissionPolicy:
				kinds[o.Name] = o.Spec.ParamKind
			case *admissionv1.MutatingAdmissionPolicy:
				kinds[o.Name] = o.Spec.ParamKind
			case *admissionv1.ValidatingAdmissionPolicyBinding:
				params[o.Spec.PolicyName] = o.Spec.ParamRef
			case *admissionv1.MutatingAdmissionPolicyBinding:
				params[o.Spec.PolicyName] = o.Spec.ParamRef
			}
		}
		ofIncidents := 0
		for name, kind := range kinds {
			if kind == nil || params[name].Name != "" {
				continue
			}
			selector, err := metav1.LabelSelectorAsSelector(params[name].Selector)
			if err != nil || selector.Matches(closed) {
				t.Errorf("1.%d: %s reads every %s that matches %q (%v)", minor, name, kind.Kind, selector, err)
			}
			if kind.Kind == "HostIncident" {
				ofIncidents++
				if !selector.Matches(labels.Set{v1alpha1.LabelNoBackup: "true"}) {
					t.Errorf("1.%d: %s misses an incident that has just been opened", minor, name)
				}
			}
		}
		if ofIncidents < 2 {
			t.Errorf("1.%d: found only %d policies that read incidents", minor, ofIncidents)
		}
	}
}
