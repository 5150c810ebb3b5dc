// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package compact

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/internal/cluster/leaders"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

func TestLeaderLosesPower(t *testing.T) {
	for program, want := range map[string][]string{
		lab.Etcd: nil, lab.Scheduler: {"kube-system/kube-scheduler"}, lab.ControllerManager: {"kube-system/kube-controller-manager"},
	} {
		t.Run(program, func(t *testing.T) {
			s := newStage(t, false, program)
			if ended := endedLeases(s.failOver(s.host.PowerOff)); !slices.Equal(ended, want) {
				t.Errorf("Holdfast has ended the Leases %v, want %v", ended, want)
			}
			s.Must(s.BringBack(s.Ctx, s.host))
		})
	}
}

func TestLeaderOfEverythingHangs(t *testing.T) {
	s := newStage(t, true, allLeaders...)
	s.failOver(func(ctx context.Context) error { return s.host.Hang(ctx, lab.HangDead) })
	if s.host.Powered() {
		t.Error("the ledger has moved, and its host has power")
	}
	s.Must(s.BringBack(s.Ctx, s.host))
}

// TestRoleForCSILeasesEnablesNothing: that role allows the deletion of every Lease in kube-system.
func TestRoleForCSILeasesEnablesNothing(t *testing.T) {
	s := newStage(t, false, lab.Scheduler)
	s.place(s.App, s.host)
	const onAWorker, takeover, lease = 89, 6, 15 // seconds
	s.awaitForecast(onAWorker + takeover)
	s.Run("-n", "kube-system", "delete", "rolebinding", leaders.Role)
	s.Run("-n", "kube-system", "create", "rolebinding", "csi", "--clusterrole=holdfast-csi-leases", "--serviceaccount=holdfast-system:holdfast-manager")
	defer func() {
		s.Run("-n", "kube-system", "delete", "rolebinding", "csi")
		s.Must(s.Apply(s.Ctx, []byte(cluster.ControlPlaneRights)))
	}()
	s.awaitForecast(onAWorker + takeover + lease)
	if leases := s.failOver(s.host.PowerOff).Status.AfterProof.Leases; len(leases) != 1 || !strings.Contains(leases[0].Message, leaders.Role) {
		t.Errorf("the Leases are %+v, want one that names the missing role", leases)
	}
	s.Must(s.BringBack(s.Ctx, s.host))
}

func (s *stage) awaitForecast(seconds int32) {
	s.T.Helper()
	_, err := s.AwaitGuard(s.Ctx, fmt.Sprintf("a forecast of %d s", seconds), func(g *v1alpha1.GuardedStatefulApp) bool {
		return g.Status.IfHostDies != nil && g.Status.IfHostDies.WithinSeconds == seconds
	})
	s.Must(err)
}

func TestKubeletOfTheLeaderDies(t *testing.T) {
	s := newStage(t, false, allLeaders...)
	s.place(s.App, s.host)
	died := mono.Nanoseconds()
	s.KillKubeletAndHold(s.host)
	s.Must(s.AwaitServed(s.Ctx))
	s.Must(s.host.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Ctx))
	s.wantNoPowerLoss(s.host, died)
	writers, err := s.Writers(s.Ctx, died, mono.Nanoseconds())
	holder, holderErr := s.Lab.LeaseHolder(s.Ctx, lab.Scheduler)
	if s.Must(errors.Join(err, holderErr)); len(writers) != 1 || holder != s.host.Name() {
		t.Errorf("the writers were %+v, and the scheduler leads on %q", writers, holder)
	}
}

// TestColdStart: the room loses its power, and the ledger's host needs longer to boot than the others.
func TestColdStart(t *testing.T) {
	s := newStage(t, false, allLeaders...)
	s.place(s.App, s.host)
	s.Must(s.host.SetBootTime(time.Minute))
	defer func() { s.Must(s.host.SetBootTime(0)) }()
	for _, h := range s.Lab.Hosts() {
		s.Must(h.PowerOff(s.Ctx))
	}
	back := mono.Nanoseconds()
	for _, h := range s.Lab.Hosts() {
		s.Must(h.SwitchOn(s.Ctx))
	}
	s.Must(s.BringBack(s.Ctx, s.host))
	s.Must(s.AwaitServed(s.Ctx))
	for _, h := range s.Lab.Hosts() {
		s.wantNoPowerLoss(h, back)
	}
}

// TestEtcdKeepsItsQuorum: one member is off, and the app asks for a fence of a second one, on which it hangs.
func TestEtcdKeepsItsQuorum(t *testing.T) {
	s := newStage(t, false)
	s.place(s.App, s.host)
	s.Must(s.PatchGuard(s.Ctx, `{"spec":{"onKubeletFailure":{"whenNotServing":"Fence"}}}`))
	off, began := s.other(), mono.Nanoseconds()
	s.Run("cordon", off.Name())
	s.Must(off.PowerOff(s.Ctx))
	// etcd's election can cost Holdfast its leader. The next one fences nothing for an application that it has never heard.
	s.AwaitNotReady(off)
	s.awaitQuickAPI()
	pod, err := s.App.AwaitPod(s.Ctx, "the ledger", cluster.PodReady)
	s.Must(err)
	ledger, err := s.ProcessOf(pod, "ledger")
	s.Must(errors.Join(err, s.host.KillKubelet(s.Ctx), ledger.Signal(unix.SIGSTOP)))
	s.OpenIncident(s.host, "the refusal", func(i *v1alpha1.HostIncident) bool { // it is Blocked only after ten minutes
		return strings.Contains(i.Status.Next, string(plan.CheckEtcdQuorum))
	})
	s.wantNoPowerLoss(s.host, began)
	s.Must(s.PatchGuard(s.Ctx, `{"spec":{"onKubeletFailure":{"whenNotServing":"Hold"}}}`))
	s.Must(errors.Join(ledger.Signal(unix.SIGCONT), s.host.StartKubelet(s.Ctx)))
	s.Run("uncordon", off.Name())
	s.Must(s.BringBack(s.Ctx, off))
	s.Must(s.AwaitNoOpenIncident(s.Ctx))
}
