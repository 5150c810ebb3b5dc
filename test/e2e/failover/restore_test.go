// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package failover

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/doubles/velero"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// TestCase13Restore: a guarded namespace is restored from a file-system backup. Velero is played.
func TestCase13Restore(t *testing.T) {
	runCase(t, 13, variant{"under another name and its own", false, restoreNamespace})
}

// restoreNamespace: each restored ledger has the lines of the backup, continues them, and is guarded.
func restoreNamespace(t *testing.T) {
	s := startScenario(t, freeHost)
	own := "saved-" + rand.String(5) // volumes of earlier runs stay on the array
	other := own + "-copy"
	s.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout())
		defer cancel()
		if _, err := s.Kubectl(ctx, "delete", "namespace", own, other, "--ignore-not-found"); err != nil {
			s.Error(err)
		}
	})
	v, err := s.Velero(s.withTimeout(cluster.SetUpTimeout), own)
	s.Must(err)
	s.Must(v.Provision(s.waitContext(), client.ObjectKey{Namespace: own, Name: s.Claim()}))
	s.Must(s.DeployLedgerIn(s.waitContext(), own))
	pod := s.awaitGuardedLedger(own)
	_, err = s.Kubectl(s.ctx, "annotate", "pod", "-n", own, pod.Name, velero.AnnotationVolumes+"=data")
	s.Must(err)
	backup, err := v.Take(s.waitContext(), false, own)
	s.Must(err)
	saved := backup.File(client.ObjectKeyFromObject(pod), "data", "ledger")
	if len(saved) == 0 {
		t.Fatal("the backup has no line of the ledger")
	}

	for _, namespace := range []string{other, own} {
		_, err = s.Kubectl(s.waitContext(), "delete", "namespace", namespace, "--ignore-not-found")
		s.Must(err)
		s.Must(v.Restore(s.waitContext(), backup, map[string]string{own: namespace}))
		pv, err := v.VolumeOf(s.ctx, s.awaitGuardedLedger(namespace), "data")
		s.Must(err)
		lines, err := os.ReadFile(filepath.Join(v.Dir(pv.Spec.CSI.VolumeHandle), "ledger"))
		s.Must(err)
		if !bytes.HasPrefix(lines, saved) || len(lines) == len(saved) {
			t.Errorf("the ledger in namespace %s has %d bytes, which do not continue the %d of the backup", namespace, len(lines), len(saved))
		}
	}
}

// awaitGuardedLedger waits until the ledger in a namespace writes and is protected, and returns its pod.
func (s *scenario) awaitGuardedLedger(namespace string) *corev1.Pod {
	s.Helper()
	pod, err := s.AwaitGuardedLedger(s.waitContext(), namespace)
	s.Must(err)
	return pod
}
