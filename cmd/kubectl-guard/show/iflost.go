// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
)

// detail is how much is said about the pods of a host.
type detail int

const (
	// inFull names each pod, with its own forecast.
	inFull detail = iota
	// inBrief counts the pods whose forecasts have the same outcome and reason, and quotes the first.
	inBrief
)

// ifLost says what would happen if a host died now. It repeats the manager's forecasts from the status of the apps.
func ifLost(s *cluster.State, host string, how detail) string {
	h := OpenIncident(s, host)
	switch {
	case s.Old() != "":
		return "nothing moves until a manager runs"
	case h != nil && meta.IsStatusConditionTrue(h.Status.Conditions, v1alpha1.ConditionBlocked):
		return "its pods stay held until you help: see incident " + h.Name
	case h != nil && h.Status.Step != v1alpha1.StepHolding:
		return "it may be dead already: see incident " + h.Name
	}
	forecastOf := func(m v1alpha1.Member) *v1alpha1.Forecast { return m.IfHostDies }
	return cmp.Or(describeForecasts(s, host, how, forecastOf), "nothing moves, as no guarded pod is known on it")
}

// ifDark says what would happen if a host died now together with its BMC or hypervisor. It is empty if the forecasts are old, or
// the host is in trouble already.
func ifDark(s *cluster.State, host string, how detail) string {
	if s.Old() != "" || OpenIncident(s, host) != nil {
		return ""
	}
	return describeForecasts(s, host, how, func(m v1alpha1.Member) *v1alpha1.Forecast { return m.IfHostGoesDark })
}

func describeForecasts(s *cluster.State, host string, how detail, forecastOf func(v1alpha1.Member) *v1alpha1.Forecast) string {
	first := map[[3]string]string{}
	return describePods(s, host, how, func(app *v1alpha1.GuardedStatefulApp, m v1alpha1.Member) string {
		f := forecastOf(m)
		words := withRemedy(s, app, f)
		if how == inFull || f == nil {
			return words
		}
		kind := [3]string{string(app.Spec.Mode), string(f.Outcome), f.Reason}
		first[kind] = cmp.Or(first[kind], words)
		return first[kind]
	})
}

// withRemedy returns the message of a forecast, and the step that one for a dark host has.
func withRemedy(s *cluster.State, app *v1alpha1.GuardedStatefulApp, f *v1alpha1.Forecast) string {
	words := DescribeForecast(s, app, f)
	if f != nil && f.Remedy != "" {
		words += ". To change that: " + f.Remedy
	}
	return words
}

// DescribePods says something about each pod on a host. Pods with the same words share a sentence.
func DescribePods(s *cluster.State, host string, describe func(*v1alpha1.GuardedStatefulApp, v1alpha1.Member) string) string {
	return describePods(s, host, inFull, describe)
}

func describePods(s *cluster.State, host string, how detail, describe func(*v1alpha1.GuardedStatefulApp, v1alpha1.Member) string) string {
	var messages []string
	pods := map[string][]string{}
	for _, app := range s.AppsOn(host) {
		for _, m := range app.Status.Members {
			if m.Host != host {
				continue
			}
			message := describe(app, m)
			if pods[message] == nil {
				messages = append(messages, message)
			}
			pods[message] = append(pods[message], app.Namespace+"/"+m.Pod)
		}
	}
	for i, message := range messages {
		names := pods[message]
		if how == inBrief && len(names) > 1 {
			names = []string{fmt.Sprintf("%d pods, such as %s", len(names), names[0])}
		}
		messages[i] = strings.Join(names, ", ") + ": " + message
	}
	return strings.Join(messages, ". ")
}

// DescribeForecast returns the message of a forecast, with the names of the neighbours that the caller may see.
func DescribeForecast(s *cluster.State, app *v1alpha1.GuardedStatefulApp, f *v1alpha1.Forecast) string {
	if f == nil {
		return "the manager has made no forecast"
	}
	message := f.Message
	if names := vetoingNeighbours(s, app, f); len(names) > 0 {
		message += " (" + strings.Join(names, ", ") + ")"
	}
	return InMode(app, message)
}

// InMode returns what is said about a pod, with the reservation that an app in mode Observe needs.
func InMode(app *v1alpha1.GuardedStatefulApp, message string) string {
	if app.Spec.Mode == v1alpha1.ModeObserve {
		return "only observed; in mode Enforce, " + message
	}
	return message
}

// vetoingNeighbours returns the apps of other namespaces that keep the host of a forecast from being switched off. The manager
// does not name them.
func vetoingNeighbours(s *cluster.State, app *v1alpha1.GuardedStatefulApp, f *v1alpha1.Forecast) (names []string) {
	if f.Reason != v1alpha1.ReasonNeighbour {
		return nil
	}
	for _, other := range s.AppsOn(f.Host) {
		own := hostpolicy.SettingsOf(other)
		if veto, _ := forecast.Veto(own); other.Namespace != app.Namespace && other.Spec.Mode != v1alpha1.ModeObserve && (veto != "" || own.ManualApproval) {
			names = append(names, nameOf(other))
		}
	}
	return names
}

// findingsThatFail say that an app goes without a failover that its owner counts on.
var findingsThatFail = []string{v1alpha1.ReasonFenceSettingIgnored, v1alpha1.ReasonVolumeNamesNoNode, v1alpha1.ReasonDeviceOnOneHost}

// Check returns why the cluster is not safe: no manager works, or an app in mode Enforce would not come back after the death
// of a host, only on that host although it could move, or not by the watchdog or the setting that it counts on. Or its guard
// would keep a pod of it from starting. It returns nothing otherwise.
func Check(s *cluster.State) (problems []string) {
	if old := s.Old(); old != "" {
		return []string{old}
	}
	if s.Config == nil {
		return []string{"you may not list GuardConfigs, so it is not known whether a manager works: ask an administrator for the ClusterRole holdfast-view in the whole cluster"}
	}
	for i := range s.Apps {
		app := &s.Apps[i]
		if cmp.Or(app.Spec.Mode, v1alpha1.ModeEnforce) != v1alpha1.ModeEnforce {
			continue
		}
		protected, f := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionProtected), app.Status.IfHostDies
		switch {
		case protected == nil || app.Status.ObservedGeneration < app.Generation:
			problems = append(problems, nameOf(app)+": the manager has not checked it yet")
		case protected.Status != metav1.ConditionTrue:
			problems = append(problems, nameOf(app)+" is not protected: "+protected.Message)
		case f == nil && len(guardedapp.HostsOf(app)) > 0, f != nil && f.Outcome == v1alpha1.OutcomeStaysHeld:
			problems = append(problems, nameOf(app)+": "+DescribeForecast(s, app, f))
		default:
			if i := slices.IndexFunc(app.Status.Members, staysNeedlessly); i >= 0 {
				problems = append(problems, nameOf(app)+": "+DescribeForecast(s, app, app.Status.Members[i].IfHostDies))
			} else if dark := app.Status.IfHostGoesDark; dark != nil && dark.Reason == forecast.ReasonWatchdogGivesNoProof {
				problems = append(problems, nameOf(app)+": if its node dies with its BMC, "+DescribeForecast(s, app, dark))
			}
		}
		for _, finding := range app.Status.Findings {
			if finding.BlocksPods || slices.Contains(findingsThatFail, finding.Reason) {
				problems = append(problems, nameOf(app)+": "+finding.WithFix())
			}
		}
	}
	return problems
}

// staysNeedlessly reports whether a pod that other nodes suit gets no failover: they are full, or the fence would erase a volume.
func staysNeedlessly(m v1alpha1.Member) bool {
	f := m.IfHostDies
	if f == nil {
		return false
	}
	return f.LacksRoom || f.Reason == forecast.ReasonWouldErase && f.NoOtherHost == ""
}
