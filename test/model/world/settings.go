// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// setPolicy sets a setting of the cluster or the profile, or one of all apps.
func (w *World) setPolicy(setting string) error {
	key, value, _ := strings.Cut(setting, "=")
	d, err := time.ParseDuration(value)
	switch p := &w.Policy; {
	case setting == "staleHostsPercent=100":
		p.BlindPercent = 100
	case setting == "afterRelease=StayOff", setting == "afterRelease=PowerOn":
		p.StayOff = value == "StayOff"
	case setting == "eraseLocalVolumes=Deny", setting == "eraseLocalVolumes=Allow":
		p.KeepLocalVolumes = value == "Deny"
	case key == "trusted":
		p.TrustedProviders = strings.Split(value, ",")
	case setting == "resetConnections=false":
		p.ResetConnections = false
	case setting == "preventFence=Deny":
		w.Limits.NoVeto = true
	case setting == "fenceLivingHost=Deny":
		w.Limits.NoLivingFence = true
	case err == nil && key == "awaitReboot":
		p.AwaitReboot = d
	case err == nil && key == "staleAfter":
		p.StaleAfter = d
	default:
		for app, s := range w.AppSettings {
			_ = setSetting(&s, setting) // an error is returned below
			w.AppSettings[app] = s
		}
		return setSetting(&p.Settings, setting)
	}
	return nil
}

// setSetting sets a setting of an app.
func setSetting(s *verdict.Settings, setting string) error {
	switch setting {
	case "onHostLoss=Hold":
		s.OnLoss = verdict.Hold
	case "onHostLoss=FenceAndMigrate":
		s.OnLoss = verdict.Act
	case "whenNotServing=Fence":
		s.OnNotServing = verdict.Act
	case "whenPodCannotEnd=Fence":
		s.FenceIfStuck = true
	case "onIsolation=Fence":
		s.OnIsolation = verdict.Act
	case "minimumProof=Detached", "minimumProof=Attested", "minimumProof=SelfFenced", "minimumProof=PowerOff":
		s.MinimumProof = evidence.StrengthNamed(strings.TrimPrefix(setting, "minimumProof="))
	case "approval=Manual":
		s.ManualApproval = true
	case "traffic=None":
		s.KeepTraffic = false
	case "repair=RestartKubelet":
		s.RestartKubelet = true
	case "mode=Enforce":
		s.Shadow, s.Paused = false, false
	case "mode=Shadow":
		s.Shadow = true
	case "mode=Paused":
		s.Paused = true
	default:
		key, value, _ := strings.Cut(setting, "=")
		span := map[string]*time.Duration{"confirmAfter": &s.ConfirmAfter, "allowEvictionAfter": &s.EvictAfter}[key]
		d, err := time.ParseDuration(value)
		if span == nil || err != nil {
			return fmt.Errorf("no policy %q", setting)
		}
		*span = d
	}
	return nil
}

// hasProfile reports whether a FencingProfile selects the host's Node. A host without a method has none.
func (w *World) hasProfile() bool { return len(w.Devices) > 0 && !w.Host.Node.Missing }

// PolicyNow returns the policy for the apps that have a pod or a volume on the host, or have lost a pod in the incident.
func (w *World) PolicyNow() verdict.Policy { return w.policy(w.hasProfile()) }

// PolicyAsRead is PolicyNow as a manager finds it, which needs the Node's labels to find the profile.
func (w *World) PolicyAsRead() verdict.Policy { return w.policy(w.hasProfile() && w.NodeReadable()) }

func (w *World) policy(withProfile bool) verdict.Policy {
	policy, limits := w.Policy, w.Limits
	if !withProfile {
		policy.AwaitReboot, policy.StayOff, policy.KeepLocalVolumes, limits = 0, false, false, verdict.Limits{}
	}
	if len(w.AppSettings) == 0 && limits == (verdict.Limits{}) && len(w.Pods)+len(w.Attached)+w.Journal.Pods > 0 {
		return policy // all apps are alike
	}
	apps := map[string]verdict.Settings{}
	for _, app := range w.LostApps() {
		apps[app] = w.SettingsOf(app)
	}
	for _, p := range w.Pods {
		apps[p.App] = w.SettingsOf(p.App)
	}
	for _, a := range w.Attached {
		apps[a.App] = w.SettingsOf(a.App)
	}
	return policy.WithApps(apps, limits)
}

// LostApps returns the apps of the pods in the open incident.
func (w *World) LostApps() (apps []string) {
	if h := w.OpenIncident(); h != nil {
		for _, p := range h.Status.Pods {
			apps = append(apps, journal.AppOf(p))
		}
		for _, o := range h.Status.Outages {
			if o.EndedPods {
				apps = append(apps, o.App)
			}
		}
	}
	return apps
}
