// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package volumes tests the shapes of applications that have more than one plain CSI volume.
package volumes

import (
	"cmp"
	"context"
	"os"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

var shared cluster.Shared

func TestMain(m *testing.M) { os.Exit(shared.Run("volumes", m.Run)) }

func setUp(ctx context.Context) (err error) {
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Storage: []string{lab.LonghornClass, lab.MigratedClass}, FenceBudget: 20,
		Timings: lab.FastTimings, WithoutLedger: true})
	if err != nil {
		return err
	}
	return shared.InstallPlugin(ctx)
}

type stage struct {
	*cluster.Stage
	// home has no manager, and is the host that fails.
	home   *lab.Host
	others []*lab.Host
}

func newStage(t *testing.T) stage {
	s := stage{Stage: shared.Stage(t, 15*time.Minute, setUp)}
	s.WaitLimit = 3 * time.Minute
	managers, free, err := s.SplitHosts(s.Ctx)
	s.Must(err)
	s.home = free[0]
	s.others = slices.Concat(managers, free[1:])
	return s
}

// start runs a workload, by default a Deployment, until the end of the test.
func (s stage) start(spec cluster.AppSpec) *cluster.App {
	s.T.Helper()
	spec.Kind = cmp.Or(spec.Kind, "Deployment")
	spec.Interval = "100ms"
	app, err := s.StartApp(s.Wait(), spec)
	s.Must(err)
	s.T.Cleanup(func() {
		s.shell("kubectl -n shop delete --ignore-not-found --cascade=foreground " + app.Workload())
		s.shell("kubectl -n shop delete --ignore-not-found gsa/" + app.Name)
	})
	return app
}

func (s stage) shell(commands string) string {
	s.T.Helper()
	out, err := s.Shell(s.Wait(), commands)
	s.Must(err)
	return out
}

// survives expects that the app serves from a new pod after the event, and has had one writer. It returns that pod's host.
func (s stage) survives(app *cluster.App, event func(*corev1.Pod)) string {
	s.T.Helper()
	old, err := app.AwaitPod(s.Wait(), "a pod of "+app.Name, cluster.PodReady)
	s.Must(err)
	event(old)
	next, err := app.AwaitPod(s.Wait(), "the successor of "+old.Name, func(p *corev1.Pod) bool { return p.UID != old.UID && cluster.PodReady(p) })
	s.Must(err)
	s.Must(app.AwaitServed(s.Wait()))
	s.WantOneWriter(app)
	return next.Spec.NodeName
}

func (s stage) deletePod(p *corev1.Pod) { s.Must(s.Client.Delete(s.Ctx, p)) }

// survivesDrain drains the app off its home, and then sends it back.
func (s stage) survivesDrain(app *cluster.App) {
	s.T.Helper()
	s.survives(app, func(*corev1.Pod) { s.Run("drain", s.home.Name(), "--pod-selector=app="+app.Name) })
	s.Run("uncordon", s.home.Name())
	_, err := s.AwaitNode(s.Wait(), s.home.Name(), "the end of the cordon", func(n *corev1.Node) bool { return len(n.Spec.Taints) == 0 })
	s.Must(err)
	if host := s.survives(app, s.deletePod); host != s.home.Name() {
		s.T.Fatalf("%s has gone to %s, although it prefers %s", app.Name, host, s.home.Name())
	}
}

// survivesLoss cuts the power of the app's home, once the forecast has that reason to move.
func (s stage) survivesLoss(app *cluster.App, reason string) {
	s.T.Helper()
	_, err := app.AwaitGuard(s.Wait(), "a forecast with the reason "+reason, func(g *v1alpha1.GuardedStatefulApp) bool {
		f := g.Status.IfHostDies
		return f != nil && f.Host == s.home.Name() && f.Reason == reason
	})
	s.Must(err)
	s.survives(app, func(*corev1.Pod) { s.Must(s.home.PowerOff(s.Ctx)) })
	s.Must(s.BringBack(s.Wait(), s.home))
}

// holdsWithoutKubelet kills the kubelet of the app's pod for a while, and expects that even an administrator cannot delete the pod.
func (s stage) holdsWithoutKubelet(app *cluster.App) {
	s.T.Helper()
	pod, err := app.CurrentPod(s.Ctx)
	s.Must(err)
	host, err := s.Lab.Host(pod.Spec.NodeName)
	s.Must(err)
	s.KillKubeletAndHold(host)
	_, err = app.AwaitPod(s.Wait(), "the hold", func(p *corev1.Pod) bool { return p.Labels[v1alpha1.LabelHold] != "" })
	s.Must(err)
	if err := s.Client.Delete(s.Ctx, pod, client.GracePeriodSeconds(0)); err == nil {
		s.T.Fatal("the held pod was deleted")
	}
	s.Must(app.AwaitServed(s.Wait()))
	s.Must(host.StartKubelet(s.Ctx))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
}

// staysFor repeats a check for so long.
func (s stage) staysFor(long time.Duration, what string, check func(context.Context)) {
	s.T.Helper()
	end := time.Now().Add(long)
	s.Poll(what+" to stay", func(ctx context.Context) (bool, error) {
		check(ctx)
		return time.Now().After(end), nil
	})
}
