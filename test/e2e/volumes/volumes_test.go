// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package volumes

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/engine/placement"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

func TestMigratedVolume(t *testing.T) {
	s := newStage(t)
	app := s.start(cluster.AppSpec{Name: "vol-own", Class: lab.MigratedClass, Placement: cluster.Prefer(s.home, s.others)})
	s.start(cluster.AppSpec{Name: "vol-other", Class: lab.MigratedClass, Unguarded: true,
		Placement: "nodeSelector: {kubernetes.io/hostname: " + s.home.Name() + "}"})

	begin := time.Now()
	s.Poll("the time after which a mount without a pod is held", func(context.Context) (bool, error) {
		if held := s.Run("get", "volumeattachments", "-l", v1alpha1.LabelHold, "-o", "name"); held != "" {
			t.Fatal("held on a healthy node: ", held)
		}
		return time.Since(begin) > verdict.StuckAfter*5/2, nil
	})
	s.survivesDrain(app)

	s.Must(app.AwaitReady(s.Wait()))
	s.KillKubeletAndHold(s.home)
	pod, err := app.AwaitPod(s.Wait(), "the hold", func(p *corev1.Pod) bool { return p.Labels[v1alpha1.LabelHold] != "" })
	s.Must(err)
	if err := s.Client.Delete(s.Ctx, pod, client.GracePeriodSeconds(0)); err == nil {
		t.Fatal("the held pod was deleted")
	}
	s.Must(app.AwaitServed(s.Wait()))
	s.Must(s.home.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))

	s.survivesLoss(app, forecast.ReasonFenced)
}

func TestReplicaWithAnAffinityWaits(t *testing.T) {
	s := newStage(t)
	for _, host := range s.Lab.Hosts() {
		s.Run("run", "-n", cluster.Namespace, "cache-"+host.Name(), "--image=holdfast.dev/lab/ledger:dev", "--labels=app=cache",
			`--overrides={"spec":{"nodeName":"`+host.Name()+`"}}`)
	}
	defer s.Run("delete", "-n", cluster.Namespace, "pods", "-l", "app=cache", "--now")
	app := s.start(cluster.AppSpec{Name: "web", Class: "enforcing", Placement: "affinity: {podAffinity: {requiredDuringSchedulingIgnoredDuringExecution: " +
		"[{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: cache}}}]}}"})
	s.Run("scale", "-n", cluster.Namespace, app.Workload(), "--replicas=2")
	_, err := app.AwaitPod(s.Wait(), "the second replica to wait as a copy", placement.WaitsAsCopy)
	s.Must(err)
	s.Must(app.AwaitServed(s.Wait()))
	s.WantOneWriter(app)
}

const plainGuard = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: %[1]s, namespace: shop}
spec:
  workloadRef: {kind: Deployment, name: %[1]s}
`

// survivesBesideHeldWriter takes the manual's way out for a pod that waits for a held writer of its share.
func (s stage) survivesBesideHeldWriter(app *cluster.App) {
	wayOut := s.Block("docs/workloads/shared-volumes.md", "sh", "schedulingGates")
	s.KillKubeletAndHold(s.home)
	s.survives(app, func(old *corev1.Pod) {
		s.deletePod(old)
		waiting, err := app.AwaitPod(s.Wait(), "the names of all three apps", func(p *corev1.Pod) bool {
			return strings.Contains(fmt.Sprint(p.Status.Conditions), "shop/films, shop/player, shop/series")
		})
		s.Must(err)
		s.shell(strings.ReplaceAll(wayOut, "POD", waiting.Name))
	})
	s.Must(s.home.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
}

// TestCommonShare comes last, because it takes the fence device from a host.
func TestCommonShare(t *testing.T) {
	s := newStage(t)
	s.Must(s.Lab.CreateVolume(s.Ctx, lab.Volume{Name: "media", Namespace: cluster.Namespace, Class: "permissive", Share: true}))
	onShare := func(name string, host *lab.Host) *cluster.App {
		return s.start(cluster.AppSpec{Name: name, Class: "enforcing", Unguarded: true, Share: "media", Placement: cluster.Prefer(host, s.Lab.Hosts())})
	}
	films := onShare("films", s.home)
	apps := []*cluster.App{films, onShare("series", s.others[0]), onShare("player", s.others[1])}
	const protected = "kubectl -n shop wait gsa films series player --for=condition=Protected --timeout=2m"

	for _, app := range apps {
		s.Must(s.Apply(s.Ctx, fmt.Appendf(nil, plainGuard, app.Name)))
	}
	s.shell(protected)
	s.survives(films, s.deletePod)
	s.survivesBesideHeldWriter(apps[1])

	t.Log(s.shell("kubectl -n shop delete gsa --all; kubectl guard add --all -n shop --mode Enforce --apply -y; " + protected))
	s.survives(films, s.deletePod)
	s.survivesDrain(films)
	s.survivesLoss(films, forecast.ReasonFenced)

	s.Must(s.FenceByDetach(s.Ctx, s.home))
	s.Must(films.PatchGuard(s.Ctx, `{"spec":{"onHostLoss":{"minimumProof":"Detached"}}}`))
	s.survives(films, s.deletePod)
	s.survivesLoss(films, forecast.ReasonDetached)
	for _, app := range apps {
		s.Must(app.AwaitServed(s.Wait()))
		s.WantOneWriter(app)
	}
}
