// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

func newApprove(sh *shell) *cobra.Command {
	return sh.newChange(&cobra.Command{
		Use:   "approve INCIDENT | NODE",
		Short: "Let Holdfast switch off a lost node that waits for approval",
		Long: `Let Holdfast switch off a lost node that waits for approval.

Look at kubectl guard explain NODE first. Holdfast checks again, and switches the node off only if it is still lost.`,
		ValidArgsFunction: sh.complete(awaitingApproval),
	}, planApproval)
}

func awaitsApproval(h *v1alpha1.HostIncident) bool {
	c := meta.FindStatusCondition(h.Status.Conditions, v1alpha1.ConditionBlocked)
	return !h.Status.Step.Over() && c != nil && c.Reason == v1alpha1.ReasonAwaitingApproval
}

func awaitingApproval(s *cluster.State) (names []string) {
	for i := range s.Incidents {
		if awaitsApproval(&s.Incidents[i]) {
			names = append(names, s.Incidents[i].Name)
		}
	}
	return names
}

func planApproval(_ *cobra.Command, c *cluster.Cluster, s *cluster.State, name string) (*change, error) {
	h, err := s.FindIncident(name)
	if err != nil {
		return nil, err
	}
	if !awaitsApproval(h) || h.Spec.BootID == "" {
		return nil, cluster.Problemf(cluster.CodeNotNeeded, "incident %s does not wait for approval: see kubectl guard explain %s", h.Name, h.Name)
	}
	why := ""
	if len(h.Status.Findings) > 0 {
		why = h.Status.Findings[0].Because
	}
	does, effect := "switch off", "Everything that still runs on it stops"
	const runsOn = "Its processes may run on, unless the FencingProfile also has a device that switches it off"
	if first := s.FirstMethod(h.Spec.NodeName); first.Detach != nil {
		does, effect = "detach the volumes of", runsOn
	} else if first.Blocklist != nil {
		does, effect = "have Ceph ban", runsOn
	}
	return &change{
		says: []string{
			fmt.Sprintf("Holdfast may then %s node %s, which is %s: %s", does, h.Spec.NodeName, h.Status.Verdict, why),
			effect + ". These pods then start elsewhere: " + podsOf(h),
		},
		answer: "yes", action: cluster.ActionApprove,
		do: func(ctx context.Context) error {
			return annotate(ctx, c, h, v1alpha1.AnnotationApproved, h.Spec.BootID)
		},
		done: "approved; kubectl guard status shows what follows",
	}, nil
}

func podsOf(h *v1alpha1.HostIncident) string {
	var names []string
	for _, p := range h.Status.Pods {
		names = append(names, p.Namespace+"/"+p.Name)
	}
	return strings.Join(names, ", ")
}

// annotate sets an annotation of an object, or removes it if the value is empty.
func annotate(ctx context.Context, c client.Client, o client.Object, key, value string) error {
	before, ok := o.DeepCopyObject().(client.Object)
	if !ok {
		return fmt.Errorf("%T has no metadata", o)
	}
	annotations := map[string]string{}
	for k, v := range o.GetAnnotations() {
		annotations[k] = v
	}
	annotations[key] = value
	if value == "" {
		delete(annotations, key)
	}
	o.SetAnnotations(annotations)
	return c.Patch(ctx, o, client.MergeFrom(before))
}
