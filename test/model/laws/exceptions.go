// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/drill"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// exception is a state in which the second law does not hold. docs/reference/exceptions.md is generated from the comment
// above each one, so that comment is written for users. It has three paragraphs: the situation, one that begins with
// "Why: ", and one that begins with "What ends it: ".
type exception struct {
	name string
	// applies gets the cluster with Holdfast, and the one without.
	applies func(w, alone *run) bool
}

var exceptions = []exception{
	// A kubelet fails on a node that is still alive. Kubernetes alone gives a volume to another pod after about six minutes
	// if the volume needs no attachment and belongs to a Deployment, or if its pod has ended, but Holdfast keeps it on the
	// node.
	//
	// Why: The node may still write. By default Holdfast never powers off a node whose kernel answers, even if all its
	// containers are dead.
	//
	// What ends it: Repair or reboot the node, or set `onKubeletFailure.whenNotServing: Fence` in the app.
	{"LivingNodeHeld", func(w, alone *run) bool {
		return alone.MovedOnTimeout && w.Host.Powered && w.Host.Kernel && w.Journal.Step == evidence.StepHolding
	}},
	// A node gets time to come back, for example after it has announced a reboot, and its fence device does not read Off.
	// Holdfast waits for ten minutes by default, where Kubernetes alone would move some pods after six, such as those of a
	// Deployment on NFS.
	//
	// Why: Kubernetes moves those pods without knowing whether the node still writes, and a fence would interrupt a node
	// that is expected back.
	//
	// What ends it: The node returns, or the time runs out. Lower `awaitRebootSeconds` in the FencingProfile if your nodes
	// boot faster.
	{"RebootAwaited", func(w, alone *run) bool {
		waits := []plan.CheckName{plan.ShutdownAnnounced, plan.CommonOutage, plan.SuccessorRefused, plan.Drained, plan.MayBeBooting, plan.Rebooting}
		return alone.MovedOnTimeout && slices.ContainsFunc(w.Last.Plan.Refusals, func(r plan.Refusal) bool { return slices.Contains(waits, r.By) })
	}},
	// Nothing proves that a node is down, for example because it has no fence device, died together with its BMC, or the
	// fence budget is spent. Its pods stay down, where Kubernetes alone would move some after six minutes, such as those of
	// a Deployment on NFS.
	//
	// Why: If the node still writes, moving the pod gives its volume two writers.
	//
	// What ends it: The incident is blocked, and names the remedy. Before you shut down a node without a fence device, drain
	// it and wait until its volumes are detached.
	{"LossNotProven", func(w, alone *run) bool {
		return alone.MovedOnTimeout && !w.Journal.ProofRecorded && w.Last.Plan.Blocked != ""
	}},
	// A node returns after more than five minutes, but its applications do not work. Kubernetes alone would have marked the
	// pods for deletion and would now move them, but with Holdfast they stay on the node.
	//
	// Why: Holdfast refuses that deletion because it would also kill the pods that do work.
	//
	// What ends it: Set `onApplicationFailure.action: Migrate` in the app to have such pods moved.
	{"NotEvicted", func(w, alone *run) bool {
		h := w.Host
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			moved := slices.ContainsFunc(alone.Successors, func(s evidence.Successor) bool { return s.App == p.App }) ||
				slices.ContainsFunc(alone.Pods, func(now *world.Pod) bool { return now.App == p.App && now.UID != p.UID })
			cameBack := !alone.MovedOnTimeout || w.KubeletReports()
			broken := !w.KubeletReports() || h.RuntimeDown || !h.Reachable || h.NoStorage || !p.Serves
			return moved && cameBack && broken && !p.Finished && !h.SwitchedOff && !w.losesMachine()
		})
	}},
	// A cloud instance is terminated, but Holdfast does not believe the provider's report. The pods stay held, where
	// Kubernetes alone would replace them.
	//
	// Why: Holdfast cannot tell the report from a false one if the provider is not in `providers.trusted` or has already
	// made a false report in this incident. The same holds if the Node is less than ten minutes old, if the kubelet's Lease
	// was its only sign of life, or if a fence device goes on reading On.
	//
	// What ends it: Confirm the loss with `kubectl guard attest`, or add the cloud's API as a fence device. The case of a
	// young Node ends by itself within 15 minutes.
	{"ProviderNotBelieved", func(w, _ *run) bool {
		s := w.Last.Seen
		young := w.Cloud.NodeAge+w.Now < w.Policy.MinNodeAge
		return w.losesMachine() && len(w.Pods) > 0 &&
			(!w.Policy.Trusts(s.Host) || young || w.Journal.Distrusts(evidence.MethodProvider) || w.Cloud.NoNodeClaim ||
				len(s.SilentSources()) == 0 && w.Host.Destroyed || w.hasExecuted("says On"))
	}},
	// A controller such as Karpenter drains a machine in order to replace it. Holdfast refuses to evict a held pod that may
	// still serve, or whose last status shows no running container, so the replacement waits.
	//
	// Why: The eviction would end a working application in the first case. In the second, Kubernetes would detach the pod's
	// volumes without any proof.
	//
	// What ends it: Terminate the instance yourself. For a pod that may still serve, you can also set
	// `onKubeletFailure.allowEvictionAfterSeconds` in the app.
	{"DrainRefused", func(w, _ *run) bool {
		return w.Cloud.Removes && !w.Host.Destroyed && slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			return !p.Running || p.Serves && w.Host.Reachable && w.Host.Userspace && w.Host.Kernel ||
				len(w.Last.Seen.SilentSources()) == 0 && p.ProbesBlocked
		})
	}},
	// Somebody deletes the Node, removes Holdfast's taint or replaces the machine during a fence. The machine then stays
	// off, where it might have come back without Holdfast.
	//
	// Why: Powering it on would be unsafe, because its kubelet could start the old pods, or the fence device could now
	// belong to another machine.
	//
	// What ends it: Power the machine on by hand.
	{"NodeChanged", func(w, _ *run) bool {
		n := w.Host.Node
		return w.fenceHasBegun() && (n.Missing || n.UID != w.IncidentHost.NodeUID || n.SystemUUID != w.IncidentHost.SystemUUID ||
			w.Journal.ProofRecorded && !n.FencedTaint)
	}},
	// The manager loses the API server after a power-off command. The machine stays off meanwhile, where it might have come
	// back without Holdfast.
	//
	// Why: Holdfast has to record every power command in the incident first, including the command to power on.
	//
	// What ends it: Holdfast goes on when the API server is back.
	{"APIFails", func(w, _ *run) bool {
		h := w.Host
		return w.fenceHasBegun() && (w.Cluster.APISilent || h.NodeUnread || h.LeaseUnread || h.ListsUnread)
	}},
	// After the power-off command, the fence device stops answering, ignores commands or gives false readings. The machine
	// stays off where it might have come back without Holdfast, and without a proof its pods stay held too.
	//
	// Why: Only the device can prove the loss and power the machine on.
	//
	// What ends it: The incident is blocked, and names the remedy. To avoid this case, give each node a second fence device.
	{"DeviceFails", func(w, _ *run) bool {
		j := w.Journal
		fooled := j.PowerBack.SeenOn && w.hasExecuted("says On")
		return fooled || j.PowerBack.Commands >= 4 || len(j.Distrusted) > 0 ||
			w.commandedDevice(func(d *world.Device) bool { return d == nil || !works(d) })
	}},
	// A fence device needs 30 s or more each time Holdfast contacts it, so the proof takes more than two minutes. The
	// machine is off and its pods wait during that time, where they might have come back without Holdfast.
	//
	// Why: No pod is released without a proof.
	//
	// What ends it: The pods move once the proof is complete. Use a faster device.
	{"DeviceSlow", func(w, _ *run) bool {
		return !w.Journal.ProofRecorded && w.commandedDevice(func(d *world.Device) bool { return d.Duration >= 30*time.Second })
	}},
	// Somebody powers a machine on while Holdfast's power-off command is under way, and the command turns it off again. If
	// the fence device never showed that the machine had power, the machine stays off.
	//
	// Why: Holdfast powers a machine on only if it knows that it has cut that machine's power.
	//
	// What ends it: Power the machine on by hand.
	{"OffUnnoticed", func(w, _ *run) bool { return w.Host.SwitchedOff && w.Host.OffUnnoticed }},
	// The storage needs a daemon on the fenced node in order to detach a volume or lift a ban, and Holdfast's taints keep
	// that daemon away. Each then waits for the other, where without Holdfast the daemon would have started with its node.
	//
	// Why: A fenced node has to keep its taints until its volumes are detached, and with Ceph until it is off the blocklist.
	//
	// What ends it: Let the daemons that belong to one node tolerate `guard.holdfast.dev/fenced` and
	// `node.kubernetes.io/out-of-service`. The app's finding `StorageDaemonsKeptAway` says where to set that.
	{"StorageDaemonKeptAway", func(w, _ *run) bool { return w.DaemonKeptAway() && w.Host.Powered }},
	// With `--enable-fencing`, ceph-csi puts a fenced node on Ceph's blocklist by itself, and refuses to lift that ban for
	// five minutes. A pod that can run only on that node waits, where without Holdfast it would have started with the node.
	//
	// Why: Pods could not mount their volumes on the banned node, so the node keeps its taints.
	//
	// What ends it: The five minutes pass, provided that csi-addons has a NetworkFenceClass for the driver, without which
	// the ban lasts for years. If you also bind the role `holdfast-blocklist`, Holdfast lifts the ban together with its own.
	{"BannedByDriver", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Last.Plan.Refusals, func(r plan.Refusal) bool { return r.By == plan.CheckBannedByDriver })
	}},
	// The CSI driver fails to detach a volume from the lost node. The pod can then start nowhere, not even on the old node
	// after a reboot, as it would have without Holdfast.
	//
	// Why: The deletion of a VolumeAttachment cannot be taken back.
	//
	// What ends it: Repair the CSI driver.
	{"DetachFails", func(w, _ *run) bool { return w.StuckVolumes && len(w.Replacements) > 0 && w.Host.Powered }},
	// Holdfast has deleted a pod, and no new one can start, because its image has vanished or a quota, a policy engine or
	// Pod Security refuses it. With Kubernetes alone, the old pod would have survived a short reboot of its node.
	//
	// Why: Holdfast can foresee only a refusal by the Pod Security level of the namespace, and then waits for a limited
	// time.
	//
	// What ends it: Remove the cause, which the incident and the app name.
	{"SuccessorCannotStart", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Replacements, func(r *world.Replacement) bool {
			// Holdfast has no excuse if it could foresee the refusal, and has neither waited nor moved another pod.
			hasty := r.SuccessorRefusal != "" && len(w.Successors) == 0 && r.Since-w.OpenedAt < w.Policy.AwaitReboot-world.LeaseDuration
			return r.StartFailure() != "" && !hasty
		})
	}},
	// A node wakes up after Holdfast has fenced it only by detaching its volumes or by Ceph's blocklist, and its pods stay
	// down if no other node can run them or the CSI driver hangs. A ban also cuts off the node's unguarded pods and Ceph's
	// daemons at its address, even if csi-addons carries it out only after the node is back.
	//
	// Why: Neither fence can be taken back, and the old processes may still run. The node therefore gets no pods until it
	// has rebooted, and Holdfast does not reboot it.
	//
	// What ends it: Reboot the node, and repair the CSI driver if it hangs. If a requested ban is still pending, drain and
	// reboot the node before you repair csi-addons.
	{"DetachedHost", func(w, _ *run) bool {
		_, detached := w.Journal.LastDetach()
		_, banned := w.Journal.LastBan()
		return (detached || banned) && (w.Host.Boot == w.IncidentHost.BootID || w.StuckVolumes)
	}},
	// In a drill, which tests a node's fence devices, the node shuts itself down. It stays off if no device changes its
	// reading to Off, or if those that do ignore the command to power on.
	//
	// Why: Holdfast does not try the other devices, because they may belong to another machine.
	//
	// What ends it: Power the machine on by hand when the alert `HoldfastDrillFailed` fires.
	{"DrillFails", func(w, _ *run) bool {
		unfit := func(d *world.Device) bool { return !works(d) || d.Swapped }
		return w.Drill.Requests > 0 && (w.Drill.Step == drill.Failed || !w.CanDrill() || slices.ContainsFunc(w.Devices, unfit))
	}},
	// A finalizer of another controller keeps a released pod in the API, and a StatefulSet creates no replacement until that
	// pod is gone. Without Holdfast, the pod might have come back with its node.
	//
	// Why: Holdfast never removes the finalizers of others.
	//
	// What ends it: Get the controller that owns the finalizer to remove it.
	{"ForeignFinalizer", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool { return p.Removed })
	}},
	// A policy or webhook refuses Holdfast's writes to the Node or the HostIncident, so the pods of a terminated cloud
	// instance stay, where Kubernetes alone would replace them. If the refusals begin during a fence, the machine can stay
	// off, or keep its taints after it has rebooted.
	//
	// Why: Holdfast releases no pod without its taint on the Node and its record in the HostIncident.
	//
	// What ends it: Exempt Holdfast from the policy or webhook.
	{"NodeOrIncidentRefused", func(w, _ *run) bool {
		return (w.fenceHasBegun() || w.losesMachine()) &&
			(w.Fails("update", "Node", w.Host.Name) || w.Fails("create", "HostIncident", "") || w.Fails("update", "HostIncident/status", ""))
	}},
	// A policy refuses the deletion of a released pod, which then fails under Holdfast's taint or stays on a machine that
	// Karpenter or Cluster API is removing. The application stays down, where without the fence a briefly silent node would
	// have come back with its pod.
	//
	// Why: Holdfast can avoid the fence only if the policy refuses the deletion of every pod beforehand.
	//
	// What ends it: Exempt Holdfast from the policy. If the app has the finding `EndedPodStays`, let its StatefulSet delete
	// the pod too.
	{"DeletionRefused", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			return w.Fails("delete", "Pod", p.Name) && (w.fenceHasBegun() && w.Cloud.Removes || p.Finished)
		})
	}},
	// A policy begins to refuse updates of a pod after Holdfast has held it, so the pod stays in the API, gets no
	// replacement from its StatefulSet, and stops a drain of its machine. Likewise, when volumes are detached as a fence,
	// one VolumeAttachment that cannot be updated or deleted makes all pods of the node wait for the next fencing method.
	//
	// Why: Only an update can remove Holdfast's finalizer, and a proof by detaching needs every attachment of the node.
	//
	// What ends it: Exempt Holdfast from the policy.
	{"RefusedAfterHold", func(w, _ *run) bool {
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			return p.HoldFinalizer && (p.Forced || w.Cloud.Removes) && w.Fails("update", "Pod", p.Name)
		}) ||
			slices.ContainsFunc(w.Attached, func(a evidence.Attachment) bool {
				return a.OwnFinalizer && w.Fails("update", "VolumeAttachment", a.Name)
			})
	}},
}

// losesMachine reports whether the host's instance is terminated, or its owner wants that.
func (w *run) losesMachine() bool {
	return w.Cloud.ProviderID != "" && (w.Host.Destroyed || w.Cloud.Removes)
}

func (w *run) fenceHasBegun() bool {
	return len(w.Journal.Attempts) > 0 || w.Journal.ProofRecorded
}

// commandedDevice reports whether a device that was commanded in the open incident passes the test. One that has left
// the profile is nil.
func (w *run) commandedDevice(test func(*world.Device) bool) bool {
	return slices.ContainsFunc(w.Journal.Attempts, func(a evidence.Attempt) bool { return test(w.Device(a.Method)) })
}

// hasExecuted reports whether a sentence so far had one of these texts.
func (w *run) hasExecuted(texts ...string) bool {
	return slices.ContainsFunc(w.Executed, func(x world.TimedSentence) bool {
		return slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(x.Sentence, s) })
	})
}

func works(d *world.Device) bool {
	return d.OnCommand == nil && d.Identity == evidence.IdentityMatches && d.OnRead(evidence.PowerOn) == evidence.PowerOn &&
		d.OnRead(evidence.PowerOff) == evidence.PowerOff
}

// endpointExceptions are the states in which a dead endpoint stays for longer than with Kubernetes alone.
var endpointExceptions = []exception{
	// Holdfast has kept a held pod in its Services, and then cannot write the pod's status or reach the API server. The
	// endpoint stays even if the application dies, where Kubernetes alone would have removed it.
	//
	// Why: Holdfast can take a pod out of its Services only by writing its status.
	//
	// What ends it: Restore the manager's connection to the API server, or exempt Holdfast from the policy that refuses the
	// write.
	{"ReadinessNotWritten", func(w, _ *run) bool {
		h := w.Host
		return w.Cluster.APISilent || h.ListsUnread || slices.ContainsFunc(w.Pods, func(p *world.Pod) bool { return w.Fails("update", "Pod/status", p.Name) })
	}},
	// A dead pod keeps its traffic for longer than with Kubernetes alone, because its probes do not show that it is dead. A
	// `tcpSocket` probe passes for a frozen process, and a pod whose probes are blocked keeps its traffic when its hold
	// refuses a drain or a rollout.
	//
	// Why: Holdfast cannot tell such a pod from one that works, unless it has seen the kubelet freeze too.
	//
	// What ends it: Use a probe that needs an answer, and let it through your NetworkPolicies. With blocked probes, the
	// traffic ends with Kubernetes' own timeouts.
	{"ProbesCannotTell", func(w, _ *run) bool {
		unnoticed := !w.Host.Kubelet || w.Leader.Number > 1 // the manager has not seen the kubelet's port fall mute
		frozen := w.Host.Kernel && !w.Host.Userspace && unnoticed
		return slices.ContainsFunc(w.Pods, func(p *world.Pod) bool {
			return p.TCPOnly && frozen || p.ProbesBlocked && w.hasExecuted("is drained", "is rolled out")
		})
	}},
}
