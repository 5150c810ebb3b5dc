// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/recorded"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/simulate"
)

func TestIfLost(t *testing.T) {
	for want, change := range map[string]func(s *cluster.State, app *v1alpha1.GuardedStatefulApp){
		"switched off after 15 s of silence, and its pods start elsewhere": func(*cluster.State, *v1alpha1.GuardedStatefulApp) {},
		"nothing moves until a manager runs":                               func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) { s.Now = s.Now.Add(time.Hour) },
		"in maintenance (30m)":                                             func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) { s.Maintenance[recorded.Host] = "30m" },
		"has mode Shadow":                                                  func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) { app.Spec.Mode = v1alpha1.ModeShadow },
		"onHostLoss.action Hold":                                           func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) { app.Spec.OnHostLoss.Action = "Hold" },
		"until you approve":                                                func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) { app.Spec.OnHostLoss.Approval = "Manual" },
		"the fence budget is spent (0 of 0)":                               func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) { s.Config.Spec.FenceBudget.Count = 0 },
		"no FencingProfile has it":                                         func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) { s.Profiles = nil },
		"not ready (DeviceDenied)": func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) {
			s.Profiles[0].Status.Readiness[0] = v1alpha1.HostReadiness{NodeName: recorded.Host, Ready: "False", Reason: v1alpha1.ReasonDeviceDenied}
		},
		"after 90 s of silence": func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) {
			s.Profiles[0].Spec.Floors.ConfirmAfterSeconds = 90
		},
		"until its watchdog has reset it": func(s *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			s.Profiles = nil
			s.Config.Spec.Witness.Watchdog = &v1alpha1.WitnessWatchdog{}
			app.Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofSelfFenced
		},
		"if it hangs they may be held": func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionObservable, Status: metav1.ConditionFalse}}
		},
		"its pods wait for it, as their volumes are on this host alone": func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.Findings = []v1alpha1.Finding{{Reason: v1alpha1.ReasonVolumeOnOneHost}}
		},
	} {
		s := recorded.HealthyState(t)
		change(s, &s.Apps[0])
		got := IfLost(s, recorded.Host)
		if !strings.Contains(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		if s.Old() == "" { // the simulation is of a manager that runs
			checkAgainstEngine(t, s, got)
		}
	}
}

// checkAgainstEngine checks that the engine moves the pods of a host if IfLost says so.
func checkAgainstEngine(t *testing.T, s *cluster.State, says string) {
	t.Helper()
	moves := strings.Contains(says, "start elsewhere")
	for fault, want := range map[string]bool{"power": moves, "hang": moves && !strings.Contains(says, "if it hangs")} {
		i := slices.IndexFunc(simulate.Faults, func(f simulate.Fault) bool { return f.Name == fault })
		result, err := simulate.Run(s, recorded.Host, simulate.Faults[i])
		if err != nil {
			t.Fatal(err)
		}
		if uncertain := fault == "hang" && strings.Contains(says, "may be held"); !uncertain && strings.Contains(result.Outcome, "serve elsewhere") != want {
			t.Errorf("%s: IfLost says %q, and by the engine %q", fault, says, result.Outcome)
		}
	}
}

func TestStatusNamesAFailedDrill(t *testing.T) {
	s := recorded.HealthyState(t)
	s.Profiles[0].Status.Drill = &v1alpha1.Drill{NodeName: recorded.Host, Step: v1alpha1.DrillFailed, Message: "the two may be swapped"}
	s.Profiles[0].Status.DrillFailedAt = &metav1.Time{Time: s.Now}
	if weak := NewStatus(s).Weak; len(weak) != 1 || !strings.Contains(weak[0].Message, recorded.Host+" has failed: the two may be swapped") {
		t.Errorf("weaknesses %+v", weak)
	}
}
