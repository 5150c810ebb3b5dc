// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/engine/advice"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/plan"
)

const (
	// maxInEnforce bounds the list of what mode Enforce would have done.
	maxInEnforce = 64
	// assumedMove is the time that is assumed from an Off command until a pod serves on another host.
	assumedMove = 30 * time.Second
)

// UpdateObserved is UpdateStatus for an incident of apps in mode Observe. The plan is that for mode Enforce, and was not
// carried out. Only the pods in status.pods count.
func UpdateObserved(status *v1alpha1.HostIncidentStatus, d *plan.Decision, wall WallClock) {
	for _, a := range inEnforce(status.Pods, d) {
		known := slices.ContainsFunc(status.InEnforce, func(b v1alpha1.EnforceAction) bool { return a.Action == b.Action && a.Target == b.Target })
		// After a move, the cluster would no longer be the one that is observed.
		if a.At = (metav1.Time{Time: wall(d.Seen.At)}); !known && len(status.InEnforce) < maxInEnforce && !movedBefore(status, a.At.Time) {
			status.InEnforce = append(status.InEnforce, a)
		}
	}
	updateStatus(status, &plan.Decision{Seen: d.Seen, Found: d.Found}, advice.Advice{}, wall)
	if status.Step.Over() {
		return
	}
	status.Next = "nothing is done, because the apps are in mode Observe"
	if done := DescribeInEnforce(status.InEnforce); done != "" {
		status.Next += "; in mode Enforce, Holdfast would have " + done
	}
}

// inEnforce returns what a plan means for the observed pods.
func inEnforce(pods []v1alpha1.IncidentPod, d *plan.Decision) (out []v1alpha1.EnforceAction) {
	seen, found := &d.Seen, &d.Found
	add := func(action, target, because string) {
		out = append(out, v1alpha1.EnforceAction{Action: action, Target: target, Because: because})
	}
	for _, a := range d.Plan.Actions {
		switch {
		case a.Kind == plan.RestartKubelet:
			add(v1alpha1.WouldRestartKubelet, "", advice.Why(d, a))
		case a.Kind == plan.SwitchOff && !slices.Contains(found.ReadsOff, a.Target):
			add(v1alpha1.WouldSwitchOff, a.Target, advice.Why(d, a))
		}
		for _, w := range seen.Unreleased() {
			name := w.Namespace + "/" + w.Name
			switch {
			case !slices.ContainsFunc(pods, func(p v1alpha1.IncidentPod) bool { return p.UID == w.UID }):
			case a.Kind == plan.ArmHold && a.Target == w.UID:
				add(v1alpha1.WouldHold, name, advice.Why(d, a))
			case a.Kind == plan.KeepServing && a.Target == w.UID:
				add(v1alpha1.WouldKeepTraffic, name, advice.Why(d, a))
			case a.Kind == plan.StopServing && a.Target == w.UID:
				add(v1alpha1.WouldStopTraffic, name, advice.Why(d, a))
			case (a.Kind == plan.SwitchOff || a.Kind == plan.Taint) && found.Policy.Of(w.App).Moves() && w.FitsElsewhere != evidence.No && w.SuccessorRefusal == "":
				add(v1alpha1.WouldMove, name, advice.Why(d, a))
			}
		}
	}
	if told := advice.For(d); told.Blocked != "" {
		add(v1alpha1.WouldAskForHelp, string(told.Blocked), told.String())
	}
	return out
}

func movedBefore(status *v1alpha1.HostIncidentStatus, at time.Time) bool {
	return slices.ContainsFunc(status.InEnforce, func(a v1alpha1.EnforceAction) bool {
		return (a.Action == v1alpha1.WouldMove || a.Action == v1alpha1.WouldSwitchOff) && a.At.Time.Before(at)
	})
}

// WouldServe reports whether an observed pod does not serve now, and would in mode Enforce.
func WouldServe(p v1alpha1.IncidentPod, inEnforce []v1alpha1.EnforceAction, d *plan.Decision, now time.Time) bool {
	there := slices.ContainsFunc(d.Seen.Unreleased(), func(w evidence.Writer) bool { return w.UID == p.UID })
	serves := slices.ContainsFunc(d.Seen.Apps, func(a evidence.App) bool {
		return a.PodUID == p.UID && a.EndpointReady && a.Serving != evidence.ServingNo
	})
	moved := slices.ContainsFunc(inEnforce, func(a v1alpha1.EnforceAction) bool {
		return a.Action == v1alpha1.WouldMove && a.Target == p.Namespace+"/"+p.Name && now.Sub(a.At.Time) >= assumedMove
	})
	return there && !serves && (moved || d.Plan.Has(plan.Action{Kind: plan.KeepServing, Target: p.UID}))
}

// wouldHave completes "Holdfast would have". "%s" stands for the targets.
var wouldHave = map[string]string{
	v1alpha1.WouldHold:           "held %s",
	v1alpha1.WouldKeepTraffic:    "kept %s in traffic",
	v1alpha1.WouldStopTraffic:    "taken %s out of traffic",
	v1alpha1.WouldRestartKubelet: "restarted the kubelet",
	v1alpha1.WouldSwitchOff:      "switched the node off by %s",
	v1alpha1.WouldMove:           "moved %s",
	v1alpha1.WouldAskForHelp:     "asked for help (%s)",
}

// DescribeInEnforce completes "Holdfast would have" with all actions of a list.
func DescribeInEnforce(actions []v1alpha1.EnforceAction) string {
	var words []string
	targets := map[string][]string{}
	for _, a := range actions {
		if targets[a.Action] == nil {
			words = append(words, a.Action)
		}
		targets[a.Action] = append(targets[a.Action], a.Target)
	}
	for i, action := range words {
		words[i] = strings.Replace(cmp.Or(wouldHave[action], action+" %s"), "%s", strings.Join(targets[action], " and "), 1)
	}
	return strings.Join(words, ", ")
}
