// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package versions plays both promises on the oldest Kubernetes that Holdfast supports, and upgrades the API servers of a
// running cluster. make test-versions runs it.
package versions

import (
	"context"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

var oldest = flag.String("oldest", "", "the directory with the programs of the oldest version of Kubernetes")

type stage struct{ *cluster.Stage }

// onCluster runs a test on a lab of its own, and removes the lab afterwards.
func onCluster(t *testing.T, o cluster.Options, test func(stage)) {
	t.Helper()
	var shared cluster.Shared
	if shared.Run("versions", func() int {
		t.Run("lab", func(t *testing.T) {
			s := stage{shared.Stage(t, 20*time.Minute, func(ctx context.Context) (err error) {
				o.Lab, o.Progress = shared.LabName, func(line string) { fmt.Fprintln(os.Stderr, line) }
				shared.Cluster, err = cluster.SetUp(ctx, o)
				return err
			})}
			test(s)
			s.WantOneWriter(s.App)
		})
		return 0
	}) != 0 {
		t.Error("the lab was not removed")
	}
}

func TestOldestVersion(t *testing.T) {
	readme, err := os.ReadFile("../../../README.md")
	promised := regexp.MustCompile(`Kubernetes (1\.\d+) or later`).FindSubmatch(readme)
	if err != nil || promised == nil || *oldest == "" {
		t.Fatalf("the README names the version %q, and -oldest the directory %q: %v", promised, *oldest, err)
	}
	onCluster(t, cluster.Options{Kubernetes: *oldest, Agents: true}, func(s stage) {
		if !strings.HasPrefix(s.Lab.Kubernetes(), "v"+string(promised[1])+".") {
			s.T.Fatalf("the lab runs %s, and the README promises %s", s.Lab.Kubernetes(), promised[1])
		}
		host, pod := s.ledgerOnFreeHost()
		s.KillKubeletAndHold(host)
		s.wantHeld(pod)
		s.endHold(host, pod)
		s.loseHost(host)
	})
}

// ledgerOnFreeHost moves the ledger to a host without a manager.
func (s stage) ledgerOnFreeHost() (*lab.Host, *corev1.Pod) {
	s.T.Helper()
	name, err := s.FreeHost(s.Ctx)
	s.Must(err)
	host, err := s.Lab.Host(name)
	s.Must(err)
	pods, err := s.MoveApps(s.Ctx, name, s.App)
	s.Must(err)
	s.Must(s.AwaitReady(s.Ctx))
	return host, pods[0]
}

// wantHeld checks that the pod cannot be removed, and that it serves.
func (s stage) wantHeld(pod *corev1.Pod) {
	s.T.Helper()
	if said, err := s.Kubectl(s.Ctx, "delete", "pod", "-n", cluster.Namespace, pod.Name, "--force"); err == nil || !strings.Contains(said, "holdfast") {
		s.T.Fatalf("Holdfast does not refuse a forced deletion: %s", said)
	}
	s.Must(s.AwaitServed(s.Ctx))
}

// endHold starts the kubelet again, and checks that the pod has stayed.
func (s stage) endHold(host *lab.Host, pod *corev1.Pod) {
	s.T.Helper()
	s.Must(host.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Ctx))
	now, err := s.CurrentPod(s.Ctx)
	if s.Must(err); now.UID != pod.UID {
		s.T.Error("the pod was replaced")
	}
}

// loseHost lets the ledger's host hang, and checks that it is fenced and that the ledger serves elsewhere.
func (s stage) loseHost(host *lab.Host) {
	s.T.Helper()
	lost, began := mono.Nanoseconds(), time.Now()
	s.Must(host.Hang(s.Ctx, lab.HangDead))
	_, err := s.AwaitAckElsewhere(s.Ctx, host.Name(), lost)
	if s.Must(err); host.Powered() {
		s.T.Error("the ledger has moved, and its host has power")
	}
	s.T.Logf("the ledger serves again %s after the loss of %s", time.Since(began).Round(time.Second), host.Name())
}
