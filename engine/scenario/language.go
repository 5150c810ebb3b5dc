// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scenario

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// phrase is one kind of sentence in a scenario. A word in angle brackets matches any word; do gets these in order.
type phrase struct {
	words string
	do    func(w *Simulation, args []string) error
}

// phrases are all sentences of the language, beside "host NAME boot ID", "at TIME", "decide" and "run". Each changes
// the true state of the cluster, or what the observer can read. None sets an instant.
var phrases = append([]phrase{
	// The cluster and its settings.
	{"app <pod>", func(w *Simulation, a []string) error { w.AddPod(a[0], "csi.example.org"); return nil }},
	{"app <pod> on driver <driver>", func(w *Simulation, a []string) error { w.AddPod(a[0], a[1]); return nil }},
	{"app <pod> on drivers <driver> and <driver>", func(w *Simulation, a []string) error { w.AddPod(a[0], a[1], a[2]); return nil }},
	{"unguarded app <pod>", func(w *Simulation, a []string) error {
		w.placePod(&pod{unguarded: true, serves: true, ready: true, boot: w.host.boot,
			Writer: evidence.Writer{App: AppOf(a[0]), Name: a[0], UID: "uid-" + a[0], Volumes: []evidence.Volume{{Claim: "data-" + a[0], Driver: "csi.unguarded.org"}}}})
		return nil
	}},
	{"device <method>", func(w *Simulation, a []string) error { w.AddDevice(a[0]); return nil }},
	{"device <method> cuts only driver <driver>", func(w *Simulation, a []string) error {
		d := w.AddDevice(a[0])
		d.CoversHost, d.CoversDrivers = false, []string{a[1]}
		return nil
	}},
	{"<n> witnesses watch", withNumber((*Simulation).AddPeers)},
	{"policy <setting>", func(w *Simulation, a []string) error { return w.setPolicy(a[0]) }},
	{"app <pod> has <setting>", func(w *Simulation, a []string) error {
		s := w.settingsOf(AppOf(a[0]))
		err := setSetting(&s, a[1])
		w.AppSettings[AppOf(a[0])] = s
		return err
	}},
	{"cluster of <n> hosts", withNumber(func(w *Simulation, n int) { w.cluster.hosts = n })},
	{"host is one of <n> of the control plane", withNumber(func(w *Simulation, n int) { w.cluster.controlPlane = n })},
	{"host needs <span> to boot", withSpan(func(w *Simulation, d time.Duration) { w.host.bootTime = d })},
	{"host is taken out of the profile", noArgs(func(w *Simulation) { w.devices = nil })},

	// The host.
	{"host loses power", noArgs(func(w *Simulation) { w.losePower() })},
	{"machine is destroyed", noArgs((*Simulation).destroy)},
	{"host shuts down in order", noArgs(func(w *Simulation) { w.shutDown(false) })},
	{"host shuts down in order, and its kubelet does not say so", noArgs(func(w *Simulation) { w.shutDown(true) })},
	{"shutdown is called off", noArgs(func(w *Simulation) { w.host.shuttingDown = false; w.announceShutdown(false); w.postStatus() })},
	{"host boots as <boot>", func(w *Simulation, a []string) error { w.bootAs(a[0]); return nil }},
	{"host reboots", noArgs((*Simulation).reboot)},
	{"host is switched on by hand", noArgs(func(w *Simulation) {
		if !w.host.powered && !w.host.destroyed {
			w.reboot()
		}
	})},
	{"host pauses for <span>", withSpan((*Simulation).pause)},
	{"host gets another mainboard <machine>", func(w *Simulation, a []string) error { w.losePower(); w.host.machine = a[0]; return nil }},
	{"host hangs", noArgs(func(w *Simulation) { w.host.kernel = false })},
	{"host thaws", noArgs(func(w *Simulation) { w.host.kernel, w.host.userspace = w.host.powered, w.host.powered })},
	{"userspace freezes", noArgs(func(w *Simulation) { w.host.userspace = false })},
	{"kubelet dies", noArgs(func(w *Simulation) { w.host.kubelet = false })},
	{"kubelet returns", noArgs(func(w *Simulation) { w.host.kubelet, w.host.apiConnectionHangs = w.host.powered, false; w.postStatus() })},
	{"kubelet's connection hangs", noArgs(func(w *Simulation) { w.host.apiConnectionHangs = true })},
	{"kubelet's connection goes on", noArgs(func(w *Simulation) { w.host.apiConnectionHangs = false; w.postStatus() })},
	{"kubelet comes back by no restart", noArgs(func(w *Simulation) { w.host.beyondRepair = true })},
	{"another host's kubelet is restarted", noArgs(func(w *Simulation) { w.otherRepair = repair{at: w.now} })},
	{"kubelet posts its status", noArgs(func(w *Simulation) { w.postStatus() })},
	{"runtime dies", noArgs(func(w *Simulation) { w.host.runtimeDown = true; w.postStatus() })},
	{"runtime returns", noArgs(func(w *Simulation) { w.host.runtimeDown = false; w.postStatus() })},
	{"runtime cannot be read", noArgs(func(w *Simulation) { w.host.runtimeUnread = true })},
	{"host loses its storage", noArgs(func(w *Simulation) { w.host.noStorage = true })},
	{"all hosts lose their storage", noArgs(func(w *Simulation) { w.host.noStorage, w.storage.failsElsewhere = true, "shop/another" })},
	{"host reaches its storage", noArgs(func(w *Simulation) { w.host.noStorage = false })},
	{"host loses the API", noArgs(func(w *Simulation) { w.host.reachesAPI = false })},
	{"host reaches the API", noArgs(func(w *Simulation) { w.host.reachesAPI = true; w.postStatus() })},
	{"host cannot be reached", noArgs(func(w *Simulation) { w.host.reachable = false })},
	{"host can be reached", noArgs(func(w *Simulation) { w.host.reachable = true })},
	{"host is cut from the witnesses", allPeers(func(x *peer) { x.cut = true })},
	{"host reaches the witnesses", allPeers(func(x *peer) { x.cut = false })},
	{"agent dies", noArgs(func(w *Simulation) { w.host.agent = false })},
	{"agent leaves in order", noArgs(func(w *Simulation) { w.stopAgent() })},
	{"host has a watchdog that is no longer fed after <span> and resets after <timeout>", func(w *Simulation, a []string) error {
		span, wrong := time.ParseDuration(a[0])
		timeout, wrongToo := time.ParseDuration(a[1])
		w.host.watchdog = watchdog{feedTimeout: span, timeout: timeout}
		return errors.Join(wrong, wrongToo)
	}},
	{"watchdog resets nothing", noArgs(func(w *Simulation) { w.host.watchdog.broken = true })},
	{"watchdog is <n> percent slow", func(w *Simulation, a []string) error { return parseNumber(a[0], &w.host.watchdog.slowPercent) }},
	{"agent returns", noArgs(func(w *Simulation) { w.host.agent = w.host.powered })},
	{"another machine <machine> takes the name in boot <boot>", func(w *Simulation, a []string) error {
		n := &w.host.node
		n.SystemUUID, n.BootID, n.Ready = a[0], a[1], evidence.ReadyTrue
		return nil
	}},
	{"Node is created anew", noArgs(func(w *Simulation) { w.host.node.UID = "node-uid-2" })},
	{"Node is created by hand", noArgs(func(w *Simulation) { w.host.node = evidence.Node{Read: true, UID: "node-uid-3"} })},
	{"Node is deleted", noArgs(func(w *Simulation) { w.host.node.Missing = true })},
	{"lease is deleted", noArgs(func(w *Simulation) { w.host.leaseDeleted = true })},

	// The pods.
	{"app <pod> stops serving", onPod(func(_ *Simulation, p *pod) { p.serves = false })},
	{"app <pod> serves", onPod(func(_ *Simulation, p *pod) { p.serves = true })},
	{"app <pod> can run on no other host", onPod(func(_ *Simulation, p *pod) { p.NoOtherHost = "its volume is local" })},
	{"app <pod> is run by an operator", onPod(func(_ *Simulation, p *pod) { p.OfOperator = true })}, // it fails over when the pod is terminating
	{"app <pod> is the primary", onPod(func(_ *Simulation, p *pod) { p.role, p.roleTakenBy = "role=primary", "" })},
	{"app <pod> is deposed", onPod(func(_ *Simulation, p *pod) { p.roleTakenBy = "its replica" })}, // it still answers, and has its label
	{"app <pod> was last reported without a running container", onPod(func(_ *Simulation, p *pod) { p.Running = false })},
	{"app <pod> is deleted", onPod((*Simulation).deleteGracefully)},
	{"app <pod> is not probed", onPod(func(_ *Simulation, p *pod) { p.probed = false })},
	{"app <pod> shares its address", onPod(func(_ *Simulation, p *pod) { p.sharesAddress, p.user = true, "shop/another" })},
	{"app <pod> lets no probe in", onPod(func(_ *Simulation, p *pod) { p.probesBlocked = true })},
	{"app <pod> lets probes in", onPod(func(_ *Simulation, p *pod) { p.probesBlocked = false })},
	{"app <pod> is only asked for a connection", onPod(func(_ *Simulation, p *pod) { p.tcpOnly = true })},
	{"app <pod> is on the host's network", onPod(func(_ *Simulation, p *pod) { p.Addresses = nil })},
	{"address of <pod> is given to <other>", func(w *Simulation, a []string) error { return w.reuseAddress(a[0], a[1]) }},
	{"app <pod> is kept by a finalizer", onPod(func(_ *Simulation, p *pod) { p.finalizer = true })},
	{"app <pod> loses that finalizer", onPod(func(w *Simulation, p *pod) {
		p.finalizer = false
		if p.Removed {
			w.deletePod(p)
		}
	})},
	{"app <pod> follows another and is not Ready", onPod(func(_ *Simulation, p *pod) { p.isFollower = true })},
	{"app <pod> finishes", onPod(func(w *Simulation, p *pod) { p.serves, p.Finished = false, true; w.removeAttachment(p) })},
	{"app <pod> ends and its volume stays attached", onPod(func(w *Simulation, p *pod) { w.endPodKeepVolume(p) })},
	{"app <pod> appears", func(w *Simulation, a []string) error {
		w.AddPod(a[0], "csi.example.org")
		w.pods[len(w.pods)-1].serves = w.kubeletReports()
		return nil
	}},
	{"app <pod> wants a restore point within <span>", func(w *Simulation, a []string) error {
		within, err := time.ParseDuration(a[1])
		return errors.Join(err, onPod(func(_ *Simulation, p *pod) { p.restorePointWithin = within })(w, a))
	}},
	{"snapshots are cut after <span>", withSpan(func(w *Simulation, d time.Duration) { w.storage.cutAfter = d })},
	{"snapshots are not offered", noArgs(func(w *Simulation) { w.storage.refuses = true })},
	{"volumes stay attached", noArgs(func(w *Simulation) { w.stuckVolumes = true })},
	{"volumes can be detached", noArgs(func(w *Simulation) { w.stuckVolumes = false })},
	{"successors do not start", noArgs(func(w *Simulation) { w.noSuccessors = true })}, // on other hosts; nothing shows that beforehand
	{"other hosts have room", noArgs(func(w *Simulation) { w.noSuccessors = false })},

	// The fence devices.
	{"device <method> says <state>", func(w *Simulation, a []string) error { return setDeviceState(w, a[0], a[1]) }},
	{"device <method> tells the truth", onDevice(func(d *device) { d.onRead = honest })},
	{"device <method> obeys", onDevice(func(d *device) { d.onCommand = nil })},
	{"device <method> ignores commands", onDevice(func(d *device) { d.onCommand = alwaysAnswer(evidence.AttemptAccepted) })},
	{"device <method> refuses commands", onDevice(func(d *device) { d.onCommand = alwaysAnswer(evidence.AttemptFailed) })},
	{"device <method> swallows commands", onDevice(func(d *device) { d.onCommand = alwaysAnswer(evidence.AttemptUnclear) })},
	{"device <method> loses its answers", onDevice(func(d *device) {
		d.onCommand = func(w *Simulation, effect func()) evidence.AttemptState {
			w.acceptCommand(effect)
			return evidence.AttemptUnclear
		}
	})},
	{"device <method> needs <span>", func(w *Simulation, a []string) error {
		d := w.device(a[0])
		if d == nil {
			return fmt.Errorf("no device %q", a[0])
		}
		var err error
		d.duration, err = time.ParseDuration(a[1])
		return err
	}},
	{"device <method> stops machines in <span>", func(w *Simulation, a []string) error {
		takes, err := time.ParseDuration(a[1])
		return errors.Join(err, onDevice(func(d *device) { d.onCommand = slowStop(takes) })(w, a))
	}},
	{"owner terminates the machine, which takes <span>", func(w *Simulation, a []string) error {
		takes, err := time.ParseDuration(a[0])
		w.stopSlowly(takes, w.destroy)
		return err
	}},
	{"device <method> is gone while the host is off", onDevice(func(d *device) {
		d.onRead = func(truth evidence.PowerState) evidence.PowerState {
			return map[evidence.PowerState]evidence.PowerState{evidence.PowerOn: evidence.PowerOn}[truth]
		}
	})},
	{"device <method> belongs to another machine", onDevice(func(d *device) { d.Identity = evidence.IdentityDiffers })},
	{"device <method> does not say whose it is", onDevice(func(d *device) { d.Identity = evidence.IdentityUnchecked })},
	{"device <method> is a plug", onDevice(func(d *device) { d.isPlug = true })},
	{"device <method> is swapped with another host's", onDevice(func(d *device) { d.isPlug, d.swapped = true, true })},
	{"device <method> is cabled rightly", onDevice(func(d *device) { d.swapped = false })},
	{"device <method> has never read On", onDevice(func(d *device) { d.isPlug, d.Identity = true, evidence.IdentityNeverOn })},
	{"device <method> keeps hosts off", onDevice(func(d *device) { d.KeepsOff = "remove the driver's annotation" })},
	{"device <method> cannot clean up", onDevice(func(d *device) { d.cannotCleanUp = true })},

	// Drills.
	{"drill is requested", noArgs((*Simulation).requestDrill)},
	{"drill is scheduled", noArgs(func(w *Simulation) { w.drill.scheduled = true; w.requestDrill() })},
	{"drill is withdrawn", noArgs(func(w *Simulation) { w.drill.withdrawn = true })},
	{"host has no agent", noArgs(func(w *Simulation) { w.drill.noAgent = true })},
	{"host has a pod without a controller", noArgs(func(w *Simulation) { w.drill.barePod = true })},
	{"host hangs when it shuts down", noArgs(func(w *Simulation) { w.host.hangsInShutdown = true })},
	{"another host is drilled", noArgs(func(w *Simulation) { w.drill.otherDrill = true })},
	{"another profile selects the host", noArgs(func(w *Simulation) { w.drill.deselected = true })},

	// The agents on other hosts.
	{"witness <name> is cut from the host", onPeer(func(x *peer) { x.cut = true })},
	{"witness <name> reaches the host", onPeer(func(x *peer) { x.cut = false })},
	{"witness <name> falls silent", onPeer(func(x *peer) { x.silent = true })},
	{"witness <name> answers", onPeer(func(x *peer) { x.silent = false })},
	{"witnesses fall silent", allPeers(func(x *peer) { x.silent = true })},
	{"witnesses answer", allPeers(func(x *peer) { x.silent = false })},
	{"witnesses know nothing of the host", allPeers(func(x *peer) { x.unaware = true })},
	{"witnesses die", allPeers(func(x *peer) { x.dead = true })},
	{"witnesses return", allPeers(func(x *peer) { x.dead = false })},

	// The rest of the cluster, the observer, and people.
	{"others fall silent", noArgs(func(w *Simulation) { w.cluster.othersSilent = true })},
	{"others renew", noArgs(func(w *Simulation) { w.cluster.othersSilent = false })},
	{"<n> hosts are late", withNumber(func(w *Simulation, n int) { w.cluster.stale = n })},
	{"<n> other hosts fall silent", withNumber(func(w *Simulation, n int) { w.stopOthers(n, false) })},
	{"<n> other hosts are off on purpose", withNumber(func(w *Simulation, n int) { w.stopOthers(n, true) })},
	{"other hosts go on", noArgs(func(w *Simulation) { w.returnOthers(false) })},
	{"other hosts have rebooted", noArgs(func(w *Simulation) { w.returnOthers(true) })},
	{"another host is fenced with <n> commands", withNumber((*Simulation).fenceOther)},
	{"room loses power", noArgs((*Simulation).cutRoomPower)},
	{"room has power again", noArgs((*Simulation).restoreRoomPower)},
	{"API falls silent", noArgs(func(w *Simulation) { w.cluster.apiSilent = true })},
	{"API answers", noArgs(func(w *Simulation) { w.cluster.apiSilent = false })},
	{"Node cannot be read", noArgs(func(w *Simulation) { w.host.nodeUnread = true })},
	{"Node can be read", noArgs(func(w *Simulation) { w.host.nodeUnread = false })},
	{"lease cannot be read", noArgs(func(w *Simulation) { w.host.leaseUnread = true })},
	{"lists cannot be read", noArgs(func(w *Simulation) { w.host.listsUnread = true })},
	{"lists can be read", noArgs(func(w *Simulation) { w.host.listsUnread = false })},
	{"firewall drops port 10250", noArgs(func(w *Simulation) { w.firewall = "drops" })},
	{"firewall rejects port 10250", noArgs(func(w *Simulation) { w.firewall = "rejects" })},
	{"firewall rejects for dead hosts", noArgs(func(w *Simulation) { w.firewall = "rejects for the dead" })},
	{"firewall opens port 10250", noArgs(func(w *Simulation) { w.firewall = "" })},
	{"port is not asked", noArgs(func(w *Simulation) { w.host.portUnasked = true })},
	{"leader changes", noArgs(func(w *Simulation) { w.restartObserver() })},
	{"leader dies before its next call", noArgs(func(w *Simulation) { w.crashBeforeCall = true })},
	{"journal is of a Holdfast that switches nothing on", noArgs(func(w *Simulation) {
		w.journal.PowerBack, w.host.offUnnoticed = evidence.PowerBack{}, true
	})},
	{"taint is taken off", noArgs(func(w *Simulation) { w.host.node.FencedTaint = false })},
	{"human taints the Node out of service", noArgs(func(w *Simulation) {
		n := &w.host.node
		n.OutOfService, n.ForeignOutOfService = true, !n.OwnOutOfService()
	})},
	{"human approves", noArgs(func(w *Simulation) { w.journal.Approved = true })},
	{"human attests the death of boot <boot> for <span>", func(w *Simulation, a []string) error {
		holds, err := time.ParseDuration(a[1])
		if err != nil {
			return fmt.Errorf("human attests: %w", err)
		}
		w.attestations = append(w.attestations, attestation{createdAt: w.now, validFor: holds,
			Attestation: evidence.Attestation{Name: fmt.Sprintf("word-%d", len(w.attestations)+1), BootID: a[0]}})
		return nil
	}},
	{"human attests that machine <machine> of boot <boot> is removed", func(w *Simulation, a []string) error {
		w.attestations = append(w.attestations, attestation{createdAt: w.now, validFor: time.Hour, Attestation: evidence.Attestation{
			Name: fmt.Sprintf("word-%d", len(w.attestations)+1), BootID: a[1], MachineRemoved: a[0]}})
		return nil
	}},
	{"human confirms <attempt> of boot <boot>", func(w *Simulation, a []string) error {
		w.attestations = append(w.attestations, attestation{createdAt: w.now, validFor: time.Hour, Attestation: evidence.Attestation{
			Name: fmt.Sprintf("word-%d", len(w.attestations)+1), BootID: a[1], ConfirmsOff: w.journal.Name + "/" + a[0]}})
		return nil
	}},
	{"maintenance for <span>", withSpan(func(w *Simulation, d time.Duration) { w.maintenanceEnd = w.now + d })},
	{"maintenance ends", noArgs(func(w *Simulation) { w.maintenanceEnd = min(w.maintenanceEnd, w.now) })},
	{"budget <used> of <max> is spent", func(w *Simulation, a []string) error {
		if err := parseNumber(a[0], &w.Budget.Used); err != nil {
			return err
		}
		return parseNumber(a[1], &w.Budget.Max)
	}},
}, slices.Concat(cloudPhrases, detachPhrases, afterProofPhrases)...)

// phraseWords has the words of each phrase.
var phraseWords = func() (all [][]string) {
	for _, p := range phrases {
		all = append(all, strings.Fields(p.words))
	}
	return all
}()

func noArgs(do func(*Simulation)) func(*Simulation, []string) error {
	return func(w *Simulation, _ []string) error { do(w); return nil }
}

func withNumber(do func(*Simulation, int)) func(*Simulation, []string) error {
	return func(w *Simulation, a []string) error {
		var n int
		err := parseNumber(a[0], &n)
		if err == nil {
			do(w, n)
		}
		return err
	}
}

func withSpan(do func(*Simulation, time.Duration)) func(*Simulation, []string) error {
	return func(w *Simulation, a []string) error {
		d, err := time.ParseDuration(a[0])
		if err == nil {
			do(w, d)
		}
		return err
	}
}

func onPod(do func(*Simulation, *pod)) func(*Simulation, []string) error {
	return func(w *Simulation, a []string) error {
		for _, p := range w.pods {
			if p.Name == a[0] {
				do(w, p)
				return nil
			}
		}
		return fmt.Errorf("no app %q on the host", a[0])
	}
}

func onDevice(do func(*device)) func(*Simulation, []string) error {
	return func(w *Simulation, a []string) error {
		d := w.device(a[0])
		if d == nil {
			return fmt.Errorf("no device %q", a[0])
		}
		do(d)
		return nil
	}
}

func alwaysAnswer(s evidence.AttemptState) func(*Simulation, func()) evidence.AttemptState {
	return func(*Simulation, func()) evidence.AttemptState { return s }
}

func setDeviceState(w *Simulation, method, state string) error {
	d := w.device(method)
	for _, s := range []evidence.PowerState{evidence.PowerUnread, evidence.PowerOn, evidence.PowerOff, evidence.PowerGone} {
		if s.String() != state {
			continue
		}
		if d == nil {
			return fmt.Errorf("no device %q", method)
		}
		d.onRead = always(s)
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
func (w *Simulation) Execute(sentences ...string) error {
	for _, sentence := range sentences {
		if err := w.execute(sentence); err != nil {
			return err
		}
	}
	return nil
}

func (w *Simulation) execute(sentence string) error {
	given := strings.Fields(sentence)
	for i, p := range phrases {
		if args, ok := match(phraseWords[i], given); ok {
			w.executed = append(w.executed, timedSentence{w.now, sentence})
			return p.do(w, args)
		}
	}
	return fmt.Errorf("no such sentence: %q", sentence)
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
