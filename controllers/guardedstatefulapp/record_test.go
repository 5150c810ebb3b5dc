// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedstatefulapp

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

func TestVerdictOfRestartedContainerIsNotHealthy(t *testing.T) {
	replays := observation.Health{Serving: evidence.ServingUnread, Starting: true, Failing: []observation.ProbeFailure{{Probe: "sql"}}}
	if got := judgePod(replays, false); got != verdict.Unknown {
		t.Errorf("verdict %s while its probe fails", got)
	}
}

func TestEvidenceHasNoProbesOfOtherApps(t *testing.T) {
	var s state
	s.Guarded.Pods = []corev1.Pod{{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db-0"}}}
	all := []v1alpha1.EvidenceRecord{{Source: "Lease"}, {Source: "Application shop/db-0"}, {Source: "Application bank/db-0"}}
	if got := s.evidenceOf(&v1alpha1.HostIncident{Status: v1alpha1.HostIncidentStatus{Evidence: all}}); !slices.Equal(got, all[:2]) {
		t.Errorf("the evidence is %v", got)
	}
}
