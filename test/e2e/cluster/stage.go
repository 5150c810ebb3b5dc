// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// Stage is the shared cluster in one test. Its own methods fail that test.
type Stage struct {
	*Cluster
	T *testing.T
	// Ctx bounds the test, and lasts for its cleanup.
	Ctx context.Context //nolint:containedctx // see above
}

// Stage calls Use, and returns the cluster for a test that may take this long. A test that fails logs Diagnose.
func (s *Shared) Stage(t *testing.T, limit time.Duration, setUp func(context.Context) error) *Stage {
	t.Helper()
	if err := s.Use(setUp); err != nil {
		t.Fatal(err)
	}
	ctx, done := context.WithTimeout(context.Background(), limit)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(s.Diagnose(ctx))
		}
		done()
	})
	return &Stage{Cluster: s.Cluster, T: t, Ctx: ctx}
}

// Must ends the test if there is an error.
func (s *Stage) Must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Fatal(err)
	}
}

// Run runs kubectl.
func (s *Stage) Run(args ...string) {
	s.T.Helper()
	_, err := s.Kubectl(s.Ctx, args...)
	s.Must(err)
}

// WantOneWriter ends the test if the app's volume has had two writers, or has lost an acknowledged line.
func (s *Stage) WantOneWriter(app *App) {
	s.T.Helper()
	ledger, err := app.CheckLedger(s.Ctx)
	s.Must(err)
	s.Must(ledger.Violation())
}

// OpenIncident waits until the condition is true for an incident of the host that is not over.
func (s *Stage) OpenIncident(host *lab.Host, what string, reached func(*v1alpha1.HostIncident) bool) *v1alpha1.HostIncident {
	s.T.Helper()
	incident, err := s.AwaitIncident(s.Ctx, host.Name(), what, func(i *v1alpha1.HostIncident) bool { return !i.Status.Step.Over() && reached(i) })
	s.Must(err)
	return incident
}

// KillKubeletAndHold kills the host's kubelet, and waits until Holdfast holds its pods and Kubernetes misses the kubelet.
func (s *Stage) KillKubeletAndHold(host *lab.Host) {
	s.T.Helper()
	s.Must(host.KillKubelet(s.Ctx))
	s.OpenIncident(host, "the hold", func(i *v1alpha1.HostIncident) bool { return i.Status.Verdict == "KubeletDown" })
	s.AwaitNotReady(host)
}

// AwaitNotReady waits until the host's Node is not Ready.
func (s *Stage) AwaitNotReady(host *lab.Host) {
	s.T.Helper()
	_, err := s.AwaitNode(s.Ctx, host.Name(), "Kubernetes to miss "+host.Name(), func(n *corev1.Node) bool { return !NodeReady(n) })
	s.Must(err)
}
