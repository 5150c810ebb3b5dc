// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// rightFindings names the ClusterRoles whose binding would shorten a failover.
func (s *subject) rightFindings() (out []v1alpha1.Finding) {
	for _, f := range s.forecasts {
		for _, t := range slices.Concat(f.Terms, f.IfAttacherIsLost) {
			if t.ShortenedBy != "" {
				out = append(out, finding(v1alpha1.ReasonRightNotBound, "",
					"a failover may wait %s for %s, which Holdfast could end with the ClusterRole %s: kubectl guard setup says what is missing",
					t.Takes, t.Setting, t.ShortenedBy))
			}
		}
	}
	return out
}

// alertFindings tells if the app may be the only pod that could report its own hold.
func (s *subject) alertFindings() []v1alpha1.Finding {
	sendsAlerts := func(p *corev1.Pod) bool {
		return slices.Contains([]string{"prometheus", "alertmanager"}, p.Labels["app.kubernetes.io/name"])
	}
	if pods := s.LivePods(); s.Guarded.Workload.Replicas > 1 || len(pods) != 1 || !sendsAlerts(pods[0]) {
		return nil
	}
	return []v1alpha1.Finding{finding(v1alpha1.ReasonAlertsOnOnePod, "",
		"if this pod sends Holdfast's alerts, nobody is told while it is held on a dead node: "+
			"run two replicas on different nodes, or have a system outside the cluster report when its alerts stop")}
}
