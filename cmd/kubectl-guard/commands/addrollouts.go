// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/managedby"
	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
)

// stalledRollouts warns of the Deployments that would get the finding RolloutWaits.
func stalledRollouts(apps []newApp) (warnings []string) {
	forOneNode := func(d stateful.Disk) bool { return !slices.Contains(d.Modes, corev1.ReadWriteMany) }
	for _, app := range apps {
		for _, p := range app.workload.Parts {
			i := slices.IndexFunc(p.Disks, forOneNode)
			if p.Deployment == nil || i < 0 {
				continue
			}
			w := workloads.OfDeployment(p.Deployment)
			if !w.KeepsOldPods {
				continue
			}
			found := v1alpha1.Finding{Message: "in " + app.Namespace + ", " + w.RolloutWaits(p.Disks[i].Claim)}
			if source := managedby.SourceOf(p.Deployment); source.Name != "" {
				found.Message += fmt.Sprintf("; change it at its source, %s: %s", source.Name, workloads.StopFirst)
			} else {
				patch := map[string]any{"spec": map[string]any{"strategy": workloads.StopFirstStrategy()}}
				found.Fix = workloads.PatchCommand(app.Namespace, "deployment", w.Name, "strategic", patch)
			}
			warnings = append(warnings, found.WithFix())
		}
	}
	return warnings
}
