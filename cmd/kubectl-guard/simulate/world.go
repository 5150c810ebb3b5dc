// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package simulate lets the engine answer a failure that has not happened, on the present state of a cluster.
package simulate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/scenario"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/engine/world"
	"github.com/holdfast-dev/holdfast/internal/cluster/inventory"
)

// coveredDriver is the driver of every simulated volume, unless its app's status says that no detach or ban covers it.
const coveredDriver = world.DefaultDriver

// askedAgents is how many agents on other hosts are asked about a host, at most.
const askedAgents = 5

// simulationOf returns a simulation of a host with its guarded pods and its fence device, as the status of a cluster has them.
// Apps in mode Observe count as if they were in mode Enforce. Kubelets have default settings.
func simulationOf(s *cluster.State, host string, fault Fault) (*scenario.Simulation, error) {
	w := scenario.New(host, "1")
	err := errors.Join(addSettings(w, s, host), addPods(w, s, host), addMethods(w, s, host, fault))
	return w, err
}

func addSettings(w *scenario.Simulation, s *cluster.State, host string) error {
	var config v1alpha1.GuardConfigSpec
	if s.Config != nil {
		config = s.Config.Spec
		budget := journal.BudgetFor(host, config.FenceBudget, journal.IncidentsIn(s.Incidents), s.Now)
		w.SpendBudget(budget.Used, budget.Max)
	}
	var apps []inventory.App
	for _, app := range s.AppsOn(host) {
		apps = append(apps, inventory.App{GuardedStatefulApp: *app})
	}
	var profile *v1alpha1.FencingProfile
	if profiles := s.ProfilesOf(host); len(profiles) == 1 {
		profile = profiles[0]
	}
	w.Policy, w.Limits = inventory.PolicyFor(apps, profile, config), inventory.LimitsOf(profile)
	for _, app := range apps {
		own := w.Policy.Of(app.Key())
		own.RestartKubelet = own.RestartKubelet && config.Witness.Enabled && config.Witness.KubeletUnit != ""
		for _, m := range app.Status.Members {
			w.AppSettings[world.AppOf(app.Namespace+"/"+m.Pod)] = own
		}
	}
	others := cmp.Or(s.Nodes, 3) - 1
	sentences := []string{fmt.Sprintf("cluster of %d hosts", others+1)}
	for i := range s.Incidents {
		if h := &s.Incidents[i]; h.InForce() && h.Status.Verdict != verdict.Healthy.String() {
			sentences = append(sentences, "1 other hosts are off on purpose")
		}
	}
	if config.Witness.Enabled {
		w.AddPeers(min(others, askedAgents))
		w.Policy.ResetConnections = config.Witness.Resets()
	}
	if d := config.Witness.Watchdog; d != nil && config.Witness.Enabled {
		sentences = append(sentences, fmt.Sprintf("host has a watchdog that is no longer fed after %ds and resets after %ds", cmp.Or(d.ContactSeconds, 20), cmp.Or(d.TimeoutSeconds, 60)))
	}
	if left, _, err := v1alpha1.ParseMaintenance(s.Maintenance[host], s.Now); err == nil && left > 0 {
		sentences = append(sentences, "maintenance for "+left.String())
	}
	return w.Execute(sentences...)
}

func addPods(w *scenario.Simulation, s *cluster.State, host string) error {
	var sentences []string
	for _, app := range s.AppsOn(host) {
		for _, m := range app.Status.Members {
			if m.Host != host {
				continue
			}
			name := app.Namespace + "/" + m.Pod
			f, driver := ptr.Deref(m.IfHostDies, v1alpha1.Forecast{}), coveredDriver
			ready := ptr.Deref(meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionFencingReady), metav1.Condition{})
			if slices.Contains([]string{f.Reason, ready.Reason, ptr.Deref(m.IfHostGoesDark, f).Reason}, v1alpha1.ReasonVolumeNotCovered) {
				driver = "its driver"
			}
			w.AddPod(name, driver)
			w.Confine(name, f.NoOtherHost)
			if f.Reason == v1alpha1.ReasonSuccessorRefused {
				sentences = append(sentences, "app "+name+" violates Pod Security")
			}
			if strings.Contains(f.Message, forecast.NotCreatedAgain) {
				sentences = append(sentences, "app "+name+" is not created again")
			}
			if f.Reason == string(advice.BlockNotObservable) {
				sentences = append(sentences, "firewall drops port 10250", "app "+name+" lets no probe in")
			}
			if p := app.Spec.OnHostLoss.RestorePoint; p != nil {
				sentences = append(sentences, fmt.Sprintf("app %s wants a restore point within %ds", name, p.WithinSeconds))
			}
			switch m.Healthy {
			case string(metav1.ConditionFalse):
				sentences = append(sentences, "app "+name+" stops serving")
			case string(metav1.ConditionUnknown):
				sentences = append(sentences, "app "+name+" is not probed")
			}
		}
	}
	return w.Execute(sentences...)
}

// addMethods gives the host its first fence device, those that outlive it, and the methods without a device that are ready.
func addMethods(w *scenario.Simulation, s *cluster.State, host string, fault Fault) (err error) {
	profiles := s.ProfilesOf(host)
	if len(profiles) != 1 {
		return nil // two profiles for a host are as good as none
	}
	// Only the manager knows whether the storage's detach needs the machine or its hypervisor.
	detachFails := fault.Name == faultDark &&
		slices.ContainsFunc(darkForecasts(s, host), func(f *v1alpha1.Forecast) bool { return f.Reason == string(advice.BlockNoMethod) })
	hasDevice, detaches, bans := false, false, false
	for _, r := range slices.Concat(profiles[0].Status.Readiness, profiles[0].Status.OtherMethods) {
		switch method, ready := s.Method(host, r.Method), r.Ready == string(metav1.ConditionTrue); {
		case r.NodeName != host:
		case method.Blocklist != nil:
			if !bans && ready {
				bans, err = true, errors.Join(err, w.Execute("profile bans the host as a fence"))
			}
		case method.Detach != nil:
			if !detaches && !detachFails && ready {
				detaches, err = true, errors.Join(err, w.Execute("profile detaches volumes of driver "+coveredDriver))
			}
		case !hasDevice, outlivesHost(profiles[0], r):
			hasDevice, err = true, errors.Join(err, addDevice(w, profiles[0], r))
		}
	}
	return err
}

func outlivesHost(profile *v1alpha1.FencingProfile, r v1alpha1.HostReadiness) bool {
	return slices.ContainsFunc(profile.Spec.Levels, func(l v1alpha1.FencingLevel) bool {
		return slices.ContainsFunc(l.Methods, func(m v1alpha1.FencingMethod) bool {
			return m.Name == r.Method && inventory.LocationOf(m, r.NodeName) == forecast.Apart
		})
	})
}

// addDevice adds a device in the state in which it was found.
func addDevice(w *scenario.Simulation, profile *v1alpha1.FencingProfile, r v1alpha1.HostReadiness) error {
	method := cmp.Or(r.Method, "device")
	w.AddDevice(method).Apart = outlivesHost(profile, r)
	if r.Ready != string(metav1.ConditionTrue) {
		return w.Execute("device "+method+" says Unreadable", "device "+method+" refuses commands")
	}
	for _, v := range profile.Status.Verified {
		if v.NodeName == r.NodeName && v.Method == r.Method && v.Device == r.Device && v.OffMilliseconds > 0 {
			return w.Execute(fmt.Sprintf("device %s needs %dms", method, v.OffMilliseconds/2)) // it is commanded and then read
		}
	}
	return nil
}
