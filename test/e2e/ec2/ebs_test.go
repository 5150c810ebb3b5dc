// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package ec2

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/fencing/conformance"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// TestLedgerMigrates hangs the ledger's host. Its instance is stopped once, and the ledger moves only after that.
func TestLedgerMigrates(t *testing.T) {
	s := newStage(t, startMoto(t), byStop)
	endStop := s.stops.close(t)
	s.Must(s.host.Hang(s.Wait(), lab.HangDead))
	s.Poll("the stop to begin", s.stops.reached)
	s.during("the time in which the instance is stopping", s.released)
	endStop()
	s.awaitMove()

	status := s.OpenIncident(s.host, "Recovered", func(i *v1alpha1.HostIncident) bool {
		return cluster.ConditionTrue(i.Status.Conditions, v1alpha1.ConditionRecovered)
	}).Status
	if len(status.Attempts) != 1 || status.Attempts[0].State != v1alpha1.AttemptSettled {
		t.Errorf("attempts %+v, want one that is Settled", status.Attempts)
	}
	if status.Proof.Strength != v1alpha1.ProofPowerOff || status.Proof.Identity != s.host.EC2InstanceID() {
		t.Errorf("proof %+v, want PowerOff of the instance", status.Proof)
	}
	for id, instance := range s.instances {
		if want := map[bool]conformance.Commands{true: {Off: 1}}[id == s.host.EC2InstanceID()]; instance.Commands(t) != want {
			t.Errorf("instance %s took %+v, want %+v", id, instance.Commands(t), want)
		}
	}
}

func TestLedgerLeavesAHungHostByADetach(t *testing.T) {
	s := newStage(t, startMoto(t), byDetach)
	s.Must(s.host.Hang(s.Wait(), lab.HangDead))
	s.wantProof(v1alpha1.ProofDetached)
	s.awaitMove()

	// With the API server, the kubelet could end the old writer before that has tried to write.
	s.Must(errors.Join(s.host.Cut(s.Wait(), fault.API, fault.Both), s.host.EndHang(s.Wait())))
	s.Poll("the array to refuse the old writer", func(ctx context.Context) (bool, error) {
		report, err := s.ledger.CheckLedger(ctx)
		return report.RefusedWrites > 0, err
	})
	s.Must(s.host.Heal(s.Wait(), fault.API, fault.Both))
	s.WantOneWriter(s.ledger)
}

// TestLedgerStaysWhileItsVolumeIsDetaching plays a detach that ends only after the instance has stopped. The controller
// restarts meanwhile, and so asks EC2 a second time.
func TestLedgerStaysWhileItsVolumeIsDetaching(t *testing.T) {
	s := newStage(t, startMoto(t), byDetach, byStop)
	endDetach, endStop := s.detaches.close(t), s.stops.close(t)
	s.Must(s.host.Hang(s.Wait(), lab.HangDead))
	s.Poll("the detach to begin", s.detaches.reached)
	s.Poll("the stop to begin", s.stops.reached)
	s.repeatDetach()
	s.during("the time in which the volume is detaching", s.released)

	endStop()
	s.wantProof(v1alpha1.ProofPowerOff)
	s.Must(s.AwaitGone(s.Wait(), s.pod))
	endDetach()
	s.awaitMove()
}

// TestLedgerIsReleasedIfEC2RefusesARepeatedDetach shows a limit of the proof Detached: the controller takes the answer
// IncorrectState for success. Only EC2's refusal of a second attachment then keeps the successor from the volume.
func TestLedgerIsReleasedIfEC2RefusesARepeatedDetach(t *testing.T) {
	front := startMoto(t)
	front.RefusesRepeatedDetach = true
	s := newStage(t, front, byDetach)
	endDetach := s.detaches.close(t)
	s.Must(s.host.Hang(s.Wait(), lab.HangDead))
	s.Poll("the detach to begin", s.detaches.reached)
	s.repeatDetach()
	s.wantProof(v1alpha1.ProofDetached)
	s.Poll("EC2 to refuse the successor's attachment", func(ctx context.Context) (bool, error) {
		all, err := s.attachments(ctx)
		return slices.ContainsFunc(all, func(a storagev1.VolumeAttachment) bool {
			return a.Status.AttachError != nil && strings.Contains(a.Status.AttachError.Message, "VolumeInUse")
		}), err
	})
	s.Must(s.host.EndHang(s.Wait()))
	endDetach()
	s.awaitMove()
}

// repeatDetach restarts the controller, and waits until it has asked again for the detach that is under way.
func (s *stage) repeatDetach() {
	s.T.Helper()
	s.startController()
	s.Poll("the repeated request", func(context.Context) (bool, error) { return s.front.RepeatedDetaches(s.ledger.Volume()) > 0, nil })
}

// TestLedgerSurvivesThePowersReturnDuringADetach boots the host while its volume is detaching. The array still admits
// the host, so a pod that started there would write, and then lose its volume.
func TestLedgerSurvivesThePowersReturnDuringADetach(t *testing.T) {
	t.Run("the detach is the fence", func(t *testing.T) {
		s := newStage(t, startMoto(t), byDetach)
		endDetach := s.detaches.close(t)
		s.Must(s.host.PowerOff(s.Wait()))
		s.bootWhileDetaching()
		_, err := s.AwaitIncident(s.Wait(), s.host.Name(), "the wait for the detach", func(i *v1alpha1.HostIncident) bool {
			return !i.Status.Step.Over() && cluster.BlockedBy(advice.BlockUnsettledAttempt)(i)
		})
		s.Must(err)
		endDetach()
		s.awaitReturn()
	})
	t.Run("the detach follows a stop", func(t *testing.T) {
		s := newStage(t, startMoto(t), byStop)
		endDetach := s.detaches.close(t)
		s.Must(s.host.Hang(s.Wait(), lab.HangDead))
		s.wantProof(v1alpha1.ProofPowerOff)
		s.bootWhileDetaching()
		endDetach()
		s.awaitReturn()
	})
}

// bootWhileDetaching starts the instance once the detach has begun, and sees that nobody writes and the Node stays tainted.
func (s *stage) bootWhileDetaching() {
	s.T.Helper()
	s.Poll("the detach to begin", s.detaches.reached)
	poweredOn := mono.Nanoseconds()
	s.instance().SetOn(s.T, true)
	s.Must(s.host.PowerOn(s.Wait()))
	boot, err := s.host.BootID()
	s.Must(err)
	node, err := s.AwaitNode(s.Wait(), s.host.Name(), "the new boot", func(n *corev1.Node) bool {
		return cluster.NodeReady(n) && n.Status.NodeInfo.BootID == boot
	})
	s.Must(err)
	s.during("the time in which the new boot runs beside the detach", func(ctx context.Context) error {
		if err := s.Client.Get(ctx, client.ObjectKeyFromObject(node), node); err != nil {
			return err
		}
		if !slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Key == v1alpha1.TaintFenced }) {
			return fmt.Errorf("the Node has only the taints %v", node.Spec.Taints)
		}
		writers, err := s.ledger.Writers(ctx, poweredOn, mono.Nanoseconds())
		if len(writers) > 0 {
			return fmt.Errorf("the volume has the writers %+v", writers)
		}
		return err
	})
}

// awaitReturn waits until the ledger serves, on whichever host, and the host is back without another boot.
func (s *stage) awaitReturn() {
	s.T.Helper()
	s.Must(s.ledger.AwaitServed(s.Wait()))
	s.Must(s.BringBack(s.Wait(), s.host))
	s.WantOneWriter(s.ledger)
}
