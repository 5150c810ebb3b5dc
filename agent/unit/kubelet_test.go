// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package unit_test

import (
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/agent/unit"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/doubles/systembus"
)

// service is the state and the unit file of one unit.
type service struct{ active, command, killMode string }

// host is a fake systemd with several units.
type host struct {
	mu        sync.Mutex
	units     map[string]service
	restarted []string
}

func (h *host) State(name string) systembus.State {
	h.mu.Lock()
	defer h.mu.Unlock()
	s, there := h.units[name]
	if !there {
		return systembus.NotFound()
	}
	state := map[string]systembus.State{"active": running, "failed": crashed, "inactive": stoppedCleanly}[s.active]
	state.Command, state.KillMode = strings.Split(s.command, "|"), s.killMode
	return state
}

func (h *host) Restart(name string) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.restarted = append(h.restarted, name)
	h.units[name] = service{"active", h.units[name].command, h.units[name].killMode}
	return "done"
}

func (h *host) set(name string, s service) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.units[name] = s
}

func TestKubeletFindsUnit(t *testing.T) {
	kubelet := service{"active", "/usr/bin/kubelet|--config=/var/lib/kubelet/config.yaml|--root-dir=/data/k3s", "control-group"}
	agent := service{"active", "/usr/local/bin/k3s|agent|--node-name|server", "process"}
	server := service{"active", "/usr/local/bin/k3s|server|--node-name|agent", "process"}
	stopped := kubelet
	stopped.active = "inactive"
	for _, c := range []struct {
		name, named string
		units       map[string]service
		want        string
		err         error
	}{
		{"kubeadm", "kubelet.service", map[string]service{"kubelet.service": kubelet}, "kubelet.service", nil},
		{"k3s agent", "kubelet.service", map[string]service{"k3s-agent.service": agent}, "k3s-agent.service", nil},
		{"k3s agent, servers' unit named", "k3s.service", map[string]service{"k3s-agent.service": agent}, "k3s-agent.service", nil},
		{"k3s agent in the servers' unit", "k3s.service", map[string]service{"k3s.service": agent}, "k3s.service", nil},
		{"k3s agent, an unused kubelet.service", "kubelet.service", map[string]service{"kubelet.service": stopped, "k3s-agent.service": agent}, "k3s-agent.service", nil},
		{"k3s server", "kubelet.service", map[string]service{"k3s.service": server}, "", unit.ErrControlPlane},
		{"k3s server, named", "k3s.service", map[string]service{"k3s.service": server}, "", unit.ErrControlPlane},
		{"k3s server under another name, by a shell", "edge.service", map[string]service{"edge.service": {"active", "/bin/sh|-c|exec k3s --debug server", "process"}}, "", unit.ErrControlPlane},
		{"k3s by an environment file", "k3s.service", map[string]service{"k3s.service": {"active", "/usr/local/bin/k3s|$K3S_EXEC", "process"}}, "", unit.ErrControlPlane},
		{"k3s agent whose containers end with it", "k3s-agent.service", map[string]service{"k3s-agent.service": {"active", "/usr/local/bin/k3s|agent", "mixed"}}, "", unit.ErrEndsContainers},
		{"RKE2 agent", "rke2-server.service", map[string]service{"rke2-agent.service": {"active", "/usr/local/bin/rke2|agent", "process"}}, "rke2-agent.service", nil},
		{"RKE2 server", "rke2-agent.service", map[string]service{"rke2-server.service": {"active", "/usr/local/bin/rke2|server", "process"}}, "", unit.ErrControlPlane},
		{"MicroK8s", "kubelet.service", map[string]service{"snap.microk8s.daemon-kubelite.service": {"active", "/usr/bin/snap|run|microk8s.daemon-kubelite", "process"}}, "", unit.ErrControlPlane},
		{"two active kubelets", "kubelite.service", map[string]service{"kubelet.service": kubelet, "k3s-agent.service": agent}, "", unit.ErrAmbiguous},
		{"a stopped unit", "kubelet.service", map[string]service{"kubelet.service": stopped}, "", unit.ErrStopped},
		{"a failed leftover", "kubelet.service", map[string]service{"k3s-agent.service": {"failed", agent.command, "process"}}, "", unit.ErrUnknown},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := &host{units: c.units}
			k := unit.NewKubelet(newUnit(t, c.named, serve(t, h)))
			done, err := k.Restart(t.Context())
			if !errors.Is(err, c.err) || done != (c.want != "") {
				t.Errorf("done %v, %v; want %v", done, err, c.err)
			}
			var want []string
			if c.want != "" {
				want = []string{c.want}
			}
			h.mu.Lock()
			defer h.mu.Unlock()
			if !slices.Equal(h.restarted, want) {
				t.Errorf("restarted %q, want %q", h.restarted, want)
			}
		})
	}
}

// A unit that was found while it was active is restarted after it has failed.
func TestKubeletRestartsFailedUnit(t *testing.T) {
	agent := service{"active", "/usr/local/bin/k3s|agent", "process"}
	h := &host{units: map[string]service{"k3s-agent.service": agent}}
	k := unit.NewKubelet(newUnit(t, "kubelet.service", serve(t, h)))
	if err := k.Check(t.Context()); err != nil || k.String() != "systemd unit k3s-agent.service" {
		t.Fatalf("%s, %v", k, err)
	}
	agent.active = "failed"
	h.set("k3s-agent.service", agent)
	if done, err := k.Restart(t.Context()); err != nil || !done {
		t.Errorf("done %v, %v", done, err)
	}
}

func TestKubeletTellsWhetherItsUnitStartsTheRuntime(t *testing.T) {
	for command, want := range map[string]bool{
		"/usr/bin/kubelet":          false,
		"/usr/local/bin/k3s|agent":  true,
		"/usr/local/bin/rke2|agent": true,
		"/usr/local/bin/k3s|server": false,
		"/usr/local/bin/k3s|agent|--container-runtime-endpoint=unix:///run/crio/crio.sock": false,
	} {
		k := unit.NewKubelet(newUnit(t, "kubelet.service", serve(t, &host{units: map[string]service{"kubelet.service": {"active", command, "process"}}})))
		if err := k.Check(t.Context()); k.StartsRuntime() != want {
			t.Errorf("%s starts the runtime: %v (%v)", command, k.StartsRuntime(), err)
		}
	}
}

func TestKubeletCheckWithoutUnit(t *testing.T) {
	k := unit.NewKubelet(newUnit(t, "kubelet.service", serve(t, &host{})))
	if err := k.Check(t.Context()); !errors.Is(err, unit.ErrUnknown) {
		t.Errorf("%v", err)
	}
}

func TestKubeletWithoutSystemd(t *testing.T) {
	k := unit.NewKubelet(newUnit(t, "kubelet.service", filepath.Join(t.TempDir(), "system_bus_socket")))
	if done, err := k.Restart(t.Context()); done || !errors.Is(err, unit.ErrNoSystemd) || !errors.Is(err, wire.ErrFailedPrecondition) {
		t.Errorf("done %v, %v", done, err)
	}
}
