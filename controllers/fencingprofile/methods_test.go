// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func storedProfile(t *testing.T, r *Reconciler) *v1alpha1.FencingProfile {
	t.Helper()
	var p v1alpha1.FencingProfile
	if err := r.Client.Get(t.Context(), types.NamespacedName{Name: "rack"}, &p); err != nil {
		t.Fatal(err)
	}
	return &p
}

// TestReadinessNamesBrokenMethod has two levels, of which one has a wrong address for host b.
func TestReadinessNamesBrokenMethod(t *testing.T) {
	for level, broken := range []string{"bmc", "fallback"} {
		r, _, _ := newReconciler(t, [2]string{uuidA, uuidB}, [2]string{uuidA, uuidB}, func(_, _ *v1alpha1.HostDevice) {})
		p := storedProfile(t, r)
		p.Spec.Levels = append(p.Spec.Levels, *p.Spec.Levels[0].DeepCopy())
		p.Spec.Levels[1].Methods[0].Name = "fallback"
		p.Spec.Levels[level].Methods[0].IPMI.Hosts[1].Address = "bmc-x"
		if err := r.Client.Update(t.Context(), p); err != nil {
			t.Fatal(err)
		}
		if b := readiness(t, r)["b"]; !isReady(b) || b.Method == broken {
			t.Errorf("%s is broken: %+v, want the host ready by the other method", broken, b)
		}
		st := storedProfile(t, r).Status
		if o := st.OtherMethods; len(o) != 2 || o[0].NodeName != "b" || o[0].Reason != v1alpha1.ReasonDeviceUnreadable || !isReady(o[1]) {
			t.Errorf("%s is broken: other methods %+v", broken, o)
		}
		if c := meta.FindStatusCondition(st.Conditions, v1alpha1.ConditionReady); c.Status != "True" || !strings.Contains(c.Message, "b not by method "+broken) {
			t.Errorf("%s is broken: %+v", broken, c)
		}
	}
}
