// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/controllers/inventory"
)

// lossRules are tried in turn. The first that says something tells what would happen if a host died.
var lossRules = []func(*cluster.State, string, []*v1alpha1.GuardedStatefulApp) string{
	withoutManager, withIncident, withoutApps, inMaintenance, bySettings, withoutOtherHost, byBudget, byDevice, byPerson, byObservation,
}

// IfLost says what would happen if a host died now. It goes by the status, as the manager wrote it.
func IfLost(s *cluster.State, host string) string {
	apps := s.AppsOn(host)
	for _, rule := range lossRules {
		if says := rule(s, host, apps); says != "" {
			return says
		}
	}
	wait := int32(0)
	for _, app := range apps {
		wait = max(wait, app.Spec.OnHostLoss.ConfirmAfterSeconds)
	}
	for _, p := range s.ProfilesOf(host) {
		wait = max(wait, p.Spec.Floors.ConfirmAfterSeconds)
	}
	return fmt.Sprintf("it is switched off after %d s of silence, and its pods start elsewhere%s", wait, boundToHost(apps))
}

// first returns the name of the first app for which asks is true, or nothing.
func first(apps []*v1alpha1.GuardedStatefulApp, asks func(*v1alpha1.GuardedStatefulApp) bool) string {
	if i := slices.IndexFunc(apps, asks); i >= 0 {
		return nameOf(apps[i])
	}
	return ""
}

func withoutManager(s *cluster.State, _ string, _ []*v1alpha1.GuardedStatefulApp) string {
	if s.Old() == "" {
		return ""
	}
	return "nothing moves until a manager runs"
}

// withIncident answers if the host may be dead already.
func withIncident(s *cluster.State, host string, _ []*v1alpha1.GuardedStatefulApp) string {
	h := OpenIncident(s, host)
	switch {
	case h == nil:
		return ""
	case meta.IsStatusConditionTrue(h.Status.Conditions, v1alpha1.ConditionBlocked):
		return "its pods stay held until you help: see incident " + h.Name
	case h.Status.Step != v1alpha1.StepHolding:
		return "it may be dead already: see incident " + h.Name
	}
	return ""
}

func withoutApps(_ *cluster.State, _ string, apps []*v1alpha1.GuardedStatefulApp) string {
	if len(apps) > 0 {
		return ""
	}
	return "nothing moves, as no guarded pod is known on it"
}

func inMaintenance(s *cluster.State, host string, _ []*v1alpha1.GuardedStatefulApp) string {
	left, ends, err := v1alpha1.ParseMaintenance(s.Maintenance[host], s.Now)
	if err != nil || ends && left < 0 {
		return ""
	}
	return "its pods are held, as it is in maintenance (" + s.Maintenance[host] + ")"
}

func bySettings(_ *cluster.State, _ string, apps []*v1alpha1.GuardedStatefulApp) string {
	for _, mode := range []v1alpha1.Mode{v1alpha1.ModePaused, v1alpha1.ModeShadow} {
		if by := first(apps, func(a *v1alpha1.GuardedStatefulApp) bool { return a.Spec.Mode == mode }); by != "" {
			return fmt.Sprintf("its pods are held and do not move, as %s has mode %s", by, mode)
		}
	}
	if by := first(apps, func(a *v1alpha1.GuardedStatefulApp) bool { return a.Spec.OnHostLoss.Action == "Hold" }); by != "" {
		return fmt.Sprintf("its pods are held and do not move, as %s has onHostLoss.action Hold", by)
	}
	return ""
}

// withoutOtherHost answers if every app has a volume on this host alone.
func withoutOtherHost(_ *cluster.State, _ string, apps []*v1alpha1.GuardedStatefulApp) string {
	if first(apps, func(a *v1alpha1.GuardedStatefulApp) bool { return !cluster.HasVolumeOnOneHost(a) }) != "" {
		return ""
	}
	return "its pods wait for it, as their volumes are on this host alone; if it hangs for awaitRebootSeconds, a fence device switches it off and on"
}

// unlessHung is said where only a command that switches the host off is in question. A host without power needs none.
const unlessHung = "its pods start elsewhere if its power is gone; if it hangs "

func byBudget(s *cluster.State, host string, _ []*v1alpha1.GuardedStatefulApp) string {
	if s.Config == nil || !s.MayRead("HostIncidents") {
		return ""
	}
	if b := inventory.BudgetFor(host, s.Config.Spec.FenceBudget, s.Incidents, s.Now); !b.Left() {
		return fmt.Sprintf("%sthey are held, as the fence budget is spent (%d of %d)", unlessHung, b.Used, b.Max)
	}
	return ""
}

// byDevice answers if no fence device can switch the host off.
func byDevice(s *cluster.State, host string, apps []*v1alpha1.GuardedStatefulApp) string {
	if !s.MayRead("FencingProfiles") {
		if by := first(apps, func(a *v1alpha1.GuardedStatefulApp) bool {
			return !meta.IsStatusConditionTrue(a.Status.Conditions, v1alpha1.ConditionFencingReady)
		}); by != "" {
			return "its pods may be held, as FencingReady of " + by + " is not True"
		}
		return ""
	}
	why, profiles := "no FencingProfile has it", s.ProfilesOf(host)
	for _, p := range profiles {
		r := cluster.ReadinessOf(p, host)
		if r.Ready == string(metav1.ConditionTrue) {
			return ""
		}
		why = fmt.Sprintf("its fence device is not ready (%s)", r.Reason)
	}
	if hasWatchdog(s, apps, profiles) {
		return "its pods are held until its watchdog has reset it, or somebody proves that it is off, as " + why
	}
	return "its pods are held until somebody proves that it is off, as " + why
}

// hasWatchdog reports whether the reset by a watchdog would count as proof.
func hasWatchdog(s *cluster.State, apps []*v1alpha1.GuardedStatefulApp, profiles []*v1alpha1.FencingProfile) bool {
	return s.Config != nil && s.Config.Spec.Witness.Watchdog != nil &&
		first(apps, func(a *v1alpha1.GuardedStatefulApp) bool {
			return a.Spec.OnHostLoss.MinimumProof == v1alpha1.MinimumProofPowerOff
		}) == "" &&
		!slices.ContainsFunc(profiles, func(p *v1alpha1.FencingProfile) bool { return p.Spec.MinimumProof == v1alpha1.MinimumProofPowerOff })
}

func byPerson(_ *cluster.State, _ string, apps []*v1alpha1.GuardedStatefulApp) string {
	if by := first(apps, func(a *v1alpha1.GuardedStatefulApp) bool { return a.Spec.OnHostLoss.Approval == "Manual" }); by != "" {
		return fmt.Sprintf("%sthey are held until you approve the Off command, as %s has onHostLoss.approval Manual", unlessHung, by)
	}
	return ""
}

func byObservation(_ *cluster.State, _ string, apps []*v1alpha1.GuardedStatefulApp) string {
	if by := first(apps, func(a *v1alpha1.GuardedStatefulApp) bool {
		return meta.IsStatusConditionFalse(a.Status.Conditions, v1alpha1.ConditionObservable)
	}); by != "" {
		return fmt.Sprintf("%sthey may be held, as %s is not Observable%s", unlessHung, by, boundToHost(apps))
	}
	return ""
}

// boundToHost names an app that cannot start elsewhere.
func boundToHost(apps []*v1alpha1.GuardedStatefulApp) string {
	if by := first(apps, cluster.HasVolumeOnOneHost); by != "" {
		return ", except those of " + by + ", which has a volume on one host"
	}
	return ""
}
