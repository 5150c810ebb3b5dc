// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package simulate

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/scan"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/hostpolicy"
)

// ifKubeletDies answers from the settings, because the status has no forecast for a node that lives.
func (n node) ifKubeletDies() Result {
	return Result{Outcome: n.describePods(pod.traffic), Notes: []string{
		n.describePods(pod.repair),
		"if no app on the node serves any more: " + n.describePods(func(p pod) string { return p.ifNothingServes(onKubeletFailure) }),
	}}
}

// ifCutOff quotes the forecast for a hang. Only a node that still reaches the API server is known to live.
func (n node) ifCutOff() Result {
	return Result{Outcome: "a node that also loses the API server looks like one that hangs. " + n.ifHung().Outcome, Notes: []string{
		"if the node still reaches the API server: " + n.describePods(func(p pod) string { return p.ifNothingServes(onIsolation) }),
		"if it loses the API server some seconds after the other nodes, that can look like a firewall, and its pods then stay held",
	}}
}

// pod is a guarded pod with the settings that decide about it.
type pod struct {
	node
	member v1alpha1.Member
	// own are the settings of its app, and policy has those of all apps on the node.
	own    verdict.Settings
	policy verdict.Policy
}

func (n node) describePods(describe func(pod) string) string {
	return show.DescribePods(n.state, n.name, func(app *v1alpha1.GuardedStatefulApp, m v1alpha1.Member) string {
		policy := hostpolicy.For(n.withNeighbours(app), n.profile(), n.config())
		own := policy.Of(app.Namespace + "/" + app.Name)
		return show.InMode(app, describe(pod{node: n, member: m, own: own, policy: policy}))
	})
}

// withNeighbours returns an app and the others that guard on the node. As in a forecast, one that is only observed has no say
// about others.
func (n node) withNeighbours(app *v1alpha1.GuardedStatefulApp) (out []guardedapp.App) {
	for _, next := range n.state.AppsOn(n.name) {
		if next != app && !guardedapp.Guards(next) {
			continue
		}
		added := guardedapp.App{GuardedStatefulApp: *next}
		for i := range out {
			if shareClaim(next, &out[i].GuardedStatefulApp) {
				added.SharesWith = append(added.SharesWith, out[i].Key())
			}
		}
		out = append(out, added)
	}
	return out
}

func shareClaim(a, b *v1alpha1.GuardedStatefulApp) bool {
	ofB := guardedClaims(b)
	return a.Namespace == b.Namespace && slices.ContainsFunc(guardedClaims(a), func(claim string) bool { return slices.Contains(ofB, claim) })
}

func guardedClaims(app *v1alpha1.GuardedStatefulApp) (claims []string) {
	for _, m := range app.Status.Members {
		claims = append(claims, m.Claims...)
	}
	return slices.DeleteFunc(claims, func(claim string) bool { return slices.Contains(app.Spec.ExcludeClaims, claim) })
}

// profile returns the node's FencingProfile, or nil. Two profiles are as good as none.
func (n node) profile() *v1alpha1.FencingProfile {
	if profiles := n.state.ProfilesOf(n.name); len(profiles) == 1 {
		return profiles[0]
	}
	return nil
}

func (n node) config() v1alpha1.GuardConfigSpec {
	if n.state.Config == nil {
		return v1alpha1.GuardConfigSpec{}
	}
	return n.state.Config.Spec
}

func (p pod) traffic() string {
	if why := scan.WhyTrafficEnds(p.own, p.member); why != "" {
		return "the pod is held and runs on, but leaves its Services after about 50 s, because " + why
	}
	return "the pod is held, and stays in its Services for as long as it passes its probes"
}

func (p pod) repair() string {
	const byHand = "a person has to restart the kubelet, because "
	witness := p.config().Witness
	switch {
	case !p.policy.Any(func(s verdict.Settings) bool { return s.RestartKubelet && s.Enforced() }):
		return byHand + "no app on the node in mode Enforce has onKubeletFailure.repair: RestartKubelet"
	case !witness.Enabled || witness.KubeletUnit == "":
		return byHand + "the GuardConfig lacks witness.enabled or witness.kubeletUnit"
	case p.inMaintenance():
		return byHand + "the node is in maintenance"
	}
	return "the witness agent restarts the kubelet once its Lease has expired"
}

// livingFence is a setting by which apps ask for the fence of a node that lives and serves nothing.
type livingFence struct {
	field string
	of    func(verdict.Settings) verdict.Reaction
}

var (
	onKubeletFailure = livingFence{"onKubeletFailure.whenNotServing", func(s verdict.Settings) verdict.Reaction { return s.OnNotServing }}
	onIsolation      = livingFence{"onIsolation.whenNotServing", func(s verdict.Settings) verdict.Reaction { return s.OnIsolation }}
)

// ifNothingServes says whether the settings allow a fence. It promises no failover, because only a forecast knows the obstacles.
func (p pod) ifNothingServes(setting livingFence) string {
	const held = "the pod stays held until somebody repairs the node, because "
	_, ownVeto := forecast.Veto(p.own)
	_, jointVeto := forecast.Veto(p.policy.Settings)
	allAsk := setting.of(p.policy.Settings) == verdict.Act
	switch {
	case p.inMaintenance():
		return held + "the node is in maintenance"
	case allAsk && jointVeto == "":
		return fmt.Sprintf("%s: Fence lets Holdfast fence the node after %s. --fault hang shows whether a fence moves the pod", setting.field, p.policy.ConfirmAfter)
	case ownVeto != "":
		return held + "its app has " + ownVeto
	case setting.of(p.own) != verdict.Act:
		return held + "its app has " + setting.field + ": Hold"
	case hostpolicy.LimitsOf(p.profile()).NoLivingFence:
		return held + "FencingProfile " + p.profile().Name + " has apps.fenceLivingHost: Deny"
	case jointVeto != "":
		return held + "another app on the node has " + jointVeto
	}
	return held + "another app on the node has " + setting.field + ": Hold"
}
