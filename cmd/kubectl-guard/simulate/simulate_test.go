// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulate

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/test/doubles/recorded"
)

// pageOf returns everything that the command writes.
func pageOf(t *testing.T, s *cluster.State, host, fault string) string {
	t.Helper()
	i := slices.IndexFunc(Faults, func(f Fault) bool { return f.Name == fault })
	var page show.Page
	Run(s, host, Faults[i]).Write(&page, s)
	var text strings.Builder
	if _, err := page.WriteTo(&text); err != nil {
		t.Fatal(err)
	}
	return text.String()
}

type change func(*cluster.State)

func inSpec(set func(*v1alpha1.GuardedStatefulAppSpec)) change {
	return func(s *cluster.State) { set(&s.Apps[0].Spec) }
}

func inMember(set func(*v1alpha1.Member)) change {
	return func(s *cluster.State) { set(&s.Apps[0].Status.Members[0]) }
}

// neighbour adds an app of the same namespace to the node, with the settings that the first has so far, and then changes it.
func neighbour(set func(*v1alpha1.GuardedStatefulAppSpec)) change {
	return func(s *cluster.State) {
		other := s.Apps[0].DeepCopy()
		other.Name = "cache"
		other.Status.Members[0].Pod = "cache-0"
		set(&other.Spec)
		s.Apps = append(s.Apps, *other)
	}
}

func shadow(s *v1alpha1.GuardedStatefulAppSpec)  { s.Mode = v1alpha1.ModeShadow }
func observe(s *v1alpha1.GuardedStatefulAppSpec) { s.Mode = v1alpha1.ModeObserve }
func follow(s *v1alpha1.GuardedStatefulAppSpec)  { s.OnKubeletFailure.Traffic = v1alpha1.TrafficFollow }

func restart(s *v1alpha1.GuardedStatefulAppSpec) {
	s.OnKubeletFailure.Repair = v1alpha1.RepairRestartKubelet
}

func fenceWithoutKubelet(s *v1alpha1.GuardedStatefulAppSpec) {
	s.OnKubeletFailure.WhenNotServing = v1alpha1.NotServingFence
}

func fenceIfIsolated(s *v1alpha1.GuardedStatefulAppSpec) {
	s.OnIsolation.WhenNotServing = v1alpha1.NotServingFence
}

func holdIfIsolated(s *v1alpha1.GuardedStatefulAppSpec) { s.OnIsolation = v1alpha1.OnIsolation{} }

func withAgents(s *cluster.State) {
	s.Config.Spec.Witness = v1alpha1.Witness{Enabled: true, KubeletUnit: "kubelet.service"}
}

func inMaintenance(s *cluster.State)   { s.Maintenance[recorded.Host] = "3h" }
func withoutManager(s *cluster.State)  { s.NoLeader = true }
func denyLivingFence(s *cluster.State) { s.Profiles[0].Spec.Apps.FenceLivingHost = v1alpha1.RightDeny }
func denyVeto(s *cluster.State)        { s.Profiles[0].Spec.Apps.PreventFence = v1alpha1.RightDeny }

func TestFaults(t *testing.T) {
	const (
		moves    = "serves on another node"
		keeps    = "stays in its Services"
		fences   = "lets Holdfast fence"
		restarts = "agent restarts the kubelet"
	)
	withClaim := inMember(func(m *v1alpha1.Member) { m.Claims = []string{"data"} })
	excludes := inSpec(func(s *v1alpha1.GuardedStatefulAppSpec) { s.ExcludeClaims = []string{"data"} })
	onLonghorn := inMember(func(m *v1alpha1.Member) { m.IfHostDies.Message += "; " + forecast.LeavesServices })
	ignored := func(s *cluster.State) {
		s.Apps[0].Status.Findings = []v1alpha1.Finding{{Reason: v1alpha1.ReasonFenceSettingIgnored, Message: "the value Fence is ignored"}}
	}
	for name, c := range map[string]struct {
		changes     []change
		want, never string
	}{
		"power/the status is quoted":     {nil, "shop/orders-db-0: the pod serves on another node within 2m49s\n", "held"},
		"power/the devices still answer": {nil, "--fault dark shows", "outlets"},
		"dark/the remedy is quoted once": {[]change{neighbour(follow)}, "dies with the node\n  To change that: add switched power outlets\n", "outlets\n  To change"},
		"dark/there is no forecast":      {[]change{inMember(func(m *v1alpha1.Member) { m.IfHostGoesDark = nil })}, "has made no forecast", moves},
		"hang/the app is observed":       {[]change{inSpec(observe)}, "only observed; in mode Enforce, the pod serves", "held"},
		"hang/no manager runs":           {[]change{withoutManager}, "until a manager runs", moves},
		"hang/the status is behind":      {[]change{func(s *cluster.State) { s.Apps[0].Generation++ }}, "has not checked its latest change", "held"},
		"hang/a message is not markup": {[]change{inMember(func(m *v1alpha1.Member) { m.IfHostDies.Message = "%s\x1b[2J\nfine" })},
			`%s\u001b[2J fine`, "\x1b"},

		"kubelet/the pod keeps its traffic":     {nil, keeps, "leaves its Services"},
		"kubelet/no manager runs":               {[]change{withoutManager}, "until a manager runs", keeps},
		"kubelet/one namespace was read":        {[]change{func(s *cluster.State) { s.Namespace = "shop" }}, "only the apps of namespace shop", fences},
		"kubelet/the pod is on Longhorn":        {[]change{onLonghorn}, "leaves its Services after about 50 s, because Longhorn", keeps},
		"kubelet/traffic follows Kubernetes":    {[]change{inSpec(follow)}, "onKubeletFailure.traffic: Follow", keeps},
		"kubelet/the app is in mode Shadow":     {[]change{inSpec(shadow)}, "50 s, because its app has mode Shadow", keeps},
		"kubelet/the app is observed":           {[]change{inSpec(observe)}, "only observed; in mode Enforce, the pod is held, and stays", fences},
		"kubelet/the probes have no result":     {[]change{inMember(func(m *v1alpha1.Member) { m.Healthy = "Unknown" })}, "does not pass its probes", keeps},
		"kubelet/a neighbour has its own claim": {[]change{neighbour(follow)}, "orders-db-0: the pod is held, and " + keeps, fences},
		"kubelet/a neighbour shares the claim":  {[]change{withClaim, neighbour(follow)}, "orders-db-0, shop/cache-0: the pod is held and runs on, but leaves", keeps},
		"kubelet/the shared claim is excluded":  {[]change{withClaim, neighbour(follow), excludes}, keeps, fences},

		"kubelet/no app asks for a restart":      {[]change{withAgents}, "no app on the node in mode Enforce has onKubeletFailure.repair", restarts},
		"kubelet/a neighbour asks for a restart": {[]change{withAgents, neighbour(restart)}, restarts, "a person has to"},
		"kubelet/an app in Shadow asks for it":   {[]change{withAgents, inSpec(restart), inSpec(shadow)}, "a person has to", restarts},
		"kubelet/there are no agents":            {[]change{inSpec(restart)}, "witness.kubeletUnit", restarts},
		"kubelet/the node is in maintenance":     {[]change{withAgents, inSpec(restart), inMaintenance}, "because the node is in maintenance", restarts},

		"kubelet/the default is to hold":    {[]change{inSpec(fenceIfIsolated)}, "its app has onKubeletFailure.whenNotServing: Hold", fences},
		"kubelet/the app asks for a fence":  {[]change{inSpec(fenceWithoutKubelet)}, fences + " the node after 15s", moves},
		"kubelet/the profile denies that":   {[]change{inSpec(fenceWithoutKubelet), denyLivingFence}, "rack-a has apps.fenceLivingHost: Deny", fences},
		"kubelet/the finding is quoted":     {[]change{ignored}, "shop/orders-db: the value Fence is ignored", fences},
		"partition/it looks like a hang":    {nil, "one that hangs. shop/orders-db-0: the pod " + moves, fences},
		"partition/the default is to hold":  {[]change{inSpec(fenceWithoutKubelet)}, "its app has onIsolation.whenNotServing: Hold", fences},
		"partition/the app asks for it":     {[]change{inSpec(fenceIfIsolated)}, "onIsolation.whenNotServing: Fence " + fences, "repairs the node"},
		"partition/the profile denies it":   {[]change{inSpec(fenceIfIsolated), denyLivingFence}, "apps.fenceLivingHost: Deny", fences},
		"partition/it is in maintenance":    {[]change{inSpec(fenceIfIsolated), inMaintenance}, "neither powers it off", fences},
		"partition/a neighbour holds":       {[]change{inSpec(fenceIfIsolated), neighbour(holdIfIsolated)}, "another app on the node has onIsolation", fences},
		"partition/a neighbour is a Shadow": {[]change{inSpec(fenceIfIsolated), neighbour(shadow)}, "another app on the node has mode Shadow", fences},
		"partition/neighbours have no veto": {[]change{inSpec(fenceIfIsolated), neighbour(holdIfIsolated), denyVeto}, fences, "repairs the node"},
		"partition/an observed neighbour has no say": {[]change{neighbour(observe), inSpec(fenceIfIsolated)},
			"orders-db-0: onIsolation.whenNotServing: Fence", "another app"},
	} {
		t.Run(name, func(t *testing.T) {
			s := recorded.HealthyState(t)
			for _, apply := range c.changes {
				apply(s)
			}
			fault, _, _ := strings.Cut(name, "/")
			got := pageOf(t, s, recorded.Host, fault)
			if !strings.Contains(got, c.want) || strings.Contains(got, c.never) {
				t.Errorf("the page should have %q, and not %q:\n%s", c.want, c.never, got)
			}
		})
	}
}

func TestHostWithoutGuardedPods(t *testing.T) {
	got, err := json.Marshal(Run(recorded.HealthyState(t), recorded.Other, Faults[0]))
	const want = `{"host":"node-4","fault":"power","outcome":"no guarded pod is known on node-4, so Holdfast does nothing","events":[],"notes":[]}`
	if err != nil || string(got) != want {
		t.Errorf("the result is %s (%v)", got, err)
	}
}
