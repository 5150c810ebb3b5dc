// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package gate

import (
	"testing"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The cluster autoscaler copies a pod's own grace period into its eviction.
func TestBystanderIsEvictedWithoutGrace(t *testing.T) {
	s := newTestNamespace(t)
	s.startOriginal()
	bystander := s.pod("placeholder", nil)
	bystander.Spec.NodeName = s.node("one")
	bystander.Spec.TerminationGracePeriodSeconds = new(int64(0))
	s.create(bystander)
	for _, name := range []string{bystander.Name, "db-5c-a"} {
		s.must(cluster.Client.SubResource("eviction").Create(t.Context(), s.get(name), &policyv1.Eviction{DeleteOptions: metav1.NewDeleteOptions(0)}))
		if s.get(name).DeletionTimestamp == nil {
			t.Errorf("pod %s is not terminating", name)
		}
	}
}

func TestPodsThatNameTheirNodePassTheGate(t *testing.T) {
	s := newTestNamespace(t)
	s.startOriginal()
	debug := s.writer("db-debug", nil) // as by kubectl debug --copy-to --same-node
	debug.Spec.NodeName = s.node("one")
	backup := s.writer("backup", nil, "dump")
	backup.Spec.NodeName = s.node("one")
	s.create(debug, backup)
	s.awaitAdmitted(backup.Name)
	s.schedule(backup.Name, s.node("one"))
	s.awaitCopy(debug.Name, "db-5c-a")
}
