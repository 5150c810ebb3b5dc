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
	s.holdsWithoutKubelet(app)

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

const guardBySelector = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: search, namespace: shop}
spec:
  podSelector: {matchLabels: {app: search}}
`

func TestMembersComeBack(t *testing.T) {
	s := newStage(t)
	s.Must(s.Lab.CreateVolume(s.Ctx, lab.Volume{Name: "backups", Namespace: cluster.Namespace, Class: "permissive", Share: true}))
	app := s.start(cluster.AppSpec{Name: "search", Kind: "StatefulSet", Class: "enforcing", Unguarded: true, Share: "backups",
		Placement: "affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: " +
			"[{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: search}}}]}}"})
	s.Must(app.SetReplicas(s.Wait(), 3))
	s.Must(s.Apply(s.Ctx, []byte(guardBySelector)))
	s.shell("kubectl -n shop wait gsa search --for=condition=Protected --timeout=2m")
	s.shell("kubectl -n shop delete pods -l app=search")
	s.Must(app.SetReplicas(s.Wait(), 3))
}

// The claim names no volume, so that the binder has to find the retained one.
const nextClaim = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: kept-data, namespace: shop}
spec: {accessModes: [ReadWriteOnce], storageClassName: enforcing, resources: {requests: {storage: 1Mi}}}
`

func TestRetainedVolumeReturnsToItsNewClaim(t *testing.T) {
	s := newStage(t)
	app := s.start(cluster.AppSpec{Name: "kept", Class: "enforcing"})
	const unbind = `kubectl patch pv kept-0 -p '{"spec":{"claimRef":null}}'`
	s.survives(app, func(old *corev1.Pod) {
		s.shell("kubectl -n shop delete pvc/kept-data pod/" + old.Name + " --wait=false")
		s.shell("kubectl -n shop wait pvc/kept-data --for=delete --timeout=2m")
		s.Must(s.Apply(s.Ctx, []byte(nextClaim)))
		s.Poll("the claimRef to be cleared", func(ctx context.Context) (bool, error) {
			_, refusal := s.Shell(ctx, unbind)
			return refusal == nil, nil
		})
	})
	if out, err := s.Shell(s.Wait(), unbind); !strings.Contains(fmt.Sprint(out, err), "a guarded claim is bound to it") {
		t.Errorf("the volume is not guarded again: %s, %v", out, err)
	}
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
	wayOut := s.Block("docs/workloads/shared-volumes.md", "sh", "guard override")
	s.KillKubeletAndHold(s.home)
	s.survives(app, func(old *corev1.Pod) {
		s.deletePod(old)
		waiting, err := app.AwaitPod(s.Wait(), "the names of all three apps", func(p *corev1.Pod) bool {
			return strings.Contains(fmt.Sprint(p.Status.Conditions), "shop/films, shop/player, shop/series")
		})
		s.Must(err)
		s.shell(strings.ReplaceAll(wayOut, "POD", waiting.Name+" --yes"))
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
	s.holdsWithoutKubelet(apps[1]) // the override has ended with the gate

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
