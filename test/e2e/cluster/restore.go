// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/discovery"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/velero"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// Velero loads the image of its init container, and returns the played Velero of the cluster. It reads and writes files in
// the array's directories. The names of new volumes begin with prefix.
func (s *Cluster) Velero(ctx context.Context, prefix string) (velero.Cluster, error) {
	v := velero.Cluster{Client: s.Client, WaitImage: "holdfast.dev/lab/restore-wait:dev",
		Dir: func(handle string) string { return filepath.Join(s.Lab.StateDir(), "array", "volumes", handle, "data") }}
	volumes := 0
	v.Provision = func(ctx context.Context, claim client.ObjectKey) error {
		volumes++
		return s.Lab.CreateVolume(ctx, lab.Volume{Name: prefix + "-" + strconv.Itoa(volumes), Namespace: claim.Namespace, Claim: claim.Name, Class: ledgerSpec.Class})
	}
	program := s.buildPath("restore-wait")
	if err := gobuild.Program(ctx, s.Lab.Root(), "./test/doubles/velero/wait", program); err != nil {
		return v, err
	}
	image := mkimage.Image{Reference: v.WaitImage, Entrypoint: []string{"/wait"}, Files: []mkimage.File{{Source: program, Target: "/wait", Mode: 0o755}}}
	if err := image.WriteFile(program + ".tar"); err != nil {
		return v, err
	}
	var err error
	if v.Discovery, err = discovery.NewDiscoveryClientForConfig(s.config); err != nil {
		return v, err
	}
	return v, s.Lab.LoadImage(ctx, program+".tar")
}

// DeployLedgerIn creates a guarded ledger in a namespace of its own, which has its claim. It has no client.
func (s *Cluster) DeployLedgerIn(ctx context.Context, namespace string) error {
	var yaml bytes.Buffer
	for _, name := range []string{ledgerSpec.manifest(), "guard.yaml.tmpl"} {
		t, err := template.ParseFiles(filepath.Join(s.Lab.Root(), "test", "e2e", "manifests", name))
		if err != nil {
			return err
		}
		yaml.WriteString("\n---\n")
		if err := t.Execute(&yaml, ledgerSpec); err != nil {
			return err
		}
	}
	_, err := s.kubectl(ctx, bytes.ReplaceAll(yaml.Bytes(), []byte("namespace: "+Namespace), []byte("namespace: "+namespace)), "create", "-f", "-")
	return err
}

// AwaitGuardedLedger waits until that ledger is ready and protected, and returns its pod. It fails if the pod could be deleted by force.
func (s *Cluster) AwaitGuardedLedger(ctx context.Context, namespace string) (*corev1.Pod, error) {
	pod, err := s.AwaitAnyPod(ctx, "a ready, guarded ledger in namespace "+namespace, func(p *corev1.Pod) bool {
		return p.Namespace == namespace && PodReady(p) && p.Labels[v1alpha1.LabelApp] == LedgerName
	})
	if err != nil {
		return nil, err
	}
	err = await.Until(ctx, "the ledger in namespace "+namespace+" to be protected", func() (bool, error) {
		var app v1alpha1.GuardedStatefulApp
		err := s.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: LedgerName}, &app)
		return ConditionTrue(app.Status.Conditions, v1alpha1.ConditionProtected), err
	})
	if err != nil {
		return nil, err
	}
	if answer := fmt.Sprint(s.Client.Delete(ctx, pod, client.GracePeriodSeconds(0), client.DryRunAll)); !strings.Contains(answer, "[RemovalGradeDelete]") {
		return nil, fmt.Errorf("a forced delete of pod %s/%s is not refused as it should be: %s", namespace, pod.Name, answer)
	}
	return pod, nil
}
