// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package hosts

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

func newStageOnRBD(t *testing.T) *stage {
	t.Helper()
	s := newStageOn(t, &onCeph, cluster.Options{Storage: []string{lab.CephClass, lab.RBDClass}})
	s.WaitLimit = 8 * time.Minute
	return s
}

// TestBanEndsTheWaitOnRBD delays the ban that follows a power-off. Ceph's timeout for a dead watcher is longer than the test,
// so only the ban can let the successor map its image.
func TestBanEndsTheWaitOnRBD(t *testing.T) {
	s := newStageOnRBD(t)
	_, err := s.Lab.Ceph(s.Ctx, "config", "set", "osd", "osd_client_watch_timeout", "3600")
	s.Must(err)
	db := s.startDatabaseOnRBD("watched")
	db.guard("{}")
	_, host := db.awaitRows()
	s.Must(s.AwaitBannable(s.Wait(), host))
	s.Run("-n", "csi-addons-system", "scale", "deployment", "--all", "--replicas=0")
	s.Run("-n", "csi-addons-system", "delete", "pods", "--all")
	s.Must(host.PowerOff(s.Wait()))
	s.Poll("the driver to refuse the watched image", func(ctx context.Context) (bool, error) {
		events, err := s.Kubectl(ctx, "-n", cluster.Namespace, "get", "events", "--field-selector=reason=FailedMount")
		return strings.Contains(events, db.Volume()+" is still being used"), err
	})
	s.WantBanned()
	s.Run("-n", "csi-addons-system", "scale", "deployment", "--all", "--replicas=1")
	db.awaitRowsBeside(host)
	s.WantBanned(host)
	s.Must(s.BringBack(s.Wait(), host))
	if state := db.examine(); state.damaged() {
		t.Error(state)
	}
}

// TestDatabaseOnRBDLeavesADarkHost loses each guest once together with its BMC. Only Ceph's blocklist stands between two writers.
func TestDatabaseOnRBDLeavesADarkHost(t *testing.T) {
	s := newStageOnRBD(t)
	s.Must(s.SetAgents(s.Wait(), true))
	s.Must(s.SetBlocklistLevel(s.Wait(), true))
	db := s.startDatabaseOnRBD("dark")
	db.guard("{minimumProof: Detached}")

	t.Log("the node is only paused")
	old, host := db.leaveDarkHost(func(h *lab.Host) error { return h.Hang(s.Wait(), lab.HangDead) })
	// Without the API its kubelet does not end the old server, which can then try to write.
	s.Must(errors.Join(host.Cut(s.Wait(), fault.API, fault.Both), host.EndHang(s.Wait())))
	s.Poll("Ceph to refuse the old server's writes", func(ctx context.Context) (bool, error) {
		if db.execute(ctx, old, "insert into orders values (-1) on conflict (n) do update set n = -1") == nil {
			return false, errors.New("the old server has acknowledged a row")
		}
		log, err := host.Guest().Run(ctx, "dmesg")
		return refusedWrite.MatchString(log), err
	})
	_, err := host.Guest().Run(s.Wait(), "hwclock --hctosys")
	s.Must(errors.Join(err, host.Heal(s.Wait(), fault.API, fault.Both)))
	_, err = s.AwaitNode(s.Wait(), host.Name(), "the banned boot to report again", cluster.NodeReady)
	s.Must(err)
	_, err = host.Guest().Run(s.Wait(), untilUnmounted)
	s.Must(err)
	db.awaitRowsBeside(host)
	s.WantBanned(host)
	s.Must(host.PowerOff(s.Wait()))
	s.bringBackDark(host)

	t.Log("the other node loses its power")
	_, host = db.leaveDarkHost(func(h *lab.Host) error { return h.PowerOff(s.Wait()) })
	s.bringBackDark(host)
	if state := db.examine(); state.damaged() {
		t.Error(state)
	}
}

// refusedWrite is how the kernel logs EBLOCKLISTED.
var refusedWrite = regexp.MustCompile(`rbd: rbd\d+: write .*result -108`)

// leaveDarkHost ends the BMC of the database's host, loses that host, and waits until the other guest serves.
func (db *database) leaveDarkHost(lose func(*lab.Host) error) (*corev1.Pod, *lab.Host) {
	s := db.stage
	s.T.Helper()
	old, host := db.awaitRows()
	s.Must(s.AwaitBannable(s.Wait(), host))
	forecast, err := db.AwaitMovesInTheDark(s.Wait(), host)
	s.Must(err)
	begin := time.Now()
	s.Must(errors.Join(host.SetBMCMode(s.Wait(), bmc.Dead), lose(host)))
	_, err = s.AwaitProof(s.Wait(), host.Name())
	s.Must(err)
	proven := time.Since(begin)
	s.WantProofByBan(host)
	db.awaitRowsBeside(host)
	s.T.Logf("the proof took %.0f s, and %d rows on the other guest %.0f s; the forecast said %d s",
		proven.Seconds(), rowsThatShowService, time.Since(begin).Seconds(), forecast.WithinSeconds)
	return old, host
}

// bringBackDark boots a host whose BMC stays dead until then, so that only the new boot can end its ban.
func (s *stage) bringBackDark(host *lab.Host) {
	s.T.Helper()
	s.Must(s.BringBack(s.Wait(), host))
	s.WantBanned()
	s.Must(host.SetBMCMode(s.Wait(), bmc.Clear))
}
