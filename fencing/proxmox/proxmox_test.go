// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package proxmox_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/fencing/proxmox"
	h "github.com/holdfast-dev/holdfast/test/doubles/hypervisors"
	"github.com/holdfast-dev/holdfast/test/doubles/hypervisors/pve"
)

const (
	machineA       = "00112233-4455-4677-8899-aabbccddeeff"
	machineB       = "6f1f3a52-d7c2-4c0e-9d1b-b0a1c2d3e4f5"
	machineUnknown = "9aaa0000-1234-4c0e-9d1b-000000000001"
)

func TestConformance(t *testing.T) {
	t.Parallel()
	c, d := pve.New(t, nil), proxmox.New()
	unknown := c.Target(machineUnknown, pve.Token)
	conformance.Run(t, conformance.Rig{TellsRejection: true, Driver: d, Protocol: conformance.HTTPS, Hosts: []conformance.Host{
		h.Host(d, c.AddVM(100, machineA, nil), unknown), h.Host(d, c.AddVM(101, machineB, nil), unknown)}})
}

// world is a cluster whose VM 100 runs, and a driver that has seen it so.
type world struct {
	*testing.T
	*pve.Cluster
	vm     *pve.VM
	driver proxmox.Driver
	target fencing.Target
}

// The two ways in which a Node names its VM.
const (
	byID   = "proxmox://cluster-1/100"
	byUUID = "proxmox://" + machineA
)

func start(t *testing.T, providerID string) *world {
	w := &world{T: t, Cluster: pve.New(t, nil), driver: proxmox.New()}
	w.vm = w.AddVM(100, machineA, nil)
	w.target = w.vm.Target()
	w.target.ProviderID = providerID
	w.wantPower(fencing.PowerOn)
	return w
}

func bothWays(t *testing.T, name string, test func(*world)) {
	t.Run(name+", by ID", func(t *testing.T) { test(start(t, byID)) })
	t.Run(name+", by UUID", func(t *testing.T) { test(start(t, byUUID)) })
}

func (w *world) wantPower(want fencing.Power, words ...string) {
	w.Helper()
	h.WantPower(w.T, w.driver, w.target, want, words...)
}

func (w *world) wantRefused(want error, words ...string) {
	w.Helper()
	h.WantRefused(w.T, w.driver, w.target, want, words...)
}

func (w *world) isolate() error {
	_, err := w.driver.Isolate(h.Within(w.T), w.target, h.Permit(w.target))
	return err
}

func TestVMFollowsFromTheNode(t *testing.T) {
	for name, node := range map[string]struct{ uuid, providerID string }{
		"the UUID alone":                {strings.ToUpper(machineA), ""},
		"a provider ID with the UUID":   {"", byUUID},
		"a provider ID without region":  {machineA, "proxmox:///100"},
		"a provider ID of another form": {machineA, "proxmox://cluster-1/pve1/worker"},
		"the provider ID of k3s":        {machineA, "k3s://worker"},
	} {
		t.Run(name, func(t *testing.T) {
			w := start(t, byID)
			other, container := w.AddVM(101, machineB, nil), w.AddVM(102, "", nil)
			w.AddVM(103, "", nil)
			w.Change(func() { container.Type, other.PendingUUID, w.vm.PendingUUID = "lxc", machineA, machineUnknown })
			w.driver, w.target.Identity, w.target.ProviderID = proxmox.New(), node.uuid, node.providerID
			r, err := w.driver.Isolate(h.Within(t), w.target, h.Permit(w.vm.Target()))
			if err != nil || r.Before != fencing.PowerOn || w.vm.On(t) || !other.On(t) {
				t.Errorf("receipt %+v (%v), want VM 100 alone to be stopped", r, err)
			}
			w.wantPower(fencing.PowerOff)
		})
	}
}

func TestSuspendedOrStaleIsNotOff(t *testing.T) {
	for name, c := range map[string]struct {
		on                       bool
		lock, vmstate, qmpstatus string
		want                     fencing.Power
		says                     string
	}{
		"paused":                           {true, "", "", "paused", fencing.PowerUnreadable, "paused"},
		"asleep":                           {true, "", "", "suspended", fencing.PowerUnreadable, "suspended"},
		"stopped by a full disk":           {true, "", "", "io-error", fencing.PowerOn, ""},
		"migrating":                        {true, "migrate", "", "", fencing.PowerOn, ""},
		"hibernated":                       {false, "suspended", "local:vm-100-state", "", fencing.PowerUnreadable, "hibernated"},
		"hibernated, and then unlocked":    {false, "", "local:vm-100-state", "", fencing.PowerUnreadable, "hibernated"},
		"about to be hibernated":           {false, "suspending", "", "", fencing.PowerUnreadable, "hibernated"},
		"left behind by a migration":       {false, "migrate", "", "", fencing.PowerUnreadable, `"migrate"`},
		"rolled back to a snapshot":        {false, "rollback", "", "", fencing.PowerUnreadable, `"rollback"`},
		"stopped under a lock that is new": {false, "teleport", "", "", fencing.PowerUnreadable, `"teleport"`},
		"started paused for its backup":    {true, "backup", "", "prelaunch", fencing.PowerOn, ""},
		"stopped for a backup":             {false, "backup", "", "", fencing.PowerOff, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := start(t, byID)
			w.vm.SetOn(t, c.on)
			w.Change(func() { w.vm.Lock, w.vm.VMState, w.vm.QMPStatus = c.lock, c.vmstate, c.qmpstatus })
			w.wantPower(c.want, c.says)
		})
	}
	bothWays(t, "its host is dead", func(w *world) {
		w.Change(func() { w.Dead["pve1"] = true })
		w.wantRefused(fencing.ErrUnreachable, "plan-for-a-dead-hypervisor")
	})
}

func TestHibernatedVMIsNeverResumed(t *testing.T) {
	w := start(t, byID)
	w.vm.SetOn(t, false)
	w.Change(func() { w.vm.VMState = "local:vm-100-state" })
	_, err := w.driver.Release(h.Within(t), w.target)
	if h.WantError(t, err, fencing.ErrUnsupported, "saved memory"); w.vm.On(t) {
		t.Error("the VM runs")
	}
}

func TestStop(t *testing.T) {
	for name, c := range map[string]struct {
		set  func(*world)
		want error
		says string
	}{
		"the VM has migrated":     {func(w *world) { w.vm.Node, w.Dead["pve1"] = "pve2", true }, nil, ""},
		"a shutdown is under way": {func(w *world) { w.vm.ShuttingDown = true }, nil, ""},
		"Proxmox is old":          {func(w *world) { w.Old = true }, nil, ""},
		"a shutdown cannot end":   {func(w *world) { w.Old, w.vm.ShuttingDown = true, true }, fencing.ErrUnclear, "can't lock file"},
		"a backup is under way":   {func(w *world) { w.vm.Lock = "backup" }, fencing.ErrUnreachable, "qm unlock 100"},
		"the token may only read": {func(w *world) { w.ReadOnly = true }, fencing.ErrDenied, "VM.PowerMgmt"},
	} {
		bothWays(t, name, func(w *world) {
			w.Change(func() { c.set(w) })
			if h.WantError(w.T, w.isolate(), c.want, c.says); w.vm.On(w.T) != (c.want != nil) {
				w.Errorf("the VM runs: %v", w.vm.On(w.T))
			}
		})
	}
}

func TestReplacementUnderTheSameIDIsLeftAlone(t *testing.T) {
	bothWays(t, "it has another UUID", func(w *world) {
		next := w.AddVM(100, machineB, nil)
		want := map[string]error{byID: fencing.ErrIdentity, byUUID: fencing.ErrNotFound}[w.target.ProviderID]
		h.WantError(w.T, w.isolate(), want)
		next.SetOn(w.T, false)
		_, err := w.driver.Release(h.Within(w.T), w.target)
		if h.WantError(w.T, err, want); next.Commands(w.T) != (conformance.Commands{}) {
			w.Errorf("the replacement took %+v", next.Commands(w.T))
		}
	})
}

func TestCopyIsNotTakenForTheHost(t *testing.T) {
	addCopy := func(w *world) {
		restored := w.AddVM(200, machineA, nil)
		restored.SetOn(w.T, false)
		w.Change(func() { restored.Node = "pve2" })
	}
	t.Run("the ID tells them apart", func(t *testing.T) {
		w := start(t, byID)
		addCopy(w)
		w.wantPower(fencing.PowerOn)
	})
	t.Run("nothing tells them apart", func(t *testing.T) {
		w := start(t, byUUID)
		addCopy(w)
		w.driver = proxmox.New()
		w.wantRefused(fencing.ErrIdentity, "100", "200", "new UUIDs")
		w.Change(func() { w.vm.Hidden = true })
		w.wantPower(fencing.PowerUnreadable, "another VM with its UUID")
	})
	t.Run("a new leader cannot read the host's VM", func(t *testing.T) {
		w := start(t, byUUID)
		addCopy(w)
		w.Change(func() { w.Dead["pve1"] = true })
		w.driver = proxmox.New()
		w.wantPower(fencing.PowerUnreadable, "another VM with its UUID")
	})
}

func TestSearchReadsOtherVMsOnce(t *testing.T) {
	w := start(t, byUUID)
	for id := 101; id < 110; id++ {
		w.AddVM(id, fmt.Sprintf("%s%d", machineB[:33], id), nil)
	}
	w.driver = proxmox.New()
	w.wantPower(fencing.PowerOn)
	w.Change(func() { w.ConfigReads = 0 })
	w.wantPower(fencing.PowerOn)
	w.Change(func() {
		if w.ConfigReads != 1 {
			t.Errorf("a second reading has read %d configurations, want the VM's own", w.ConfigReads)
		}
	})
}

func TestHungHostOfOtherVMsStopsNoFence(t *testing.T) {
	t.Parallel()
	w := start(t, byUUID)
	other := w.AddVM(101, machineB, nil)
	w.Change(func() { other.Node, w.Hung["pve2"] = "pve2", true })
	h.WantError(t, w.isolate(), nil)
	w.wantPower(fencing.PowerOff)
}

func TestOnlyADestroyedVMIsGone(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(*world)
		gone    bool
	}{
		"it is destroyed":                  {func(w *world) { w.vm.Destroy(w.T) }, true},
		"its ID is used again":             {func(w *world) { w.vm.Destroy(w.T); w.AddVM(100, machineB, nil) }, true},
		"it is destroyed with warnings":    {func(w *world) { w.vm.Record("qmdestroy", "WARNINGS: 1"); w.vm.Vanish() }, true},
		"its configuration is removed":     {func(w *world) { w.vm.Vanish() }, false},
		"its destruction has failed":       {func(w *world) { w.vm.Record("qmdestroy", "VM 100 is running - destroy failed"); w.vm.Vanish() }, false},
		"it has migrated to a far cluster": {func(w *world) { w.vm.Record("qmigrate", "OK"); w.vm.Record("qmdestroy", "OK"); w.vm.Vanish() }, false},
		"an earlier VM 100 was destroyed":  {func(w *world) { w.vm.Record("qmdestroy", "OK"); w.AgeTasks(time.Hour); w.vm.Vanish() }, false},
		"the token may no longer read it":  {func(w *world) { w.vm.Record("qmdestroy", "OK"); w.Change(func() { w.vm.Hidden = true }) }, false},
		"the token may not read tasks":     {func(w *world) { w.vm.Destroy(w.T); w.Change(func() { w.NoSysAudit = true }) }, false},
		"the driver has never seen it":     {func(w *world) { w.vm.Destroy(w.T); w.driver = proxmox.New() }, false},
	} {
		bothWays(t, name, func(w *world) {
			w.Change(func() { w.ReadOnly = true })
			c.happens(w)
			r, err := w.driver.Observe(h.Within(w.T), w.target)
			if c.gone && (r.Power != fencing.PowerGone || r.Identity != machineA) || !c.gone && (r.Power != fencing.PowerUnreadable || err == nil) {
				w.Errorf("reading %+v (%v), want gone: %v", r, err, c.gone)
			}
		})
	}
}

func TestRightsOfTheToken(t *testing.T) {
	bothWays(t, "it may not stop, and then not read", func(w *world) {
		h.WantError(w.T, w.driver.CheckRights(h.Within(w.T), w.target), nil)
		w.Change(func() { w.ReadOnly = true })
		h.WantError(w.T, w.driver.CheckRights(h.Within(w.T), w.target), fencing.ErrDenied, "both the token and its user VM.PowerMgmt")
		w.Change(func() { w.vm.Hidden = true })
		w.wantRefused(map[string]error{byID: fencing.ErrDenied, byUUID: fencing.ErrNotFound}[w.target.ProviderID], "both the token and its user VM.Audit")
	})
}

func TestTokenAsPeoplePasteIt(t *testing.T) {
	w := start(t, byID)
	id, secret := pve.Token.Username, pve.Token.Password
	for _, c := range [][2]string{
		{" " + id + " ", secret + " "}, {"'" + id + "'", secret}, {"PVEAPIToken=" + id, secret},
		{id, id + "=" + secret}, {"token", id + "=" + secret}, {"token", "PVEAPIToken=" + id + "=" + secret},
		{"token", "'Authorization: PVEAPIToken=" + id + "=" + secret + "'"},
	} {
		w.target.Credentials = fencing.Credentials{Username: c[0], Password: c[1]}
		w.wantPower(fencing.PowerOn)
	}
}

func TestBadInput(t *testing.T) {
	w := start(t, byID)
	for name, c := range map[string]struct {
		change func(*fencing.Target)
		want   error
		says   string
	}{
		"a user in place of a token":    {func(t *fencing.Target) { t.Credentials.Username = "root@pam" }, fencing.ErrSecretMalformed, "USER@REALM!NAME"},
		"a line end inside the secret":  {func(t *fencing.Target) { t.Credentials.Password = "5d1f\n0c7e" }, fencing.ErrSecretMalformed, "password"},
		"another secret":                {func(t *fencing.Target) { t.Credentials.Password = machineB }, fencing.ErrLoginRejected, "its secret in password"},
		"nothing about the certificate": {func(t *fencing.Target) { t.Options = nil }, fencing.ErrUnreachable, w.target.Options["certificateSHA256"]},
		"an option of a fence agent":    {func(t *fencing.Target) { t.Options["pve_node"] = "pve1" }, fencing.ErrInvalidTarget, `"pve_node" is not known`},
		"a VM without a UUID":           {func(t *fencing.Target) { t.Identity = "00000000-0000-0000-0000-000000000000" }, fencing.ErrInvalidTarget, "give the VM a UUID"},
		"a VM ID of another cluster":    {func(t *fencing.Target) { t.Identity, t.ProviderID = machineUnknown, "proxmox://cluster-2/777" }, fencing.ErrNotFound, "set address"},
		"a UUID of another cluster":     {func(t *fencing.Target) { t.Identity, t.ProviderID = machineUnknown, "" }, fencing.ErrNotFound, "set address"},
		"a Node of a cloud":             {func(t *fencing.Target) { t.Identity, t.ProviderID = machineUnknown, "aws:///eu-west-1a/i-1" }, fencing.ErrNotFound, "nodeSelector"},
	} {
		t.Run(name, func(t *testing.T) {
			target := w.vm.Target()
			c.change(&target)
			h.WantRefused(t, w.driver, target, c.want, c.says)
		})
	}
}

func TestAnotherServerIsNoProxmox(t *testing.T) {
	for _, page := range []string{"", "{}", `{"data":null}`, `{"data":"welcome"}`} {
		s := h.Serve(t, nil, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, page) }, nil)
		h.WantRefused(t, proxmox.New(), s.Target(machineA, pve.Token), fencing.ErrUnreachable, "check address and port")
	}
}
