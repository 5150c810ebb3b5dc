// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agents_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
)

// script answers each action with a fixed result.
type script map[string]agents.Result

func (s script) Run(_ context.Context, c agents.Call) (agents.Result, error) { return s[c.Action], nil }

var (
	on          = agents.Result{Output: "Status: ON\n"}
	off         = agents.Result{Exit: 2, Output: "Status: OFF\n"}
	alreadyOff  = agents.Result{Output: "Success: Already OFF\n"}
	switchedOff = agents.Result{Output: "Success: Powered OFF\n"}
)

func target(agent string) fencing.Target {
	return fencing.Target{Node: "node", Address: "192.0.2.1", Options: map[string]string{"agent": agent, "plug": "7"}}
}

// TestAgentsThatReportOffWrongly: they say "Already OFF" of a machine that runs, and send nothing. Only those whose Off
// is reliable are believed then.
func TestAgentsThatReportOffWrongly(t *testing.T) {
	for agent, believed := range map[string]bool{
		"fence_ipmilan": true, "fence_redfish": true, "fence_gce": true, "fence_openstack": true, "fence_idrac": true,
		"fence_pve": false, "fence_aws": false, "fence_kubevirt": false,
		"fence_virsh": false, "fence_apc_snmp": false, "fence_ilo5_ssh": false, "fence_vmware_rest": false,
	} {
		r, err := agents.New(script{"off": alreadyOff, "status": off}).WithPause(0).Isolate(t.Context(), target(agent), permit)
		if believed && (err != nil || !r.AlreadyOff) || !believed && !errors.Is(err, fencing.ErrUnsupported) {
			t.Errorf("%s says that the host is off already: receipt %+v (%v), want it believed: %v", agent, r, err, believed)
		}
		r, err = agents.New(script{"off": switchedOff, "status": off}).Isolate(t.Context(), target(agent), permit)
		if err != nil || r.AlreadyOff || r.Before != fencing.PowerOn || r.After.Power != fencing.PowerOff {
			t.Errorf("%s has switched the host off: receipt %+v (%v)", agent, r, err)
		}
	}
}

// TestExitCodeAndWordsMustAgree: fence_ibm_vpc, for one, ends with the exit code for off when a file is missing.
func TestExitCodeAndWordsMustAgree(t *testing.T) {
	for name, c := range map[string]struct {
		says agents.Result
		want fencing.Power
	}{
		"on":                        {on, fencing.PowerOn},
		"off":                       {off, fencing.PowerOff},
		"the words alone say off":   {agents.Result{Output: "Status: OFF\n"}, fencing.PowerUnreadable},
		"the exit code alone":       {agents.Result{Exit: 2, Errors: "no such file\n"}, fencing.PowerUnreadable},
		"off is part of a sentence": {agents.Result{Exit: 2, Output: "Status: OFFLINE\n"}, fencing.PowerUnreadable},
		"every failure":             {agents.Result{Exit: 1, Output: "Status: OFF\n"}, fencing.PowerUnreadable},
	} {
		if r, _ := agents.New(script{"status": c.says}).Observe(t.Context(), target("fence_pve")); r.Power != c.want {
			t.Errorf("%s: %v, want %v", name, r.Power, c.want)
		}
	}
}

func TestAgentsThatAreRefused(t *testing.T) {
	for agent, says := range map[string]string{
		"": "options.agent", "ipmilan": "fence_ipmilan", "../fence_x": "fence_ipmilan", "fence_sbd": "shared disk", "fence_dummy": "cuts nothing", "fence_new": "trustUnlisted",
		"fence_xvm": "fence_virsh", "fence_azure_arm": "Debian's SDK",
	} {
		if _, err := agents.New(script{"status": off}).Observe(t.Context(), target(agent)); !errors.Is(err, fencing.ErrInvalidTarget) || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: error %v, want one with %q", agent, err, says)
		}
	}
	unlisted := target("fence_new")
	unlisted.Options["trustUnlisted"] = "true"
	if r, err := agents.New(script{"status": off}).Observe(t.Context(), unlisted); err != nil || r.Power != fencing.PowerOff {
		t.Errorf("with trustUnlisted: %+v (%v)", r, err)
	}
	if r, err := agents.New(script{"off": alreadyOff}).Isolate(t.Context(), unlisted, permit); err == nil {
		t.Errorf("an unlisted agent is believed that the host is off already: %+v", r)
	}
	noPlug := target("fence_pve")
	delete(noPlug.Options, "plug")
	if _, err := agents.New(script{"status": off}).Observe(t.Context(), noPlug); !errors.Is(err, fencing.ErrInvalidTarget) || !strings.Contains(err.Error(), "options.plug") {
		t.Errorf("without a plug: error %v", err)
	}
}

// TestAgentGivesUpWaiting: fence_pve says the same words if its command was refused.
func TestAgentGivesUpWaiting(t *testing.T) {
	gaveUp := agents.Result{Exit: 1, Errors: "ERROR: Failed: Timed out waiting to power OFF\n"}
	refused := agents.Result{Exit: 1, Errors: "ERROR: Failed: Unable to obtain correct plug status or plug is not available\n"}
	for name, c := range map[string]struct {
		agent string
		says  agents.Result
		want  error
	}{
		"AWS has taken the command":      {"fence_aws", gaveUp, nil},
		"KubeVirt has taken the command": {"fence_kubevirt", gaveUp, nil},
		"AWS has refused it":             {"fence_aws", refused, fencing.ErrUnclear},
		"Proxmox may have refused it":    {"fence_pve", gaveUp, fencing.ErrUnclear},
	} {
		r, err := agents.New(script{"off": c.says, "status": on}).Isolate(t.Context(), target(c.agent), permit)
		if !errors.Is(err, c.want) || r.After.Power == fencing.PowerOff {
			t.Errorf("%s: receipt %+v (%v), want error %v and no reading of Off", name, r, err, c.want)
		}
	}
}

func TestParametersThatAreRefused(t *testing.T) {
	for _, name := range []string{"network_fencing", "network-fencing", "baremetalsolution", "openrc", "proxyhost", "password-script"} {
		if agents.ReasonAgainst(name) == "" {
			t.Errorf("%s is allowed", name)
		}
	}
}

// restarting reads off once, and is on again when it is asked next.
type restarting struct{ asked int }

func (r *restarting) Run(_ context.Context, c agents.Call) (agents.Result, error) {
	if c.Action == agents.ActionStatus {
		return off, nil
	}
	if r.asked++; r.asked == 1 {
		return alreadyOff, nil
	}
	return switchedOff, nil
}

func TestRestartingHostIsSwitchedOff(t *testing.T) {
	r, err := agents.New(&restarting{}).WithPause(time.Millisecond).Isolate(t.Context(), target("fence_ipmilan"), permit)
	if err != nil || r.AlreadyOff || r.Before != fencing.PowerOn {
		t.Errorf("receipt %+v (%v), want one that says that the host was on and got a command", r, err)
	}
}

func permit(string) error { return nil }

func TestOnlyAFailedLoginMayBeARejectedOne(t *testing.T) {
	for words, want := range map[string]bool{
		"ERROR: Unable to connect/login to fencing device":                                         true,
		"ERROR: Failed: The user does not have the correct privileges to do the requested action.": false,
	} {
		_, err := agents.New(script{"status": {Exit: 1, Errors: words}}).Observe(t.Context(), target("fence_vmware_rest"))
		if errors.Is(err, fencing.ErrLoginUnclear) != want || !errors.Is(err, fencing.ErrUnreachable) {
			t.Errorf("%s: error %v", words, err)
		}
	}
}
