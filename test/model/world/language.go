// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// Phrase is one kind of sentence in a scenario. A word in angle brackets matches any word; Do gets these in order.
type Phrase struct {
	Words string
	Do    func(w *World, args []string) error
}

// phrases are all sentences of the language, beside "host NAME boot ID", "at TIME", "decide" and "run". Each changes
// the true state of the cluster, or what the observer can read. None sets an instant.
var phrases = append([]Phrase{
	// The cluster and its settings.
	{"app <pod>", func(w *World, a []string) error { w.AddPod(a[0], DefaultDriver); return nil }},
	{"<n> more apps", withNumber(func(w *World, n int) {
		for i := range n {
			w.AddPod(fmt.Sprintf("more-%03d", i+1), DefaultDriver)
		}
	})},
	{"app <pod> on driver <driver>", func(w *World, a []string) error { w.AddPod(a[0], a[1]); return nil }},
	{"app <pod> on drivers <driver> and <driver>", func(w *World, a []string) error { w.AddPod(a[0], a[1], a[2]); return nil }},
	{"unguarded app <pod>", func(w *World, a []string) error { w.addUnguarded(a[0], "csi.unguarded.org"); return nil }},
	{"unguarded app <pod> on driver <driver>", func(w *World, a []string) error { w.addUnguarded(a[0], a[1]); return nil }},
	{"device <method>", func(w *World, a []string) error { w.AddDevice(a[0]); return nil }},
	{"device <method> cuts only driver <driver>", func(w *World, a []string) error {
		d := w.AddDevice(a[0])
		d.CoversHost, d.CoversDrivers = false, []string{a[1]}
		return nil
	}},
	{"<n> witnesses watch", withNumber((*World).AddPeers)},
	{"policy <setting>", func(w *World, a []string) error { return w.setPolicy(a[0]) }},
	{"app <pod> has <setting>", func(w *World, a []string) error {
		s := w.SettingsOf(AppOf(a[0]))
		err := setSetting(&s, a[1])
		w.AppSettings[AppOf(a[0])] = s
		return err
	}},
	{"cluster of <n> hosts", withNumber((*World).resize)},
	{"host is one of <n> of the control plane",
		withNumber(func(w *World, n int) { w.Cluster.ControlPlane = n; w.resize(max(n, len(w.Cluster.Others)+1)) })},
	{"host needs <span> to boot", withSpan(func(w *World, d time.Duration) { w.Host.BootTime = d })},
	{"host is taken out of the profile", noArgs(func(w *World) { w.Devices = nil })},

	// The host.
	{"host loses power", noArgs(func(w *World) { w.losePower() })},
	{"host goes dark", noArgs(func(w *World) { w.losePower(); w.Host.Dark = true })},
	{"machine is destroyed", noArgs((*World).destroy)},
	{"host shuts down in order, and its pods do not end in time", noArgs(func(w *World) { w.shutDown(false) })},
	{"host shuts down in order, and its kubelet does not say so", noArgs(func(w *World) { w.shutDown(true) })},
	{"host shuts down in order", noArgs(func(w *World) { w.shutDown(false); w.endPodsForShutdown() })},
	{"shutdown is called off", noArgs(func(w *World) { w.Host.ShuttingDown = false; w.announceShutdown(false); w.postStatus() })},
	{"host boots as <boot>", func(w *World, a []string) error { w.bootAs(a[0]); return nil }},
	{"host reboots", noArgs(func(w *World) {
		if !w.Cluster.down {
			w.Reboot()
		}
	})},
	{"host is switched on by hand", noArgs(func(w *World) {
		if !w.Host.Powered && !w.Host.Destroyed && !w.Cluster.down {
			w.Reboot()
		}
	})},
	{"host pauses for <span>", withSpan((*World).pause)},
	{"host gets another mainboard <machine>", func(w *World, a []string) error { w.losePower(); w.Host.Machine = a[0]; return nil }},
	{"host hangs", noArgs(func(w *World) { w.Host.Kernel = false })},
	{"host hibernates", noArgs(func(w *World) { w.sleep(hibernated) })},
	{"host is suspended", noArgs(func(w *World) { w.sleep(suspended) })},
	{"host wakes", noArgs(func(w *World) { w.sleep(awake) })},
	{"host thaws", noArgs(func(w *World) { w.Host.Kernel, w.Host.Userspace = w.Host.canRun(), w.Host.canRun() })},
	{"userspace freezes", noArgs(func(w *World) { w.Host.Userspace = false })},
	{"kubelet dies", noArgs(func(w *World) { w.Host.Kubelet = false })},
	{"kubelet returns", noArgs((*World).startKubelet)},
	{"kubelet's connection hangs", noArgs(func(w *World) { w.Host.apiConnectionHangs = true })},
	{"kubelet's connection goes on", noArgs(func(w *World) { w.Host.apiConnectionHangs = false })},
	{"kubelet comes back by no restart", noArgs(func(w *World) { w.Host.beyondRepair = true })},
	{"kubelet's unit starts the runtime", noArgs(func(w *World) { w.Host.unitStartsRuntime = true })},
	{"another host's kubelet is restarted", noArgs(func(w *World) {
		w.incidentElsewhere("another", func(j *journal.Journal) { j.IntendRestart("", w.Moment()) })
	})},
	{"kubelet posts its status", noArgs(func(w *World) { w.postStatus() })},
	{"runtime dies", noArgs(func(w *World) { w.Host.RuntimeDown = true; w.postStatus() })},
	{"runtime returns", noArgs((*World).mendRuntime)},
	{"runtime hangs", noArgs((*World).hangRuntime)},
	{"runtime thaws", noArgs((*World).mendRuntime)},
	{"containers die", noArgs(func(w *World) {
		for _, p := range w.AllPods() {
			p.kill()
		}
	})},
	{"runtime cannot be read", noArgs(func(w *World) { w.Host.runtimeUnread = true })},
	{"host loses its storage", noArgs(func(w *World) { w.Host.NoStorage = true })},
	{"all hosts lose their storage", noArgs(func(w *World) { w.Host.NoStorage, w.Storage.FailsElsewhere = true, "shop/another" })},
	{"host reaches its storage", noArgs(func(w *World) { w.Host.NoStorage = false })},
	{"host loses the API", noArgs(func(w *World) { w.Host.reachesAPI = false })},
	{"host reaches the API", noArgs(func(w *World) { w.Host.reachesAPI = true })},
	{"host cannot be reached", noArgs(func(w *World) { w.Host.Reachable = false })},
	{"host can be reached", noArgs(func(w *World) { w.Host.Reachable = true })},
	{"host is cut from the witnesses", allPeers(func(x *Peer) { x.Cut = true })},
	{"host reaches the witnesses", allPeers(func(x *Peer) { x.Cut = false })},
	{"agent dies", noArgs(func(w *World) { w.Host.Agent = false })},
	{"agent leaves in order", noArgs(func(w *World) { w.stopAgent() })},
	{"host has a watchdog that is no longer fed after <span> and resets after <timeout>", func(w *World, a []string) error {
		span, wrong := time.ParseDuration(a[0])
		timeout, wrongToo := time.ParseDuration(a[1])
		w.Host.Watchdog = watchdog{feedTimeout: span, timeout: timeout}
		return errors.Join(wrong, wrongToo)
	}},
	{"agent sees no volume", noArgs(func(w *World) { w.Host.Watchdog.volumesUnseen = true })},
	{"agent sees the volumes", noArgs(func(w *World) { w.Host.Watchdog.volumesUnseen = false })},
	{"watchdog resets nothing", noArgs(func(w *World) { w.Host.Watchdog.broken = true })},
	{"watchdog is <n> percent slow", func(w *World, a []string) error { return parseNumber(a[0], &w.Host.Watchdog.slowPercent) }},
	{"agent returns", noArgs(func(w *World) { w.Host.Agent = w.Host.Powered })},
	{"another machine <machine> takes the name in boot <boot>", func(w *World, a []string) error {
		n := &w.Host.Node
		n.SystemUUID, n.BootID, n.Ready = a[0], a[1], evidence.ReadyTrue
		return nil
	}},
	{"new machine <machine> registers under the name", func(w *World, a []string) error { w.replaceMachine(a[0]); return nil }},
	{"Node gets a NoExecute taint", noArgs((*World).taint)},
	{"Node loses that taint", noArgs(func(w *World) { w.Host.TaintedAt = 0 })},
	{"network plugin fails", noArgs(func(w *World) { w.Host.NoNetworkPlugin = true; w.postStatus() })},
	{"Node is cordoned", noArgs(func(w *World) { w.Host.Cordoned = true })},
	{"Node is drained", noArgs((*World).drain)},
	{"Node is uncordoned", noArgs(func(w *World) { w.Host.Cordoned = false })},
	{"Node is created anew", noArgs(func(w *World) { w.Host.Node.UID = "node-uid-2" })},
	{"Node is created by hand", noArgs(func(w *World) { w.Host.Node, w.Host.FencedBy = evidence.Node{Read: true, UID: "node-uid-3"}, "" })},
	{"Node is deleted", noArgs(func(w *World) { w.Host.Node.Missing = true })},
	{"lease is deleted", noArgs(func(w *World) { w.Host.LeaseDeleted = true })},

	// The pods.
	{"app <pod> has the priority <n>", func(w *World, a []string) error {
		priority, err := strconv.ParseInt(a[1], 10, 32)
		return errors.Join(err, onPod(func(_ *World, p *Pod) { p.Priority = int32(priority) })(w, a))
	}},
	{"app <pod> belongs to a Deployment", onPod(func(_ *World, p *Pod) { p.Controller = Deployment })},
	{"job <name> uses the volume of <pod>", func(w *World, a []string) error {
		return onPod(func(w *World, p *Pod) { w.addJob(a[0], p) })(w, a[1:])
	}},
	{"app <pod> stops serving", onPod(func(_ *World, p *Pod) { p.stopListening() })},
	{"app <pod> serves", onPod(func(w *World, p *Pod) { p.Serves = !p.Finished && p.Boot == w.Host.Boot })},
	{"app <pod> can run on no other host", onPod(func(_ *World, p *Pod) { p.NoOtherHost = "its volume is local" })},
	{"app <pod> is run by an operator", onPod(func(_ *World, p *Pod) { p.OfOperator = true })}, // it fails over once the pod terminates
	{"app <pod> is the primary", onPod(func(_ *World, p *Pod) { p.Role, p.RoleTakenBy = "role=primary", "" })},
	{"app <pod> is deposed", onPod(func(_ *World, p *Pod) { p.RoleTakenBy = "its replica" })}, // it still answers, and has its label
	{"app <pod> was last reported without a running container", onPod(func(_ *World, p *Pod) { p.Running = false })},
	{"app <pod> tolerates every taint", onPod(func(_ *World, p *Pod) { p.KeptOutByTaint = false })},
	{"app <pod> needs <span> of a grace period of <span>", func(w *World, a []string) error {
		needs, wrong := time.ParseDuration(a[1])
		grace, wrongToo := time.ParseDuration(a[2])
		return errors.Join(wrong, wrongToo, onPod(func(_ *World, p *Pod) { p.endsIn, p.gracePeriod = needs, grace })(w, a))
	}},
	{"app <pod> lacks its label", onPod(func(_ *World, p *Pod) { p.Unlabelled = true })},
	{"app <pod> tolerates that taint for <span>", func(w *World, a []string) error {
		span, err := time.ParseDuration(a[1])
		return errors.Join(err, onPod(func(_ *World, p *Pod) { p.ToleratesFor = span })(w, a))
	}},
	{"app <pod> is deleted", onPod((*World).DeleteGracefully)},
	{"app <pod> is deleted by force", onPod((*World).deletePod)},
	{"app <pod> dies", onPod(func(_ *World, p *Pod) { p.kill() })},
	{"app <pod> is not probed", onPod(func(_ *World, p *Pod) { p.Probed = false })},
	{"app <pod> shares its address", onPod(func(_ *World, p *Pod) { p.User = "shop/another" })},
	{"app <pod> lets no probe in", onPod(func(_ *World, p *Pod) { p.ProbesBlocked = true })},
	{"app <pod> lets probes in", onPod(func(_ *World, p *Pod) { p.ProbesBlocked = false })},
	{"app <pod> is only asked for a connection", onPod(func(_ *World, p *Pod) { p.TCPOnly = true })},
	{"app <pod> is asked for a reply", onPod(func(_ *World, p *Pod) { p.TCPOnly = false })},
	{"app <pod> is on the host's network", onPod(func(_ *World, p *Pod) { p.Addresses = nil })},
	{"address of <pod> is given to <other>", func(w *World, a []string) error { return w.reuseAddress(a[0], a[1]) }},
	{"app <pod> is kept by a finalizer", onPod(func(_ *World, p *Pod) { p.Finalizer = true })},
	{"app <pod> loses that finalizer", onPod(func(w *World, p *Pod) {
		p.Finalizer = false
		if p.Removed {
			w.deletePod(p)
		}
	})},
	{"app <pod> follows another and is not Ready", onPod(func(_ *World, p *Pod) { p.isFollower = true })},
	{"app <pod> finishes", onPod(func(w *World, p *Pod) { w.reportUnmounted(p); w.removeAttachment(p); w.finish(p) })},
	{"app <pod> finishes and its volume stays mounted", onPod((*World).finish)},
	{"app <pod> ends and its volume stays attached", onPod(func(w *World, p *Pod) { w.endPodKeepVolume(p) })},
	{"app <pod> appears", func(w *World, a []string) error {
		w.AddPod(a[0], DefaultDriver)
		w.Pod("uid-" + a[0]).Serves = w.KubeletReports()
		return nil
	}},
	{"app <pod> wants a restore point within <span>", func(w *World, a []string) error {
		within, err := time.ParseDuration(a[1])
		return errors.Join(err, onPod(func(_ *World, p *Pod) { p.RestorePointWithin = within })(w, a))
	}},
	{"snapshots are cut after <span>", withSpan(func(w *World, d time.Duration) { w.Storage.cutAfter = d })},
	{"snapshots are not offered", noArgs(func(w *World) { w.Storage.refuses = true })},
	{"volumes stay attached", noArgs(func(w *World) { w.StuckVolumes = true })},
	{"volumes can be detached", noArgs(func(w *World) { w.StuckVolumes = false })},
	{"successors do not start", noArgs(func(w *World) { w.NoSuccessors = true })}, // on other hosts; nothing shows that beforehand
	{"other hosts have room", noArgs(func(w *World) { w.NoSuccessors = false })},

	// The fence devices.
	{"device <method> says <state>", func(w *World, a []string) error { return setDeviceState(w, a[0], a[1]) }},
	{"device <method> tells the truth", onDevice(func(d *Device) { d.OnRead = Honest })},
	{"device <method> obeys", onDevice(func(d *Device) { d.OnCommand = nil })},
	{"device <method> ignores commands", onDevice(func(d *Device) { d.OnCommand = alwaysAnswer(evidence.AttemptAccepted) })},
	{"device <method> refuses commands", onDevice(func(d *Device) { d.OnCommand = alwaysAnswer(evidence.AttemptFailed) })},
	{"device <method> swallows commands", onDevice(func(d *Device) { d.OnCommand = alwaysAnswer(evidence.AttemptUnclear) })},
	{"device <method> loses its answers", onDevice(func(d *Device) {
		d.OnCommand = func(w *World, effect func()) evidence.AttemptState {
			w.acceptCommand(effect)
			return evidence.AttemptUnclear
		}
	})},
	{"device <method> needs <span>", func(w *World, a []string) error {
		d := w.Device(a[0])
		if d == nil {
			return fmt.Errorf("no device %q", a[0])
		}
		var err error
		d.Duration, err = time.ParseDuration(a[1])
		return err
	}},
	{"device <method> stops machines in <span>", func(w *World, a []string) error {
		takes, err := time.ParseDuration(a[1])
		return errors.Join(err, onDevice(func(d *Device) { d.OnCommand, d.StopsIn = nil, takes })(w, a))
	}},
	{"owner terminates the machine, which takes <span>", func(w *World, a []string) error {
		takes, err := time.ParseDuration(a[0])
		w.stopSlowly(takes, w.destroy)
		return err
	}},
	{"device <method> is gone while the host is off", onDevice(func(d *Device) {
		d.OnRead = func(truth evidence.PowerState) evidence.PowerState {
			return map[evidence.PowerState]evidence.PowerState{evidence.PowerOn: evidence.PowerOn}[truth]
		}
	})},
	{"device <method> belongs to another machine", losesIdentity(evidence.IdentityDiffers)},
	{"device <method> does not say whose it is", losesIdentity(evidence.IdentityUnchecked)},
	{"device <method> outlives the host", onDevice(func(d *Device) { d.Apart = true })},
	{"device <method> is a plug", onDevice(func(d *Device) { d.IsPlug = true })},
	{"device <method> is swapped with another host's", onDevice(func(d *Device) { d.IsPlug, d.Swapped = true, true })},
	{"device <method> is cabled rightly", onDevice(func(d *Device) { d.Swapped = false })},
	{"device <method> has never read On", onDevice(func(d *Device) { d.IsPlug, d.Identity = true, evidence.IdentityNeverOn })},
	{"device <method> keeps hosts off", onDevice(func(d *Device) { d.KeepsOff = "remove the driver's annotation" })},
	{"device <method> cannot clean up", onDevice(func(d *Device) { d.CannotCleanUp = true })},

	// Drills.
	{"drill is requested", noArgs((*World).requestDrill)},
	{"drill is scheduled", noArgs(func(w *World) { w.Drill.Scheduled = true; w.requestDrill() })},
	{"drill is withdrawn", noArgs(func(w *World) { w.Drill.Withdrawn = true })},
	{"host has no agent", noArgs(func(w *World) { w.Drill.NoAgent = true })},
	{"host has a pod without a controller", noArgs(func(w *World) { w.Drill.BarePod = true })},
	{"host hangs when it shuts down", noArgs(func(w *World) { w.Host.hangsInShutdown = true })},
	{"another host is drilled", noArgs(func(w *World) { w.Drill.OtherDrill = true })},
	{"another profile selects the host", noArgs(func(w *World) { w.Drill.Deselected = true })},

	// The agents on other hosts.
	{"witness <name> is cut from the host", onPeer(func(x *Peer) { x.Cut = true })},
	{"witness <name> reaches the host", onPeer(func(x *Peer) { x.Cut = false })},
	{"witness <name> falls silent", onPeer(func(x *Peer) { x.Silent = true })},
	{"witness <name> answers", onPeer(func(x *Peer) { x.Silent = false })},
	{"witnesses fall silent", allPeers(func(x *Peer) { x.Silent = true })},
	{"witnesses answer", allPeers(func(x *Peer) { x.Silent = false })},
	{"witnesses know nothing of the host", allPeers(func(x *Peer) { x.Unaware = true })},
	{"witnesses start anew", noArgs((*World).restartPeers)},
	{"witnesses die", allPeers(func(x *Peer) { x.Dead = true })},
	{"witnesses return", allPeers(func(x *Peer) { x.Dead = false })},

	// The rest of the cluster, the observer, and people.
	{"others fall silent", noArgs(func(w *World) { w.Cluster.othersSilent = true })},
	{"others renew", noArgs(func(w *World) { w.Cluster.othersSilent = w.Cluster.down })},
	{"<n> other hosts fall silent", withNumber(func(w *World, n int) { w.stopOthers(n, false) })},
	{"<n> other hosts are off on purpose", withNumber(func(w *World, n int) { w.stopOthers(n, true) })},
	{"other hosts go on", noArgs(func(w *World) { w.returnOthers(false) })},
	{"other hosts have rebooted", noArgs(func(w *World) { w.returnOthers(true) })},
	{"another host is fenced with <n> commands", withNumber((*World).fenceOther)},
	{"room loses power", noArgs((*World).cutRoomPower)},
	{"room has power again", noArgs((*World).restoreRoomPower)},
	{"API falls silent", noArgs(func(w *World) { w.Cluster.APISilent = true })},
	{"API answers", noArgs(func(w *World) { w.Cluster.APISilent = w.Cluster.down })},
	{"Node cannot be read", noArgs(func(w *World) { w.Host.NodeUnread = true })},
	{"Node can be read", noArgs(func(w *World) { w.Host.NodeUnread = false })},
	{"lease cannot be read", noArgs(func(w *World) { w.Host.LeaseUnread = true })},
	{"lists cannot be read", noArgs(func(w *World) { w.Host.ListsUnread = true })},
	{"lists can be read", noArgs(func(w *World) { w.Host.ListsUnread = false })},
	{"firewall drops port 10250", noArgs(func(w *World) { w.firewall = "drops" })},
	{"firewall rejects port 10250", noArgs(func(w *World) { w.firewall = "rejects" })},
	{"firewall rejects for dead hosts", noArgs(func(w *World) { w.firewall = "rejects for the dead" })},
	{"firewall opens port 10250", noArgs(func(w *World) { w.firewall = "" })},
	{"port is not asked", noArgs(func(w *World) { w.Host.PortUnasked = true })},
	{"devices are checked regularly", noArgs(func(w *World) { w.ChecksDevices = true })},
	{"leader changes", noArgs(func(w *World) { w.changeLeader() })},
	{"managers start on other nodes", noArgs((*World).moveManagers)},
	{"standby takes over", noArgs(func(w *World) { w.changeLeader(); w.Leader.WasStandby = true })},
	{"leader dies before its next call", noArgs(func(w *World) { w.Leader.diesBeforeCall = true })},
	{"taint is taken off", noArgs(func(w *World) { w.SetTaints("", w.Host.Node.OutOfService) })},
	{"human taints the Node out of service", noArgs(func(w *World) {
		n := &w.Host.Node
		n.OutOfService, n.ForeignOutOfService = true, !n.OwnOutOfService()
	})},
	{"human approves", noArgs(func(w *World) { w.approve() })},
	{"human attests the death of boot <boot> for <span>", func(w *World, a []string) error {
		holds, err := time.ParseDuration(a[1])
		if err != nil {
			return fmt.Errorf("human attests: %w", err)
		}
		w.attest(evidence.Attestation{BootID: a[0]}, holds)
		return nil
	}},
	{"human attests that machine <machine> of boot <boot> is removed", func(w *World, a []string) error {
		w.attest(evidence.Attestation{BootID: a[1], MachineRemoved: a[0]}, time.Hour)
		return nil
	}},
	{"human overrides minimumProof for boot <boot> in <incident>", func(w *World, a []string) error {
		w.attest(evidence.Attestation{BootID: a[0], Overrides: strings.Replace(a[1], "this", w.Journal.Name, 1), OverrideChecked: true}, time.Hour)
		return nil
	}},
	{"human confirms <attempt> of boot <boot>", func(w *World, a []string) error {
		w.attest(evidence.Attestation{BootID: a[1], ConfirmsOff: w.Journal.Name + "/" + a[0]}, time.Hour)
		return nil
	}},
	{"maintenance for <span>", withSpan(func(w *World, d time.Duration) { w.MaintenanceEnd = (w.Now + d).Truncate(time.Second) })},
	{"maintenance ends", noArgs(func(w *World) { w.MaintenanceEnd = min(w.MaintenanceEnd, w.Now.Truncate(time.Second)) })},
	{"budget <used> of <max> is spent", func(w *World, a []string) error {
		var used, size int
		err := errors.Join(parseNumber(a[0], &used), parseNumber(a[1], &size))
		w.SpendBudget(used, size)
		return err
	}},
}, slices.Concat(replicaPhrases, hostPathPhrases, gradualPhrases, networkPhrases, copyPhrases, successorPhrases, twinPhrases, mountPhrases, erasePhrases, cloudPhrases, detachPhrases, afterProofPhrases, blocklistPhrases, writePhrases)...)

// phraseWords has the words of each phrase.
var phraseWords = func() (all [][]string) {
	for _, p := range phrases {
		all = append(all, strings.Fields(p.Words))
	}
	return all
}()

func noArgs(do func(*World)) func(*World, []string) error {
	return func(w *World, _ []string) error { do(w); return nil }
}

func withNumber(do func(*World, int)) func(*World, []string) error {
	return func(w *World, a []string) error {
		var n int
		err := parseNumber(a[0], &n)
		if err == nil {
			do(w, n)
		}
		return err
	}
}

func withSpan(do func(*World, time.Duration)) func(*World, []string) error {
	return func(w *World, a []string) error {
		d, err := time.ParseDuration(a[0])
		if err == nil {
			do(w, d)
		}
		return err
	}
}

func onPod(do func(*World, *Pod)) func(*World, []string) error {
	return func(w *World, a []string) error {
		for _, p := range w.Pods {
			if p.Name == a[0] {
				do(w, p)
				return nil
			}
		}
		return fmt.Errorf("no app %q on the host", a[0])
	}
}

func onDevice(do func(*Device)) func(*World, []string) error {
	return func(w *World, a []string) error {
		d := w.Device(a[0])
		if d == nil {
			return fmt.Errorf("no device %q", a[0])
		}
		do(d)
		return nil
	}
}

func alwaysAnswer(s evidence.AttemptState) func(*World, func()) evidence.AttemptState {
	return func(*World, func()) evidence.AttemptState { return s }
}

func setDeviceState(w *World, method, state string) error {
	d := w.Device(method)
	for _, s := range []evidence.PowerState{evidence.PowerUnread, evidence.PowerOn, evidence.PowerOff, evidence.PowerGone} {
		if s.String() != state {
			continue
		}
		if d == nil {
			return fmt.Errorf("no device %q", method)
		}
		d.OnRead = always(s)
		return nil
	}
	return fmt.Errorf("device says On, Off, Gone or Unreadable, not %q", state)
}

func parseNumber(word string, to *int) error {
	n, err := strconv.Atoi(word)
	if err != nil {
		return fmt.Errorf("%q is not a number", word)
	}
	*to = n
	return nil
}

// Execute carries out sentences, up to the first that fails.
func (w *World) Execute(sentences ...string) error {
	for _, sentence := range sentences {
		if err := w.execute(sentence); err != nil {
			return err
		}
	}
	return nil
}

func (w *World) execute(sentence string) error {
	given := strings.Fields(sentence)
	for i, p := range phrases {
		if args, ok := match(phraseWords[i], given); ok {
			return w.do(p, sentence, args)
		}
	}
	for _, p := range w.MorePhrases {
		if args, ok := match(strings.Fields(p.Words), given); ok {
			return w.do(p, sentence, args)
		}
	}
	return fmt.Errorf("no such sentence: %q", sentence)
}

func (w *World) do(p Phrase, sentence string, args []string) error {
	w.Executed = append(w.Executed, TimedSentence{w.Now, sentence})
	return p.Do(w, args)
}

func match(words, given []string) (args []string, ok bool) {
	if len(words) != len(given) {
		return nil, false
	}
	for i, word := range words {
		switch {
		case strings.HasPrefix(word, "<"):
			args = append(args, given[i])
		case word != given[i]:
			return nil, false
		}
	}
	return args, true
}

// attest adds a human's statement, under the next free name.
func (w *World) attest(a evidence.Attestation, validFor time.Duration) {
	a.Name = fmt.Sprintf("word-%d", len(w.Attestations)+1)
	a.UID, a.Created = a.Name, Epoch.Add(w.Now)
	w.Attestations = append(w.Attestations, Attestation{Attestation: a, CreatedAt: w.Now, ValidFor: validFor})
}
