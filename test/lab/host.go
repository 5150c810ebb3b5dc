// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// Time limits for switching a host.
const (
	powerTimeout = 30 * time.Second
	askTimeout   = 5 * time.Second
)

// Host is one host of a lab.
type Host struct {
	lab   *Lab
	entry hostEntry
}

// Hosts returns all hosts in the order of their numbers. On a cloud site those are the instances that exist now.
func (l *Lab) Hosts() []*Host {
	return slices.DeleteFunc(l.slots(), func(h *Host) bool { return h.absence() != nil })
}

// slots returns a host for every name that has a network and certificates, with or without a machine.
func (l *Lab) slots() []*Host {
	hosts := make([]*Host, 0, len(l.state.Hosts))
	for _, entry := range l.state.Hosts {
		hosts = append(hosts, &Host{lab: l, entry: entry})
	}
	return hosts
}

// Host returns the host with that name, such as host-1.
func (l *Lab) Host(name string) (*Host, error) {
	var names []string
	for _, h := range l.slots() {
		if h.entry.Name == name {
			return h, nil
		}
		names = append(names, h.entry.Name)
	}
	return nil, fmt.Errorf("lab %q has no host %q; it has %s", l.state.Name, name, strings.Join(names, ", "))
}

// Name returns the name of the host and its Node.
func (h *Host) Name() string { return h.entry.Name }

// Address returns the host's IPv4 address on the fabric.
func (h *Host) Address() string { return hostAddress(h.entry.Number) }

// addresses returns the addresses in the host's Node, in this order.
func (h *Host) addresses() []string {
	if h.lab.hostsHaveIPv6() {
		return []string{hostAddress6(h.entry.Number), h.Address()}
	}
	return []string{h.Address()}
}

// BMCAddress returns the IPv4 address of its BMC.
func (h *Host) BMCAddress() string { return bmcAddress(h.entry.Number) }

// MachineID returns the 32 hexadecimal digits of /etc/machine-id, which are also the BMC's GUID.
func (h *Host) MachineID() string {
	if i, err := h.Instance(); err == nil {
		return i.MachineID
	}
	return h.entry.MachineID
}

// NetNS returns the path of the host's network namespace.
func (h *Host) NetNS() string { return h.lab.NetNS(h.entry.Name) }

// BootID returns the boot ID of the present boot, or of the last one if the host has no power.
func (h *Host) BootID() (string, error) {
	text, err := os.ReadFile(h.path("boot-id"))
	return strings.TrimSpace(string(text)), err
}

// InitPID returns the machine's pid of the host's PID 1. A host without power has none.
func (h *Host) InitPID() (int, error) {
	id, err := h.init()
	if err != nil {
		return 0, err
	}
	if !id.Alive() {
		return 0, h.offError()
	}
	return id.PID, h.initError()
}

// init returns the host's last PID 1.
func (h *Host) init() (process.ID, error) { return h.lab.Process(h.entry.Name) }

func (h *Host) offError() error {
	if err := h.absence(); err != nil {
		return err
	}
	return fmt.Errorf("%s has no power; %s switches it on", h.entry.Name, command("host power-on "+h.entry.Name, h.lab.state.Name))
}

// Powered reports whether any process of the host exists.
func (h *Host) Powered() bool {
	id, err := h.init()
	return err == nil && id.Alive()
}

// Cgroup returns the cgroup of all processes on the host, relative to the roots of the hierarchies. It exists while the
// host has power.
func (h *Host) Cgroup() string { return h.cgroupName() }

// CgroupPaths returns the directory of that cgroup by v1 controller. The unified hierarchy has the key "".
func (h *Host) CgroupPaths() map[string]string { return h.lab.cgroups.Paths(h.cgroupName()) }

// Freeze stops all processes on the host. Thaw undoes it. Both are idempotent.
func (h *Host) Freeze() error { return h.lab.cgroups.Freeze(h.cgroupName()) }

// Thaw undoes Freeze.
func (h *Host) Thaw() error { return h.lab.cgroups.Thaw(h.cgroupName()) }

// SetLink disconnects the host from the fabric or connects it. PowerOn connects it as well.
func (h *Host) SetLink(up bool) error { return h.lab.setLink(h.entry.Name, up) }

func (h *Host) cgroupName() string { return h.lab.cgroupName(h.entry.Name) }

// initCgroup returns the cgroup of the host's processes outside its pods.
func (h *Host) initCgroup() string { return filepath.Join(h.cgroupName(), "init") }

func (h *Host) path(names ...string) string {
	return h.lab.path(append([]string{"hosts", h.entry.Name}, names...)...)
}

func (h *Host) socket() string { return h.path("init.sock") }

// PowerOff cuts the host's power. Processes cannot close their connections. It returns when no process of the host
// exists. It does nothing if the host has no power.
func (h *Host) PowerOff(ctx context.Context) error {
	return h.locked(ctx, h.recordedPowerOff)
}

func (h *Host) powerOff(ctx context.Context) error {
	if err := h.cutPower(ctx); err != nil {
		return err
	}
	return h.endReboot()
}

func (h *Host) cutPower(ctx context.Context) error {
	// The link goes down first, so that the kernel cannot send RST or FIN for the killed processes.
	if err := h.SetLink(false); err != nil {
		return err
	}
	id, err := h.init()
	if err != nil {
		return err
	}
	if err := id.Signal(unix.SIGKILL); err != nil {
		return err
	}
	if err := h.Thaw(); err != nil { // a frozen process dies when it is thawed, without running
		return err
	}
	if err := id.Wait(ctx); err != nil {
		return fmt.Errorf("power off %s: %w", h.entry.Name, err)
	}
	if err := h.SetLink(false); err != nil { // a booting host may have set it up meanwhile
		return err
	}
	return h.lab.cgroups.Remove(ctx, h.cgroupName())
}

// PowerOn boots the host with a new boot ID and returns when its PID 1 answers. The Node becomes Ready later, see
// WaitReady. It does nothing if the host has power.
func (h *Host) PowerOn(ctx context.Context) error {
	if err := h.SwitchOn(ctx); err != nil {
		return err
	}
	return h.awaitBoot(ctx)
}

// SwitchOn switches the host on and returns at once. Its PID 1 answers after its boot time, see SetBootTime.
func (h *Host) SwitchOn(ctx context.Context) error {
	return h.locked(ctx, h.recordedPowerOn)
}

func (h *Host) powerOn(ctx context.Context) error {
	if h.Powered() {
		return nil
	}
	if err := h.absence(); err != nil {
		return err
	}
	if err := h.lab.cgroups.Remove(ctx, h.cgroupName()); err != nil {
		return err
	}
	if err := h.lab.cgroups.Make(h.initCgroup()); err != nil {
		return err
	}
	if err := h.lab.cleanNetwork(h.entry.Name); err != nil {
		return fmt.Errorf("power on %s: %w", h.entry.Name, err)
	}
	if err := os.Remove(h.socket()); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := os.WriteFile(h.path("boot-id"), []byte(newBootID()+"\n"), 0o644); err != nil {
		return err
	}
	if h.entry.Guest {
		return h.startGuest(ctx)
	}
	// The new process sets the link up itself: the kernel answers from then on, and a real machine does not answer
	// while its BMC reads Off.
	if _, err := h.lab.Spawn(ctx, Process{
		Name: h.entry.Name, NetNS: h.NetNS(), Cgroup: h.initCgroup(), isInit: true,
		Args: []string{h.lab.program("lab"), "host-init", "--lab", h.lab.state.Name, h.entry.Name},
	}); err != nil {
		return err
	}
	return h.endReboot()
}

// locked allows only one command at a time to switch the host.
func (h *Host) locked(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, powerTimeout)
	defer cancel()
	var lock *os.File
	err := await.Until(ctx, "another command that switches "+h.entry.Name, func() (bool, error) {
		var err error
		lock, err = lockFile(h.path(), unix.LOCK_NB)
		if errors.Is(err, unix.EWOULDBLOCK) {
			return false, nil
		}
		return err == nil, err
	})
	if err != nil {
		return err
	}
	defer lock.Close()
	return do(ctx)
}

// KillKubelet kills the host's kubelet with SIGKILL, and prevents its restart. Containers keep running. It is
// idempotent.
func (h *Host) KillKubelet(ctx context.Context) error {
	return h.lab.faults().Apply(h.record(faultKubelet), func() error { return h.switchKubelet(ctx, false) })
}

// StartKubelet starts the kubelet after KillKubelet. It is idempotent.
func (h *Host) StartKubelet(ctx context.Context) error {
	return h.lab.faults().Undo(h.record(faultKubelet), func() error { return h.switchKubelet(ctx, true) })
}

func (h *Host) switchKubelet(ctx context.Context, running bool) error {
	if h.entry.Guest && h.Powered() {
		return h.switchGuestKubelet(ctx, running)
	}
	return h.switchService(ctx, hostinit.Kubelet, running)
}

// switchService starts a service, or kills it and keeps it down, and returns when that has happened.
func (h *Host) switchService(ctx context.Context, service string, running bool) error {
	if !h.Powered() {
		return h.offError()
	}
	op := "stop"
	if running {
		op = "start"
	}
	if _, err := h.ask(ctx, hostinit.Request{Op: op, Service: service}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, powerTimeout)
	defer cancel()
	return await.Until(ctx, fmt.Sprintf("%s of %s to %s", service, h.entry.Name, op), func() (bool, error) {
		status, err := h.ask(ctx, hostinit.Request{Op: "status"})
		return status.Services[service].Running == running, err
	})
}

// ask sends a request to the host's PID 1.
func (h *Host) ask(ctx context.Context, request hostinit.Request) (hostinit.Status, error) {
	if err := h.initError(); err != nil {
		return hostinit.Status{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	status, err := hostinit.Ask(ctx, h.socket(), request)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("%w; if it hangs, %s lets it go on", err, command("host thaw "+h.entry.Name, h.lab.state.Name))
	}
	if err != nil {
		return status, fmt.Errorf("%s: %w", h.entry.Name, err)
	}
	return status, nil
}

// ServicePID returns the machine's pid of a service of the host: kubelet, containerd, kube-proxy, csi-enforcing or
// csi-permissive.
func (h *Host) ServicePID(ctx context.Context, service string) (int, error) {
	status, err := h.ask(ctx, hostinit.Request{Op: "status"})
	if err != nil {
		return 0, err
	}
	inner := status.Services[service].PID
	if inner == 0 {
		return 0, fmt.Errorf("%s: service %q does not run", h.entry.Name, service)
	}
	for _, pid := range h.lab.cgroups.Pids(h.initCgroup()) {
		if found, err := (process.ID{PID: pid}).InNamespace(); err == nil && found == inner {
			return pid, nil
		}
	}
	return 0, fmt.Errorf("%s: service %q has just ended", h.entry.Name, service)
}

// Command prepares a command that runs on the host: in its namespaces and its cgroup, with its PATH. It hangs and ends
// with the host.
func (h *Host) Command(ctx context.Context, args ...string) (*exec.Cmd, error) {
	pid, err := h.InitPID()
	if err != nil {
		return nil, err
	}
	if len(args) == 0 {
		return nil, errors.New("name a command to run on the host")
	}
	enter := []string{
		"spawn", "--cgroup", h.initCgroup(), "--",
		"nsenter", fmt.Sprintf("--target=%d", pid), "--mount", "--uts", "--net", "--pid",
		"--", "/usr/bin/env", "PATH=" + h.lab.searchPath(), "HOME=/root",
	}
	return exec.CommandContext(ctx, h.lab.program("lab"), slices.Concat(enter, args)...), nil
}

// dropProxyTables removes kube-proxy's rules from the host's network namespace.
func (l *Lab) dropProxyTables(host string) error {
	if err := l.dropTables(host, "ip kube-proxy", "ip6 kube-proxy"); err != nil {
		return fmt.Errorf("remove kube-proxy's rules: %w", err)
	}
	return nil
}

// dropTables removes nftables tables, each given by its family and name, from the host's network namespace.
func (l *Lab) dropTables(host string, tables ...string) error {
	var script strings.Builder
	for _, table := range tables {
		// Each table is added first, because deleting a missing table is an error.
		fmt.Fprintf(&script, "add table %[1]s\ndelete table %[1]s\n", table)
	}
	return l.nft(host, script.String())
}

// nft runs a script in the host's network namespace, as one transaction.
func (l *Lab) nft(host, script string) error {
	cmd := exec.Command("nsenter", "--net="+l.NetNS(host), "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, output)
	}
	return nil
}
