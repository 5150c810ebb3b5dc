// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package world simulates the surroundings of a manager: one host with its pods and fence devices, the other hosts, what
// Kubernetes does by itself, and the results of probes and witness agents. Sentences of a small language say what happens.
//
// The world has a true state: the host runs or not, a device lies or not. A manager sees only what the sources show, and the
// world checks each of its writes and commands against the truth. Nothing here decides, remembers or journals for Holdfast.
package world

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// Constants of the simulated cluster: defaults of kubelet and controller manager, and the probes of the sample app.
const (
	Tick          = 250 * time.Millisecond
	LeaseDuration = 40 * time.Second
	RenewEvery    = LeaseDuration / 4
	MonitorGrace  = 50 * time.Second
	ProbeEvery    = 2 * time.Second
	probeFailures = 3
	usualBoot     = 9 * time.Second  // until the kubelet reports
	WarmUp        = 64 * time.Second // how long the observer has watched when a scenario begins; the last renewals are then nearly 4 s old
)

// World is the true state of one host with its devices, in a cluster.
type World struct {
	// Now counts from the start of the first manager.
	Now       time.Duration
	scheduled []event
	// Executed are the sentences so far, for a second run with the same faults. FirstBoot is the boot in which they began.
	Executed  []TimedSentence
	FirstBoot string
	// MorePhrases are understood beside the usual ones.
	MorePhrases []Phrase
	// Alone is true if Holdfast is not installed.
	Alone bool

	// Policy has the settings of all apps, except those in AppSettings. Limits are those of the profile.
	Policy      verdict.Policy
	AppSettings map[string]verdict.Settings
	Limits      verdict.Limits
	Budget      v1alpha1.FenceBudget
	// MaintenanceEnd is the end of the announced maintenance. It is zero if there was none.
	MaintenanceEnd time.Duration

	Host    Host
	Cluster Cluster
	Cloud   Cloud
	Drill   Drill
	// Pods are the guarded pods on the host, and Unguarded the others that have a volume.
	Pods, Unguarded []*Pod
	// Workloads has the latest pod on the host of every app that has had one.
	Workloads []*Pod
	// Replacements are the pods that have ended or left the host, until their successors have a host.
	Replacements []*Replacement
	Successors   []evidence.Successor
	NoSuccessors bool
	// NeverReady: the successors on other hosts answer probes, and their kubelets do not call them Ready.
	NeverReady bool
	// copies are further pods with the program of an app. rollouts counts the changes of that program's arguments.
	copies   []*podCopy
	rollouts int
	// MovedOnTimeout is true once Kubernetes has given a volume to another pod only because the kubelet did not report in time.
	MovedOnTimeout bool
	// WithoutFiles are the apps that have started on another host than that of their hostPath volume.
	WithoutFiles []string
	// Addresses are those of the pods that the incident has released.
	Addresses []*Address
	// restarts counts the pods that have come back to the host and started, so that each has an address of its own.
	restarts int

	Attached     []evidence.Attachment
	StuckVolumes bool
	// DrainRefused: a hold has kept a pod from a drain.
	DrainRefused bool
	// mounts are by the name of their attachment, which they may outlast.
	mounts    map[string]mount
	Storage   Storage
	Blocklist Blocklist
	longhorn  longhorn
	// Snapshots are the VolumeSnapshots by name.
	Snapshots map[string]*Snapshot

	Devices  []*Device
	sessions []session
	// ChecksDevices is true if the regular checks of the FencingProfile are played. Contradicted is then the field of its status.
	ChecksDevices bool
	Contradicted  []v1alpha1.ContradictedDevice
	// stoppingUntil is when the provider will have stopped or destroyed the machine.
	stoppingUntil time.Duration
	// cutBy are the methods that now keep the host from the volumes they cover.
	cutBy map[string]bool

	// Peers are the agents on other hosts. LastGossip is when any of them last heard the host's own agent, and lastPeerWrite
	// when one last wrote its own Lease because the host did not answer.
	Peers                     []*Peer
	LastGossip, lastPeerWrite time.Duration
	// firewall says how a firewall treats probes of port 10250.
	firewall string
	network  network

	Records
	Attestations []Attestation
	writeFaults  []writeFault
	// webhookOnHost: the only server of a webhook for pods runs on the host. webhookMoves: another is starting.
	webhookOnHost, webhookMoves bool
	Leader                      Leader
	probes                      probes
	// Changed is set when something happens that makes a manager look at once.
	Changed bool

	// Violations lists actions that were unsafe, such as releasing a pod that may still write. It stays empty unless a
	// device lies. Messages say what else has happened.
	Violations, Messages []string
}

// TimedSentence is a sentence and when it happens.
type TimedSentence struct {
	At       time.Duration
	Sentence string
}

type event struct {
	at time.Duration
	do func()
}

// Attestation is a human's statement, with its creation time and validity.
type Attestation struct {
	evidence.Attestation
	CreatedAt, ValidFor time.Duration
}

// DefaultPolicy has the defaults of the API.
var DefaultPolicy = verdict.Policy{BlindPercent: 50, BlindAPISilent: 5 * time.Second, AwaitReboot: 10 * time.Minute, KeepLocalVolumes: true,
	TrustedProviders: []string{"aws", "azure", "gce", "hcloud"}, MinNodeAge: 10 * time.Minute,
	Settings: verdict.Settings{ConfirmAfter: 15 * time.Second, MinimumProof: evidence.StrengthPowerOff, OnLoss: verdict.Act,
		OnNotServing: verdict.Hold, OnIsolation: verdict.Hold, KeepTraffic: true}}

// SettingsOf returns the settings of an app.
func (w *World) SettingsOf(app string) verdict.Settings {
	if s, own := w.AppSettings[app]; own {
		return s
	}
	return w.Policy.Settings
}

// New returns a healthy host in a cluster of three.
func New(name, boot string) *World {
	w := &World{
		FirstBoot: boot, Policy: DefaultPolicy, AppSettings: map[string]verdict.Settings{},
		Budget:  v1alpha1.FenceBudget{Count: 2, WindowSeconds: int32(BudgetWindow / time.Second)},
		Host:    Host{Name: name, Machine: "machine-1", Boot: boot, BootTime: usualBoot, reachesAPI: true, Reachable: true},
		Storage: Storage{cutAfter: time.Second}, Snapshots: map[string]*Snapshot{}, cutBy: map[string]bool{}, mounts: map[string]mount{},
	}
	w.Host.Node = evidence.Node{Read: true, UID: "node-uid-1", SystemUUID: w.Host.Machine}
	w.resize(3)
	w.startHost()
	w.changeLeader()
	return w
}

// Epoch is the time of day at which a world begins.
var Epoch = time.Date(2030, time.January, 1, 12, 0, 0, 0, time.UTC)

// Moment returns the present as an instant of the manager, and as the time of day.
func (w *World) Moment() journal.Moment {
	return journal.Moment{Instant: evidence.Instant(w.Now), Wall: Epoch.Add(w.Now)}
}

// NextEvent returns the time until the next scheduled event, if there is one.
func (w *World) NextEvent() (in time.Duration, scheduled bool) {
	if len(w.scheduled) == 0 {
		return 0, false
	}
	return slices.MinFunc(w.scheduled, func(a, b event) int { return cmp.Compare(a.at, b.at) }).at - w.Now, true
}

// Clock returns the scenario's own time.
func (w *World) Clock() string {
	return (w.Now - WarmUp).String()
}

// Schedule runs do after the duration d.
func (w *World) Schedule(d time.Duration, do func()) {
	w.scheduled = append(w.scheduled, event{w.Now + d, do})
}

// Pass lets time pass in one step, and brings the true state up to the present.
func (w *World) Pass(d time.Duration) {
	w.Now += d
	for i := 0; i < len(w.scheduled); i++ {
		if e := w.scheduled[i]; e.at <= w.Now {
			w.scheduled = slices.Delete(w.scheduled, i, i+1)
			i = -1
			e.do()
		}
	}
	h := &w.Host
	if w.KubeletReports() && !h.LeaseDeleted && w.Now-h.LastRenewal >= RenewEvery {
		returns := w.Now-h.LastRenewal > MonitorGrace
		h.LastRenewal = w.Now
		h.renewals++
		h.Renewed = w.Now
		for _, p := range w.AllPods() {
			// A kubelet that returns reports its pods with its next renewal. One without a runtime reports nothing about them.
			if !returns && !w.knowsRuntimeDown() {
				p.reportedUnready = !w.seemsReady(p)
				p.setReady(!p.reportedUnready && !p.Terminating)
			}
		}
	}
	w.restartCrashingKubelet()
	w.runStatusLoop()
	w.gossip()
	w.renewAgentLease()
	w.renewPeerLeases()
	w.runWatchdog()
	w.renewOtherLeases()
	w.runBlocklist()
	w.runKubernetes()
	w.runLonghorn()
	w.runCloud()
}

// Logf notes something that has happened.
func (w *World) Logf(format string, args ...any) {
	w.Messages = append(w.Messages, fmt.Sprintf(format, args...))
}

// never notes a violation if something is so.
func (w *World) never(so bool, what string) {
	if so {
		w.Violations = append(w.Violations, w.Clock()+": "+what)
	}
}
