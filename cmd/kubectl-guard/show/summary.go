// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/journal"
)

// This file tells what an incident was about, in one sentence for a post-mortem.

// failures begin the sentence. Their arguments are the node, "was" or "has been", and for how long its kubelet did not report.
var failures = map[v1alpha1.IncidentCause]string{
	v1alpha1.CauseKubeletDown:    "The kubelet of %[1]s %[2]s down for %[3]s",
	v1alpha1.CauseKubeletCrashes: "The kubelet of %[1]s probably crashed at each start",
	v1alpha1.CauseIsolated:       "Node %[1]s %[2]s cut off",
	v1alpha1.CauseRuntimeDown:    "The container runtime of %[1]s %[2]s down",
	v1alpha1.CausePodCannotEnd:   "A pod on %[1]s could not end",
	v1alpha1.CauseHung:           "Node %[1]s hung",
	v1alpha1.CauseSilent:         "Node %[1]s fell silent",
	v1alpha1.CauseUnresponsive:   "Node %[1]s hung or lost its network while it had power",
	v1alpha1.CauseReboot:         "Node %[1]s rebooted without an announcement",
	v1alpha1.CausePowerLoss:      "Node %[1]s lost its power",
	v1alpha1.CauseMachineGone:    "The machine of %[1]s was destroyed",
	v1alpha1.CauseShutdown:       "Node %[1]s was shut down",
	v1alpha1.CauseSleep:          "Node %[1]s went to sleep",
}

// namedOutages is how many apps the sentence names, the longest outage first.
const namedOutages = 3

// Summary says what has failed, and for how long these apps were down. Without apps it is about all.
func Summary(now time.Time, h *v1alpha1.HostIncident, apps ...string) string {
	var outages []outage
	for _, o := range h.Status.Outages {
		if len(apps) == 0 || slices.Contains(apps, o.App) {
			outages = append(outages, outageOf(now, h, o))
		}
	}
	slices.SortStableFunc(outages, func(a, b outage) int { return cmp.Compare(b.down, a.down) })
	clauses := []string{describeFailure(now, h)}
	isAffected := func(o outage) bool { return o.State != v1alpha1.OutageServing || o.down+o.unknown > 0 }
	if len(outages) > namedOutages && !slices.ContainsFunc(outages, isAffected) {
		return fmt.Sprintf("%s, and its %d apps served throughout.", clauses[0], len(outages))
	}
	for _, o := range outages[:min(len(outages), namedOutages)] {
		clauses = append(clauses, o.String())
	}
	if more := len(outages) - namedOutages; more > 0 {
		clauses = append(clauses, fmt.Sprintf("none of its other %s was down for longer", Plural(more, "app")))
	}
	if len(outages) == 0 {
		clauses = append(clauses, "for how long its apps were down is not recorded")
	}
	last := len(clauses) - 1
	return strings.Join(clauses[:last], ", ") + ", and " + clauses[last] + "."
}

func describeFailure(now time.Time, h *v1alpha1.HostIncident) string {
	words, known := failures[h.Status.Cause]
	if !known {
		return "What has failed on " + h.Spec.NodeName + " is not known"
	}
	began, end, verb := cmp.Or(h.Status.LastReportAt, &h.CreationTimestamp), now, "has been"
	if h.Status.Step.Over() {
		end, verb = journal.EndedAt(h), "was"
	}
	if p := h.Status.Proof; p != nil {
		end, verb = p.EstablishedAt.Time, "was"
	}
	if back := h.Status.NextReportAt; back != nil && back.Time.Before(end) {
		end, verb = back.Time, "was"
	}
	return fmt.Sprintf(words, h.Spec.NodeName, verb, roughly(end.Sub(began.Time)))
}

// outage is that of one app, with its present state added up.
type outage struct {
	v1alpha1.Outage
	// name is that of its pod, if it had one on the node.
	name          string
	down, unknown time.Duration
}

func outageOf(now time.Time, h *v1alpha1.HostIncident, o v1alpha1.Outage) outage {
	out := outage{Outage: o, name: o.App, down: time.Duration(o.DownMillis) * time.Millisecond, unknown: time.Duration(o.UnknownMillis) * time.Millisecond}
	pods := slices.DeleteFunc(slices.Clone(h.Status.Pods), func(p v1alpha1.IncidentPod) bool { return journal.AppOf(p) != o.App })
	if len(pods) == 1 && o.ServedBefore <= 1 {
		out.name = pods[0].Namespace + "/" + pods[0].Name
	}
	switch {
	case o.Since == nil:
	case o.State == v1alpha1.OutageDown:
		out.down += max(0, now.Sub(o.Since.Time))
	case o.State == v1alpha1.OutageUnknown:
		out.unknown += max(0, now.Sub(o.Since.Time))
	}
	return out
}

func (o outage) String() string {
	was := "was down"
	if o.State == v1alpha1.OutageDown {
		was = "has been down"
	}
	if o.ServedBefore > 1 {
		was = fmt.Sprintf("had fewer than its %d serving members", o.ServedBefore)
	}
	switch {
	case o.State == "" && o.down == 0:
		return "whether " + o.name + " served is unknown"
	case o.State == "":
		return fmt.Sprintf("%s %s for at least %s", o.name, was, roughly(o.down))
	case o.down > 0 && o.unknown > 0:
		return fmt.Sprintf("%s %s for %s, beside %s in which its state is unknown", o.name, was, roughly(o.down), roughly(o.unknown))
	case o.down > 0:
		return fmt.Sprintf("%s %s for %s", o.name, was, roughly(o.down))
	case o.unknown > 0:
		return fmt.Sprintf("%s was not seen to be down, but its state is unknown for %s", o.name, roughly(o.unknown))
	default:
		return o.name + " served throughout"
	}
}

func roughly(d time.Duration) string {
	switch {
	case d < 10*time.Minute:
		return fmt.Sprintf("%.0f s", d.Seconds())
	case d < 10*time.Hour:
		return fmt.Sprintf("%.0f min", d.Minutes())
	default:
		return fmt.Sprintf("%.0f h", d.Hours())
	}
}

// Past is an incident that is over.
type Past struct {
	Incident string                   `json:"incident"`
	Began    metav1.Time              `json:"began"`
	Cause    v1alpha1.IncidentCause   `json:"cause,omitempty"`
	Outcome  v1alpha1.IncidentOutcome `json:"outcome,omitempty"`
	Summary  string                   `json:"summary"`
}

// maxPast is how many incidents of an app are listed.
const maxPast = 5

// pastOf returns the last incidents that have concerned an app and do not any more, the newest first.
func pastOf(s *cluster.State, app *v1alpha1.GuardedStatefulApp) []Past {
	past := []Past{}
	for i := range s.Incidents {
		h := &s.Incidents[i]
		if _, concerns := journal.Losses(&h.Status)[nameOf(app)]; concerns && h.Name != app.Status.Incident {
			past = append(past, Past{h.Name, h.CreationTimestamp, h.Status.Cause, h.Status.Outcome, Summary(s.Now, h, nameOf(app))})
		}
	}
	slices.SortStableFunc(past, func(a, b Past) int { return b.Began.Compare(a.Began.Time) })
	return past[:min(len(past), maxPast)]
}
