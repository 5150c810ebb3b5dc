// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/test/doubles/recorded"
)

// withNeighbour returns a state in which an app of another namespace keeps the recorded one from moving.
func withNeighbour(t *testing.T) *cluster.State {
	s := recorded.HealthyState(t)
	*s.Apps[0].Status.IfHostDies = v1alpha1.Forecast{Outcome: v1alpha1.OutcomeStaysHeld, Host: recorded.Host, Reason: v1alpha1.ReasonNeighbour,
		Message: "the pod stays held, because another app on the node has mode Shadow. The cause is an app of another namespace"}
	other := v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "team", Name: "trial"}, Spec: v1alpha1.GuardedStatefulAppSpec{Mode: v1alpha1.ModeShadow}}
	other.Status.Members = []v1alpha1.Member{{Pod: "trial-0", Host: recorded.Host, IfHostDies: &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeStaysHeld, Message: "its own words"}}}
	s.Apps = append(s.Apps, other)
	return s
}

func TestIfLostRepeatsEveryForecastAndNamesNeighbours(t *testing.T) {
	s := withNeighbour(t)
	want := "shop/orders-db-0: the pod stays held, because another app on the node has mode Shadow. The cause is an app of another namespace (team/trial). team/trial-0: its own words"
	if got := ifLost(s, recorded.Host, inFull); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	s.Apps = s.Apps[:1] // the caller may not see the neighbour
	if got := ifLost(s, recorded.Host, inFull); !strings.Contains(got, "an app of another namespace") {
		t.Error(got)
	}
}

func TestCheck(t *testing.T) {
	for want, change := range map[string]func(*cluster.State, *v1alpha1.GuardedStatefulApp){
		"shop/orders-db: the pod stays held": func(*cluster.State, *v1alpha1.GuardedStatefulApp) {},
		"has made no forecast":               func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) { app.Status.IfHostDies = nil },
		"has not checked it yet":             func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) { app.Generation++ },
		"is not protected": func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.Conditions[1].Status = metav1.ConditionFalse
		},
		"set eraseLocalVolumes": func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.IfHostDies = &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeRestartsInPlace, Reason: "FenceWouldErase", Message: "set eraseLocalVolumes"}
			app.Status.Members[0].IfHostDies = app.Status.IfHostDies
		},
		"set spec.apps.fenceLivingHost": func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.IfHostDies = &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeMoves}
			app.Status.Findings = []v1alpha1.Finding{{Reason: v1alpha1.ReasonAlertsOnOnePod},
				{Reason: v1alpha1.ReasonFenceSettingIgnored, Message: "set spec.apps.fenceLivingHost"}}
		},
		"select them with a nodeSelector": func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.IfHostDies = &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeRestartsInPlace}
			app.Status.Findings = []v1alpha1.Finding{{Reason: v1alpha1.ReasonDeviceOnOneHost, Message: "select them with a nodeSelector"}}
		},
		"it waits; to change that, run: kubectl patch": func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.IfHostDies = &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeMoves}
			app.Status.Findings = []v1alpha1.Finding{{Reason: v1alpha1.ReasonRolloutWaits, Message: "it waits", Fix: "kubectl patch", BlocksPods: true}}
		},
		"finds no room": func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.IfHostDies = &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeRestartsInPlace, LacksRoom: true, Message: "finds no room"}
			app.Status.Members[0].IfHostDies = app.Status.IfHostDies
		},
		"no manager leads": func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) { s.NoLeader = true },
		"may not list GuardConfigs": func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) {
			s.Config, s.Unread = nil, []cluster.Unread{{Kind: "GuardConfigs"}}
		},
	} {
		s := withNeighbour(t)
		change(s, &s.Apps[0])
		if got := Check(s); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	s := withNeighbour(t)
	s.Apps[0].Status.IfHostDies = &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeRestartsInPlace, Reason: "FenceWouldErase", NoOtherHost: "its volume is local"}
	s.Apps[0].Status.Members[0].IfHostDies = s.Apps[0].Status.IfHostDies
	if got := Check(s); len(got) > 0 {
		t.Errorf("an app that comes back, beside one that is not in Enforce: %q", got)
	}
}

func TestStatusSumsUpObservedFailures(t *testing.T) {
	s := recorded.HealthyState(t)
	for host, action := range map[string]string{"node-3": v1alpha1.WouldSwitchOff, "node-4": v1alpha1.WouldKeepTraffic} {
		s.Observed = append(s.Observed, v1alpha1.HostIncident{Spec: v1alpha1.HostIncidentSpec{NodeName: host, ObserveOnly: true},
			Status: v1alpha1.HostIncidentStatus{Pods: []v1alpha1.IncidentPod{{SavedSeconds: 100}}, InEnforce: []v1alpha1.EnforceAction{{Action: action, Target: "it"}}}})
	}
	page := Page{Wide: true}
	var out strings.Builder
	NewStatus(s).Print(&page, s)
	if _, err := page.WriteTo(&out); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Nothing is held", "kept it in traffic", "would have saved pods 3m20s without service, and switched off node-3."} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, &out)
		}
	}
}

func TestStatusNamesAFailedDrill(t *testing.T) {
	s := recorded.HealthyState(t)
	s.Profiles[0].Status.Drill = &v1alpha1.Drill{NodeName: recorded.Host, Step: v1alpha1.DrillFailed, Message: "the two may be swapped"}
	s.Profiles[0].Status.DrillFailedAt = &metav1.Time{Time: s.Now}
	if weak := NewStatus(s).Problems; len(weak) != 1 || !strings.Contains(weak[0].Message, recorded.Host+" has failed: the two may be swapped") {
		t.Errorf("weaknesses %+v", weak)
	}
}
