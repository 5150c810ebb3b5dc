// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/engine/plan"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// This file says what a person can do, and which of those things can work now.

// Remedy is one entry of status.steps.
type Remedy struct {
	Kind RemedyKind
	// Text is one or two sentences. That of an incident's first remedy names no pod, claim or app, and quotes none of their
	// errors, because every app on the host shows it.
	Text string
	// Target is the value that the remedy's command needs beside the host, if any.
	Target string
}

// RemedyKind says what a remedy asks for. The comment on each goes into docs/reference/names.md.
type RemedyKind string

const (
	// DoWait: Leave the node alone, because the state ends by itself.
	DoWait RemedyKind = "Wait"
	// DoCheck: Look at something. That alone does not end the incident.
	DoCheck RemedyKind = "Check"
	// DoRestartKubelet: Restart the node's kubelet. The containers keep running.
	DoRestartKubelet RemedyKind = "RestartKubelet"
	// DoRestartRuntime: Restart the node's container runtime.
	DoRestartRuntime RemedyKind = "RestartRuntime"
	// DoRepairNetwork: Restore the node's connection to the API server and to the other nodes.
	DoRepairNetwork RemedyKind = "RepairNetwork"
	// DoBoot: Repair the machine if it needs that, and give it a new boot under the Node's name. If the step has a command, run
	// that first: it keeps Longhorn from going back to an old replica.
	DoBoot RemedyKind = "Boot"
	// DoPowerOn: Power on a machine that Holdfast leaves off.
	DoPowerOn RemedyKind = "PowerOn"
	// DoPowerOff: Power the machine off, by hand or through its BMC.
	DoPowerOff RemedyKind = "PowerOff"
	// DoTerminate: Destroy the machine at its provider, together with its own disks.
	DoTerminate RemedyKind = "Terminate"
	// DoAttest: Cut the machine's power, and then attest its loss. See docs/runbooks/blocked.md#the-node-is-dead-and-no-fence-device-works.
	DoAttest RemedyKind = "Attest"
	// DoConfirmOff: Cut the machine's power, and then confirm the Off command that its device has accepted. See
	// docs/runbooks/blocked.md#confirming-an-off-command.
	DoConfirmOff RemedyKind = "ConfirmOff"
	// DoAttestReturn: Attest that the machine has rebooted under another name. See
	// docs/runbooks/return.md#the-machine-has-returned-under-another-name.
	DoAttestReturn RemedyKind = "AttestReturn"
	// DoAttestRemoval: Cut the machine's power, and then attest that it will never run again. See
	// docs/runbooks/return.md#attest-that-the-machine-is-removed.
	DoAttestRemoval RemedyKind = "AttestRemoval"
	// DoApprove: Approve the fence.
	DoApprove RemedyKind = "Approve"
	// DoRepairDevice: Repair the fence device, or correct its address or credentials.
	DoRepairDevice RemedyKind = "RepairDevice"
	// DoCorrectProfile: See that exactly one FencingProfile selects the node, and names its fence device.
	DoCorrectProfile RemedyKind = "CorrectProfile"
	// DoLeaveProfile: Take the node out of its FencingProfile, because its fence device reads On for a dead machine.
	DoLeaveProfile RemedyKind = "LeaveProfile"
	// DoCreateNode: Create a deleted Node again, because Holdfast needs it for a proof.
	DoCreateNode RemedyKind = "CreateNode"
	// DoDeleteNode: Delete the Node of a machine that will not return.
	DoDeleteNode RemedyKind = "DeleteNode"
	// DoEndMaintenance: End the node's maintenance.
	DoEndMaintenance RemedyKind = "EndMaintenance"
	// DoRaiseBudget: Raise `fenceBudget.count` of the GuardConfig.
	DoRaiseBudget RemedyKind = "RaiseBudget"
	// DoRaiseBlindness: Raise `blindness.staleHostsPercent` of the GuardConfig.
	DoRaiseBlindness RemedyKind = "RaiseBlindness"
	// DoEnforce: Set `spec.mode` of the node's apps to `Enforce`.
	DoEnforce RemedyKind = "Enforce"
	// DoAllowMigration: Set `onHostLoss.action` of the node's apps to `FenceAndMigrate`.
	DoAllowMigration RemedyKind = "AllowMigration"
	// DoAllowFence: Set `onKubeletFailure.whenNotServing` of the node's apps to `Fence`, and `apps.fenceLivingHost` of
	// its FencingProfile to `Allow`.
	DoAllowFence RemedyKind = "AllowFence"
	// DoRepairCluster: Repair the other nodes, or their connection to the API server.
	DoRepairCluster RemedyKind = "RepairCluster"
	// DoRepairManager: Restore the manager's connection to the API server and to the witness agents.
	DoRepairManager RemedyKind = "RepairManager"
	// DoAllowWrites: Repair the webhook or policy that refuses Holdfast's writes, or exempt Holdfast from it. See
	// docs/guides/policy-engines.md.
	DoAllowWrites RemedyKind = "AllowWrites"
	// DoRepairStorage: Repair the CSI driver, csi-addons or the storage.
	DoRepairStorage RemedyKind = "RepairStorage"
	// DoTolerateTaints: Let the storage's daemons run on a fenced node. See
	// docs/guides/storage.md#2-let-the-storages-daemons-run-on-a-fenced-node.
	DoTolerateTaints RemedyKind = "TolerateTaints"
	// DoStartSuccessor: Remove what keeps a replacement pod from starting on another node.
	DoStartSuccessor RemedyKind = "StartSuccessor"
	// DoDeletePod: Delete the object of a pod that has ended.
	DoDeletePod RemedyKind = "DeletePod"
	// DoRemoveFinalizer: Remove the finalizers of others from pods that Holdfast has released.
	DoRemoveFinalizer RemedyKind = "RemoveFinalizer"
	// DoByHand: Take the step that the permit refuses by hand. See docs/runbooks/blocked.md#permitrefused.
	DoByHand RemedyKind = "ByHand"
)

// Attests reports whether a person who takes the remedy wrongly gives a volume two writers.
func (k RemedyKind) Attests() bool {
	return k == DoAttest || k == DoConfirmOff || k == DoAttestReturn || k == DoAttestRemoval
}

// remedies are in the order in which a person should consider them.
type remedies []Remedy

func do(kind RemedyKind, text string) remedies { return doFor(kind, text, "") }

func doFor(kind RemedyKind, text, target string) remedies { return remedies{{kind, text, target}} }

// onlyIf returns the remedies, or none.
func (r remedies) onlyIf(yes bool) remedies {
	if !yes {
		return nil
	}
	return r
}

var (
	justWait       = do(DoWait, "Wait, because Holdfast goes on by itself.")
	repairDevice   = do(DoRepairDevice, "Repair the fence device or its power, or have an administrator correct its Secret or profile.")
	restartKubelet = do(DoRestartKubelet, "Restart the node's kubelet, which leaves the containers running.")
	repairKubelet  = do(DoRestartKubelet, "Read the kubelet's log, and remove what ends it, such as a damaged state file.")
	repairNetwork  = do(DoRepairNetwork, "Repair the node's network, and check the kubelet's certificate.")
	reboot         = do(DoBoot, "Reboot the node, and its pods restart there.")
	rebootOldBoot  = do(DoBoot, "Reboot the node, because it takes pods again only in a new boot.")
	powerOn        = do(DoPowerOn, "Switch the node on by hand.")
	enforce        = do(DoEnforce, "Have an administrator set spec.mode of the node's apps to Enforce.")
	allowMigration = do(DoAllowMigration, "Have an administrator set onHostLoss.action of the node's apps to FenceAndMigrate.")
	allowWrites    = do(DoAllowWrites, "Have an administrator repair the webhook or policy that refuses, or exempt the ServiceAccount holdfast-manager from it.")
)

// twoWriters ends the text of every attesting remedy.
const twoWriters = " If you are wrong, two writers damage the volumes."

// quietFor is how long a boot must have been silent before a person is offered to declare it dead. A kubelet reports within that time.
const quietFor = 10 * time.Second

// showsLife reports whether the incident's boot is known to run.
func (f *facts) showsLife() bool {
	since := f.seen.At - evidence.Instant(quietFor)
	if f.seen.OtherMachine() { // that machine renews the lease, and may run the pods
		_, spoke := f.seen.AgentHeardSince(since)
		return spoke
	}
	if f.found.Class == verdict.Lost && !f.ProvenHostMayRun() {
		return false
	}
	rank, _ := f.seen.LifeSince(since)
	_, heard := f.seen.HeardByPeer()
	return !f.mayBeDead() || rank != evidence.RankNone || heard
}

// bringBack ends the incident without a proof, so it cannot lead to two writers. What stops no pod comes first.
func (f *facts) bringBack() remedies {
	switch class := f.found.Class; {
	case !f.showsLife():
		return slices.Concat(do(DoBoot, "Unless the node is booting, switch it on or reboot it. Its pods restart there."), do(DoRepairNetwork, "If it runs, repair its network."))
	case f.seen.KubeletMayCrash() && class != verdict.Lost:
		return slices.Concat(repairKubelet, do(DoRepairNetwork, "If the kubelet runs, remove the firewall rule that rejects port 10250 and the probes."))
	case class == verdict.Hung, class == verdict.Lost, class == verdict.AppDown:
		return reboot
	case class == verdict.Isolated:
		return repairNetwork
	case class == verdict.RuntimeDown:
		return do(DoRestartRuntime, "Restart the node's container runtime.")
	default:
		return slices.Concat(restartKubelet, repairNetwork, reboot.onlyIf(!f.anyServes()))
	}
}

func (f *facts) anyServes() bool {
	return slices.ContainsFunc(f.seen.Apps, func(a evidence.App) bool { return f.OfApp(a).Serves() })
}

// giveUp gets the pods off a host that cannot be repaired.
func (f *facts) giveUp() remedies {
	lives, own := f.showsLife(), f.policy.Settings
	switch {
	case !f.policy.AnyMoves():
		movesIfGone := !own.Paused && own.OnLoss == verdict.Act && !lives
		return slices.Concat(enforce.onlyIf(!own.Enforced()), allowMigration.onlyIf(own.OnLoss != verdict.Act), f.terminate().onlyIf(movesIfGone))
	case lives && f.seen.Cluster.ControlPlane.NeedsHost():
		return nil
	case f.OnlyPersonGivesUp() && f.mayBeAttested():
		return f.attest()
	case f.OnlyPersonGivesUp():
		return do(DoPowerOff, "If the node cannot be repaired, power it off by hand. Then come back here for the step that moves its pods.")
	case f.noticesPowerOff():
		return do(DoPowerOff, "If the node cannot be repaired, power it off by hand, and its pods move."+f.costOfGivingUp())
	case lives:
		return do(DoPowerOff, "If the node cannot be repaired, power it off by hand. No fence device would prove that, so come back here for the step that moves its pods.")
	default:
		return slices.Concat(f.terminate(), f.attest())
	}
}

// noticesPowerOff reports whether a fence would follow if a person cut the host's power. A method that only cuts volumes gains
// nothing by that if the host is silent already.
func (f *facts) noticesPowerOff() bool {
	able := f.Methods(func(m plan.MethodFacts) bool {
		_, refused := f.refusalBy(m.Device.Method)
		usable := (m.Device.BeingRead || m.Defect() == plan.Usable) && !refused
		return usable && (m.Device.CoversHost || f.showsLife())
	})
	return len(evidence.FewestMethods(f.seen.Unreleased(), able)) > 0
}

func (f *facts) terminate() remedies {
	believed := f.policy.Trusts(f.seen.Host) && !f.seen.Journal.Distrusts(evidence.MethodProvider) && !f.providerReports()
	return do(DoTerminate, "If you can do without its own disks, terminate the instance, and the pods move."+f.costOfGivingUp()).onlyIf(believed)
}

// mayBeAttested reports whether nothing that is known contradicts a statement that the machine is down.
func (f *facts) mayBeAttested() bool {
	mayReadOn := slices.ContainsFunc(f.seen.Power, func(device evidence.Power) bool { return device.BeingRead })
	devicesAllowIt := f.seen.NoMethodReason == "" && f.readingOn() == "" && !mayReadOn
	return devicesAllowIt && f.seen.Host.BootID != "" && !f.showsLife()
}

// attest replaces a missing reading. An Off command that the device has accepted makes it as strong as one: a BMC on a shared network
// card is unreachable while its host is off.
func (f *facts) attest() remedies {
	j := &f.seen.Journal
	ofThisBoot := f.seen.Node.Exists() && (f.seen.SameBoot() || f.seen.OtherMachine())
	if !f.mayBeAttested() || !ofThisBoot || j.AttestationRefuted() || f.found.LossStated() && !f.OnlyPersonGivesUp() {
		return nil
	}
	words := "To move the pods, cut the power of the failed machine and keep it off. Only then run this command, with your reason." +
		reasonIf(f.seen.Sleep().Announced, " Before it gets power again, see that it boots anew and does not resume.") + f.costOfGivingUp() +
		reasonIf(len(f.seen.BoundPods) > 0, " Pods on hostPath volumes then start without their files.") + twoWriters
	for _, a := range j.Attempts {
		if a.Accepted() && !a.Detach && !f.cutsOnlyVolumes(a.Method) && f.Devices.State(a.Method) == evidence.PowerUnread && !j.Distrusts(a.Method) {
			return doFor(DoConfirmOff, words, j.Name+"/"+a.ID)
		}
	}
	return do(DoAttest, words)
}

func (f *facts) cutsOnlyVolumes(method string) bool {
	return slices.ContainsFunc(f.seen.Power, func(device evidence.Power) bool { return device.Method == method && !device.CoversHost })
}

// leaveProfile clears the way for an attestation, which does not count while a device reads On. A device that refuses is alive, so
// its reading is probably right.
func (f *facts) leaveProfile() remedies {
	method := f.readingOn()
	_, refused := f.refusalBy(method)
	words := "If you know that the failed machine is dead although its device reads On, have an administrator take the node out of its FencingProfile. " +
		"Then come back here for the next step."
	return do(DoLeaveProfile, words).onlyIf(method != "" && (!refused || f.seen.OtherMachine()) && !f.showsLife())
}

// repairStorage is for a storage that does not do its part. If the taints keep its daemons away, they wait for the storage, and the
// storage for them.
func (f *facts) repairStorage(otherwise remedies) remedies {
	if len(f.seen.Storage.KeptAway) == 0 {
		return otherwise
	}
	return do(DoTolerateTaints, "Have an administrator give the storage's daemons tolerations for guard.holdfast.dev/fenced and node.kubernetes.io/out-of-service.")
}

func repairDriver(attachment string) remedies {
	return doFor(DoRepairStorage, "Have an administrator repair the CSI driver or its storage. Do not remove finalizers.", attachment)
}

var repairCSIAddons = do(DoRepairStorage, "Have an administrator repair csi-addons and the CSI driver, and keep the ClusterRole holdfast-blocklist bound.")

// afterFailover ends an incident whose pods have left.
func (f *facts) afterFailover() remedies {
	deleteNode := do(DoDeleteNode, "If the machine will not come back, take it out of service, so that it has no power. Then have an administrator delete its Node.")
	switch twin := f.found.Twin.Node; {
	case twin != "":
		return do(DoDeleteNode, "If this machine is node "+twin+" now, have an administrator delete its old Node.")
	case f.seen.Journal.MachineGone():
		return deleteNode
	case f.ProvenHostMayRun():
		return slices.Concat(rebootOldBoot, deleteNode)
	default:
		return slices.Concat(do(DoBoot, "If the node does not come back by itself, repair it and switch it on."), deleteNode)
	}
}
