// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/events"
)

// showTimeline prints the main events that the lab recorded: faults, BMC commands, volumes, writers and important API
// requests. Equal lines in a row are merged.
func (d *demo) showTimeline() error {
	d.title("Recorded events", "faults, BMCs, API server and array, in the order of one clock")
	all, err := d.cluster.Lab.Events(events.Filter{Since: d.kubeletKilledAt})
	if err != nil {
		return err
	}
	taints, err := d.taints()
	if err != nil {
		return err
	}
	from := d.kubeletKilledAt
	d.line(dim, "  seconds since the kubelet was killed")
	before, at, times := "", "", 0
	flush := func() {
		switch {
		case times > 1:
			d.entry(at, fmt.Sprintf("%s (%d times)", before, times))
		case times == 1:
			d.entry(at, before)
		}
		times = 0
	}
	for _, e := range all {
		if e.Mono >= d.powerLostAt && from == d.kubeletKilledAt {
			flush()
			from = d.powerLostAt
			d.line(dim, "  seconds since the power was lost")
		}
		what := describeEvent(e, taints)
		if what == "" {
			continue
		}
		if what != before || times == 0 {
			flush()
			before, at = what, fmt.Sprintf("  %+7.1f  %-6s ", time.Duration(e.Mono-from).Seconds(), e.Source)
		}
		times++
	}
	flush()
	d.line("", "")
	return nil
}

func (d *demo) entry(at, text string) {
	d.lines("", wrap(text, at, strings.Repeat(" ", len(at))))
}

// taints returns the taints after each of Holdfast's patches of the host's Node, by audit ID.
func (d *demo) taints() (map[string]string, error) {
	asked, err := d.cluster.Requests(d.kubeletKilledAt, events.Query{Verbs: []string{"patch"}, Resource: "nodes", Name: d.host, Match: cluster.ByHoldfast})
	left := map[string]string{}
	for _, r := range asked {
		var patch struct {
			Spec *struct {
				Taints []corev1.Taint `json:"taints"`
			} `json:"spec"`
		}
		if json.Unmarshal(r.Sent, &patch) != nil || patch.Spec == nil {
			continue
		}
		var keys []string
		for _, t := range patch.Spec.Taints {
			keys = append(keys, t.Key)
		}
		left[r.ID] = "none"
		if len(keys) > 0 {
			left[r.ID] = strings.Join(keys, ", ")
		}
	}
	return left, err
}

// describeEvent describes an important event, and returns nothing for the others.
func describeEvent(e events.Event, taints map[string]string) string {
	switch {
	case e.Fault != nil && (e.Fault.State == "applied" || e.Fault.State == "undone"):
		return fmt.Sprintf("%s %s: %s", e.Fault.Target, e.Fault.Fault, e.Fault.State)
	case e.Call != nil && e.Call.Op == "set":
		return fmt.Sprintf("BMC of %s is commanded %s", e.Call.Host, e.Call.Value)
	case e.Volume != nil && e.Volume.Volume == cluster.LedgerVolume && (e.Volume.Event == "attach" || e.Volume.Event == "detach"):
		return fmt.Sprintf("%s %s, epoch %d", e.Volume.Event, e.Volume.Host, e.Volume.Epoch)
	case e.Run != nil && e.Run.Volume == cluster.LedgerVolume && e.Run.Op == "" && e.Run.Result == "ok":
		return fmt.Sprintf("%s writes: %d in %.1f s", e.Run.Host, e.Run.Count, time.Duration(e.Run.Last-e.Run.First).Seconds())
	case e.Request != nil:
		return describeRequest(*e.Request, taints)
	}
	return ""
}

func describeRequest(r events.Request, taints map[string]string) string {
	who := r.User[strings.LastIndex(r.User, ":")+1:]
	did := ""
	switch {
	case r.Resource == "pods" && r.Name == cluster.LedgerPod && r.Verb == "delete":
		did = "deletes pod " + r.Name
	case r.Subresource == "eviction" && r.Name == cluster.LedgerPod:
		did = "evicts pod " + r.Name
	case r.Subresource == "binding" && r.Name == cluster.LedgerPod:
		did = "binds pod " + r.Name
	case r.Resource == "nodes" && r.Verb == "delete":
		did = "deletes node " + r.Name
	case r.Resource == "hostincidents" && r.Verb == "create":
		did = "opens incident " + r.Name
	case taints[r.ID] != "":
		did = "sets the taints of " + r.Name + ": " + taints[r.ID]
	default:
		return ""
	}
	switch at := refusedRule.FindString(r.Message); {
	case r.Code == http.StatusForbidden:
		return who + " " + did + ": refused " + at
	case r.Code >= http.StatusBadRequest:
		return fmt.Sprintf("%s %s: %d %s", who, did, r.Code, r.Reason)
	}
	return who + " " + did
}
