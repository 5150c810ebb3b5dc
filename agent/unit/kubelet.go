// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package unit

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"
	"syscall"

	"github.com/godbus/dbus/v5"
)

// Errors of Kubelet that stay until the host's setup changes.
var (
	// ErrNoSystemd: the host has no system bus.
	ErrNoSystemd error = preconditionError("this host has no systemd, so the agent cannot restart its kubelet; restart it with the host's own service manager")
	// ErrControlPlane: the unit also runs the control plane.
	ErrControlPlane error = preconditionError("the unit runs the control plane too, and a restart would interrupt the API server or etcd; restart it by hand")
	// ErrEndsContainers: the unit also contains the containers, and systemd would end them.
	ErrEndsContainers error = preconditionError("the unit runs the containers too, and a restart would end them; set KillMode=process in it")
	// ErrAmbiguous: more than one active unit may be the kubelet.
	ErrAmbiguous error = preconditionError("several units that run a kubelet are active; stop those that are not used, or name the right one in spec.witness.kubeletUnit of the GuardConfig")
)

// knownUnits are names of units that run a kubelet.
var knownUnits = []string{"kubelet.service", "k3s-agent.service", "k3s.service", "rke2-agent.service", "rke2-server.service", "k0sworker.service", "k0scontroller.service",
	"snap.microk8s.daemon-kubelite.service"}

// bundledKubelets are programs that run kubelet and containers in one unit, each with the subcommand that runs no
// control plane. microk8s has none.
var bundledKubelets = map[string]string{"k3s": "agent", "rke2": "agent", "k0s": "worker", "microk8s.daemon-kubelite": ""}

// Kubelet is the unit that runs this host's kubelet. Its name may differ between the hosts of a cluster, such as k3s
// servers and agents. It is safe for concurrent use.
type Kubelet struct {
	configured Unit

	mu    sync.Mutex
	found *Unit
	// startsRuntime is the result of the last check that has passed.
	startsRuntime bool
}

// NewKubelet returns the kubelet of the configured unit. If that is not active, it is the known unit that is.
func NewKubelet(named Unit) *Kubelet { return &Kubelet{configured: named} }

// String returns the unit that was found, or the configured one.
func (k *Kubelet) String() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.found != nil {
		return k.found.String()
	}
	return k.configured.String()
}

// Check finds the unit and returns an error if it cannot be restarted. It keeps the unit, since it may have failed
// later.
func (k *Kubelet) Check(ctx context.Context) error {
	u, err := k.check(ctx)
	if err != nil {
		return err
	}
	conn, err := u.connect(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	return u.checkStartable(ctx, conn)
}

// StartsRuntime reports whether Check has found a unit that also starts the container runtime, as on the agent nodes of k3s.
func (k *Kubelet) StartsRuntime() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.startsRuntime
}

// Restart restarts the unit.
func (k *Kubelet) Restart(ctx context.Context) (done bool, err error) {
	u, err := k.check(ctx)
	if err != nil {
		return false, err
	}
	return u.Restart(ctx)
}

func (k *Kubelet) check(ctx context.Context) (Unit, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	conn, err := k.configured.connect(ctx)
	if errors.Is(err, syscall.ENOENT) {
		return Unit{}, fmt.Errorf("%w (there is no %s)", ErrNoSystemd, k.configured.socket)
	} else if err != nil {
		return Unit{}, fmt.Errorf("%s: connect to the system bus at %s: %w", k.configured, k.configured.socket, err)
	}
	defer conn.Close()
	var u Unit
	if k.found != nil {
		u = *k.found
	} else if u, err = k.find(ctx, conn); err != nil {
		return Unit{}, err
	}
	startsRuntime, err := u.checkRunsOnlyKubelet(ctx, conn)
	if err != nil {
		return Unit{}, fmt.Errorf("%s: %w", u, err)
	}
	k.startsRuntime = startsRuntime
	return u, nil
}

// find returns the active unit. If none is active it returns the configured one, for which Restart then reports the
// error.
func (k *Kubelet) find(ctx context.Context, conn *dbus.Conn) (Unit, error) {
	if active, err := k.configured.active(ctx, conn); err != nil {
		return Unit{}, err
	} else if active {
		k.found = &k.configured
		return k.configured, nil
	}
	var units []Unit
	for _, name := range knownUnits {
		u := k.configured
		u.name = name
		switch active, err := u.active(ctx, conn); {
		case err != nil:
			return Unit{}, err
		case active:
			units = append(units, u)
		}
	}
	switch len(units) {
	case 0:
		return k.configured, nil
	case 1:
		k.found = &units[0]
		return units[0], nil
	default:
		return Unit{}, fmt.Errorf("%w (%s, %s)", ErrAmbiguous, units[0].name, units[1].name)
	}
}

// active reports whether the unit is active or starting.
func (u Unit) active(ctx context.Context, conn *dbus.Conn) (bool, error) {
	var state string
	err := u.read(ctx, conn, field{"Unit", "ActiveState", &state})
	return slices.Contains([]string{"active", "activating", "reloading"}, state), err
}

// checkRunsOnlyKubelet returns an error if a restart of the unit would end more than the kubelet and its container runtime.
func (u Unit) checkRunsOnlyKubelet(ctx context.Context, conn *dbus.Conn) (startsRuntime bool, err error) {
	var start any
	if err := u.read(ctx, conn, field{"Service", "ExecStart", &start}); err != nil {
		return false, err
	}
	words := command(start)
	for at, word := range words {
		worker, bundled := bundledKubelets[path.Base(word)]
		if !bundled || isFlag(word) {
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(words[at+1:]), isFlag)
		if len(rest) == 0 || rest[0] != worker {
			return false, ErrControlPlane
		}
		var kill string
		err := u.read(ctx, conn, field{"Service", "KillMode", &kill})
		if err == nil && kill != "process" && kill != "none" {
			return false, ErrEndsContainers
		}
		return !slices.ContainsFunc(words[at+1:], namesOtherRuntime), err
	}
	return false, nil
}

// namesOtherRuntime reports whether an argument makes a bundled kubelet use a runtime that it does not start.
func namesOtherRuntime(word string) bool {
	flag, _, _ := strings.Cut(word, "=")
	return slices.Contains([]string{"--container-runtime-endpoint", "--docker", "--cri-socket"}, flag)
}

func isFlag(word string) bool { return strings.HasPrefix(word, "-") }

// command returns all words of a unit's ExecStart, which is a list of (path, arguments, …).
func command(start any) (words []string) {
	commands, _ := start.([][]any)
	for _, c := range commands {
		if len(c) > 1 {
			arguments, _ := c[1].([]string)
			// One argument of a shell may have several words.
			words = append(words, strings.Fields(strings.Join(arguments, " "))...)
		}
	}
	return words
}
