// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package kubeadm breaks the members of a control plane that runs as kubeadm's static pods. make test-compact runs it.
package kubeadm

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

var shared cluster.Shared

func TestMain(m *testing.M) { os.Exit(shared.Run("kubeadm", m.Run)) }

// stage has the ledger on the host whose controller manager leads.
type stage struct {
	*cluster.Stage
	host *lab.Host
}

func newStage(t *testing.T) *stage {
	t.Helper()
	s := &stage{Stage: shared.Stage(t, 10*time.Minute, func(ctx context.Context) (err error) {
		shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Site: lab.KubeadmSite, Timings: lab.DefaultTimings,
			Agents: true, FenceBudget: 50, Progress: func(line string) { fmt.Fprintln(os.Stderr, line) }})
		return err
	})}
	t.Cleanup(func() { s.WantOneWriter(s.App) })
	var err error
	s.host, err = s.Lab.Host(s.leader())
	s.Must(err)
	_, err = s.MoveApps(s.Ctx, s.host.Name(), s.App)
	s.Must(errors.Join(err, s.AwaitAgents(s.Ctx), s.AwaitReady(s.Ctx)))
	return s
}

func (s *stage) leader() string {
	s.T.Helper()
	host, err := s.Lab.LeaseHolder(s.Ctx, lab.ControllerManager)
	s.Must(err)
	return host
}

// awaitStaticPods waits until the mirror pods of the host are ready with none of the former containers, and returns their containers.
func (s *stage) awaitStaticPods(former ...string) (containers []string) {
	s.T.Helper()
	for _, name := range lab.StaticPods {
		var pod corev1.Pod
		s.Poll("the mirror pod of "+name, func(ctx context.Context) (bool, error) {
			err := s.Client.Get(ctx, client.ObjectKey{Namespace: metav1.NamespaceSystem, Name: name + "-" + s.host.Name()}, &pod)
			return err == nil && cluster.PodReady(&pod) && !slices.Contains(former, pod.Status.ContainerStatuses[0].ContainerID), nil
		})
		containers = append(containers, pod.Status.ContainerStatuses[0].ContainerID)
	}
	return containers
}

func TestStaticPodsOutliveTheirKubelet(t *testing.T) {
	s := newStage(t)
	before := s.awaitStaticPods()
	died := mono.Nanoseconds()
	s.KillKubeletAndHold(s.host)
	s.Must(s.AwaitServed(s.Ctx))
	s.Must(s.host.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Ctx))
	if after := s.awaitStaticPods(); !slices.Equal(before, after) || s.leader() != s.host.Name() {
		t.Errorf("the containers %v have become %v, and the controller manager leads on %s", before, after, s.leader())
	}
	writers, err := s.Writers(s.Ctx, died, mono.Nanoseconds())
	if s.Must(err); len(writers) != 1 {
		t.Errorf("the writers were %+v", writers)
	}
}

func TestMemberIsFencedAndReturns(t *testing.T) {
	s := newStage(t)
	before := s.awaitStaticPods()
	lost := mono.Nanoseconds()
	s.Must(s.host.Hang(s.Ctx, lab.HangDead))
	ack, err := s.AwaitAckElsewhere(s.Ctx, s.host.Name(), lost)
	s.Must(err)
	t.Logf("the ledger serves elsewhere after %s", time.Duration(ack.Mono-lost).Round(100*time.Millisecond))
	if s.host.Powered() {
		t.Error("the ledger has moved, and its host has power")
	}
	s.Poll("Kubernetes to delete or give up the mirror pod of etcd", func(ctx context.Context) (bool, error) {
		var pod corev1.Pod
		err := s.Client.Get(ctx, client.ObjectKey{Namespace: metav1.NamespaceSystem, Name: lab.Etcd + "-" + s.host.Name()}, &pod)
		return apierrors.IsNotFound(err) || err == nil && !cluster.PodReady(&pod), nil
	})
	s.Must(s.BringBack(s.Ctx, s.host))
	s.awaitStaticPods(before...)
}
