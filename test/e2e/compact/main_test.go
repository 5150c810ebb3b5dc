// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package compact loses the hosts of a cluster whose three nodes also run the control plane. make test-compact runs it.
package compact

import (
	"context"
	"flag"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

var shared cluster.Shared

func TestMain(m *testing.M) {
	flag.Parse()
	os.Exit(shared.Run("compact", m.Run))
}

var allLeaders = []string{lab.Etcd, lab.ControllerManager, lab.Scheduler}

// stage is the shared cluster, and the host that a test breaks.
type stage struct {
	*cluster.Stage
	host *lab.Host
}

// newStage chooses the host of Holdfast's leader, or one without a manager. That host leads exactly these programs. After the
// test, the ledger has had one writer and has lost no line.
func newStage(t *testing.T, withHoldfast bool, leads ...string) *stage {
	t.Helper()
	s := &stage{Stage: shared.Stage(t, 8*time.Minute, func(ctx context.Context) (err error) {
		shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Site: lab.CompactSite, Timings: lab.DefaultTimings,
			Agents: true, FenceBudget: 50, Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
		return err
	})}
	t.Cleanup(func() { s.WantOneWriter(s.App) })
	ctx := s.Ctx
	s.Must(s.AwaitAgents(ctx))
	s.Must(s.Scale(ctx, cluster.Replicas))
	name, err := s.FreeHost(ctx)
	if s.Must(err); withHoldfast {
		leader, err := s.Leader(ctx)
		s.Must(err)
		name = leader.Spec.NodeName
	}
	s.host, err = s.Lab.Host(name)
	s.Must(err)
	s.Must(s.host.Lead(ctx, leads...))
	s.Must(s.other().Lead(ctx, slices.DeleteFunc(slices.Clone(allLeaders), func(p string) bool { return slices.Contains(leads, p) })...))
	return s
}

// other returns a host beside the one that is broken.
func (s *stage) other() *lab.Host {
	return slices.DeleteFunc(s.Lab.Members(), func(h *lab.Host) bool { return h.Name() == s.host.Name() })[0]
}

// place moves an app to a host, and waits until the manager no longer takes the API server for slow after the last test.
func (s *stage) place(app *cluster.App, on *lab.Host) {
	s.T.Helper()
	_, err := s.MoveApps(s.Ctx, on.Name(), app)
	s.Must(err)
	s.Must(s.AwaitReady(s.Ctx))
	s.awaitQuickAPI()
}

func (s *stage) awaitQuickAPI() {
	s.T.Helper()
	s.Must(await.Every(s.Ctx, time.Second, "a short Lease of the managers", func() (bool, error) {
		var lease coordinationv1.Lease
		err := s.Client.Get(s.Ctx, client.ObjectKey{Namespace: cluster.HoldfastNamespace, Name: admission.ManagersLease}, &lease)
		return err == nil && *lease.Spec.LeaseDurationSeconds <= 5, nil
	}))
}

// failOver puts the ledger on the host, breaks that, and returns the incident once the ledger serves elsewhere.
func (s *stage) failOver(fault func(context.Context) error) *v1alpha1.HostIncident {
	s.T.Helper()
	s.place(s.App, s.host)
	lost := mono.Nanoseconds()
	s.Must(fault(s.Ctx))
	ack, err := s.AwaitAckElsewhere(s.Ctx, s.host.Name(), lost)
	s.Must(err)
	s.T.Logf("the ledger serves elsewhere after %s", time.Duration(ack.Mono-lost).Round(100*time.Millisecond))
	return s.OpenIncident(s.host, "a proof", func(i *v1alpha1.HostIncident) bool { return i.Status.Proof != nil })
}

// wantNoPowerLoss fails if a host has lost its power since a moment.
func (s *stage) wantNoPowerLoss(host *lab.Host, since int64) {
	s.T.Helper()
	losses, err := s.PowerLosses(host.Name(), since)
	if s.Must(err); losses > 0 {
		s.T.Errorf("%s has lost its power", host.Name())
	}
}

// endedLeases returns the names of the Leases that Holdfast has ended in an incident.
func endedLeases(i *v1alpha1.HostIncident) (names []string) {
	for _, l := range i.Status.AfterProof.Leases {
		if l.Ended {
			names = append(names, l.Name)
		}
	}
	return names
}
