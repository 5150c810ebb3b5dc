// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

// BMC returns the host's management controller. It runs with and without power of the host.
func (h *Host) BMC() *bmc.BMC {
	return &bmc.BMC{
		Host:      h.entry.Name,
		MachineID: h.entry.MachineID,
		Address:   h.bmcListens(),
		NetNS:     h.lab.NetNS(bmcNS),
		Dir:       h.bmcDir(),
		Control:   []string{h.lab.program("lab"), "bmc-control", "--lab", h.lab.state.Name, h.entry.Name},
		Log:       h.lab.logPath("bmc-" + h.entry.Name),
		Spawn: func(ctx context.Context, name, netns string, argv []string, log string) (int, error) {
			id, err := h.lab.Spawn(ctx, Process{
				Name: name, NetNS: netns, Cgroup: h.lab.cgroupName("control"), Args: argv, Log: log,
			})
			return id.PID, err
		},
	}
}

// bmcListens returns the BMC's own address, or the one behind the relay if there is one.
func (h *Host) bmcListens() netip.AddrPort {
	if h.lab.hardened() {
		return bmcBehindRelay(h.entry.Number)
	}
	return bmcEndpoint(h.entry.Number)
}

// startRelay starts a relay for the BMC of a hardened site. It runs until the lab is removed, also when the BMC does
// not.
func (h *Host) startRelay(ctx context.Context) error {
	if !h.lab.hardened() {
		return nil
	}
	var front *os.File
	err := netns.Do(h.lab.NetNS(bmcNS), func() error {
		socket, err := net.ListenUDP("udp4", net.UDPAddrFromAddrPort(bmcEndpoint(h.entry.Number)))
		if err != nil {
			return err
		}
		defer socket.Close()
		front, err = socket.File()
		return err
	})
	if err != nil {
		return fmt.Errorf("relay before the BMC of %s: %w", h.Name(), err)
	}
	defer front.Close()
	_, err = h.lab.Spawn(ctx, Process{
		Name: "bmc-relay-" + h.Name(), NetNS: h.lab.NetNS(bmcNS), Cgroup: h.lab.cgroupName("control"), Files: []*os.File{front},
		Args: []string{h.lab.program("lab"), "bmc-relay", "--socket-fd", "4", "--device", h.bmcListens().String()},
	})
	return err
}

// startRedfish starts the Redfish services of all BMCs, in one process.
func (l *Lab) startRedfish(ctx context.Context) error {
	_, err := l.Spawn(ctx, Process{
		Name: "bmc-redfish", NetNS: l.NetNS(bmcNS), Cgroup: l.cgroupName("control"), Args: []string{l.program("lab"), "bmc-redfish", "--lab", l.state.Name},
	})
	return err
}

// ServeRedfish serves the Redfish services of all BMCs at their addresses, until ctx ends or one fails. Its process must
// be in the network namespace of the BMCs.
func (l *Lab) ServeRedfish(ctx context.Context) error {
	failed, pair := make(chan error, len(l.state.Hosts)), l.redfishCertificate()
	for _, h := range l.Hosts() {
		control := h.BMCControl()
		control.Power = currentPower{l.state.Name, h.Name()}
		server := http.Server{Addr: net.JoinHostPort(bmcAddress(h.entry.Number), strconv.Itoa(bmc.RedfishPort)), Handler: control.Redfish(h.entry.MachineID), ReadHeaderTimeout: time.Minute}
		go func() { failed <- server.ListenAndServeTLS(pair.Cert, pair.Key) }()
	}
	select {
	case err := <-failed:
		return err
	case <-ctx.Done():
		return nil
	}
}

// redfishCertificate returns the certificate of all Redfish services, which the lab's authority has signed.
func (l *Lab) redfishCertificate() pki.Pair {
	return pki.Pair{Cert: l.path("pki", "bmc.crt"), Key: l.path("pki", "bmc.key")}
}

func (h *Host) bmcDir() string { return h.lab.path("bmc", h.entry.Name) }

// BMCControl handles requests to the host's BMC, see bmc.Control.
func (h *Host) BMCControl() bmc.Control {
	return bmc.Control{Host: h.entry.Name, Dir: h.bmcDir(), Power: power{h}}
}

// power is the host's power switch for its BMC.
type power struct{ host *Host }

// On implements bmc.Power. A host that reboots has power all the time.
func (p power) On(context.Context) (bool, error) {
	return p.host.Powered() || p.host.isRebooting(), nil
}

func (p power) Set(ctx context.Context, on bool) error {
	if on {
		return p.host.SwitchOn(ctx)
	}
	return p.host.PowerOff(ctx)
}

// currentPower is power for a process that runs as long as the lab. Other processes change the lab's description.
type currentPower struct{ lab, host string }

func (p currentPower) open() (power, error) {
	l, err := Open(p.lab)
	if err != nil {
		return power{}, err
	}
	h, err := l.Host(p.host)
	return power{h}, err
}

// On implements bmc.Power.
func (p currentPower) On(ctx context.Context) (bool, error) {
	now, err := p.open()
	if err != nil {
		return false, err
	}
	return now.On(ctx)
}

// Set implements bmc.Power.
func (p currentPower) Set(ctx context.Context, on bool) error {
	now, err := p.open()
	if err != nil {
		return err
	}
	return now.Set(ctx, on)
}
