// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package storage

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	storagev1 "k8s.io/api/storage/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/events"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// startDetachable starts a ledger on the host without a fence device. Its volume has that fault.
func startDetachable(t *testing.T, mode lab.DetachFault) (*stage, *cluster.App) {
	t.Helper()
	s := newStage(t, &shared.withoutBMC)
	a := s.startLedger("enforcing", v1alpha1.MinimumProofDetached)
	s.Must(s.Lab.SetDetachFault(s.Wait(), a.Volume(), mode))
	return s, a
}

// moveAndThaw waits until the ledger has left the hung host by the proof Detached, and lets its old process go on. The host
// stays cut from the API server, because its kubelet could otherwise end that process before it has tried to write.
func (s *stage) moveAndThaw(a *cluster.App) {
	s.T.Helper()
	if proof := s.awaitMove(a); proof.Strength != v1alpha1.ProofDetached {
		s.T.Errorf("the proof is %+v, want %s", proof, v1alpha1.ProofDetached)
	}
	s.Must(errors.Join(s.host.Cut(s.Wait(), fault.API, fault.Both), s.host.EndHang(s.Wait())))
}

// checkOldWriterRefused waits until the old process has tried to write.
func (s *stage) checkOldWriterRefused(a *cluster.App) {
	s.T.Helper()
	s.Poll("the array to refuse the old writer", func(context.Context) (bool, error) {
		report := s.check(a)
		return report.RefusedWrites > 0, report.Violation()
	})
	s.checkWriters(a, 2)
}

func TestDetachMovesTheLedgerOfAHungHost(t *testing.T) {
	s, a := startDetachable(t, lab.DetachClear)
	s.Must(s.host.Hang(s.Wait(), lab.HangDead))
	s.moveAndThaw(a)
	s.checkOldWriterRefused(a)
}

func TestDetachIsNoProofWhileItFailsOrLasts(t *testing.T) {
	s, a := startDetachable(t, lab.DetachFails)
	s.Must(s.host.Hang(s.Wait(), lab.HangDead))
	s.Poll("the driver's error", func(context.Context) (bool, error) {
		var all storagev1.VolumeAttachmentList
		err := s.Client.List(s.Wait(), &all)
		return slices.ContainsFunc(all.Items, func(v storagev1.VolumeAttachment) bool { return v.Status.DetachError != nil }), err
	})
	s.Must(s.Lab.SetDetachFault(s.Wait(), a.Volume(), lab.DetachSlow))
	s.moveAndThaw(a)
	s.checkOldWriterRefused(a)

	volumes, err := s.Lab.Events(events.Filter{Since: s.since, Sources: []events.Source{events.Volumes}})
	s.Must(err)
	detached := slices.IndexFunc(volumes, func(e events.Event) bool {
		return e.Volume != nil && e.Volume.Volume == a.Volume() && e.Volume.Event == "detach"
	})
	deletes, err := s.Requests(s.since, events.Query{Verbs: []string{"delete"}, Resource: "pods", Name: a.Name + "-0",
		Match: func(r events.Request) bool { return r.Code < 300 }})
	s.Must(err)
	if detached < 0 || len(deletes) == 0 || deletes[0].Mono < volumes[detached].Mono {
		t.Errorf("the pod has to be deleted after the array has detached its volume: deletions %+v, the array's events %+v", deletes, volumes)
	}
}

func TestDetachSparesAHostWhoseKubeletDied(t *testing.T) {
	s, a := startDetachable(t, lab.DetachClear)
	s.Must(s.host.KillKubelet(s.Wait()))
	// By then Kubernetes has tried to evict the pod, and a loss would long have been confirmed.
	late := mono.Nanoseconds() + int64(time.Minute)
	s.Poll("the ledger to serve a minute after its kubelet died", func(context.Context) (bool, error) {
		last, err := a.LastAck()
		return last > late, err
	})
	_, err := s.AwaitIncident(s.Wait(), s.host.Name(), "an open incident without a proof", func(i *v1alpha1.HostIncident) bool {
		return !i.Status.Step.Over() && i.Status.Proof == nil
	})
	s.Must(err)
	detaches, err := s.Requests(s.since, events.Query{Verbs: []string{"delete"}, Resource: "volumeattachments", Match: cluster.ByHoldfast})
	s.Must(err)
	if detaches = slices.DeleteFunc(detaches, func(r events.Request) bool { return r.Code >= 300 }); len(detaches) > 0 {
		t.Errorf("Holdfast deleted an attachment: %+v", detaches[0])
	}
	s.checkWriters(a, 1)
	s.Must(s.host.StartKubelet(s.Wait()))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
}

// This is the limit of the proof Detached: Holdfast has only the driver's word.
func TestDetachThatLiesGivesTwoWriters(t *testing.T) {
	s, a := startDetachable(t, lab.DetachLies)
	s.Must(s.host.Hang(s.Wait(), lab.HangDead))
	s.moveAndThaw(a)
	s.Poll("a second writer", func(context.Context) (bool, error) { return len(s.check(a).Interleavings) > 0, nil })
	s.reboot()
	report := s.check(a)
	t.Logf("%v; %d lost acknowledgements", report.Violation(), len(report.LostAcks))
}
