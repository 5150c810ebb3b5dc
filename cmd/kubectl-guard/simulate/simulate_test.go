// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulate

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/test/doubles/recorded"
)

// tellOf returns everything that a simulation says, a line each.
func tellOf(t *testing.T, s *cluster.State, host, fault string) string {
	t.Helper()
	for _, f := range Faults {
		if f.Name != fault {
			continue
		}
		r, err := Run(s, host, f)
		if err != nil {
			t.Fatal(err)
		}
		lines := append([]string{r.Outcome}, r.Remedies...)
		for _, e := range r.Events {
			lines = append(lines, e.What)
		}
		return strings.Join(append(lines, r.Notes...), "\n")
	}
	t.Fatalf("no fault %q", fault)
	return ""
}

func TestFaults(t *testing.T) {
	const off = "switches the node off"
	for _, c := range []struct {
		fault  string
		change func(*cluster.State, *v1alpha1.GuardedStatefulApp)
		want   []string
		never  string
	}{
		{"power", nil, []string{"would serve elsewhere after", "the node loses power", "orders-db-0 is held", off, "the loss of the node is proven", "is released"}, "needs you"},
		{"power", nil, []string{"fence devices still answer. --fault dark"}, "outlets"},
		{"dark", nil, []string{"the pod stays held", "dies with the node", "needs you", "add switched power outlets"}, "is released"},
		{"dark", func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) { app.Status.Members[0].IfHostGoesDark = nil }, []string{"hardware watchdog"}, "is released"},
		{"dark", withOutlets, []string{"would serve elsewhere after", off + " by outlets"}, "add switched"},
		{"dark", func(s *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			s.Config.Spec.Witness = v1alpha1.Witness{Enabled: true, Watchdog: &v1alpha1.WitnessWatchdog{TimeoutSeconds: 240}}
			s.Profiles[0].Spec.MinimumProof, app.Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofSelfFenced, v1alpha1.MinimumProofSelfFenced
		}, []string{"would serve elsewhere after 13m", "watchdog is due in 13m"}, "needs you"},
		{"dark", func(s *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			detachOnly(s, app)
			app.Status.Members[0].IfHostGoesDark = &v1alpha1.Forecast{Outcome: v1alpha1.OutcomeMoves}
		}, []string{"would serve elsewhere after", "volumes detached"}, "needs you"},
		{"dark", detachOnly, []string{"the pod stays held"}, "volumes detached"}, // the manager knows that the detach needs the machine
		{"dark", func(s *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			detachOnly(s, app)
			app.Status.Members[0].IfHostGoesDark.Step = string(forecast.UsePlatformHA)
		}, []string{"the pod stays held"}, "volumes detached"},
		{"kubelet", nil, []string{"would stay on node-3 and go on serving", "orders-db-0 is held"}, off},
		{"hang", nil, []string{"would serve elsewhere after", off, "switches the node on again"}, "needs you"},
		{"partition", nil, []string{"would serve elsewhere after", off}, "needs you"},
		{"power", func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.Members[0].IfHostDies = &v1alpha1.Forecast{Reason: v1alpha1.ReasonWriteRefused, Message: "the pod stays held"}
			app.Status.Findings = []v1alpha1.Finding{{Reason: v1alpha1.ReasonWriteRefused, Message: "a policy refuses"}}
		}, []string{"orders-db-0: the pod stays held. If the API server accepted", "not simulated for shop/orders-db: a policy"}, "needs you"},
		{"kubelet", func(s *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Spec.OnKubeletFailure.Repair = v1alpha1.RepairRestartKubelet
			s.Config.Spec.Witness = v1alpha1.Witness{Enabled: true, KubeletUnit: "kubelet.service"}
		}, []string{"would stay on node-3 and go on, and nothing would be switched off", "restarts the kubelet"}, off},
		{"power", func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) { s.Profiles = nil }, []string{"the pod stays held", "needs you"}, off},
		{"hang", func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) {
			s.Profiles[0].Status.Readiness[0].Ready = "False"
		},
			[]string{"the pod stays held"}, "proven"},
		{"hang", func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) { app.Status.Members[0].Healthy = "Unknown" }, []string{"would serve elsewhere"}, "needs you"},
		{"hang", func(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) { s.Maintenance[recorded.Host] = "3h" }, []string{"the pod stays held"}, off},
		{"power", neighbourInShadow, []string{"shop/orders-db-0: the pod serves on another node. team/orders-db-0: the pod stays held"}, "team/orders-db-0 is released"},
		{"hang", neighbourInShadow, []string{"another app on the node has mode Shadow. The cause is team/orders-db-0"}, off},
		{"power", func(s *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			s.Profiles, app.Status.Members[0].IfHostDies.MovesOnceGone = nil, true
		}, []string{"the pod stays held", "moves once the provider reports"}, off},
		{"hang", detachOnly, []string{"would serve elsewhere after", "volumes detached, and leaves the node on", "is released"}, "switches the node"},
		{"kubelet", detachOnly, []string{"would stay on node-3 and go on serving"}, "volumes detached"},
		{"hang", func(s *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			detachOnly(s, app)
			app.Status.Members[0].IfHostDies.Reason = v1alpha1.ReasonVolumeNotCovered
		}, []string{"the pod stays held", "does not cover claim"}, "is released"},
		{"hang", func(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
			app.Status.Members[0].IfHostDies.Message = "the pod is deleted, and " + forecast.NotCreatedAgain
		}, []string{"unless the node is back in time, and nobody creates it again"}, "would serve"},
		{"power", localVolume, []string{"can run on no other node (node-4 cannot use its volume)", "needs you", "switch it on by hand"}, "would serve"},
		{"hang", localVolume, []string{"starts again when the node has booted", off, "switches the node on again"}, "needs you"},
	} {
		s := recorded.HealthyState(t)
		if c.change != nil {
			c.change(s, &s.Apps[0])
		}
		got := tellOf(t, s, recorded.Host, c.fault)
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %q is missing in\n%s", c.fault, want, got)
			}
		}
		if strings.Contains(got, c.never) {
			t.Errorf("%s: %q is in\n%s", c.fault, c.never, got)
		}
	}
}

func detachOnly(s *cluster.State, app *v1alpha1.GuardedStatefulApp) {
	p := &s.Profiles[0]
	p.Spec.MinimumProof, app.Spec.OnHostLoss.MinimumProof = v1alpha1.MinimumProofDetached, v1alpha1.MinimumProofDetached
	p.Spec.Levels = []v1alpha1.FencingLevel{{Methods: []v1alpha1.FencingMethod{{Name: "volumes", Detach: &v1alpha1.DetachMethod{Drivers: []string{"disk"}}}}}}
	p.Status.Readiness[0].Method = "volumes"
}

func withOutlets(s *cluster.State, _ *v1alpha1.GuardedStatefulApp) {
	p, device := &s.Profiles[0], &v1alpha1.DeviceMethod{Driver: "agent", Options: map[string]string{"agent": "fence_apc_snmp"}}
	p.Spec.Levels = append(p.Spec.Levels, v1alpha1.FencingLevel{Methods: []v1alpha1.FencingMethod{{Name: "outlets", Device: device}}})
	p.Status.OtherMethods = []v1alpha1.HostReadiness{{NodeName: recorded.Host, Method: "outlets", Ready: "True"}}
}

func localVolume(_ *cluster.State, app *v1alpha1.GuardedStatefulApp) {
	app.Status.Members[0].IfHostDies.NoOtherHost = "node-4 cannot use its volume"
}

func neighbourInShadow(s *cluster.State, app *v1alpha1.GuardedStatefulApp) {
	other := app.DeepCopy()
	other.Namespace, other.Spec.Mode = "team", v1alpha1.ModeShadow
	s.Apps = append(s.Apps, *other)
}

func TestHostWithoutGuardedPods(t *testing.T) {
	if got := tellOf(t, recorded.HealthyState(t), recorded.Other, "power"); !strings.Contains(got, "no guarded pod is on node-4") {
		t.Error(got)
	}
}

// TestSlowDevice checks that a device takes as long as it took when it was tested.
func TestSlowDevice(t *testing.T) {
	s := recorded.HealthyState(t)
	s.Profiles[0].Status.Verified = []v1alpha1.VerifiedDevice{{NodeName: recorded.Host, OffMilliseconds: 30_000}}
	r, err := Run(s, recorded.Host, Faults[0])
	if err != nil {
		t.Fatal(err)
	}
	if last := r.Events[len(r.Events)-1]; last.After < 30 {
		t.Errorf("over after %g s", last.After)
	}
}
