// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hostpolicy_test

import (
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
)

func newApp(change func(*v1alpha1.GuardedStatefulAppSpec)) guardedapp.App {
	a := guardedapp.App{}
	a.Spec.Mode = v1alpha1.ModeEnforce
	a.Spec.OnHostLoss = v1alpha1.OnHostLoss{Action: "FenceAndMigrate", ConfirmAfterSeconds: 10, Approval: "Automatic"}
	a.Spec.OnKubeletFailure = v1alpha1.OnKubeletFailure{Traffic: "Keep", WhenNotServing: v1alpha1.NotServingFence}
	a.Spec.OnIsolation.WhenNotServing = v1alpha1.NotServingFence
	a.Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofAttested
	if change != nil {
		change(&a.Spec)
	}
	return a
}

func TestPolicyForTakesStrictestApp(t *testing.T) {
	bold := newApp(nil)
	bold.Name = "bold"
	tests := []struct {
		name   string
		change func(*v1alpha1.GuardedStatefulAppSpec)
		was    func(verdict.Policy) bool
	}{
		{"confirmAfter is the largest", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnHostLoss.ConfirmAfterSeconds = 30 },
			func(p verdict.Policy) bool { return p.ConfirmAfter == 30*time.Second }},
		{"one Shadow is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.Mode = v1alpha1.ModeShadow }, func(p verdict.Policy) bool { return p.Shadow }},
		{"one Paused is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.Mode = v1alpha1.ModePaused }, func(p verdict.Policy) bool { return p.Paused }},
		{"one Manual is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnHostLoss.Approval = "Manual" }, func(p verdict.Policy) bool { return p.ManualApproval }},
		{"one Hold is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnHostLoss.Action = "Hold" }, func(p verdict.Policy) bool { return p.OnLoss == verdict.Hold }},
		{"one Follow is enough", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnKubeletFailure.Traffic = "Follow" }, func(p verdict.Policy) bool { return !p.KeepTraffic }},
		{"whenNotServing unset holds", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnKubeletFailure.WhenNotServing = "" },
			func(p verdict.Policy) bool { return p.OnNotServing == verdict.Hold }},
		{"onIsolation.whenNotServing unset holds", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnIsolation.WhenNotServing = "" },
			func(p verdict.Policy) bool { return p.OnIsolation == verdict.Hold }},
		{"one minimumProof unset requires PowerOff", func(s *v1alpha1.GuardedStatefulAppSpec) { s.OnHostLoss.MinimumProof = "" },
			func(p verdict.Policy) bool { return p.MinimumProof == evidence.StrengthPowerOff }},
	}
	before := hostpolicy.For([]guardedapp.App{bold, bold}, nil, v1alpha1.GuardConfigSpec{})
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if test.was(before) {
				t.Fatalf("the policy is already so without the stricter app: %+v", before)
			}
			for _, order := range [][]guardedapp.App{{bold, newApp(test.change)}, {newApp(test.change), bold}} {
				if p := hostpolicy.For(order, nil, v1alpha1.GuardConfigSpec{}); !test.was(p) {
					t.Errorf("the stricter app does not win: %+v", p)
				}
			}
		})
	}
}

func TestAppsThatShareAVolumeShareTheirSettings(t *testing.T) {
	apps := []guardedapp.App{newApp(nil), newApp(nil), newApp(func(s *v1alpha1.GuardedStatefulAppSpec) { s.Mode = v1alpha1.ModeShadow })}
	apps[0].Name, apps[1].Name, apps[2].Name, apps[2].SharesWith = "alone", "shares", "careful", []string{"/shares"}
	if p := hostpolicy.For(apps, nil, v1alpha1.GuardConfigSpec{}); !p.Of("/alone").Moves() || p.Of("/shares").Moves() {
		t.Errorf("%+v", p.Apps)
	}
}

func TestPolicyForProfileFloorsAndDefaults(t *testing.T) {
	profile := &v1alpha1.FencingProfile{Spec: v1alpha1.FencingProfileSpec{Floors: v1alpha1.Floors{ConfirmAfterSeconds: 60}}}
	p := hostpolicy.For([]guardedapp.App{newApp(nil)}, profile, v1alpha1.GuardConfigSpec{})
	if p.ConfirmAfter != time.Minute || p.BlindPercent != 50 || p.BlindAPISilent != 5*time.Second || p.StaleAfter != 0 || p.MinimumProof != evidence.StrengthPowerOff {
		t.Errorf("got %+v", p)
	}
	profile.Spec.AwaitRebootSeconds = 600
	if p := hostpolicy.For(nil, profile, v1alpha1.GuardConfigSpec{}); p.AwaitReboot != 10*time.Minute {
		t.Errorf("awaitRebootSeconds is 600, but the policy has %s", p.AwaitReboot)
	}
	profile.Spec.MinimumProof = v1alpha1.MinimumProofAttested
	if p := hostpolicy.For([]guardedapp.App{newApp(nil)}, profile, v1alpha1.GuardConfigSpec{}); p.MinimumProof != evidence.StrengthAttested {
		t.Errorf("app and profile accept an attestation, but the policy requires %s", p.MinimumProof)
	}
	profile.Spec.MinimumProof = v1alpha1.MinimumProofSelfFenced
	if p := hostpolicy.For([]guardedapp.App{newApp(nil)}, profile, v1alpha1.GuardConfigSpec{}); p.MinimumProof != evidence.StrengthSelfFenced {
		t.Errorf("the app accepts an attestation and the profile a watchdog, but the policy requires %s", p.MinimumProof)
	}
	if p := hostpolicy.For(nil, profile, v1alpha1.GuardConfigSpec{}); p.MinimumProof != evidence.StrengthPowerOff {
		t.Errorf("without apps, the policy requires only %s", p.MinimumProof)
	}
	profile.Spec.Floors.ConfirmAfterSeconds = 5
	if p := hostpolicy.For([]guardedapp.App{newApp(nil)}, profile, v1alpha1.GuardConfigSpec{}); p.ConfirmAfter != 10*time.Second {
		t.Errorf("a lower floor of the profile reduces the app's confirmAfter to %s", p.ConfirmAfter)
	}
}
