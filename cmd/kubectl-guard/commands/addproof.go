// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// riskOfDetached follows the warnings about single apps. The choice is a person's, so add never sets minimumProof.
const riskOfDetached = "With Detached, the node stays on: the old process loses its volumes, but may still answer from memory and write to other systems. " +
	"Applications that keep state elsewhere, such as in an object store or another database, or whose clients must never get a stale answer, must not accept it. " +
	"For any other, set spec.onHostLoss.minimumProof: Detached in its app. See docs/guides/without-device.md#detaching-as-a-fence"

// weakProofs warns of the new apps whose nodes have no fence method with a proof that they accept.
func weakProofs(apps []newApp, s *cluster.State) (warnings []string) {
	for _, app := range apps {
		var profiles []*v1alpha1.FencingProfile
		for _, host := range app.workload.Hosts() {
			profiles = append(profiles, s.ProfilesOf(host)...)
		}
		if i := slices.IndexFunc(profiles, onlyCutsVolumes); i >= 0 && app.Spec.OnHostLoss.MinimumProof != v1alpha1.MinimumProofDetached {
			warnings = append(warnings, fmt.Sprintf("%s in %s would not be fenced and moved: the only proof of the FencingProfile %s is Detached, "+
				"and a new app accepts only PowerOff", app.workload, app.workload.Namespace, profiles[i].Name))
		}
	}
	if len(warnings) > 0 {
		warnings = append(warnings, riskOfDetached)
	}
	return warnings
}

func onlyCutsVolumes(p *v1alpha1.FencingProfile) bool {
	for _, level := range p.Spec.Levels {
		for _, m := range level.Methods {
			if m.Detach == nil && m.Blocklist == nil {
				return false
			}
		}
	}
	return true
}
