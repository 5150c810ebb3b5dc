// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verdict

import (
	"maps"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Reaction orders the choices of apps. The higher one is the more careful.
type Reaction uint8

const (
	// Act: do what the app allows without a human.
	Act Reaction = iota
	// Hold: wait and alert.
	Hold
)

// Settings are the choices of an app.
type Settings struct {
	// Shadow: plan and report, but change nothing except holds. Paused: hold pods and plan nothing.
	Shadow bool
	Paused bool
	// Abstains is true for an app in Shadow that has no say about the power of its host.
	Abstains bool
	// OnLoss Act allows a lost host to be fenced and the pods to be moved.
	OnLoss Reaction
	// ConfirmAfter is how long every source must be silent before a host whose power reads On counts as lost.
	ConfirmAfter time.Duration
	// MinimumProof is the weakest proof that allows writers to be released.
	MinimumProof evidence.Strength
	// ManualApproval requires a human's approval before an Off command that changes the power state.
	ManualApproval bool
	// OnNotServing Act allows a host to be fenced that lives without its kubelet or container runtime, if no
	// application on it serves.
	OnNotServing Reaction
	// OnIsolation Act allows an isolated host to be fenced that still lives, if no application on it answers.
	OnIsolation Reaction
	// FenceIfStuck allows a living host to be fenced on which a pod cannot end.
	FenceIfStuck bool
	// KeepTraffic restores endpoints while the application passes its probes and the kubelet cannot report that.
	KeepTraffic bool
	// RestartKubelet allows the kubelet of a living host to be restarted where that can help.
	RestartKubelet bool
	// EvictAfter is how long a living host may be without its kubelet before others may evict a pod that serves. Zero means
	// never.
	EvictAfter time.Duration
}

// Enforced reports whether the mode is Enforce.
func (s Settings) Enforced() bool { return !s.Shadow && !s.Paused }

// Moves reports whether the app wants its pods to leave a lost host.
func (s Settings) Moves() bool { return s.Enforced() && s.OnLoss == Act }

// Policy has the settings of the apps on a host, of its profile and of the cluster's GuardConfig.
type Policy struct {
	// Settings are those of all apps combined. They decide about the host's power, which is all that the apps share.
	Settings
	// Apps has the settings of each app by "namespace/name". They decide about its own pods.
	Apps map[string]Settings
	// limits are those under which Settings were combined.
	limits Limits
	// StaleAfter replaces the lease's own duration when lateness is measured. Zero keeps that duration.
	StaleAfter time.Duration
	// BlindPercent is the percentage of hosts with a late lease from which the observer doubts its own view. It takes
	// at least two hosts.
	BlindPercent int
	// BlindAPISilent is how long the API may not answer before the observer doubts its own view.
	BlindAPISilent time.Duration
	// ResetConnections makes the other hosts reset connections to the pods of a lost host.
	ResetConnections bool
	// StayOff leaves a host off after Holdfast has switched it off.
	StayOff bool
	// KeepLocalVolumes forbids a fence that may erase the host's local PersistentVolumes.
	KeepLocalVolumes bool
	// AwaitReboot is how long a host gets to come back by itself: after it announced its shutdown, after a common
	// outage, or if its pods can run nowhere else.
	AwaitReboot time.Duration
	// TrustedProviders are those whose report that a machine is gone can be a proof, once its Node is MinNodeAge old.
	TrustedProviders []string
	MinNodeAge       time.Duration
}

// Limits are what a FencingProfile imposes on the apps of its hosts.
type Limits struct {
	// ConfirmAfter and MinimumProof are floors.
	ConfirmAfter time.Duration
	MinimumProof evidence.Strength
	// NoVeto: no app may prevent a fence that another one asks for. NoLivingFence: none may have a living host fenced.
	NoVeto, NoLivingFence bool
}

// WithApps returns the policy for a host with these apps.
func (p Policy) WithApps(apps map[string]Settings, l Limits) Policy {
	p.limits = l
	p.Apps = make(map[string]Settings, len(apps))
	p.Settings = Settings{ConfirmAfter: l.ConfirmAfter, MinimumProof: evidence.StrengthPowerOff, KeepTraffic: true}
	for name, s := range apps {
		s.ConfirmAfter, s.MinimumProof = max(s.ConfirmAfter, l.ConfirmAfter), max(s.MinimumProof, l.MinimumProof)
		p.Apps[name] = s
	}
	voters, combine := slices.Collect(maps.Values(p.Apps)), mostCareful
	if p.Any(func(s Settings) bool { return !s.Abstains }) {
		voters = slices.DeleteFunc(voters, func(s Settings) bool { return s.Abstains })
	}
	if l.NoVeto && p.AnyMoves() {
		voters, combine = slices.DeleteFunc(voters, func(s Settings) bool { return !s.Moves() }), mostWilling
	}
	for i, s := range voters {
		if i > 0 {
			s = combine(p.Settings, s)
		}
		p.Settings = s
	}
	if l.NoLivingFence {
		p.OnNotServing, p.OnIsolation, p.FenceIfStuck = Hold, Hold, false
	}
	return p
}

func mostCareful(a, b Settings) Settings {
	return Settings{Shadow: a.Shadow || b.Shadow, Paused: a.Paused || b.Paused, OnLoss: max(a.OnLoss, b.OnLoss), ConfirmAfter: max(a.ConfirmAfter, b.ConfirmAfter),
		MinimumProof: max(a.MinimumProof, b.MinimumProof), ManualApproval: a.ManualApproval || b.ManualApproval, OnNotServing: max(a.OnNotServing, b.OnNotServing),
		OnIsolation: max(a.OnIsolation, b.OnIsolation), FenceIfStuck: a.FenceIfStuck && b.FenceIfStuck, KeepTraffic: a.KeepTraffic && b.KeepTraffic,
		RestartKubelet: a.RestartKubelet || b.RestartKubelet, EvictAfter: laterLimit(a.EvictAfter, b.EvictAfter)}
}

// laterLimit returns the later of two time limits, where zero means none.
func laterLimit(a, b time.Duration) time.Duration {
	if a == 0 || b == 0 {
		return 0
	}
	return max(a, b)
}

// mostWilling combines the settings of two apps that move.
func mostWilling(a, b Settings) Settings {
	s := mostCareful(a, b)
	s.ConfirmAfter, s.ManualApproval = min(a.ConfirmAfter, b.ConfirmAfter), a.ManualApproval && b.ManualApproval
	s.OnNotServing, s.OnIsolation, s.FenceIfStuck = min(a.OnNotServing, b.OnNotServing), min(a.OnIsolation, b.OnIsolation), a.FenceIfStuck || b.FenceIfStuck
	return s
}

// Join gives two apps that guard the same volume the more careful of their settings.
func Join(apps map[string]Settings, a, b string) {
	both := mostCareful(apps[a], apps[b])
	apps[a], apps[b] = both, both
}

// Of returns the settings of an app. A pod whose app is gone gets those of its host.
func (p Policy) Of(app string) Settings {
	if s, known := p.Apps[app]; known {
		return s
	}
	return p.Settings
}

// Any reports whether the settings of an app pass the test.
func (p Policy) Any(test func(Settings) bool) bool {
	for _, s := range p.Apps {
		if test(s) {
			return true
		}
	}
	return len(p.Apps) == 0 && test(p.Settings)
}

// AnyMoves reports whether an app on the host, or one that has left it in this incident, wants to move.
func (p Policy) AnyMoves() bool { return p.Any(Settings.Moves) }

// Stays reports whether an app's pods stay on a lost host while those of other apps leave it.
func (p Policy) Stays(app string) bool { return !p.Of(app).Moves() && p.AnyMoves() }

// ToRelease returns the unreleased writers, without those that stay, and without those that could not be deleted before the host
// got its power back. They are no reason to switch it off again: they wait for its next boot, for AwaitReboot.
func (p Policy) ToRelease(s evidence.Snapshot) []evidence.Writer {
	writers := s.UnreleasedOf(func(app string) bool { return !p.Stays(app) })
	if s.Journal.ProofRecorded {
		writers = slices.DeleteFunc(writers, s.StaysBound)
	}
	gotPowerBack := s.Journal.PowerBack.Commands != 0 || slices.ContainsFunc(s.Power, evidence.Power.SaysOn)
	if !s.Journal.ProofRecorded || !gotPowerBack {
		return writers
	}
	return slices.DeleteFunc(writers, func(w evidence.Writer) bool {
		lastTry, _ := s.WriteOf(evidence.WriteKey{Action: evidence.ActionDeletePod, Target: w.UID}) // the tries end with the readings of Off
		return s.Undeletable(w) && lastTry.Ago < max(p.AwaitReboot, minBootTime)
	})
}

// ToFenceFor returns those writers to release that can be the reason for a fence. Beside pods, a volume is none.
func (p Policy) ToFenceFor(s evidence.Snapshot) []evidence.Writer {
	return evidence.PodsIfAny(p.ToRelease(s))
}

// besideMounts returns the policy under which an app that has only a volume left on the host cannot outvote the apps of its pods.
func (p Policy) besideMounts(s *evidence.Snapshot) Policy {
	if len(p.Apps) < 2 || s.Journal.ProofRecorded {
		return p
	}
	hasPod := map[string]bool{}
	for i := range s.Writers {
		if w := &s.Writers[i]; !w.Finished {
			hasPod[w.App] = true
		}
	}
	voters := maps.Clone(p.Apps)
	for i := range s.Attachments {
		if app := s.Attachments[i].App; !hasPod[app] {
			delete(voters, app)
		}
	}
	if len(hasPod) > 0 && len(voters) < len(p.Apps) {
		p.Settings = mostCareful(p.Settings, p.WithApps(voters, p.limits).Settings)
	}
	return p
}

// minBootTime is what a host gets to boot after an On command, even if its profile awaits no reboot.
const minBootTime = 10 * time.Minute

// forRelease returns the policy with the least that any writer to release demands of a proof. [Proof.Satisfies] then tells
// for which of them a proof is enough.
func (p Policy) forRelease(s evidence.Snapshot) (least Policy) {
	least = p
	for i, w := range p.ToFenceFor(s) {
		own := p.Of(w.App)
		if i == 0 {
			least.MinimumProof, least.ConfirmAfter = own.MinimumProof, own.ConfirmAfter
		}
		least.MinimumProof, least.ConfirmAfter = min(least.MinimumProof, own.MinimumProof), min(least.ConfirmAfter, own.ConfirmAfter)
	}
	return least
}

// Orphaned reports whether a hold or a taint is left although no incident is open: the journal of its incident was
// deleted, or the hold is that of an app which is no longer Paused.
func (p Policy) Orphaned(s evidence.Snapshot) bool {
	if s.Journal.Open() || !s.Listed {
		return false
	}
	return s.Node.FencedTaint || slices.ContainsFunc(s.Writers, func(w evidence.Writer) bool { return w.HeldBy != "" && !p.Of(w.App).Paused })
}
