// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice

import (
	"context"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/podsecurity"
)

// successorFindings names the first pod that nobody would create again, or that runs only because it is older than the Pod Security
// level of its namespace.
func (a *Adviser) successorFindings(ctx context.Context, s *subject) []v1alpha1.Finding {
	for _, p := range s.LivePods() {
		if why := s.forecasts[p.UID].NotCreatedAgain; why != "" {
			return []v1alpha1.Finding{finding(v1alpha1.ReasonSuccessorRefused, "",
				"nobody would create pod %s again, because %s. A fence of its node waits for awaitRebootSeconds. Give the pod an owner that "+
					"creates it again, such as a StatefulSet, a Job with retries left, or a VirtualMachine with runStrategy RerunOnFailure", p.Name, why)}
		}
		if why := podsecurity.SuccessorRefusal(ctx, a.Cache, p); why != "" {
			return []v1alpha1.Finding{finding(v1alpha1.ReasonSuccessorRefused, "",
				"unless it is exempt, the API server would refuse the replacement of pod %s, because %s. A fence of its node waits for awaitRebootSeconds. "+
					"Correct the pod template, or lower the label pod-security.kubernetes.io/enforce of namespace %s", p.Name, why, p.Namespace)}
		}
	}
	return nil
}
