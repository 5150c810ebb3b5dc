// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// heldVolumes asks both apps and incidents: a volume may be held without an incident, or after its app is gone.
func heldVolumes(s *cluster.State) (all []v1alpha1.HeldVolume) {
	for i := range s.Apps {
		all = append(all, s.Apps[i].Status.HeldVolumes...)
	}
	for i := range s.Incidents {
		all = append(all, volumesIn(&s.Incidents[i], s.Namespace)...)
	}
	slices.SortFunc(all, func(a, b v1alpha1.HeldVolume) int { return strings.Compare(a.Attachment, b.Attachment) })
	return slices.Compact(all)
}

// volumesIn returns the volumes that an incident holds in a namespace; the empty one stands for all.
func volumesIn(h *v1alpha1.HostIncident, namespace string) (held []v1alpha1.HeldVolume) {
	for _, v := range h.Status.HeldVolumes {
		inNamespace := namespace == "" || strings.HasPrefix(v.Claim, namespace+"/")
		if inNamespace && h.InForce() {
			held = append(held, v)
		}
	}
	return held
}

func heldTitle(pods, volumes int) string {
	switch {
	case pods == 0 && volumes == 0:
		return "Nothing is held"
	case volumes == 0:
		return "Held: " + Plural(pods, "pod")
	case pods == 0:
		return "Held: " + Plural(volumes, "volume")
	default:
		return "Held: " + Plural(pods, "pod") + " and " + Plural(volumes, "volume")
	}
}

func printHeldVolumes(p *Page, held []v1alpha1.HeldVolume) {
	for _, v := range held {
		p.Line("")
		p.Line("  The %s may still be mounted on %s, although its pod has ended.", v.String(), v.NodeName)
		p.Line("    It moves once that node has unmounted it, has rebooted, or is proven off.")
		p.Line("    To move it now, at the risk of two writers: kubectl annotate volumeattachment %s %s=REASON", v.Attachment, v1alpha1.AnnotationOverride)
	}
}
