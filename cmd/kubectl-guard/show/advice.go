// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"strings"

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
	return h.Status.Steps
}

// Advice returns one line for each of those steps.
func Advice(h *v1alpha1.HostIncident) (lines []string) {
	for _, step := range stepsOf(h) {
		lines = append(lines, strings.TrimSpace(step.Text+" "+step.Command))
	}
	return lines
}
