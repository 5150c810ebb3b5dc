// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

var summaryNow = time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)

// deadKubelet returns an incident that has lasted for 21 minutes.
func deadKubelet(outages ...v1alpha1.Outage) v1alpha1.HostIncident {
	return v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "node-3-a-1"}, Spec: v1alpha1.HostIncidentSpec{NodeName: "node-3"},
		Status: v1alpha1.HostIncidentStatus{Step: v1alpha1.StepClosed, Cause: v1alpha1.CauseKubeletDown, Outages: outages,
			LastReportAt: new(metav1.NewTime(summaryNow.Add(-time.Hour))), LastObserved: new(metav1.NewTime(summaryNow.Add(-39 * time.Minute))),
			Pods: []v1alpha1.IncidentPod{{Namespace: "shop", App: "db", Name: "db-0"}}}}
}

func TestSummary(t *testing.T) {
	const serving = v1alpha1.OutageServing
	for want, o := range map[string]v1alpha1.Outage{
		"shop/db-0 served throughout":                                            {State: serving},
		"shop/db-0 was down for 12 s":                                            {State: serving, DownMillis: 12_300},
		"shop/db-0 was down for 12 s, beside 30 s in which its state is unknown": {State: serving, DownMillis: 12_000, UnknownMillis: 30_000},
		"shop/db-0 was not seen to be down, but its state is unknown for 30 s":   {State: serving, UnknownMillis: 30_000},
		"shop/db-0 has been down for 50 min":                                     {State: v1alpha1.OutageDown, Since: new(metav1.NewMicroTime(summaryNow.Add(-50 * time.Minute)))},
		"shop/db had fewer than its 3 serving members for 12 s":                  {State: serving, DownMillis: 12_000, ServedBefore: 3},
		"whether shop/db-0 served is unknown":                                    {},
	} {
		o.App = "shop/db"
		if got := Summary(summaryNow, new(deadKubelet(o))); got != "The kubelet of node-3 was down for 21 min, and "+want+"." {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAppListsItsLastIncidents(t *testing.T) {
	app := &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db"}}
	both := deadKubelet(v1alpha1.Outage{App: "shop/db", State: v1alpha1.OutageServing}, v1alpha1.Outage{App: "bank/payroll", DownMillis: 5000})
	for want, s := range map[string]*cluster.State{
		"node-3-a-1: The kubelet of node-3 was down for 21 min, and shop/db-0 served throughout.": {Incidents: []v1alpha1.HostIncident{both}},
		"You may not read incidents.": {Unread: []cluster.Unread{{Kind: "HostIncidents"}}},
	} {
		s.Now = summaryNow
		var p Page
		explainApp(s, app).print(&p, s, true)
		if got := strings.Join(strings.Fields(p.text.String()), " "); !strings.Contains(got, want) || strings.Contains(got, "payroll") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
