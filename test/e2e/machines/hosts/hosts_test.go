// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package hosts

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// TestGuardedDatabase plays three faults on one database, because each start takes long under emulation.
func TestGuardedDatabase(t *testing.T) {
	s := newStage(t)
	db := s.startDatabase("guarded")
	db.guard("{}")

	t.Log("the kubelet dies")
	pod, host := db.awaitRows()
	s.KillKubeletAndHold(host)
	if said, err := s.Kubectl(s.Ctx, "delete", "pod", "-n", cluster.Namespace, pod.Name, "--force"); err == nil || !strings.Contains(said, "holdfast") {
		t.Fatalf("Holdfast does not refuse a forced deletion: %s", said)
	}
	db.awaitRows()
	s.Must(host.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Ctx))
	if now, _ := db.awaitRows(); now.UID != pod.UID || s.offCommands(host) > 0 {
		t.Fatalf("a dead kubelet has cost the pod, or got %d Off commands", s.offCommands(host))
	}

	t.Log("the node reboots")
	s.Must(host.Guest().Launch(s.Ctx, "systemctl reboot"))
	s.awaitNextBoot(host)
	if n := s.offCommands(host); n > 0 {
		t.Fatalf("a reboot got %d Off commands", n)
	}

	t.Log("the node hangs")
	db.awaitRows()
	s.Must(db.AwaitReady(s.Ctx))
	_, host = db.awaitRows()
	s.Must(host.Hang(s.Ctx, lab.HangDead))
	db.awaitRowsBeside(host)
	if host.Powered() || s.offCommands(host) == 0 {
		t.Errorf("the database has moved after %d Off commands, and its host has power: %t", s.offCommands(host), host.Powered())
	}
	s.Must(s.BringBack(s.Ctx, host))
	if state := db.examine(); state.damaged() {
		t.Error(state)
	}
}

// TestForcedDeletionDamagesAnUnguardedDatabase does what an administrator does without Holdfast. The taint only saves
// the six minutes for which Kubernetes would wait for the volume to be unmounted.
func TestForcedDeletionDamagesAnUnguardedDatabase(t *testing.T) {
	s := newStage(t)
	db := s.startDatabase("unguarded")
	pod, host := db.awaitRows()
	s.Must(host.Hang(s.Ctx, lab.HangDead))
	s.AwaitNotReady(host)
	s.Run("delete", "pod", "-n", cluster.Namespace, pod.Name, "--force")
	s.Run("taint", "node", host.Name(), v1alpha1.TaintOutOfService+"=nodeshutdown:NoExecute")
	db.awaitRowsBeside(host)
	db.rest() // the table has one page, which a further write would put right again

	s.Must(host.EndHang(s.Ctx))
	_, err := host.Guest().Run(s.Ctx, untilUnmounted+"; hwclock --hctosys")
	s.Must(err)
	s.Run("taint", "node", host.Name(), v1alpha1.TaintOutOfService+"-")
	s.Must(s.BringBack(s.Ctx, host))
	if state := db.examine(); !state.damaged() {
		t.Error("two writers have done no harm, so the guarded database's integrity shows nothing")
	}
}

// awaitNextBoot waits until a host that boots by itself is back.
func (s *stage) awaitNextBoot(host *lab.Host) {
	s.T.Helper()
	before, err := host.BootID() // the boot in which the lab last waited for the host
	s.Must(err)
	_, err = s.AwaitNode(s.Ctx, host.Name(), "another boot", func(n *corev1.Node) bool { return n.Status.NodeInfo.BootID != before })
	s.Must(err)
	s.Must(s.BringBack(s.Ctx, host))
}
