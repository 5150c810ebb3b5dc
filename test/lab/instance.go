// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// spareHosts is the number of names that a cloud site keeps for instances that are launched later.
const spareHosts = 20

// Owner is the controller that owns an instance. The empty one stands for none.
type Owner string

const (
	// Karpenter launches its instances itself, for a NodeClaim.
	Karpenter Owner = "karpenter"
	// ClusterAPI gets a Machine for the instance, with the host's name, in the namespace default.
	ClusterAPI Owner = "cluster-api"
)

// InstanceState is the true state of an instance.
type InstanceState string

// The states of an instance.
const (
	Running    InstanceState = "running"
	Stopped    InstanceState = "stopped"
	Terminated InstanceState = "terminated"
)

// Instance is the virtual machine that has a host's name on a cloud site, or had it last.
type Instance struct {
	Host       string `json:"host"`
	ProviderID string `json:"providerID"`
	// MachineID is also the system UUID.
	MachineID string        `json:"machineID"`
	Owner     Owner         `json:"owner,omitempty"`
	State     InstanceState `json:"state"`
	// Hidden makes the provider answer "not found", whatever the state.
	Hidden bool `json:"hidden,omitempty"`
}

func (l *Lab) cloud() bool { return l.Site() == CloudSite }

func (l *Lab) needCloud() error {
	if l.cloud() {
		return nil
	}
	return fmt.Errorf("lab %q is a %s site and has no instances; %s makes a cloud", l.Name(), l.Site(), command("up --site cloud", l.Name()))
}

var errNeverLaunched = errors.New("no instance has had this name")

// Instance returns the host's instance. All processes share it through a file.
func (h *Host) Instance() (Instance, error) {
	var i Instance
	if err := h.lab.needCloud(); err != nil {
		return i, err
	}
	text, err := os.ReadFile(h.path("instance.json"))
	if errors.Is(err, os.ErrNotExist) {
		return i, fmt.Errorf("%s: %w; %s launches one", h.Name(), errNeverLaunched, command("cloud launch", h.lab.Name()))
	}
	if err != nil {
		return i, err
	}
	if err := json.Unmarshal(text, &i); err != nil {
		return i, fmt.Errorf("%s: %w", h.path("instance.json"), err)
	}
	if i.State == Running && !h.Powered() && !h.isRebooting() {
		i.State = Stopped
	}
	return i, nil
}

// saveInstance records whether the instance is terminated. Whether another one is stopped follows from the host's power.
func (h *Host) saveInstance(i Instance) error {
	if i.State == Stopped {
		i.State = Running
	}
	text, err := json.Marshal(i)
	if err != nil {
		return err
	}
	return writeFile(h.path("instance.json"), append(text, '\n'))
}

// Instances returns the last instance of every name, in the order of the hosts' numbers.
func (l *Lab) Instances() ([]Instance, error) {
	var all []Instance
	for _, h := range l.slots() {
		i, err := h.Instance()
		if errors.Is(err, errNeverLaunched) {
			continue
		}
		if err != nil {
			return nil, err
		}
		all = append(all, i)
	}
	return all, nil
}

// absence returns why a host of a cloud site has no machine, or nil.
func (h *Host) absence() error {
	if !h.lab.cloud() {
		return nil
	}
	i, err := h.Instance()
	if err == nil && i.State == Terminated {
		return fmt.Errorf("the instance of %s is terminated; %s launches another", h.Name(), command("cloud replace "+h.Name(), h.lab.Name()))
	}
	return err
}

// Launch starts an instance under a name that none has had. Its Node becomes Ready later, see WaitReady.
func (l *Lab) Launch(ctx context.Context, owner Owner) (*Host, error) {
	if err := l.needCloud(); err != nil {
		return nil, err
	}
	if !slices.Contains([]Owner{"", Karpenter, ClusterAPI}, owner) {
		return nil, fmt.Errorf("owner %q: use %s, %s or none", owner, Karpenter, ClusterAPI)
	}
	lock, err := lockFile(l.path("hosts"), 0) // two launches must not choose the same name
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	for _, h := range l.slots() {
		if _, err := h.Instance(); errors.Is(err, errNeverLaunched) {
			return h, h.launch(ctx, owner)
		}
	}
	return nil, fmt.Errorf("lab %q has used all its %d names; %s reuses one", l.Name(), len(l.state.Hosts), command("cloud replace HOST", l.Name()))
}

// Replace terminates the host's instance, and launches one without an owner under the same name. It has another
// provider ID and system UUID, an empty disk, and none of the old one's faults.
func (h *Host) Replace(ctx context.Context) error {
	if err := h.Terminate(ctx); err != nil {
		return err
	}
	return h.lab.faults().Apply(h.record(faultReplace), func() error {
		if err := errors.Join(h.Network().Heal(ctx, fault.All, fault.Both), h.Network().ResumeConnections(ctx)); err != nil {
			return err
		}
		return h.launch(ctx, "")
	})
}

func (h *Host) launch(ctx context.Context, owner Owner) error {
	i, err := h.newInstance(owner)
	if err != nil {
		return err
	}
	if err := h.configure(); err != nil {
		return err
	}
	if err := h.locked(ctx, h.powerOn); err != nil {
		return err
	}
	if owner == ClusterAPI {
		if err := h.lab.createMachine(ctx, i); err != nil {
			return err
		}
	}
	return h.awaitBoot(ctx)
}

func (h *Host) newInstance(owner Owner) (Instance, error) {
	i := Instance{Host: h.Name(), ProviderID: "aws:///lab-1a/i-" + newMachineID()[:17], MachineID: newMachineID(), Owner: owner, State: Running}
	if err := os.MkdirAll(h.path(), 0o755); err != nil {
		return i, err
	}
	return i, h.saveInstance(i)
}

// kubeletSettings returns what a cloud's start script adds to the kubelet's configuration.
func (i Instance) kubeletSettings() map[string]any {
	settings := map[string]any{"providerID": i.ProviderID}
	if i.Owner == Karpenter {
		settings["registerWithTaints"] = []map[string]string{{"key": "karpenter.sh/unregistered", "effect": "NoExecute"}}
	}
	return settings
}

// Terminate cuts the power of the host's instance for good, and erases its disk. It is idempotent.
func (h *Host) Terminate(ctx context.Context) error {
	return h.changeInstance(ctx, func(ctx context.Context, i Instance) error {
		if i.State == Terminated {
			return nil
		}
		return h.lab.faults().Apply(h.record(faultTerminate), func() error {
			if err := h.powerOff(ctx); err != nil { // first, so that "terminated" is never a lie
				return err
			}
			i.State = Terminated
			return errors.Join(h.saveInstance(i), os.RemoveAll(h.path("disk")))
		})
	})
}

// SetHidden makes the provider answer "not found" of the host's instance, which runs on, or undoes that.
func (h *Host) SetHidden(ctx context.Context, hidden bool) error {
	return h.changeInstance(ctx, func(_ context.Context, i Instance) error {
		i.Hidden = hidden
		save := func() error { return h.saveInstance(i) }
		if hidden {
			return h.lab.faults().Apply(h.record(faultHide), save)
		}
		return h.lab.faults().Undo(h.record(faultHide), save)
	})
}

func (h *Host) changeInstance(ctx context.Context, change func(context.Context, Instance) error) error {
	if _, err := h.Instance(); err != nil { // without an instance, the host has no directory to lock
		return err
	}
	return h.locked(ctx, func(ctx context.Context) error {
		i, err := h.Instance()
		if err != nil {
			return err
		}
		return change(ctx, i)
	})
}
