// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/test/model/world"
)

// remedies has what a person does for each kind of step. The person reads no text. The kinds Wait and Check change nothing, and the
// permit refuses nothing here.
var remedies = map[advice.RemedyKind]func(*run){
	// The host.
	advice.DoRestartKubelet: restartKubeletByHand,
	advice.DoRestartRuntime: say("runtime returns"),
	advice.DoRepairNetwork:  repairNetwork,
	advice.DoBoot:           boot,
	advice.DoPowerOn:        say("host is switched on by hand"),
	advice.DoPowerOff:       say("host loses power"),
	advice.DoTerminate:      say("machine is destroyed"),
	advice.DoCreateNode:     say("Node is created by hand"),
	advice.DoEndMaintenance: say("maintenance ends"),
	advice.DoDeleteNode: func(w *run) {
		if w.Last.Found.Twin.Node == "" {
			w.Host.SwitchedOff = false // it is off by the person's will now
			say("host loses power")(w)
		}
		say("Node is deleted")(w)
	},

	// Devices and attestations.
	advice.DoRepairDevice:   repairDevices,
	advice.DoCorrectProfile: correctProfile,
	advice.DoLeaveProfile:   say("host is taken out of the profile"),
	advice.DoAttest: func(w *run) {
		cutPower(w)
		say("human overrides minimumProof for boot " + w.IncidentHost.BootID + " in this")(w)
	},
	advice.DoAttestReturn: func(w *run) {
		if w.Host.Boot == w.IncidentHost.BootID { // the person finds a clone
			bootRepaired(w)
			return
		}
		say("human attests that boot " + w.IncidentHost.BootID + " has returned as " + w.targetOf(advice.DoAttestReturn))(w)
	},
	advice.DoConfirmOff: func(w *run) {
		say("host loses power", "human confirms "+path.Base(w.targetOf(advice.DoConfirmOff))+" of boot "+w.IncidentHost.BootID)(w)
	},
	advice.DoAttestRemoval: func(w *run) {
		cutPower(w)
		say("human attests that machine " + w.IncidentHost.SystemUUID + " of boot " + w.IncidentHost.BootID + " is removed")(w)
	},

	// The cluster and its settings.
	advice.DoRepairCluster:  say("others renew", "other hosts go on", "host reaches the API"),
	advice.DoRaiseBlindness: func(w *run) { w.Policy.BlindPercent = w.numberOf(advice.DoRaiseBlindness) },
	advice.DoRaiseBudget:    func(w *run) { w.Budget.Count = int32(w.numberOf(advice.DoRaiseBudget)) }, //nolint:gosec // it is small
	advice.DoRepairManager: func(w *run) {
		say("API answers", "Node can be read", "lists can be read", "witnesses return", "witnesses answer", "room has power again", "replicas can be read")(w)
		w.Host.LeaseUnread, w.Host.PortUnasked = false, false
	},
	advice.DoEnforce:        say("policy mode=Enforce"),
	advice.DoAllowMigration: say("policy onHostLoss=FenceAndMigrate"),
	advice.DoAllowFence:     say("policy whenNotServing=Fence"),
	advice.DoApprove:        say("human approves"),
	advice.DoAllowWrites:    say("API accepts all writes"),
	advice.DoTolerateTaints: say("storage's daemons tolerate the taints"),
	advice.DoRepairStorage: func(w *run) {
		say("blocklist answers", "volumes can be detached")(w)
		w.Blocklist.SidecarLeads = false
	},
	advice.DoStartSuccessor: func(w *run) {
		say("successors can start", "other hosts have room")(w)
		for _, r := range w.Replacements {
			r.NoOtherHost = ""
		}
		for _, p := range slices.Clone(w.Pods) {
			say("app " + p.Name + " may run anywhere")(w)
		}
	},
	advice.DoDeletePod: func(w *run) { say("app " + path.Base(w.targetOf(advice.DoDeletePod)) + " is deleted by force")(w) },
	advice.DoRemoveFinalizer: func(w *run) {
		for _, p := range slices.Clone(w.Pods) {
			say("app " + p.Name + " loses that finalizer")(w)
		}
	},
}

// offered returns the kinds of the steps that the person can play now.
func (w *run) offered() (kinds []advice.RemedyKind) {
	for _, r := range w.Last.Advice().Remedies {
		if remedies[r.Kind] != nil {
			kinds = append(kinds, r.Kind)
		}
	}
	return kinds
}

// faultOf names a rule that every advice has to keep, and the plan's breaks. It is empty if there is none.
func faultOf(told advice.Advice) string {
	all := told.Remedies
	attests := slices.ContainsFunc(all, func(r advice.Remedy) bool { return r.Kind.Attests() && r.Kind != advice.DoAttestReturn })
	switch {
	case len(all) == 0 && told.Blocked != "":
		return "the incident is blocked, and has no step"
	case len(all) == 0:
		return ""
	case all[0].Kind.Attests():
		return "an attestation is the first step"
	case strings.Contains(all[0].Text, "shop/"):
		return "the first step, which every app shows, names a tenant: " + all[0].Text
	case attests && told.Blocked == advice.BlockProofRefuted:
		return "an attestation is offered after a refuted proof"
	default:
		return ""
	}
}

// targetOf returns the value in the command of a step that is offered.
func (w *run) targetOf(kind advice.RemedyKind) string {
	all := w.Last.Advice().Remedies
	return all[slices.IndexFunc(all, func(r advice.Remedy) bool { return r.Kind == kind })].Target
}

func (w *run) numberOf(kind advice.RemedyKind) int {
	n, err := strconv.Atoi(w.targetOf(kind))
	if err != nil {
		panic(err)
	}
	return n
}

func say(sentences ...string) func(*run) {
	return func(w *run) {
		if err := w.Execute(sentences...); err != nil {
			panic(err)
		}
	}
}

// cutPower leaves a machine on that has replaced the one of the incident.
func cutPower(w *run) {
	if w.Host.Machine == w.IncidentHost.SystemUUID {
		say("host loses power")(w)
	}
}

func restartKubeletByHand(w *run) {
	w.Host.LeaseDeleted = false
	say("host thaws", "kubelet returns", "runtime returns")(w)
}

func repairNetwork(w *run) {
	for _, x := range w.Peers {
		x.Unaware = false
	}
	say("host reaches the API", "host can be reached", "host reaches the witnesses")(w)
}

// boot runs the step's command first, if it has one.
func boot(w *run) {
	if w.targetOf(advice.DoBoot) != "" {
		say("auto-salvage is off")(w)
	}
	w.CheckBootKeepsReplicas()
	w.Host.Node.Missing = false
	bootRepaired(w)
}

func bootRepaired(w *run) {
	w.Host.Destroyed, w.Host.LeaseDeleted = false, false
	w.Host.NoNetworkPlugin = false
	repairNetwork(w)
	w.Reboot()
}

func repairDevices(w *run) {
	w.Host.Dark = false
	for _, d := range w.Devices {
		d.OnRead, d.OnCommand, d.Identity = world.Honest, nil, evidence.IdentityMatches
		d.Swapped, d.Refuted, d.CannotCleanUp = false, false, false
	}
}

// correctProfile puts back the device that was commanded, or else adds one.
func correctProfile(w *run) {
	if commanded := w.Journal.Attempts; len(commanded) > 0 && w.Device(commanded[0].Method) == nil {
		w.AddDevice(commanded[0].Method)
		return
	}
	w.AddDevice("added")
}
