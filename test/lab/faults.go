// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strconv"

	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
)

// Names of faults in events/faults.jsonl, with the names of their Args.
const (
	faultPower       = "power-off"
	faultShutdown    = "shutdown"
	faultReboot      = "reboot"
	faultReset       = "reset"
	faultTerminate   = "terminate"
	faultReplace     = "replace"
	faultHide        = "hide"
	faultKubelet     = "kill-kubelet"
	faultRuntime     = "kill-runtime"
	faultRuntimeHang = "hang-runtime"
	faultContainers  = "kill-containers"
	faultHang        = "hang"    // Args: kind
	faultCut         = "net-cut" // Args: plane, direction
	faultConnection  = "hang-connection"
	faultFirewall    = "close-firewall"
	faultAnswer      = "network-answers" // Args: how
	faultBMC         = "bmc"             // Args: mode
	faultDetach      = "detach"          // Target: the volume; Args: mode
	faultAPI         = "api-stop"        // Target: the API server, for example kube-apiserver-1
)

func (l *Lab) faults() fault.Journal { return fault.JournalOf(l.dir) }

// Events returns the lab's timeline.
func (l *Lab) Events(filter events.Filter) ([]events.Event, error) { return events.Read(l.dir, filter) }

// Requests returns requests to the lab's API servers from their audit logs.
func (l *Lab) Requests(query events.Query) ([]events.Request, error) {
	return events.Requests(l.dir, query)
}

func (h *Host) record(name string) fault.Record { return fault.Record{Fault: name, Target: h.Name()} }

// recordedPowerOff is powerOff with an entry in the timeline, if it changes anything.
func (h *Host) recordedPowerOff(ctx context.Context) error {
	off := func() error { return h.powerOff(ctx) }
	if !h.Powered() {
		return off()
	}
	return h.lab.faults().Apply(h.record(faultPower), off)
}

// recordedPowerOn is powerOn with an entry in the timeline, if it undoes a loss of power.
func (h *Host) recordedPowerOn(ctx context.Context) error {
	on := func() error { return h.powerOn(ctx) }
	if _, err := h.BootID(); err != nil || h.Powered() {
		return on() // the host has never run, or runs
	}
	return h.lab.faults().Undo(h.record(faultPower), on)
}

// Network returns the host's network, for reading the present cuts. Cut and Heal change them.
func (h *Host) Network() fault.Network { return fault.Network{NetNS: h.NetNS(), Uplink: hostLink} }

// Cut drops the packets between a path and the host with its pods, in addition to earlier cuts. It outlives a power
// cycle. Undo: Heal.
func (h *Host) Cut(ctx context.Context, plane fault.NetworkPath, direction fault.Direction) error {
	return h.lab.faults().Apply(h.cutRecord(plane, direction), func() error {
		return h.Network().Cut(ctx, plane, direction)
	})
}

// Heal undoes Cut of one path. fault.All heals every path.
func (h *Host) Heal(ctx context.Context, plane fault.NetworkPath, direction fault.Direction) error {
	return h.lab.faults().Undo(h.cutRecord(plane, direction), func() error {
		return h.Network().Heal(ctx, plane, direction)
	})
}

func (h *Host) cutRecord(plane fault.NetworkPath, direction fault.Direction) fault.Record {
	return fault.Record{Fault: faultCut, Target: h.Name(), Args: map[string]string{
		"plane": string(plane), "direction": direction.String(),
	}}
}

// HangKind is the extent of a hang.
type HangKind string

const (
	// HangUserspace: no process runs. The kernel still answers pings and completes TCP connects.
	HangUserspace HangKind = "userspace"
	// HangDead: the kernel is silent too.
	HangDead HangKind = "dead"
)

// Hang freezes everything on the host and returns once it is frozen. For a host that already hangs it changes the kind.
// Undo: EndHang, or PowerOff.
func (h *Host) Hang(ctx context.Context, kind HangKind) error {
	if kind != HangUserspace && kind != HangDead {
		return fmt.Errorf("hang kind %q is neither %s nor %s", kind, HangUserspace, HangDead)
	}
	record := fault.Record{Fault: faultHang, Target: h.Name(), Args: map[string]string{"kind": string(kind)}}
	return h.locked(ctx, func(ctx context.Context) error {
		if h.entry.Guest && h.Powered() && kind == HangDead {
			return h.lab.faults().Apply(record, func() error { return h.Guest().Pause(ctx) })
		}
		if _, err := h.InitPID(); err != nil {
			return err
		}
		return h.lab.faults().Apply(record, func() error { return h.hang(ctx, kind) })
	})
}

func (h *Host) hang(ctx context.Context, kind HangKind) error {
	freezer, err := fault.NewFreezer(h.CgroupPaths())
	if err != nil {
		return err
	}
	// The link goes down first, so that the beginning of the hang cannot be observed from outside.
	if err := h.SetLink(kind != HangDead); err != nil {
		return err
	}
	return freezer.Freeze(ctx)
}

// EndHang continues all processes of a host that hangs. A host that does not hang stays unchanged.
func (h *Host) EndHang(ctx context.Context) error {
	return h.locked(ctx, func(ctx context.Context) error {
		return h.lab.faults().Undo(h.record(faultHang), func() error { return h.endHang(ctx) })
	})
}

func (h *Host) endHang(ctx context.Context) error {
	if !h.Powered() || h.booting() {
		return nil // its link stays down until it has booted
	}
	if h.entry.Guest {
		return h.Guest().Resume(ctx)
	}
	freezer, err := fault.NewFreezer(h.CgroupPaths())
	if err != nil {
		return err
	}
	if err := h.SetLink(true); err != nil {
		return err
	}
	return freezer.Thaw(ctx)
}

// SetBMCMode applies a fault to the host's BMC, or undoes it with bmc.Clear.
func (h *Host) SetBMCMode(ctx context.Context, mode bmc.Mode) error {
	if h.lab.cloud() {
		return fmt.Errorf("%s is an instance of a cloud site and has no BMC; `bin/lab help cloud` lists the provider's faults", h.Name())
	}
	record := fault.Record{Fault: faultBMC, Target: h.Name(), Args: map[string]string{"mode": string(mode)}}
	change := func() error { return h.BMC().SetMode(ctx, mode) }
	if mode == bmc.Clear {
		return h.lab.faults().Undo(record, change)
	}
	return h.lab.faults().Apply(record, change)
}

// HangAPIConnections drops every packet of the present connections from the host's kubelet to API servers, and returns
// them. New connections work. Undo: ResumeAPIConnections.
func (h *Host) HangAPIConnections(ctx context.Context) ([]fault.Connection, error) {
	pid, err := h.ServicePID(ctx, hostinit.Kubelet)
	if err != nil {
		return nil, err
	}
	servers := make([]netip.AddrPort, 0, len(h.lab.state.APIServers))
	for _, s := range h.lab.state.APIServers {
		address, err := netip.ParseAddr(s.Address)
		if err != nil {
			return nil, err
		}
		servers = append(servers, netip.AddrPortFrom(address, apiPort))
	}
	connections, err := fault.Established(pid, servers)
	if err != nil {
		return nil, fmt.Errorf("connections of %s's kubelet: %w", h.Name(), err)
	}
	if len(connections) == 0 {
		return nil, fmt.Errorf("the kubelet of %s has no connection to an API server now; try again when its Node is Ready", h.Name())
	}
	return connections, h.lab.faults().Apply(h.record(faultConnection), func() error {
		return h.Network().HangConnections(ctx, connections)
	})
}

// ResumeAPIConnections undoes all calls of HangAPIConnections.
func (h *Host) ResumeAPIConnections(ctx context.Context) error {
	return h.lab.faults().Undo(h.record(faultConnection), func() error { return h.Network().ResumeConnections(ctx) })
}

// StopAPI stops one API server, or all of them if server is 0. A stopped one accepts connections and never answers.
// Undo: StartAPI.
func (l *Lab) StopAPI(ctx context.Context, server int) error {
	return l.eachAPI(server, func(n int) error {
		name := apiProcess(n)
		return l.faults().Apply(fault.Record{Fault: faultAPI, Target: name}, func() error {
			id, err := l.Process(name)
			if err != nil {
				return err
			}
			if err := id.Stop(ctx); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	})
}

// StartAPI undoes StopAPI.
func (l *Lab) StartAPI(ctx context.Context, server int) error {
	return l.eachAPI(server, func(n int) error {
		name := apiProcess(n)
		return l.faults().Undo(fault.Record{Fault: faultAPI, Target: name}, func() error {
			id, err := l.Process(name)
			if err != nil {
				return err
			}
			if err := id.Continue(ctx); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			return nil
		})
	})
}

func apiProcess(n int) string { return "kube-apiserver-" + strconv.Itoa(n) }

// eachAPI calls do for one API server, or for all of them if server is 0.
func (l *Lab) eachAPI(server int, do func(n int) error) error {
	if l.compact() {
		return errors.New("the API servers of a compact site are on its hosts: hang a host, or cut it off")
	}
	count := len(l.state.APIServers)
	if server < 0 || server > count {
		return fmt.Errorf("lab %q has no API server %d; it has 1 to %d", l.state.Name, server, count)
	}
	if server > 0 {
		return do(server)
	}
	var failures []error
	for n := 1; n <= count; n++ {
		failures = append(failures, do(n))
	}
	return errors.Join(failures...)
}
