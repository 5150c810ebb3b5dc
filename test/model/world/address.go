// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"fmt"
	"slices"
	"time"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

// Address is that of a pod which the incident has released.
type Address struct {
	IP string
	// User is the pod that has it now.
	User       string
	pod        string
	releasedAt time.Duration
	// dated is true after the manager's next round, which is when it learns of a removal that it has not awaited.
	dated bool
	// resetBy is the number of the last leader that had connections to it reset, if any. stopped is true once one has ended that.
	resetBy int
	stopped bool
}

// Address returns the address of a released pod, or nil.
func (w *World) Address(ip string) *Address {
	for _, a := range slices.Backward(w.Addresses) {
		if a.IP == ip {
			return a
		}
	}
	return nil
}

// Resetting reports whether the present leader has connections to an address reset.
func (w *World) Resetting(ip string) bool {
	a := w.Address(ip)
	return a != nil && a.resetBy == w.Leader.Number && !a.stopped
}

// ResetConnections has the agents reset connections to an address. That is allowed only if no pod uses it.
func (w *World) ResetConnections(ip string) {
	exists := slices.ContainsFunc(w.Pods, func(p *Pod) bool { return slices.Contains(p.Addresses, ip) })
	w.never(exists, "connections to "+ip+" are reset, but its pod still exists")
	if a := w.Address(ip); a != nil {
		w.never(a.User != "", "connections to "+ip+" are reset, but "+a.User+" uses it")
		w.never(w.Journal.Open() && w.resetHasEnded(ip), "connections to "+ip+" are reset again")
		a.resetBy, a.stopped = w.Leader.Number, false
	}
}

func (w *World) resetHasEnded(ip string) bool {
	return slices.ContainsFunc(w.OpenIncident().Status.Resets, func(r v1alpha1.ConnectionReset) bool {
		return r.Address == ip && r.EndedAt != nil
	})
}

// StopReset ends the resets of connections to an address.
func (w *World) StopReset(ip string) {
	for _, a := range w.Addresses {
		a.stopped = a.stopped || a.IP == ip
	}
}

// reuseAddress gives the address of a pod to another one.
func (w *World) reuseAddress(name, to string) error {
	for _, p := range w.Pods {
		if p.Name == name {
			p.User = "shop/" + to
			return nil
		}
	}
	for _, a := range w.Addresses {
		if a.pod == name {
			a.User = "shop/" + to
			w.Changed = true
			return nil
		}
	}
	return fmt.Errorf("no app %q is or was on the host", name)
}

// reportOpenReset records a violation if connections to the address are still reset.
func (w *World) reportOpenReset(a *Address, why string) {
	w.never(a.resetBy > 0 && !a.stopped, "connections to "+a.IP+" are still reset: "+why)
	a.stopped = true
}

// resetOverrun is how late a manager may end a reset.
const resetOverrun = 5 * time.Second

// CheckResets records addresses whose connections are reset for too long. It runs after a plan that should have ended that.
func (w *World) CheckResets() {
	if w.Cluster.APISilent || w.Fails("update", "HostIncident/status", "") {
		return // the plans come late, and the manager's resetter ends them by its own timer
	}
	for _, a := range w.Addresses {
		if !a.dated && a.releasedAt < w.Now {
			a.dated, a.releasedAt = true, w.Now
		}
		if ago := w.Now - a.releasedAt; ago > plan.ResetWindow+resetOverrun && !a.stopped {
			w.reportOpenReset(a, "its pod was released "+ago.String()+" ago")
		}
	}
}

// forgetAddresses drops all addresses at the end of an incident.
func (w *World) forgetAddresses() {
	for _, a := range w.Addresses {
		w.reportOpenReset(a, "the incident is over")
	}
	w.Addresses = nil
}
