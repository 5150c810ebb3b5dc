// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package rule guards a cluster of 30 workloads with one rule.
package rule

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"text/template"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

var shared cluster.Shared

func TestMain(m *testing.M) { os.Exit(shared.Run("rule", m.Run)) }

func setUp(ctx context.Context) (err error) {
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, Timings: lab.DefaultTimings, WithoutLedger: true})
	return err
}

// workload is the input of the template.
type workload struct {
	Namespace, Name, Kind, Strategy, Placement, class string
	Replicas                                          int
	Templated, Probed, Helm                           bool
}

var shapes = []workload{
	{Name: "db", Kind: "StatefulSet", Replicas: 1, Templated: true, Probed: true},
	{Name: "wiki", Kind: "Deployment", Replicas: 1, Strategy: "{type: Recreate}", Helm: true},
	{Name: "cache", Kind: "StatefulSet", Replicas: 1, class: "permissive"},
	{Name: "queue", Kind: "StatefulSet", Replicas: 2, Templated: true, Helm: true},
	{Name: "blog", Kind: "Deployment", Replicas: 1, Strategy: "{rollingUpdate: {maxUnavailable: 1, maxSurge: 0}}", Probed: true},
}

// rolling has Kubernetes' default strategy.
var rolling = workload{Namespace: "team-0", Name: "rolling", Kind: "Deployment", Replicas: 1}

func TestOneRuleGuardsACluster(t *testing.T) {
	s := shared.Stage(t, 30*time.Minute, setUp)
	s.WaitLimit = 6 * time.Minute
	s.Must(s.InstallPlugin(s.Ctx))
	managers, free, err := s.SplitHosts(s.Ctx)
	s.Must(err)
	rolling.Placement = cluster.Prefer(managers[0], managers)
	deploy(s, rolling)
	for i := range 29 {
		w := shapes[i%len(shapes)]
		w.Namespace = fmt.Sprint("team-", (i+1)/3)
		w.Placement = cluster.Prefer(managers[i%len(managers)], managers)
		if i >= 19 { // these have 12 pods
			w.Placement = cluster.Prefer(free[0], managers)
		}
		deploy(s, w)
	}
	s.Run("wait", "-A", "pods", "-l", "app in (rolling,db,wiki,cache,queue,blog)", "--for=condition=Ready", "--timeout=6m")

	shell(s, s.Block("docs/workloads/rules.md", "sh", `"mode":"Enforce"`))
	awaitProtected(s, 29)
	t.Log(shell(s, "kubectl get gsa -A; kubectl guard status --check >/dev/null"))
	enforceRolling(s)
	loseKubelet(s, free[0])
	failOverNewWorkload(s, free[0], managers)

	t.Log(shell(s, s.Lab.Root()+"/hack/undeploy"))
	left := shell(s, "kubectl get pods,pv,volumeattachments,csidrivers,nodes,namespaces,statefulsets,deployments,pdb,crd -A -o yaml")
	for line := range strings.Lines(left) {
		isHistory := strings.Contains(line, "type: "+v1alpha1.ConditionLetIn) // a pod's status says so until the pod ends
		if strings.Contains(line, "guard.holdfast.dev") && !isHistory {
			t.Errorf("after the removal, an object has %s", line)
		}
	}
}

func shell(s *cluster.Stage, commands string) string {
	s.T.Helper()
	out, err := s.Shell(s.Wait(), commands)
	s.Must(err)
	return out
}

func deploy(s *cluster.Stage, w workload) {
	for i := range w.Replicas {
		s.Must(s.Lab.CreateVolume(s.Ctx, lab.Volume{Name: fmt.Sprint(w.Namespace, "-", w.Name, "-", i), Namespace: w.Namespace,
			Claim: fmt.Sprint("data-", w.Name, "-", i), Class: w.class}))
	}
	var manifest bytes.Buffer
	s.Must(template.Must(template.ParseFiles("testdata/workload.yaml.tmpl")).Execute(&manifest, w))
	s.Must(s.Apply(s.Ctx, manifest.Bytes()))
}

func awaitProtected(s *cluster.Stage, want int) {
	s.Poll(fmt.Sprint(want, " protected apps"), func(ctx context.Context) (bool, error) {
		var apps v1alpha1.GuardedStatefulAppList
		err := s.Client.List(ctx, &apps)
		return len(slices.DeleteFunc(apps.Items, func(g v1alpha1.GuardedStatefulApp) bool { return !isProtected(&g) })) == want, err
	})
}

func isProtected(g *v1alpha1.GuardedStatefulApp) bool {
	return cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionProtected)
}

// enforceRolling rolls the Deployment out before and after the patch that the status prints.
func enforceRolling(s *cluster.Stage) {
	const rollOut = "kubectl -n team-0 rollout restart deployment/rolling; kubectl -n team-0 rollout status deployment/rolling --timeout=3m"
	shell(s, rollOut)
	var app v1alpha1.GuardedStatefulApp
	s.Must(s.Client.Get(s.Ctx, client.ObjectKey{Namespace: "team-0", Name: "rolling.auto"}, &app))
	why := meta.FindStatusCondition(app.Status.Conditions, v1alpha1.ConditionEnforceable).Message
	_, patch, found := strings.Cut(why, "run: ")
	if status := shell(s, "kubectl guard status"); !found || !strings.Contains(status, " "+patch+"\n") {
		s.T.Fatalf("the app says %q, and the status:\n%s", why, status)
	}
	shell(s, patch)
	awaitProtected(s, 30)
	shell(s, rollOut)
}

func failOverNewWorkload(s *cluster.Stage, home *lab.Host, refuges []*lab.Host) {
	app, err := s.StartApp(s.Wait(), cluster.AppSpec{Name: "new", Kind: "StatefulSet", Class: "enforcing", Interval: "100ms",
		Placement: cluster.Prefer(home, refuges), Unguarded: true})
	s.Must(err)
	awaitProtected(s, 31)
	var guard v1alpha1.GuardedStatefulApp
	s.Must(s.Client.Get(s.Ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: "new.auto"}, &guard))
	first, err := app.CurrentPod(s.Ctx)
	s.Must(err)
	protectedAt := meta.FindStatusCondition(guard.Status.Conditions, v1alpha1.ConditionProtected).LastTransitionTime
	s.T.Logf("the new app was protected %s after its pod was created, and %s after its container started",
		protectedAt.Sub(first.CreationTimestamp.Time), protectedAt.Sub(first.Status.ContainerStatuses[0].State.Running.StartedAt.Time))

	pod, err := app.SendHome(s.Wait(), home)
	s.Must(err)
	s.Must(home.PowerOff(s.Ctx))
	lostAt := time.Now()
	_, err = app.AwaitPod(s.Wait(), "the successor", func(p *corev1.Pod) bool { return p.UID != pod.UID && cluster.PodReady(p) })
	s.Must(err)
	s.Must(app.AwaitServed(s.Wait()))
	s.T.Logf("it served again %s after the loss of power", time.Since(lostAt).Round(time.Second))
	s.WantOneWriter(app)
	s.Must(s.BringBack(s.Wait(), home))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
}
