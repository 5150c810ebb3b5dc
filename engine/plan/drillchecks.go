// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"slices"
	"strings"
)

// drillCheck is a reason against a step of a drill.
type drillCheck struct {
	name string
	when func(Drill) (because string, refuses bool)
}

// beforeDrillCommand refuses every command of a drill.
var beforeDrillCommand = []drillCheck{
	{"Maintenance", func(d Drill) (string, bool) {
		return "the host is in maintenance: wait until that has ended", d.InMaintenance
	}},
}

// beforeShutdown refuses to begin a drill, to evict a pod and to shut the host down.
var beforeShutdown = slices.Concat([]drillCheck{
	{"Withdrawn", func(d Drill) (string, bool) { return d.Withdrawn, d.Withdrawn != "" }},
	{"NodeMissing", func(d Drill) (string, bool) {
		return fmt.Sprintf("there is no Node %q: begin the request with the name of a Node", d.Host), d.NodeMissing
	}},
	{"NotSelected", func(d Drill) (string, bool) {
		return "this profile does not select host " + d.Host + ", or not alone", !d.Selected
	}},
	{"OtherBoot", func(d Drill) (string, bool) {
		return "the host has booted since the drill was requested: request another", d.OtherBoot
	}},
	{"HostNotReady", func(d Drill) (string, bool) { return "the host is not Ready", !d.Ready }},
}, beforeDrillCommand, []drillCheck{
	{"ModePaused", func(d Drill) (string, bool) {
		return "app " + d.Paused + " on the host is Paused, so its pods must not be moved: move them yourself, or set its spec.mode to Enforce", d.Paused != ""
	}},
	{"ModeShadow", func(d Drill) (string, bool) {
		return "app " + d.Shadow + " on the host is in mode Shadow, so its pods must not be moved: move them yourself, or set its spec.mode to Enforce", d.Shadow != ""
	}},
	{"OpenIncident", func(d Drill) (string, bool) {
		return "incident " + d.OpenIncident + " is open: wait until it is over", d.OpenIncident != ""
	}},
	{"BudgetSpent", func(d Drill) (string, bool) {
		return fmt.Sprintf("the fence budget is used up: %d of %d", d.Budget.Used, d.Budget.Max), !d.Budget.Left()
	}},
	{"OtherDrill", func(d Drill) (string, bool) {
		return "the drill of host " + d.OtherDrill + " is not over", d.OtherDrill != ""
	}},
	{"EtcdQuorum", func(d Drill) (string, bool) {
		return "the control plane would lose its quorum without this host", d.ControlPlane.NeedsHost()
	}},
})

// beforeDrill refuses to begin a drill.
var beforeDrill = []drillCheck{
	{"NoAgent", func(d Drill) (string, bool) {
		return "it has no agent that could shut it down", d.Scheduled && !d.HasAgent
	}},
	{"Undrainable", func(d Drill) (string, bool) { return d.Undrainable, d.Undrainable != "" }},
}

// beforePowerTest refuses to begin a drill and to shut the host down if no device could show anything.
var beforePowerTest = []drillCheck{
	{"DeviceNotOn", func(d Drill) (string, bool) {
		if len(d.Methods) == 0 {
			return "the profile has no fence device to test: a method that detaches volumes switches nothing off", true
		}
		var all []string
		for _, m := range d.Methods {
			all = append(all, m.describeReading())
		}
		return strings.Join(all, "; ") + ". A method has to read On before the drill", !slices.ContainsFunc(d.Methods, DrillMethod.readsOn)
	}},
}

// DrillChecks lists the names of all checks of a drill.
func DrillChecks() (names []string) {
	for _, c := range slices.Concat(beforeShutdown, beforeDrill, beforePowerTest) {
		names = append(names, c.name)
	}
	return names
}

// refused runs the checks in order, and records the first that refuses.
func (p *drillPlanner) refused(checks ...[]drillCheck) bool {
	for _, c := range slices.Concat(checks...) {
		if because, refuses := c.when(p.Drill); refuses {
			p.out.RefusedBy, p.out.Message = c.name, because
			return true
		}
	}
	return false
}
