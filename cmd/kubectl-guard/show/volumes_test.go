// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package show

import (
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

func TestStatusShowsHeldVolumeOnce(t *testing.T) {
	held := []v1alpha1.HeldVolume{{Attachment: "csi-1", Claim: "shop/data", NodeName: "node-3"}}
	apps := []v1alpha1.GuardedStatefulApp{{Status: v1alpha1.GuardedStatefulAppStatus{HeldVolumes: held}}}
	incidents := []v1alpha1.HostIncident{{Status: v1alpha1.HostIncidentStatus{HeldVolumes: held}}}
	for name, s := range map[string]*cluster.State{
		"by its app": {Apps: apps}, "by its incident": {Incidents: incidents, Namespace: "shop"}, "by both": {Apps: apps, Incidents: incidents},
	} {
		var p Page
		NewStatus(s).Print(&p, s)
		for _, want := range []string{"Held: 1 volume", "claim shop/data", "node-3", "kubectl annotate volumeattachment csi-1"} {
			if !strings.Contains(p.text.String(), want) {
				t.Errorf("%s: the status lacks %q:\n%s", name, want, p.text.String())
			}
		}
	}
}
