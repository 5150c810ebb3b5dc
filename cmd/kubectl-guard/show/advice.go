// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"cmp"
	"strings"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/report"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// meanings says what each verdict means, in fewer words than docs/reference/names.md.
var meanings = map[string]string{
	"Healthy":     "its kubelet reports",
	"KubeletDown": "its kubelet does not report, but processes or applications on it answer",
	"Hung":        "its kernel answers, its kubelet does not, and no application is known to serve",
	"RuntimeDown": "its container runtime is down",
	"AppDown":     "the node is well, and an application on it fails its probes",
	"Isolated":    "it lives, but the manager or the API cannot reach it",
	"Silent":      "it shows no sign of life, and nothing proves yet that it is off",
	"Lost":        "it is proven that it cannot write any more",
	"Blind":       "the manager's own view is bad: the node may be well",
	"Unknown":     "a source cannot be read, or sources contradict each other",
}

// stepsOf returns what a person can do about an incident. An older manager says that only in status.next.
func stepsOf(h *v1alpha1.HostIncident) []v1alpha1.HelpStep {
	if h.InForce() && len(h.Status.Steps) == 0 && h.Status.Next != "" {
		return []v1alpha1.HelpStep{{Text: h.Status.Next}}
	}
	var steps []v1alpha1.HelpStep
	for _, step := range h.Status.Steps {
		steps = append(steps, v1alpha1.HelpStep{Kind: step.Kind, Target: step.Target, Text: step.Text, Command: cmp.Or(ownCommand(h, step), step.Command)})
	}
	return steps
}

// ownCommand returns the plugin's own form of a step's command. It is empty if there is none, and if an older manager has left
// out its target.
func ownCommand(h *v1alpha1.HostIncident, step v1alpha1.HelpStep) string {
	var flags string
	switch kind := advice.RemedyKind(step.Kind); {
	case kind == advice.DoApprove:
		return "kubectl guard approve " + report.Word(h.Name)
	case kind == advice.DoEndMaintenance:
		return "kubectl guard maintenance " + report.Word(h.Spec.NodeName) + " --end"
	case kind == advice.DoAttestRemoval:
		flags = " --machine-removed"
	case kind == advice.DoConfirmOff && step.Target != "":
		flags = " --confirms-off " + report.Word(step.Target)
	case kind == advice.DoAttestReturn && step.Target != "":
		flags = " --returned-as " + report.Word(step.Target) + overrideFlag(h)
	case kind == advice.DoAttest:
		flags = overrideFlag(h)
	default:
		return ""
	}
	return "kubectl guard attest " + report.Word(h.Spec.NodeName) + flags + ` --reason "` + report.ReasonPlaceholder + `"`
}

func overrideFlag(h *v1alpha1.HostIncident) string {
	if cluster.RefusesAttestations(h) == nil {
		return ""
	}
	return " --override"
}

// Advice returns one line for each of those steps.
func Advice(h *v1alpha1.HostIncident) (lines []string) {
	for _, step := range stepsOf(h) {
		lines = append(lines, strings.TrimSpace(step.Text+" "+step.Command))
	}
	return lines
}
