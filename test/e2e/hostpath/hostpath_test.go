// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package hostpath tests that a pod whose files are in a directory of its node outlasts the fence of that node.
package hostpath

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

var shared cluster.Shared

func TestMain(m *testing.M) { os.Exit(shared.Run("hostpath", m.Run)) }

func setUp(ctx context.Context) (err error) {
	shared.Cluster, err = cluster.SetUp(ctx, cluster.Options{Lab: shared.LabName, FenceBudget: 20, Timings: lab.DefaultTimings, WithoutLedger: true})
	return err
}

// workload takes a name and a placement. Each host has its own /var/lib.
const workload = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: %[1]s}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 1Gi}
  claimRef: {namespace: shop, name: data-%[1]s-0}
  hostPath: {path: /var/lib/%[1]s, type: DirectoryOrCreate}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: %[1]s, namespace: shop}
spec:
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      %[2]s
      containers:
      - name: ledger
        image: holdfast.dev/lab/ledger:dev
        imagePullPolicy: Never
        args: [--own-epoch, --interval=100ms]
        env: [{name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
        readinessProbe: {httpGet: {path: /readyz, port: 8080}, periodSeconds: 1}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], storageClassName: "", resources: {requests: {storage: 1Gi}}}
`

const guard = `
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: guarded, namespace: shop}
spec:
  workloadRef: {kind: StatefulSet, name: guarded}
`

// TestPodsStartAgainOnTheirFiles keeps a node off for a moment, and until Kubernetes would have evicted and collected its pods.
func TestPodsStartAgainOnTheirFiles(t *testing.T) {
	for _, off := range []time.Duration{50 * time.Second, 6*time.Minute + 30*time.Second} {
		t.Run(off.String(), func(t *testing.T) {
			s := shared.Stage(t, off+10*time.Minute, setUp)
			managers, free, err := s.SplitHosts(s.Ctx)
			s.Must(err)
			home, placement := free[0], cluster.Prefer(free[0], managers)
			neighbour, err := s.StartApp(s.Wait(), cluster.AppSpec{Name: "neighbour", Kind: "StatefulSet", Class: "enforcing", Interval: "100ms", Placement: placement})
			s.Must(err)
			moving, err := neighbour.SendHome(s.Wait(), home)
			s.Must(err)
			bound := []boundApp{start(s, "guarded", home, placement), start(s, "unguarded", home, placement)}
			s.Must(s.Apply(s.Ctx, []byte(guard)))
			s.Run("wait", "-n", cluster.Namespace, "gsa/guarded", "--for=condition=Ready", "--timeout=2m")
			s.Run("wait", "-n", cluster.Namespace, "gsa/guarded", "--for=jsonpath={.status.ifHostDies.noOtherHost}", "--timeout=2m")

			s.Must(home.PowerOff(s.Ctx))
			offAt := time.Now()
			_, err = neighbour.AwaitPod(s.Wait(), "the neighbour to move", func(p *corev1.Pod) bool { return p.UID != moving.UID && cluster.PodReady(p) })
			s.Must(err)
			t.Logf("the neighbour was Ready elsewhere after %s", time.Since(offAt).Round(time.Second))
			s.OpenIncident(home, "the release to be complete", func(h *v1alpha1.HostIncident) bool { return h.Status.Step == v1alpha1.StepRecovering })
			s.WaitLimit = off + time.Minute
			s.Poll("the power to return", func(context.Context) (bool, error) { return time.Since(offAt) >= off, nil })
			t.Log(s.Run("get", "hostincidents", "-o", "jsonpath={..next}"))

			s.Must(s.BringBack(s.Wait(), home))
			for _, app := range bound {
				app.wantOwnFiles(s, home)
			}
			s.WantOneWriter(neighbour)
			s.Run("delete", "-n", cluster.Namespace, "gsa/guarded")
			s.Run("delete", "-n", cluster.Namespace, "statefulset/guarded", "statefulset/unguarded", "--cascade=foreground")
		})
	}
}

// boundApp is a ledger on a hostPath volume, with what it had written before the failure.
type boundApp struct {
	name    string
	pod     corev1.Pod
	written []byte
}

func start(s *cluster.Stage, name string, home *lab.Host, placement string) boundApp {
	s.T.Helper()
	s.Must(s.Apply(s.Ctx, fmt.Appendf(nil, workload, name, placement)))
	s.Run("rollout", "status", "-n", cluster.Namespace, "statefulset/"+name, "--timeout=2m")
	app := boundApp{name: name}
	app.pod = app.podNow(s)
	app.written = app.fileOn(s, home)
	if app.pod.Spec.NodeName != home.Name() || len(app.written) == 0 {
		s.T.Fatalf("%s runs on %s, and has written %d bytes on %s", name, app.pod.Spec.NodeName, len(app.written), home.Name())
	}
	return app
}

func (a boundApp) podNow(s *cluster.Stage) (p corev1.Pod) {
	s.T.Helper()
	s.Must(s.Client.Get(s.Ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: a.name + "-0"}, &p))
	return p
}

func (a boundApp) fileOn(s *cluster.Stage, host *lab.Host) []byte {
	s.T.Helper()
	cat, err := host.Command(s.Ctx, "cat", "/var/lib/"+a.name+"/ledger")
	s.Must(err)
	text, err := cat.Output()
	s.Must(err)
	return text
}

// wantOwnFiles expects that the same pod is Ready again, and appends to the file that it had.
func (a boundApp) wantOwnFiles(s *cluster.Stage, home *lab.Host) {
	s.T.Helper()
	afterBoot := len(a.fileOn(s, home))
	s.Poll(a.name+" to write again", func(context.Context) (bool, error) {
		now := a.podNow(s)
		if now.UID != a.pod.UID {
			return false, fmt.Errorf("its pod was replaced, and is on %q now", now.Spec.NodeName)
		}
		return cluster.PodReady(&now) && len(a.fileOn(s, home)) > afterBoot, nil
	})
	if !bytes.HasPrefix(a.fileOn(s, home), a.written) {
		s.T.Errorf("%s has lost what it had written", a.name)
	}
}
