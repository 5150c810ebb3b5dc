// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package laws

import (
	"slices"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/world"
)

// remedy is what a person does who finds these words in the message of a blocked incident.
type remedy struct {
	words string
	play  func(*run)
}

var remedies = []remedy{
	// The host.
	{"restart the kubelet", restartKubeletByHand},
	{"restart its kubelet", restartKubeletByHand},
	{"repair its connection to the API server", say("host reaches the API")},
	{"restart the container runtime", say("runtime returns")},
	{"repair its network", repairNetwork},
	{"reboot it", bootRepaired},
	{"reboot the node", bootRepaired},
	{"reboot that machine", bootRepaired},
	{"boot that machine under the Node's name", func(w *run) { w.Host.Node.Missing = false; bootRepaired(w) }},
	{"repair it and boot it", bootRepaired},
	{"repair this node", bootRepaired},
	{"bring the node back", bootRepaired},
	{"switch it on by hand", say("host is switched on by hand")},
	{"switch the node on by hand", say("host is switched on by hand")},
	{"switch it off by hand", say("host loses power")},
	{"switch the node off by hand", say("host loses power")},
	{"power the node off by hand", say("host loses power")},
	{"let the machine register again", func(w *run) { w.Host.Node.Missing = false; bootRepaired(w) }},

	{"terminate the instance", say("machine is destroyed")},
	// Devices and attestations.
	{"repair the device", repairDevices},
	{"correct its address", repairDevices},
	{"correct that", repairDevices},
	{"add one that selects it", say("device added")},
	{"put it back", func(w *run) { w.AddDevice(w.Journal.Attempts[0].Method) }},
	{"gives it a fence device", say("device added")},
	{"take the node out of its FencingProfile and then attest", func(w *run) { w.Devices = nil; attest(w) }},
	{"remove the node from the FencingProfile", say("host is taken out of the profile")},
	{"switch the node off by hand and attest it", attest},
	{"make sure that this node is off and attest its loss", attest},
	{"confirm that it has rebooted", func(w *run) {
		if w.Host.Boot == w.IncidentHost.BootID { // the person finds a clone
			bootRepaired(w)
			return
		}
		say("human attests that boot " + w.IncidentHost.BootID + " has returned as " + w.Cluster.Twin.Name)(w)
	}},
	{"and confirmsOff", func(w *run) {
		i := slices.IndexFunc(w.Journal.Attempts, evidence.Attempt.Accepted)
		say("host loses power", "human confirms "+w.Journal.Attempts[i].ID+" of boot "+w.IncidentHost.BootID)(w)
	}},
	{"delete its old Node", say("Node is deleted")},
	{"and machineRemoved", func(w *run) {
		say("host loses power", "human attests that machine "+w.IncidentHost.SystemUUID+" of boot "+w.IncidentHost.BootID+" is removed")(w)
	}},

	// The cluster and its settings.
	{"repair their connection to the API server", say("others renew", "other hosts go on", "host reaches the API")},
	{"raise blindness.staleHostsPercent", say("policy staleHostsPercent=100")},
	{"repair the manager's", func(w *run) {
		say("API answers", "Node can be read", "lists can be read", "witnesses return", "witnesses answer", "room has power again")(w)
		w.Host.LeaseUnread, w.Host.PortUnasked = false, false
	}},
	{"repair the other nodes of the control plane", say("other hosts go on")},
	{"set its spec.mode to Enforce", say("policy mode=Enforce")},
	{"set FenceAndMigrate", say("policy onHostLoss=FenceAndMigrate")},
	{"then approve", say("human approves")},
	{"raise fenceBudget.count", func(w *run) { w.Budget.Count += 10 }},
	{"exempt the ServiceAccount holdfast-manager", say("API accepts all writes")},
	{"give its daemons tolerations", say("storage's daemons tolerate the taints")},
	{"Repair csi-addons", func(w *run) { say("blocklist answers")(w); w.Blocklist.SidecarLeads = false }},
	{"so that the volumes are detached", say("volumes can be detached")},
	{"make room for the pod on another node", func(w *run) {
		w.NoSuccessors = false
		for _, r := range w.Replacements {
			r.NoOtherHost = ""
		}
	}},
	{"remove spec.nodeName there", func(w *run) {
		for _, p := range w.Pods {
			say("app " + p.Name + " may run anywhere")(w)
		}
	}},
	{"does not start: ", say("successors can start")},
	{"delete it by force", func(w *run) {
		for _, p := range slices.Clone(w.Pods) {
			if p.Finished {
				say("app " + p.Name + " is deleted by force")(w)
			}
		}
	}},
	{"have them removed", func(w *run) {
		for _, p := range slices.Clone(w.Pods) {
			say("app " + p.Name + " loses that finalizer")(w)
		}
	}},
}

func say(sentences ...string) func(*run) {
	return func(w *run) {
		if err := w.Execute(sentences...); err != nil {
			panic(err)
		}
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

func bootRepaired(w *run) {
	w.Host.Destroyed, w.Host.LeaseDeleted = false, false
	w.Host.NoNetworkPlugin = false
	repairNetwork(w)
	w.Reboot()
}

func repairDevices(w *run) {
	for _, d := range w.Devices {
		d.OnRead, d.OnCommand, d.Identity = world.Honest, nil, evidence.IdentityMatches
		d.Swapped, d.Refuted, d.CannotCleanUp = false, false, false
	}
}

// attest follows docs/runbooks/blocked.md: switch the host off, and attest that with an override.
func attest(w *run) {
	say("host loses power", "human overrides minimumProof for boot "+w.IncidentHost.BootID+" in this")(w)
}
