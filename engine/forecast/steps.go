// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"cmp"
	"maps"
	"slices"

	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// Step is something that a person can do beforehand, so that the pod of a dark host needs nobody. The API has the same values.
type Step string

// The steps.
const (
	AcceptSelfFenced Step = "AcceptSelfFenced"
	AcceptDetached   Step = "AcceptDetached"
	AddDetach        Step = "AddDetach"
	AddBlocklist     Step = "AddBlocklist"
	AddWatchdog      Step = "AddWatchdog"
	AddOutlets       Step = "AddOutlets"
	AddCloudDevice   Step = "AddCloudDevice"
	UsePlatformHA    Step = "UsePlatformHA"
	RemoveObstacle   Step = "RemoveObstacle"
)

// proofStep is a step that gives a dark host a proof.
type proofStep struct {
	step Step
	// possible reports whether the host allows the step, and taken returns the host after it.
	possible func(Host) bool
	taken    func(Host) Host
	remedy   string
}

const (
	whereToAccept = " in the FencingProfile, if there is one, and under onHostLoss of the node's apps"
	detachGuide   = "; see docs/guides/without-device.md#detaching-as-a-fence"
	watchdogGuide = "docs/guides/without-device.md#hardware-watchdog"
)

// proofSteps are tried in order, the least effort first.
var proofSteps = []proofStep{
	{AcceptDetached, Host.fencesByStorage,
		func(h Host) Host { return h.accepting(evidence.StrengthDetached) },
		"set minimumProof: Detached" + whereToAccept + detachGuide},
	{AcceptSelfFenced, func(h Host) bool { return h.ResetWithin > 0 },
		func(h Host) Host { return h.accepting(evidence.StrengthSelfFenced) },
		"accept the node's watchdog: set minimumProof: SelfFenced" + whereToAccept + "; see " + watchdogGuide},
	{AddDetach, Host.couldDetachInTheDark,
		func(h Host) Host { return h.with(Method{Detaches: h.drivers()}).accepting(evidence.StrengthDetached) },
		"add a method that detaches the volumes, and set minimumProof: Detached" + whereToAccept + detachGuide},
	{AddBlocklist, Host.onlyRBD, Host.WithBlocklist,
		"if the node's kernel maps the RBD images, make Ceph's blocklist a fence: run kubectl guard setup --proof blocklist; see " + blocklistGuide},
	{AddCloudDevice, Host.inCloud, Host.withDeviceApart,
		"let the FencingProfile stop the instance through the cloud's API; see docs/guides/clouds.md"},
	{AddWatchdog, Host.mayHaveWatchdog,
		func(h Host) Host { return h.armed().accepting(evidence.StrengthSelfFenced) },
		"if the node is a physical machine, turn on its hardware watchdog, and set minimumProof: SelfFenced" + whereToAccept +
			"; first read the risks in " + watchdogGuide},
	{AddOutlets, Host.mayBePhysical, Host.withDeviceApart,
		"if the node is a physical machine, add its switched power outlets to the FencingProfile, as a further level; " +
			"see docs/guides/fencing-profile.md#several-devices-for-one-node"},
}

const platformHA = "turn on the platform's HA for the node's virtual machine, so that it restarts on another hypervisor; " +
	"see docs/guides/vsphere-proxmox.md#5-plan-for-a-dead-hypervisor"

// obstacles has the remedies for what holds a pod whatever the proof, by reason.
var obstacles = map[string]string{
	string(plan.CheckModePaused):         "set spec.mode to Enforce",
	string(plan.CheckModeShadow):         "set spec.mode to Enforce",
	string(advice.BlockActionHold):       "set onHostLoss.action to FenceAndMigrate",
	string(advice.BlockAwaitingApproval): "set onHostLoss.approval to Automatic",
	ReasonOnlyControlPlane:               "keep the pod off that node, or run the control plane on three nodes",
	ReasonNeighbour:                      "change the setting by which another app prevents a fence, or keep the two apps on different nodes",
	string(plan.CheckMaintenance):        "end the maintenance of the node",
	string(plan.CheckNoContrast):         "give the cluster three nodes that report",
	string(advice.BlockNotObservable):    "let the manager reach the node, or turn on the witness agents",
	string(plan.WritesAtStake):           rebuildReplicas + ", and " + allowReadingReplicas,
	string(advice.BlockBudgetSpent):      "raise fenceBudget.count of the GuardConfig",
	string(advice.BlockWriteRefused):     "let the ServiceAccount holdfast-manager make the writes that are refused",
	string(plan.SuccessorRefused):        "make the pod meet the Pod Security level of its namespace",
	string(advice.BlockNoSuccessor):      "give the pod a controller that creates it again, and another node on which it and its volumes can run",
}

// stepInTheDark returns the first step after which the forecast says Moves. If there is none, it names what else holds the pod.
func (h Host) stepInTheDark(p Pod, now Result) (step Step, remedy string) {
	for _, s := range proofSteps {
		if s.possible(h) && s.taken(h).After(Dark, p).Outcome == Moves {
			if s.step == AddWatchdog && h.WantsWatchdog {
				return s.step, armWatchdog
			}
			return s.step, s.remedy
		}
	}
	if h.onHypervisor() {
		return UsePlatformHA, platformHA
	}
	left := h.withDeviceApart().After(Dark, p)
	remedy = cmp.Or(obstacles[left.Reason], "remove the obstacle: with a fence device that outlives the node, "+left.Message)
	if left.Reason != now.Reason || !h.keepsSourceOfProof() {
		remedy = "no single step is enough; first " + remedy
	}
	return RemoveObstacle, remedy
}

// keepsSourceOfProof reports whether a watchdog or a method that is ready would outlive the host.
func (h Host) keepsSourceOfProof() bool {
	return h.ResetWithin > 0 || slices.ContainsFunc(h.methodsInTheDark(), func(m Method) bool { return m.Problem == "" })
}

func (h Host) mayBePhysical() bool { return !h.inCloud() && !h.onHypervisor() }

// mayHaveWatchdog is false on other processors than x86, where an agent cannot tell a virtual machine from a physical one.
func (h Host) mayHaveWatchdog() bool {
	return h.ResetWithin == 0 && h.mayBePhysical() && cmp.Or(h.Architecture, "amd64") == "amd64"
}

func (h Host) withDeviceApart() Host { return h.with(Method{Location: Apart}) }

// with returns the host with a further method.
func (h Host) with(m Method) Host {
	m.Name = "(new)"
	h.Methods, h.NoMethodReason = append(slices.Clone(h.Methods), m), ""
	return h
}

// accepting returns the host after its profile and all its apps have accepted a proof.
func (h Host) accepting(proof evidence.Strength) Host {
	h.Policy.MinimumProof, h.Policy.Apps = min(h.Policy.MinimumProof, proof), maps.Clone(h.Policy.Apps)
	for app, s := range h.Policy.Apps {
		s.MinimumProof = min(s.MinimumProof, proof)
		h.Policy.Apps[app] = s
	}
	return h
}
