// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// Stage is a cluster in one test, and the harness of every suite that runs on a lab. Its own methods fail that test.
type Stage struct {
	*Cluster
	T *testing.T
	// Ctx bounds the test, and lasts for its cleanup.
	Ctx context.Context //nolint:containedctx // see above
	// WaitLimit bounds each wait within the test. At first it is the limit of the whole test.
	WaitLimit time.Duration

	diagnosis sync.Once
}

// NewStage returns the stage of a test that may take this long. A test that sets up its own cluster can pass nil, and
// set Cluster later. The test fails if the permit has refused something, or a manager has panicked. A test that fails logs Diagnose.
func NewStage(t *testing.T, c *Cluster, limit time.Duration) *Stage {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	s := &Stage{Cluster: c, T: t, Ctx: ctx, WaitLimit: limit}
	t.Cleanup(func() {
		if err := s.CheckDefects(context.Background()); err != nil {
			t.Error(err)
		}
		s.DiagnoseFailure()
		cancel()
	})
	return s
}

// Stage returns the shared cluster for a test that may take this long.
func (s *Shared) Stage(t *testing.T, limit time.Duration, setUp func(context.Context) error) *Stage {
	t.Helper()
	err := s.use(t, setUp)
	stage := NewStage(t, s.Cluster, limit)
	if err != nil {
		t.Fatal("cannot set up the cluster: ", err)
	}
	return stage
}

// DiagnoseFailure logs the state of the cluster if the test has failed, and does so only once. A cleanup calls it before
// it undoes a fault.
func (s *Stage) DiagnoseFailure() {
	if s.T.Failed() && s.Cluster != nil {
		s.diagnosis.Do(func() { s.T.Log(s.Diagnose(context.Background())) })
	}
}

// Must ends the test if there is an error, and shows the cluster as it is before any cleanup.
func (s *Stage) Must(err error) {
	s.T.Helper()
	if err != nil {
		s.T.Error(err)
		s.DiagnoseFailure()
		s.T.FailNow()
	}
}

// Wait returns the context for one wait.
func (s *Stage) Wait() context.Context {
	ctx, cancel := context.WithTimeout(s.Ctx, s.WaitLimit)
	s.T.Cleanup(cancel)
	return ctx
}

// Poll waits until the condition is true, and logs how long that took.
func (s *Stage) Poll(what string, reached func(context.Context) (bool, error)) {
	s.T.Helper()
	ctx, begin := s.Wait(), time.Now()
	s.Must(await.Every(ctx, 500*time.Millisecond, what, func() (bool, error) { return reached(ctx) }))
	s.T.Logf("waited %.0f s for %s", time.Since(begin).Seconds(), what)
}

// Run runs kubectl, and returns its output.
func (s *Stage) Run(args ...string) string {
	s.T.Helper()
	out, err := s.Kubectl(s.Wait(), args...)
	s.Must(err)
	return out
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
	_, err := s.AwaitNode(s.Wait(), host.Name(), "Kubernetes to miss "+host.Name(), func(n *corev1.Node) bool { return !NodeReady(n) })
	s.Must(err)
}
