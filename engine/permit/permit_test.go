// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package permit_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/permit"
)

// allowed is a situation in which an act is allowed. Each of unless changes one thing, and names the reason for which the act is
// then refused.
type allowed struct {
	name   string
	act    act
	given  []change
	unless map[string]change
}

var releases = []allowed{
	{"a pod is deleted after a verified Off", deletePod, []change{verifiedOff}, map[string]change{
		"the pod is not listed on the node":                     func(c *permit.Case) { c.Writers = nil },
		"the app does not allow its pods to be moved":           withApp(func(a *permit.App) { a.Moves = false }),
		"no proof is accepted":                                  accepts(evidence.StrengthNone),
		"no incident is open":                                   func(c *permit.Case) { c.Journal.Step = evidence.StepClosed },
		"a source of evidence was not asked":                    func(c *permit.Case) { c.Asked.Port = false },
		"the Node is missing or unread":                         func(c *permit.Case) { c.Node.Read = false },
		"the kubelet's Lease is unread":                         func(c *permit.Case) { c.Lease.Read = false },
		"the Node is in another boot":                           rebooted,
		"the Node names another machine":                        func(c *permit.Case) { c.Node.SystemUUID = "m2" },
		"the Node lacks the fenced taint":                       func(c *permit.Case) { c.Node.FencedTaint = false },
		"the node has no fencing method":                        func(c *permit.Case) { c.Power = nil },
		"the methods that are off leave a volume out":           func(c *permit.Case) { c.Power[0].CoversHost = false },
		"the method does not read Off":                          func(c *permit.Case) { c.Power[0].State = evidence.PowerUnread },
		"the method that reads Off may be another machine's":    func(c *permit.Case) { c.Power[0].Identity = evidence.IdentityNeverOn },
		"the Node does not name the method's machine":           func(c *permit.Case) { c.Node = evidence.Node{Read: true, FencedTaint: true} },
		"the method's proof is too weak":                        accepts(evidence.StrengthGone),
		"the method was read before the taint":                  func(c *permit.Case) { c.Node.FencedTaintSince = at(1000) },
		"the method was not read after an accepted Off command": func(c *permit.Case) { c.Journal.Attempts[0].StateSince = at(1000) },
		"the reading of Off is too old":                         func(c *permit.Case) { c.Power[0].At = at(990) },
		"the machine may only sleep":                            asleep,
		"the device has read Off before while the node ran":     func(c *permit.Case) { c.Power[0].FalseOff.Stands = true },
		"the device has given a false reading in this incident": distrusted("ipmi"),
		"the node has shown life since its device reads Off":    portAnswersAt(950),
		"another device of the machine reads On":                deviceOn,
		"the node's next Lease renewal is not due yet":          func(c *permit.Case) { c.Lease.Age, c.Port.Asked = 11*time.Second, at(999) },
		"the kubelet's port was not probed since the reading":   func(c *permit.Case) { c.Lease.Age = 12 * time.Second },
		"a witness agent hears the node":                        gossipSaysAlive,
		"the node's witness agent may have written its Lease after the reading": func(c *permit.Case) {
			c.AgentReports.Enabled = true
			c.AgentLease = evidence.AgentLease{BootID: "b1", Moved: true, NotBefore: at(930), NotAfter: at(999), Age: time.Second, Heartbeat: true}
		},
		"the next write of the node's isolated witness agent is not due yet": func(c *permit.Case) {
			c.AgentReports.Enabled = true
			c.AgentLease = evidence.AgentLease{BootID: "b1", Interval: 5 * time.Second, Age: 4 * time.Second}
		},
	}},
	{"a pod is deleted after a device has read Off again", deletePod, []change{verifiedOff, func(c *permit.Case) { c.Power[0].OffSince = at(999) }}, map[string]change{
		"this boot was heard after its device had read Off":     statusAt(960),
		"the node has shown life just before the reading":       portAnswersAt(998),
		"the method was not read after an accepted Off command": func(c *permit.Case) { c.Journal.Attempts[0].State = evidence.AttemptUnclear },
		"another device of the machine reads On": func(c *permit.Case) {
			deviceOn(c)
			c.Power[1].State = evidence.PowerUnread
		},
	}},
	{"a pod is deleted after a detach, although its node lives", deletePod, []change{detached, kubeletRenews}, map[string]change{
		"the ban does not cover the pod": func(c *permit.Case) { c.Power[0].Spares = []string{"p1"} },
		"the method's proof is too weak": accepts(evidence.StrengthAttested),
	}},
	{"a pod is deleted after a reset by the watchdog", deletePod, []change{tainted, watchdogRanOut}, map[string]change{
		"no other node has been heard meanwhile":            func(c *permit.Case) { c.Cluster.OtherHostSeen = false },
		"the agent's Lease was read before the Node":        func(c *permit.Case) { c.Node.At = at(1001) },
		"no watchdog is armed":                              func(c *permit.Case) { c.AgentLease.ResetWithin = 0 },
		"the watchdog's proof is too weak":                  accepts(evidence.StrengthPowerOff),
		"the agent's Lease is missing or unread":            func(c *permit.Case) { c.AgentLease.Read = false },
		"the agent's Lease is of another boot":              func(c *permit.Case) { c.AgentLease.BootID = "b0" },
		"the watchdog may not have reset the node yet":      func(c *permit.Case) { c.AgentLease.NotAfter = at(970) },
		"the watchdog stops while the machine sleeps":       asleep,
		"a volume of the pod needs no attachment":           func(c *permit.Case) { c.Writers[0].Volumes[0].Unattached = true },
		"this boot has outlived its watchdog":               func(c *permit.Case) { c.AgentLease.WatchdogFailed = true },
		"the watchdog's proof was refuted in this incident": distrusted(evidence.MethodSelfFence),
		"the node has shown life since the statement":       portAnswersAt(940),
	}},
	{"a pod is deleted after the provider's report", deletePod, []change{tainted, providerReports}, map[string]change{
		"no provider reports the machine as gone":            func(c *permit.Case) { c.Machine.Gone.By = "" },
		"the provider is not trusted":                        func(c *permit.Case) { c.Host.ProviderID = "other:///1" },
		"the provider's report is about another Node":        func(c *permit.Case) { c.Machine.Gone.NodeUID = "n0" },
		"the Node was too new for the provider's report":     func(c *permit.Case) { c.Machine.Gone.NodeAge = time.Second },
		"the provider's report was refuted in this incident": distrusted(evidence.MethodProvider),
		"no source that answered before is silent":           func(c *permit.Case) { c.Port.HasAnswer = false },
		"Azure may still be deleting the machine":            func(c *permit.Case) { c.Host.ProviderID = "azure:///1" },
		"the node's fence devices are not known":             func(c *permit.Case) { c.NoMethodReason = "two profiles select it" },
		"a fence device has not answered yet":                func(c *permit.Case) { c.Power = []evidence.Power{{BeingRead: true}} },
		"the node has shown life since the statement":        portAnswersAt(960),
	}},
	{"a pod in mode Shadow leaves a machine that is gone", deletePod,
		[]change{tainted, attested, providerReports, withApp(func(a *permit.App) { a.Moves, a.MovesIfGone = false, true })},
		map[string]change{"the app does not allow its pods to be moved": func(c *permit.Case) { c.Machine.Gone.By = "" }}},
	{"a manager that came late deletes a pod after the provider's report", deletePod, []change{tainted, providerReports, cameLate}, map[string]change{
		"a manager ran on the leader's node while the node reported": func(c *permit.Case) { c.Cluster.ObserverCameLate = false },
		"an earlier leader could not hear the node while it ran": func(c *permit.Case) {
			c.Journal.Reports = []evidence.LossReport{{Source: evidence.Source{Name: evidence.MethodSilence}, OutlivedBy: "Lease"}}
		},
		"the leader reaches no other node's kubelet":      func(c *permit.Case) { c.Cluster.ReachesOtherKubelet = false },
		"a probe of the node is refused, or was not sent": func(c *permit.Case) { c.Port.Answer = evidence.AnswerReset },
		"Kubernetes alone would still wait":               func(c *permit.Case) { c.Machine.Gone.FirstSeen = at(581) },
		"the node has shown life since the statement":     statusAt(600),
	}},
	{"a pod is deleted after an attestation", deletePod, []change{tainted, attested}, map[string]change{
		"nobody has attested the loss":                        func(c *permit.Case) { c.Attestations = nil },
		"the attestation is of another boot":                  func(c *permit.Case) { c.Attestations[0].BootID = "b0" },
		"the attestation was read before the Node":            func(c *permit.Case) { c.Node.At = at(1000) },
		"the kubelet has reported since the attestation":      func(c *permit.Case) { c.Lease.StoredAt = c.Attestations[0].Created.Add(time.Minute) },
		"the attestation has expired":                         func(c *permit.Case) { c.Attestations[0].Valid = false },
		"the attestation is too weak":                         accepts(evidence.StrengthPowerOff),
		"an attestation was refuted in this incident":         distrusted(evidence.MethodAttestation),
		"the node has shown life since the statement":         portAnswersAt(960),
		"a fence device reads On, or has since the statement": deviceOn,
		"the node has not been silent for long enough":        withApp(func(a *permit.App) { a.ConfirmAfter = time.Hour }),
		"the kubelet's Lease is not late":                     func(c *permit.Case) { c.Settings.LeaseDuration = 280 * time.Second },
		"no other node has been heard meanwhile":              func(c *permit.Case) { c.Cluster.OtherHostNotBefore = at(905) },
		"too few witness agents have probed the node":         func(c *permit.Case) { c.AgentReports = evidence.AgentReports{Enabled: true, Expected: 2} },
		"a witness agent hears the node":                      gossipSaysAlive,
	}},
	{"an attestation counts although many nodes are late", deletePod, []change{tainted, attested, func(c *permit.Case) {
		c.Cluster = evidence.Cluster{ConnectedFor: time.Hour, OwnHostNotBefore: at(999)}
	}}, map[string]change{
		"no node has written to the API server since the statement": func(c *permit.Case) { c.Cluster.OwnHostNotBefore = at(940) },
	}},
	{"an override sets minimumProof aside", deletePod, []change{tainted, attested, accepts(evidence.StrengthGone), func(c *permit.Case) {
		c.Attestations[0].Overrides = "node-3-1"
		c.Attestations[0].OverrideChecked = true
	}}, map[string]change{
		"it has no override for this incident":   func(c *permit.Case) { c.Attestations[0].Overrides = "node-3-0" },
		"the right to override was not checked":  func(c *permit.Case) { c.Attestations[0].OverrideChecked = false },
		"the node's fence devices are not known": func(c *permit.Case) { c.NoMethodReason = "two profiles select it" },
	}},
	{"a removed machine counts as gone", deletePod, []change{tainted, attestedRemoval, accepts(evidence.StrengthGone)}, map[string]change{
		"the attestation removes another machine": func(c *permit.Case) { c.Attestations[0].MachineRemoved = "m2" },
		"the node's fence devices are not known":  func(c *permit.Case) { c.NoMethodReason = "two profiles select it" },
	}},
	{"a confirmed Off command counts as a reading", deletePod,
		[]change{tainted, commanded, attested, accepts(evidence.StrengthPowerOff), func(c *permit.Case) {
			c.Attestations[0].ConfirmsOff = "node-3-1/off-1"
			c.Power = []evidence.Power{{Method: "ipmi", CoversHost: true}}
		}},
		map[string]change{
			"the attestation confirms no accepted Off command":              func(c *permit.Case) { c.Journal.Attempts[0].State = evidence.AttemptUnclear },
			"the confirmed command does not power the node off":             func(c *permit.Case) { c.Power[0].CoversHost = false },
			"the device had not read this machine before the command":       func(c *permit.Case) { c.Journal.Attempts[0].PowerBefore = evidence.PowerUnread },
			"the attestation is older than the command":                     func(c *permit.Case) { c.Attestations[0].FirstSeen = at(935) },
			"the device of the confirmed command has given a false reading": distrusted("ipmi"),
		}},
	{"a machine that has returned under another name may answer and have power", deletePod,
		[]change{tainted, attestedReturn, deviceOn, portAnswersAt(999)}, map[string]change{
			"the attestation names no Node that can be the machine's next boot": func(c *permit.Case) { c.Twins[0].Newer = false },
			"the new Node has not reported since the attestation":               func(c *permit.Case) { c.Twins[0].Lease.Age = time.Minute },
			"the old boot has shown life since the attestation":                 statusAt(960),
			"the old boot has not been silent for long enough":                  withApp(func(a *permit.App) { a.ConfirmAfter = time.Hour }),
			"the node has shown life since the statement":                       func(c *permit.Case) { c.Twins[0].HasAddress = false },
		}},
	{"a pod of the last boot is deleted", deletePod, []change{tainted, recorded(evidence.ProofPowerOff), rebooted}, map[string]change{
		"no proof is recorded":                         func(c *permit.Case) { c.Journal.ProofRecorded = false },
		"the Node shows no other boot":                 func(c *permit.Case) { c.Node.BootID = "b1" },
		"the new boot is another machine's":            otherMachine,
		"the next boot is not kept from starting pods": func(c *permit.Case) { c.Node.FencedTaint = false },
		"the next boot may have started the pod":       func(c *permit.Case) { c.Writers[0].KeptOutByTaint = false },
	}},
	{"a proof is recorded", record(evidence.ProofAttested), []change{tainted, attested}, map[string]change{
		"the node's pods are not listed": func(c *permit.Case) { c.Listed = false },
		"the attestation is too weak":    func(c *permit.Case) { c.Settings.Least.MinimumProof = evidence.StrengthPowerOff },
	}},
	{"a proof is recorded with its strength", record(evidence.ProofPowerOff), []change{verifiedOff}, map[string]change{
		"the method's proof is too weak": detached,
	}},
	{"an attachment is deleted", detach, []change{verifiedOff, recorded(evidence.ProofPowerOff)}, map[string]change{
		"the attachment is not listed on the node":    func(c *permit.Case) { c.Attachments = nil },
		"the proof is not recorded yet":               func(c *permit.Case) { c.Journal.ProofRecorded = false },
		"the app does not allow its pods to be moved": withApp(func(a *permit.App) { a.Moves = false }),
	}},
	{"an attachment without a writer is deleted", detach, []change{verifiedOff, recorded(evidence.ProofPowerOff), func(c *permit.Case) {
		c.Attachments[0].Handle = "unmounted"
		c.Attachments[0].Unmounted = true
	}}, map[string]change{"the node has no fencing method": func(c *permit.Case) { c.Power = nil }}},
	{"a Node that is off is tainted out of service", outOfService, []change{verifiedOff, withApp(func(a *permit.App) { a.Moves = false })},
		map[string]change{
			"the reading of Off is too old":               func(c *permit.Case) { c.Power[0].At = at(990) },
			"the app does not allow its pods to be moved": func(c *permit.Case) { c.Writers[0].Labelled = false },
		}},
	{"a Node without volumes is tainted out of service", outOfService, []change{detached}, map[string]change{
		"the storage has not cut off every volume of the node": func(c *permit.Case) { c.OtherVolumes = []evidence.Volume{{Driver: "nfs"}} },
	}},
	{"the hold of a pod ends with the pod", endPodHold, []change{podEnded, mountHeld}, map[string]change{
		"the pod may still write":                              func(c *permit.Case) { c.Writers[0].Finished = false },
		"another machine's kubelet has reported the pod's end": otherMachine,
		"a volume of the pod is still mounted, and not held":   func(c *permit.Case) { c.Attachments[0].Exclusive = false },
	}},
	{"the hold of a volume ends with its mount", endVolumeHold, []change{podEnded, mountHeld, func(c *permit.Case) { c.Attachments[0].Unmounted = true }},
		map[string]change{"the volume may still be mounted": func(c *permit.Case) { c.Attachments[0].Unmounted = false }}},
	{"the hold of a volume ends with a proof", endVolumeHold, []change{podEnded, mountHeld, verifiedOff}, map[string]change{
		"the method's proof is too weak": accepts(evidence.StrengthGone),
	}},
	{"a detached volume without a writer is let go", endFinalizer, []change{detached, recorded(evidence.ProofDetached), podEnded}, map[string]change{
		"the detached volume still has a writer on the node": mountHeld,
		"this boot was declared lost": func(c *permit.Case) {
			c.Writers[0].Finished = false
			kubeletRenews(c)
		},
	}},
}

// endings are allowed without any settings, because an incident has to end also after its apps were deleted or set to Observe.
var endings = []allowed{
	{"the hold ends on a recovered node", endPodHold, []change{kubeletRenews}, map[string]change{
		"the kubelet does not report that it can run or end pods": func(c *permit.Case) { c.Node.Ready, c.Node.RuntimeDown = evidence.ReadyFalse, true },
		"there is no Node":                            nodeDeleted,
		"the kubelet is another machine's":            otherMachine,
		"the kubelet was not seen to renew its Lease": func(c *permit.Case) { c.Lease.Moved = false },
		"the kubelet's Lease is late":                 func(c *permit.Case) { c.Lease.Age = 16 * time.Second },
		"this boot has the fenced taint":              tainted,
	}},
	{"the incident of a recovered node ends", endIncident, []change{kubeletRenews}, map[string]change{
		"a writer may be left on the node": func(c *permit.Case) { c.Lease.Age = time.Minute },
	}},
	{"the incident of a silent node without writers ends", endIncident, []change{func(c *permit.Case) { c.Writers, c.Attachments = nil, nil }}, map[string]change{
		"a writer may be left on the node": func(c *permit.Case) { c.Listed = false },
	}},
	{"an orphaned hold ends", endPodHold, []change{kubeletRenews, func(c *permit.Case) { c.Writers[0].Held, c.Writers[0].HeldBy = false, "deleted" }}, nil},
	{"an orphaned taint ends", untaint, []change{kubeletRenews, tainted, func(c *permit.Case) { c.Node.FencedTaintOutdated = true }}, map[string]change{
		"this boot has the fenced taint": func(c *permit.Case) { c.Node.FencedTaintOutdated = false },
	}},
	{"a fenced node returns", untaint, []change{tainted, commanded, recorded(evidence.ProofPowerOff), rebooted}, map[string]change{
		"the Node shows no other boot":         func(c *permit.Case) { c.Node.BootID = "b1" },
		"an Off command may still take effect": func(c *permit.Case) { c.Journal.Attempts[0].State = evidence.AttemptUnclear },
	}},
	{"another machine takes the place of an emptied one", untaint,
		[]change{recorded(evidence.ProofPowerOff), otherMachine, func(c *permit.Case) { c.Journal.UnreleasedPods = nil }}, map[string]change{
			"no other machine has the Node's name":      func(c *permit.Case) { c.Node = situation().Node },
			"the first machine was not proven lost":     func(c *permit.Case) { c.Journal.ProofRecorded = false },
			"a writer of the first machine may be left": func(c *permit.Case) { c.Journal.UnreleasedPods = []string{"p1"} },
		}},
	{"the hold ends with a retired Node", endPodHold,
		[]change{recorded(evidence.ProofPowerOff), nodeDeleted, func(c *permit.Case) { c.Journal.Step = evidence.StepResolved }}, map[string]change{
			"the incident has not released everything": func(c *permit.Case) { c.Journal.Step = evidence.StepReleasing },
			"the incident has no proof":                func(c *permit.Case) { c.Journal.ProofRecorded = false },
			"the Node and its machine still exist":     func(c *permit.Case) { c.Node = situation().Node },
		}},
	{"the hold ends with a retired Node, although an app has not recovered", endPodHold,
		[]change{recorded(evidence.ProofPowerOff), nodeDeleted, func(c *permit.Case) { c.Journal.Step, c.Writers[0].Finished = evidence.StepRecovering, true }},
		map[string]change{"the incident has not released everything": func(c *permit.Case) { c.Writers[0].Finished = false }}},
	{"a ban ends when another node has its address", liftBan,
		[]change{verifiedOff, recorded(evidence.ProofPowerOff), banned, func(c *permit.Case) { c.Storage.Bans[0].TakenBy = "node-4" }},
		map[string]change{"the boot that was declared lost is alive": statusAt(960)}},
	{"a ban that is a fence ends with its boot", liftBan, []change{bannedAsFence, rebooted}, map[string]change{
		"the new boot is another machine's": otherMachine,
	}},
	{"a ban that is a fence ends with a stronger proof", liftBan, []change{bannedAsFence, recorded(evidence.ProofPowerOff)}, map[string]change{
		"a proof or a reading was false in this incident": distrusted("ipmi"),
		"no proof that the machine is off is recorded":    recorded(evidence.ProofSelfFenced),
	}},
	{"a ban that is a fence ends with its machine", liftBan, []change{bannedAsFence, nodeDeleted, attestedRemoval}, map[string]change{
		"the attestation is too weak":              attested,
		"the Node still exists":                    func(c *permit.Case) { c.Node = situation().Node },
		"the removed machine has shown life since": portAnswersAt(960),
	}},
	{"a lifting that has begun is completed", liftBan, []change{bannedAsFence, func(c *permit.Case) { c.Storage.Bans[0].State = evidence.BanLifting }}, nil},
	{"a proven boot is powered off again in maintenance, without budget or approval", cut,
		[]change{recorded(evidence.ProofPowerOff), deviceOn, kubeletRenews, inMaintenance, func(c *permit.Case) { c.Asked = evidence.Asked{} }}, map[string]change{
			"the node has no open incident":                 func(c *permit.Case) { c.Journal.Name = "" },
			"the Node does not name the incident's machine": func(c *permit.Case) { c.Node.SystemUUID = "m2" },
			"the incident's boot is over":                   rebooted,
			"the machine has announced its sleep":           asleep,
			"the method may be another machine's":           func(c *permit.Case) { c.Power[0].Identity = evidence.IdentityDiffers },
		}},
	{"a proven boot is banned in maintenance", ban, []change{recorded(evidence.ProofPowerOff), inMaintenance}, map[string]change{
		"the ban follows no proof":        func(c *permit.Case) { c.Journal.ProofRecorded = false },
		"the ban would hit the next boot": rebooted,
	}},
	{"the power comes back", powerOn, []change{verifiedOff, recorded(evidence.ProofPowerOff), func(c *permit.Case) { c.Journal.PowerBack.State = evidence.PowerBackOwed }},
		map[string]change{
			"this incident has not powered the node off":      func(c *permit.Case) { c.Journal.PowerBack.State = evidence.PowerBackNone },
			"the device to power on may be another machine's": func(c *permit.Case) { c.Power[0].Identity = evidence.IdentityDiffers },
			"the fence has no proof yet":                      func(c *permit.Case) { c.Journal.ProofRecorded = false },
			"the Node is not that of the fenced machine":      func(c *permit.Case) { c.Node.UID = "n2" },
			"the fenced taint was removed":                    func(c *permit.Case) { c.Node.FencedTaint = false },
			"people may be working on the machine":            inMaintenance,
		}},
	{"a running node is cleaned up", cleanUp, []change{kubeletRenews}, map[string]change{
		"the node does not run": func(c *permit.Case) { c.Lease.Age = time.Minute },
	}},
}

var replacements = []allowed{
	{"a provider's rule ends the holds of a replaced machine", endPodHold, []change{otherMachine, func(c *permit.Case) { c.Machine.Owner.UniqueNames = true }},
		map[string]change{
			"two machines of this pool can have one name":         func(c *permit.Case) { c.Machine.Owner.UniqueNames = false },
			"the provider is not trusted":                         func(c *permit.Case) { c.Settings.TrustedProviders = nil },
			"the other machine has only just taken the name":      func(c *permit.Case) { c.Node.MachineSince = at(990) },
			"a fence device reads On, or has since the statement": deviceOn,
			"the first machine's witness agent was heard since": func(c *permit.Case) {
				c.AgentReports.Enabled = true
				c.AgentReports.OwnReport = evidence.Report{BootID: "b1", LifeSign: evidence.LifeSign{Heard: true, NotBefore: at(960)}}
			},
		}},
	{"a provider's rule ends the ban of a replaced machine", liftBan, []change{bannedAsFence, otherMachine, func(c *permit.Case) { c.Machine.Owner.UniqueNames = true }},
		map[string]change{"no other machine has the Node's name": func(c *permit.Case) { c.Node = situation().Node }}},
	{"an attestation ends the holds of a replaced machine", endPodHold, []change{otherMachine, attested}, map[string]change{
		"an attestation was refuted in this incident":   distrusted(evidence.MethodAttestation),
		"the statement is older than the other machine": func(c *permit.Case) { c.Attestations[0].FirstSeen = at(910) },
		"the attestation is too weak":                   accepts(evidence.StrengthPowerOff),
	}},
}

var fences = []allowed{
	{"a node is tainted before a cut", taint, []change{deviceOn}, map[string]change{"no method may cut the node off": portAnswersAt(990)}},
	{"a node is tainted after a cut, whatever its apps say by then", taint,
		[]change{commanded, deviceOff, func(c *permit.Case) { c.Settings.Least.Moves = false }}, map[string]change{
			"no method has cut the node off": func(c *permit.Case) { c.Journal.Attempts = nil },
		}},
	{"a Node that was created again is tainted after a proof", taint,
		[]change{recorded(evidence.ProofBlocklisted), func(c *permit.Case) { c.Node = evidence.Node{Read: true, UID: "n2"} }}, map[string]change{
			"the journal has no proof": func(c *permit.Case) { c.Journal.ProofRecorded = false },
		}},
	{"an attested node is tainted although it was never observable", taint, []change{neverObservable, attested}, map[string]change{
		"the node has shown life since the statement": func(c *permit.Case) { c.Port.HasAnswer, c.Port.LastAnswer = true, at(990) },
	}},
	{"its pod is deleted", deletePod, []change{neverObservable, attested, tainted}, nil},
	{"a proven node is declared down", declareDown, []change{verifiedOff, recorded(evidence.ProofPowerOff)}, map[string]change{
		"the journal has no proof":    func(c *permit.Case) { c.Journal.ProofRecorded = false },
		"the Node is in another boot": rebooted,
	}},
	{"a held pod is evicted", evict, []change{func(c *permit.Case) { c.Writers[0].Running = true }}, map[string]change{
		"the pod is not held":                              func(c *permit.Case) { c.Writers[0].Held = false },
		"the pod's last status shows no running container": func(c *permit.Case) { c.Writers[0].Running = false },
	}},
	{"a silent node is powered off", cut, []change{deviceOn}, map[string]change{
		"nothing but the Lease has fallen silent":                         neverObservable,
		"the kubelet's port has answered before, and could not be probed": func(c *permit.Case) { c.Port.Answer = evidence.AnswerUnread },
		"a source of evidence was not asked":                              func(c *permit.Case) { c.Asked.Maintenance = false },
		"the node is in maintenance":                                      inMaintenance,
		"no app on the node allows its pods to be moved":                  func(c *permit.Case) { c.Settings.Least.Moves = false },
		"an app on the node does not allow a fence":                       func(c *permit.Case) { c.Settings.Fence.IfSilent = false },
		"the node has not been silent for long enough":                    portAnswersAt(990),
		"nobody has approved the fence":                                   func(c *permit.Case) { c.Settings.Fence.WithoutApproval = false },
		"the fence budget is spent":                                       func(c *permit.Case) { c.Settings.Fence.BudgetLeft = false },
	}},
	{"a node that is off is commanded off at the wish of one app", cut, []change{deviceOff, func(c *permit.Case) { c.Settings.Fence = permit.Fence{} }}, map[string]change{
		"the method is not off already":                      func(c *permit.Case) { c.Power[0].State = evidence.PowerOn },
		"the node has shown life since its device reads Off": portAnswersAt(950),
	}},
	{"a second device follows one that reads Off", cut, []change{func(c *permit.Case) {
		deviceOn(c)
		deviceOff(c)
		c.Power[0].CoversHost = false
		c.Power[0].CoversDrivers = []string{"csi"}
		c.Power[1].Method = "pdu"
		c.Settings.Fence.IfSilent = false
	}}, map[string]change{"nothing says that the node is down": distrusted("pdu")}},
	{"a fence goes on after its device has gone out of reach", cut, []change{verifiedOff, func(c *permit.Case) {
		c.Power[0].State = evidence.PowerUnread
		c.Cluster.OtherHostNotBefore = 0
	}}, map[string]change{"no earlier command has powered the node off": func(c *permit.Case) { c.Power[0].LastOn = at(1000) }}},
	{"a living node is fenced if nothing serves", cut, []change{deviceOn, kubeletRenews, func(c *permit.Case) {
		c.Settings.Fence.IfNotServing = true
		c.Apps = []evidence.App{{PodFacts: evidence.PodFacts{Exclusive: true}, Serving: evidence.ServingNo, FailingFor: time.Minute, Passed: evidence.ProbeHistory{HasAnswer: true}}}
	}}, map[string]change{
		"the apps do not ask for a fence when they fail": func(c *permit.Case) { c.Settings.Fence.IfNotServing = false },
		"an application on the node may serve":           func(c *permit.Case) { c.Apps[0].FailingFor = time.Second },
	}},
	{"a living node is fenced if a pod cannot end", cut, []change{deviceOn, kubeletRenews, func(c *permit.Case) {
		c.Settings.Fence.IfStuck = true
		c.Stuck.For = time.Minute
	}}, map[string]change{
		"the apps do not ask for a fence when a pod cannot end": func(c *permit.Case) { c.Settings.Fence.IfStuck = false },
		"no pod has been stuck for long enough":                 func(c *permit.Case) { c.Stuck.For = time.Second },
	}},
}

var entries = []allowed{
	{"a device that has read Off is distrusted", distrust("ipmi"), []change{deviceOn, func(c *permit.Case) { c.Power[0].HasOff = true }},
		map[string]change{"the method has never read Off": func(c *permit.Case) { c.Power[0].HasOff = false }}},
	{"a new leader distrusts a device whose command was settled", distrust("ipmi"), []change{commanded}, map[string]change{
		"the method has never read Off": func(c *permit.Case) { c.Journal.Attempts[0].Method = "pdu" }}},
	{"a statement is distrusted without a condition", distrust(evidence.MethodProvider), nil, nil},
	{"an accepted command is settled", settle, []change{verifiedOff, attemptIs(evidence.AttemptAccepted)}, map[string]change{
		"the attempt is neither an accepted command nor a confirmed ban": attemptIs(evidence.AttemptUnclear)}},
	{"a confirmed ban is settled without an answer", settle,
		[]change{detached, attemptIs(evidence.AttemptUnclear), func(c *permit.Case) { c.Journal.Attempts[0].Blocklist = true }}, map[string]change{
			"the attempt is neither an accepted command nor a confirmed ban": func(c *permit.Case) { c.Power[0].State = evidence.PowerOn }}},
}

func wantRefusal(t *testing.T, refusal error, reason string) {
	t.Helper()
	if refusal == nil || !strings.HasPrefix(refusal.Error(), evidence.PermitRefuses) || !strings.Contains(refusal.Error(), reason) {
		t.Errorf("the refusal is %v, want %q among its reasons", refusal, reason)
	}
}

func TestConditions(t *testing.T) {
	for _, c := range slices.Concat(releases, endings, replacements, fences, entries) {
		t.Run(c.name, func(t *testing.T) {
			if refusal := c.act(situation(c.given...)); refusal != nil {
				t.Fatal(refusal)
			}
			for reason, change := range c.unless {
				wantRefusal(t, c.act(situation(append(slices.Clone(c.given), change)...)), reason)
			}
		})
	}
}

func TestEndingsNeedNoSettings(t *testing.T) {
	for _, c := range endings {
		if refusal := c.act(situation(append(slices.Clone(c.given), noSettings)...)); refusal != nil {
			t.Errorf("%s: %v", c.name, refusal)
		}
	}
}

func TestZeroSettingsAllowNoFenceAndNoProof(t *testing.T) {
	proven := situation(verifiedOff, attestedRemoval, watchdogRanOut, providerReports, noSettings)
	for name, act := range map[string]act{"Off": cut, "proof": record(evidence.ProofPowerOff), "deletion": deletePod, "taint": outOfService} {
		if act(proven) == nil {
			t.Errorf("without settings, the %s is allowed", name)
		}
	}
}

func TestRefusalGrantsNothing(t *testing.T) {
	c := situation()
	deletion, _ := c.DeletePod("p1")
	recording, _ := c.RecordProof(evidence.ProofNone)
	off, _ := c.Cut("ipmi")
	on, _ := c.PowerOn("ipmi")
	if deletion.Pod() != "" || recording.Covers("", evidence.ProofNone) || off.Covers("", "", "") || on.Covers("", "") {
		t.Errorf("refusals have granted %+v, %+v, %+v and %+v", deletion, recording, off, on)
	}
}

var leftovers = map[string]struct {
	isFence bool
	nodes   []evidence.Host
}{
	"no Node shows that the fenced machine has booted again": {true, nil},
	"the Node may be in the banned boot":                     {false, []evidence.Host{{Node: "node-3"}}},
	"the Node is not that of the banned machine":             {true, []evidence.Host{{Node: "node-3", SystemUUID: "m2", BootID: "b2"}}},
}

func TestLeftoverBans(t *testing.T) {
	banned := situation().Host
	for reason, c := range leftovers {
		wantRefusal(t, refusal(permit.LiftLeftover(permit.Leftover{Banned: banned, IsFence: c.isFence}, c.nodes)), reason)
	}
	if _, err := permit.LiftLeftover(permit.Leftover{Banned: banned}, nil); err != nil {
		t.Errorf("without its Node: %v", err)
	}
	if _, err := permit.LiftLeftover(permit.Leftover{Banned: banned, IsFence: true}, []evidence.Host{{Node: "node-3", SystemUUID: "m1", BootID: "b2"}}); err != nil {
		t.Errorf("in the next boot: %v", err)
	}
}

// drills has what refuses the commands of a drill, by their names.
var drills = map[string]struct {
	refuses string
	change  func(*permit.Drill, *permit.DrillDevice)
}{
	"no drill is ordered":                             {"shutdown", func(d *permit.Drill, _ *permit.DrillDevice) { d.Ordered = false }},
	"the node is not drained":                         {"shutdown", func(d *permit.Drill, _ *permit.DrillDevice) { d.Drained = false }},
	"an incident is open":                             {"shutdown", func(d *permit.Drill, _ *permit.DrillDevice) { d.NoIncident = false }},
	"the fence budget leaves no room for a drill":     {"shutdown", func(d *permit.Drill, _ *permit.DrillDevice) { d.BudgetLeft = false }},
	"the node has booted since the drill was ordered": {"shutdown off", func(d *permit.Drill, _ *permit.DrillDevice) { d.SameBoot = false }},
	"the drilled node is in maintenance":              {"shutdown off on", func(d *permit.Drill, _ *permit.DrillDevice) { d.OutOfMaintenance = false }},
	"the drilled node still reports":                  {"off", func(d *permit.Drill, _ *permit.DrillDevice) { d.SilentFor = 10 * time.Second }},
	"the device is listed for another node":           {"off", func(_ *permit.Drill, v *permit.DrillDevice) { v.Node = "node-4" }},
	"the device may power another machine":            {"off", func(_ *permit.Drill, v *permit.DrillDevice) { v.ReadsOff = false }},
	"the device has not turned off with the node":     {"off on", func(_ *permit.Drill, v *permit.DrillDevice) { v.TurnedOff = false }},
}

func TestDrills(t *testing.T) {
	for reason, c := range drills {
		d := permit.Drill{Node: "node-3", BootID: "b1", Ordered: true, SameBoot: true, Drained: true, SilentFor: time.Minute,
			OutOfMaintenance: true, NoIncident: true, BudgetLeft: true}
		device := permit.DrillDevice{Node: "node-3", Method: "ipmi", TurnedOff: true, ReadsOff: true}
		c.change(&d, &device)
		for command, refusal := range map[string]error{"shutdown": refusal(d.ShutDown()), "off": refusal(d.Cut(device)), "on": refusal(d.PowerOn(device))} {
			if slices.Contains(strings.Fields(c.refuses), command) {
				wantRefusal(t, refusal, reason)
			} else if refusal != nil {
				t.Errorf("%s: the command %s is refused too: %v", reason, command, refusal)
			}
		}
	}
}

// TestEveryConditionIsTested reads the reasons from the source. Each has one condition, so the test that expects a reason fails
// without that condition.
func TestEveryConditionIsTested(t *testing.T) {
	tested := map[string]bool{}
	for _, c := range slices.Concat(releases, endings, replacements, fences, entries) {
		for reason := range c.unless {
			tested[reason] = true
		}
	}
	for reason := range leftovers {
		tested[reason] = true
	}
	for reason := range drills {
		tested[reason] = true
	}
	reasons := reasonsInSource(t)
	for i, reason := range reasons {
		if !tested[reason] {
			t.Errorf("no test expects the reason %q", reason)
		}
		others := slices.Delete(slices.Clone(reasons), i, i+1)
		if slices.ContainsFunc(others, func(other string) bool { return strings.Contains(other, reason) }) {
			t.Errorf("another condition's reason contains %q", reason)
		}
	}
	if len(reasons) != len(tested) {
		t.Errorf("the source has %d reasons, and the tests expect %d", len(reasons), len(tested))
	}
}

func reasonsInSource(t *testing.T) (reasons []string) {
	t.Helper()
	files, _ := filepath.Glob("*.go") // the pattern is valid
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			call, isCall := node.(*ast.CallExpr)
			if !isCall {
				continue
			}
			if function, isName := call.Fun.(*ast.Ident); isName && function.Name == "need" {
				reason, _ := strconv.Unquote(call.Args[1].(*ast.BasicLit).Value)
				reasons = append(reasons, reason)
			}
		}
	}
	return reasons
}

func asleep(c *permit.Case) { c.AgentLease.BootID, c.AgentLease.Asleep = c.Host.BootID, true }
