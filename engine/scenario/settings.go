// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// setPolicy sets a setting of the cluster or the profile, or one of all apps.
func (w *Simulation) setPolicy(setting string) error {
	key, value, _ := strings.Cut(setting, "=")
	d, err := time.ParseDuration(value)
	switch p := &w.Policy; {
	case setting == "staleHostsPercent=100":
		p.BlindPercent = 100
	case setting == "lease=Awaited":
		p.AwaitLease = true
	case setting == "afterRelease=StayOff", setting == "afterRelease=PowerOn":
		p.StayOff = value == "StayOff"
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
	case "minimumProof=Detached":
		s.MinimumProof = evidence.StrengthDetached
	case "minimumProof=PowerOff":
		s.MinimumProof = evidence.StrengthPowerOff
	case "minimumProof=Attested":
		s.MinimumProof = evidence.StrengthAttested
	case "minimumProof=SelfFenced":
		s.MinimumProof = evidence.StrengthSelfFenced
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
