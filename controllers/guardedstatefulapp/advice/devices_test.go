// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestDeviceFindings(t *testing.T) {
	type entries = []v1alpha1.HostReadiness
	ready := func(host, message string) v1alpha1.HostReadiness {
		return v1alpha1.HostReadiness{NodeName: host, Method: "bmc", Ready: "True", Reason: v1alpha1.ReasonDeviceReady, Message: message}
	}
	warns := func(host, method, message string) v1alpha1.HostReadiness {
		return v1alpha1.HostReadiness{NodeName: host, Method: method, Ready: "True", Reason: v1alpha1.ReasonDeviceWarning, Message: message}
	}
	for name, test := range map[string]struct {
		first, others entries
		want          []string
	}{
		"a check that is turned off is no warning": {first: entries{ready("node-1", "AddressOnly"), ready("node-2", "")}},
		"a host without a pod of the app":          {first: entries{ready("node-1", ""), ready("node-2", ""), warns("node-3", "bmc", "add a right")}},
		"equal warnings are one finding": {first: entries{warns("node-1", "bmc", "add a right"), warns("node-2", "bmc", "add a right")},
			want: []string{"method bmc of FencingProfile rack warns for node node-1 and 1 more: add a right"}},
		"a fallback warns too": {first: entries{warns("node-1", "bmc", "add a right"), ready("node-2", "")},
			others: entries{warns("node-2", "pdu", "add a cable")},
			want: []string{"method bmc of FencingProfile rack warns for node node-1: add a right",
				"method pdu of FencingProfile rack warns for node node-2: add a cable"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			s.Hosts[1].Labels["rack"], s.Hosts[2].Labels["rack"] = "a", "a"
			s.RunReplicas("node-1", "node-2", "node-2")
			s.Profile.Status.Readiness, s.Profile.Status.OtherMethods = test.first, test.others
			saw := s.Reconcile(t)
			apptest.Must(t, saw.Err)
			var found []string
			for _, f := range saw.App.Status.Findings {
				if f.Reason == v1alpha1.ReasonDeviceWarning {
					found = append(found, f.Message)
				}
			}
			if !slices.Equal(found, test.want) {
				t.Errorf("findings %q, want %q", found, test.want)
			}
			if !meta.IsStatusConditionTrue(saw.App.Status.Conditions, v1alpha1.ConditionFencingReady) {
				t.Errorf("conditions %+v, want the hosts to be ready all the same", saw.App.Status.Conditions)
			}
		})
	}
}
