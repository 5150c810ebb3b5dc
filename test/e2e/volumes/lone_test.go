// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package volumes

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

const permissiveDriver = `
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata: {name: %s}
spec: {attachRequired: %t}
`

// requireAttachments creates the CSIDriver of the class permissive again, once no guarded volume keeps it.
func (s stage) requireAttachments(required bool) {
	s.Poll("the CSIDriver to be deleted", func(ctx context.Context) (bool, error) {
		_, refusal := s.Kubectl(ctx, "delete", "csidriver", lab.Driver("permissive"))
		return refusal == nil, nil
	})
	s.Must(s.Apply(s.Wait(), fmt.Appendf(nil, permissiveDriver, lab.Driver("permissive"), required)))
}

// TestLoneAttacher shows Kubernetes what it sees of Synology's driver and of democratic-csi: a driver that attaches nothing, with
// attachments, and with one controller pod. That pod is lost together with the application.
func TestLoneAttacher(t *testing.T) {
	const mayRun = "lab.holdfast.dev/attacher"
	s := newStage(t)
	s.requireAttachments(true)
	t.Cleanup(func() {
		s.shell("kubectl -n " + lab.StorageNamespace + " delete statefulset lone-attacher; kubectl label nodes --all " + mayRun + "-")
		s.requireAttachments(false)
	})
	allowOnlyAtHome := func() {
		s.shell("kubectl label nodes --all " + mayRun + "-; kubectl label node " + s.home.Name() + " " + mayRun + "=yes")
		s.shell("kubectl -n " + lab.StorageNamespace + " delete pods -l app=lone-attacher")
		s.Poll("the attacher to run at home", func(ctx context.Context) (bool, error) {
			out, err := s.Kubectl(ctx, "get", "pods", "-n", lab.StorageNamespace, "-l", "app=lone-attacher", "-o", "jsonpath={..spec.nodeName} {..status.phase}")
			return out == s.home.Name()+" Running", err
		})
	}
	allowElsewhere := func() { s.Run("label", "node", s.others[0].Name(), mayRun+"=yes") }
	s.Must(s.Lab.StartLoneAttacher(s.Wait(), "nodeSelector: {"+mayRun+`: "yes"}`))
	allowOnlyAtHome()
	app := s.start(cluster.AppSpec{Name: "nas", Class: "permissive", Placement: cluster.Prefer(s.home, s.others)})

	loseBoth := func(meanwhile func(within time.Duration)) {
		guard, err := app.AwaitGuard(s.Wait(), "the finding, and a forecast that leaves out the attacher", func(g *v1alpha1.GuardedStatefulApp) bool {
			f := g.Status.IfHostDies
			return f != nil && f.Host == s.home.Name() && f.Outcome == v1alpha1.OutcomeMoves && strings.Contains(f.Message, "attacher") &&
				slices.ContainsFunc(g.Status.Findings, func(f v1alpha1.Finding) bool { return f.Reason == v1alpha1.ReasonVolumeNotAttached })
		})
		s.Must(err)
		lost := time.Now()
		s.survives(app, func(*corev1.Pod) {
			s.Must(s.home.PowerOff(s.Ctx))
			meanwhile(time.Duration(guard.Status.IfHostDies.WithinSeconds) * time.Second)
		})
		t.Logf("it served again after %s, and the forecast was: %s", time.Since(lost).Round(time.Second), guard.Status.IfHostDies.Message)
		s.Must(s.BringBack(s.Wait(), s.home))
	}

	allowElsewhere()
	loseBoth(func(time.Duration) {})

	// The pod cannot start elsewhere, as when its image cannot be pulled.
	allowOnlyAtHome()
	_, err := app.SendHome(s.Wait(), s.home)
	s.Must(err)
	loseBoth(func(within time.Duration) {
		over := time.Now().Add(within)
		incident, err := s.AwaitIncident(s.Wait(), s.home.Name(), "the name of the driver", func(h *v1alpha1.HostIncident) bool {
			return h.InForce() && h.Status.Step == v1alpha1.StepRecovering && strings.Contains(h.Status.Next, lab.Driver("permissive"))
		})
		s.Must(err)
		t.Log(incident.Status.Next)
		s.Poll("the end of the forecast's time", func(ctx context.Context) (bool, error) {
			if pod, err := app.CurrentPod(ctx); err == nil && cluster.PodReady(pod) {
				t.Fatal("the pod runs without an attacher")
			}
			return time.Now().After(over), nil
		})
		allowElsewhere()
	})
}
