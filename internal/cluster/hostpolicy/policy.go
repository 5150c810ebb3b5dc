// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package hostpolicy combines the settings of the apps, the FencingProfile and the GuardConfig into the policy of a host.
package hostpolicy

import (
	"cmp"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// SettingsOf returns the settings of an app.
func SettingsOf(g *v1alpha1.GuardedStatefulApp) verdict.Settings {
	s := g.Spec
	holdUnless := func(acts bool) verdict.Reaction {
		if acts {
			return verdict.Act
		}
		return verdict.Hold
	}
	// An app that is on its way out keeps its pods held until their host is back or proven off. It is in nobody's way.
	leaves := s.Mode == v1alpha1.ModeObserve && guardedapp.Guards(g) || s.Mode == v1alpha1.ModePaused && g.DeletionTimestamp != nil
	return verdict.Settings{
		Shadow:         s.Mode == v1alpha1.ModeShadow || leaves,
		Paused:         s.Mode == v1alpha1.ModePaused && !leaves,
		Abstains:       leaves,
		OnLoss:         holdUnless(s.OnHostLoss.Action != "Hold"),
		ConfirmAfter:   seconds(s.OnHostLoss.ConfirmAfterSeconds),
		MinimumProof:   proofStrength(s.OnHostLoss.MinimumProof),
		ManualApproval: s.OnHostLoss.Approval == "Manual",
		OnNotServing:   holdUnless(s.OnKubeletFailure.WhenNotServing == v1alpha1.NotServingFence),
		OnIsolation:    holdUnless(s.OnIsolation.WhenNotServing == v1alpha1.NotServingFence),
		FenceIfStuck:   s.OnApplicationFailure.WhenPodCannotEnd == v1alpha1.PodCannotEndFence,
		KeepTraffic:    s.OnKubeletFailure.Traffic != v1alpha1.TrafficFollow,
		RestartKubelet: s.OnKubeletFailure.Repair == v1alpha1.RepairRestartKubelet,
		EvictAfter:     seconds(s.OnKubeletFailure.AllowEvictionAfterSeconds),
	}
}

// LimitsOf returns what a profile imposes on apps. profile is nil for a host without one.
func LimitsOf(profile *v1alpha1.FencingProfile) verdict.Limits {
	if profile == nil {
		return verdict.Limits{}
	}
	s := profile.Spec
	return verdict.Limits{ConfirmAfter: seconds(s.Floors.ConfirmAfterSeconds), MinimumProof: proofStrength(s.MinimumProof),
		NoVeto: s.Apps.PreventFence == v1alpha1.RightDeny, NoLivingFence: s.Apps.FenceLivingHost == v1alpha1.RightDeny}
}

// For returns the policy of a host with these apps. An app that is only observed counts as if it were in mode
// Enforce. Apps that guard the same volume get the more careful of their settings.
func For(apps []guardedapp.App, profile *v1alpha1.FencingProfile, config v1alpha1.GuardConfigSpec) verdict.Policy {
	p := verdict.Policy{
		StaleAfter:       time.Duration(config.LeaseStaleSeconds) * time.Second,
		BlindPercent:     int(cmp.Or(config.Blindness.StaleHostsPercent, 50)),
		BlindAPISilent:   seconds(cmp.Or(config.Blindness.APISilentSeconds, 5)),
		ResetConnections: config.Witness.Resets(),
	}
	if providers := config.Providers; providers != nil {
		p.MinNodeAge = seconds(providers.MinNodeAgeSeconds)
		for _, name := range providers.Trusted {
			p.TrustedProviders = append(p.TrustedProviders, strings.ToLower(strings.Trim(name, " :/")))
		}
	}
	if profile != nil {
		p.StayOff = profile.Spec.AfterRelease == v1alpha1.AfterReleaseStayOff
		p.KeepLocalVolumes = profile.Spec.EraseLocalVolumes != v1alpha1.ErasureAllow
		p.AwaitReboot = seconds(profile.Spec.AwaitRebootSeconds)
	}
	own := make(map[string]verdict.Settings, len(apps))
	for i := range apps {
		own[apps[i].Key()] = SettingsOf(&apps[i].GuardedStatefulApp)
	}
	for _, a := range apps {
		for _, other := range a.SharesWith {
			if _, here := own[other]; here {
				verdict.Join(own, a.Key(), other)
			}
		}
	}
	return p.WithApps(own, LimitsOf(profile))
}

// settings has the settings of a combined policy that apps can request, each with its value in the terms of the API.
var settings = []struct {
	name  string
	value func(verdict.Policy) string
}{
	{"mode", func(p verdict.Policy) string {
		return choose(p.Paused, string(v1alpha1.ModePaused), choose(p.Shadow, string(v1alpha1.ModeShadow), string(v1alpha1.ModeEnforce)))
	}},
	{"onHostLoss.action", func(p verdict.Policy) string { return choose(p.OnLoss == verdict.Hold, "Hold", "FenceAndMigrate") }},
	{"onHostLoss.approval", func(p verdict.Policy) string { return choose(p.ManualApproval, "Manual", "Automatic") }},
	{"onHostLoss.confirmAfterSeconds", func(p verdict.Policy) string { return strconv.Itoa(int(p.ConfirmAfter / time.Second)) }},
	{"onHostLoss.minimumProof", func(p verdict.Policy) string { return p.MinimumProof.String() }},
	{"onApplicationFailure.whenPodCannotEnd", func(p verdict.Policy) string {
		return choose(p.FenceIfStuck, v1alpha1.PodCannotEndFence, v1alpha1.PodCannotEndWait)
	}},
	{"onKubeletFailure.repair", func(p verdict.Policy) string {
		return choose(p.RestartKubelet, v1alpha1.RepairRestartKubelet, v1alpha1.RepairNone)
	}},
	{"onKubeletFailure.whenNotServing", func(p verdict.Policy) string { return choose(p.OnNotServing == verdict.Hold, "Hold", "Fence") }},
	{"onKubeletFailure.traffic", func(p verdict.Policy) string {
		return choose(p.KeepTraffic, v1alpha1.TrafficKeep, v1alpha1.TrafficFollow)
	}},
}

func choose(yes bool, a, b string) string {
	if yes {
		return a
	}
	return b
}

// maxDecidedBy is the maximum number of names listed for one setting.
const maxDecidedBy = 32

// DecidedSettings returns the most careful settings on a host, each with the apps or the profile that requested its
// value.
func DecidedSettings(apps []guardedapp.App, profile *v1alpha1.FencingProfile, config v1alpha1.GuardConfigSpec) []v1alpha1.DecidedSetting {
	if len(apps) == 0 {
		return nil
	}
	joint := For(apps, profile, config)
	var out []v1alpha1.DecidedSetting
	for _, s := range settings {
		var by []string
		value := s.value(joint)
		for _, a := range apps {
			if s.value(For([]guardedapp.App{a}, nil, config)) == value {
				by = append(by, a.Key())
			}
		}
		if len(by) == 0 && profile != nil {
			by = []string{"FencingProfile " + profile.Name}
		}
		sort.Strings(by)
		out = append(out, v1alpha1.DecidedSetting{Setting: s.name, Value: value, By: by[:min(len(by), maxDecidedBy)]})
	}
	return out
}

// proofStrength returns the strength for a MinimumProof. An unknown value means PowerOff.
func proofStrength(m v1alpha1.MinimumProof) evidence.Strength {
	if named := evidence.StrengthNamed(string(m)); named != evidence.StrengthNone {
		return min(named, evidence.StrengthPowerOff)
	}
	return evidence.StrengthPowerOff
}

func seconds(n int32) time.Duration { return time.Duration(n) * time.Second }
