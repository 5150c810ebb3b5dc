// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package advice

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/rand"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

const restorePage = "docs/runbooks/restore.md"

// TestVelero runs Velero with its node agents and its plugin for S3. The manual's namespace shop has the lab's own ledger, so its
// commands get another one.
func TestVelero(t *testing.T) {
	s := newStage(t, components.Velero)
	s.startVelero()
	own := "saved-" + rand.String(5)
	manual := func(page, words string) string { return strings.ReplaceAll(s.Block(page, "sh", words), "shop", own) }
	restore := func(s *stage, command, backup string) {
		s.shell(strings.Replace(command, "BACKUP", backup, 1))
		s.expectCompleted("restore", s.shell("kubectl -n velero get restores --sort-by .metadata.creationTimestamp -o jsonpath='{.items[-1].metadata.name}'"))
	}
	usual := manual(restorePage, "--from-backup BACKUP --wait")
	withModifier := manual(restorePage, "--resource-modifier-configmap")
	s.undo(fmt.Sprintf("kubectl delete namespace %[1]s %[1]s-test --ignore-not-found", own))
	s.shell("kubectl create namespace " + own)
	s.Must(s.DeployLedgerIn(s.Wait(), own))
	saved := s.ledgerLines(s.awaitGuardedLedger(own))

	s.step("a copy under another name", func(s *stage) {
		s.shell(manual(restorePage, "schedule create shop") + " --default-volumes-to-fs-backup")
		s.T.Log(s.shell(manual(restorePage, "--namespace-mappings")))
		s.expectCompleted("backup", own+"-test")
		s.expectCompleted("restore", own+"-test")
		s.expectToContinue(own+"-test", saved)
	})
	s.step("the namespace after its deletion", func(s *stage) {
		s.shell("kubectl delete namespace " + own + " " + own + "-test")
		restore(s, usual, own+"-test")
		s.expectToContinue(own, saved)
	})
	held := own + "-held"
	s.step("a backup while the pod is held", func(s *stage) {
		restart := s.killKubelet(s.host(s.awaitGuardedLedger(own).Spec.NodeName))
		s.eventually(fmt.Sprintf("kubectl -n %s get pods -l %s -o name | grep .", own, v1alpha1.LabelHold))
		s.shell(fmt.Sprintf("velero backup create %s --include-namespaces %s --wait", held, own))
		s.expectCompleted("backup", held)
		restart()
		s.write("holdfast-modifier.yaml", s.Block(restorePage, "yaml", "resourceModifierRules"))
		for _, command := range []string{usual, withModifier} {
			s.shell("kubectl delete namespace " + own)
			restore(s, command, held)
			s.expectNoHold(s.awaitGuardedLedger(own))
		}
	})
	s.step("Holdfast's settings", func(s *stage) {
		s.shell(manual(restorePage, "schedule create holdfast") + "\n" + manual(restorePage, "schedule create cluster"))
		s.shell("velero backup create settings-" + own + " --from-schedule holdfast --wait")
		s.expectCompleted("backup", "settings-"+own)
		s.shell("kubectl delete fencingprofile lab && kubectl -n holdfast-system delete secret bmc-host-1")
		restore(s, usual, "settings-"+own)
		s.Must(s.AwaitProfileChecked(s.Wait()))
		s.eventually("kubectl guard status --check")
	})
}

func (s *stage) startVelero() {
	const server, plugin = "holdfast.dev/lab/velero:dev", "holdfast.dev/lab/velero-plugin-for-aws:dev"
	s.write("credentials", "[default]\naws_access_key_id=lab\naws_secret_access_key=lab\n")
	s.write("empty", "")
	s.load(mkimage.Image{Reference: server, Env: []string{"HOME=/tmp", "AWS_EC2_METADATA_DISABLED=true"}, Files: []mkimage.File{
		s.program("velero", "/velero"), s.program("velero-restore-helper", "/velero-restore-helper"), {Source: s.path("empty"), Target: "/tmp/empty"}}})
	s.load(mkimage.Image{Reference: plugin, Entrypoint: []string{"/cp-plugin", "/plugin", "/target/velero-plugin-for-aws"},
		Files: []mkimage.File{s.program("cp-plugin", "/cp-plugin"), s.program("velero-plugin-for-aws", "/plugin")}})
	s.spawn("s3", s.programs["gofakes3"], "-backend=memory", "-initialbucket=backups", "-quiet", "-host="+clientAddress+":9000")
	// The command line fetches details from the bucket, so it runs in the lab's network too.
	s.write("bin/velero", fmt.Sprintf("#!/bin/sh\nKUBECONFIG=%s exec lab spawn --netns %s -- %s \"$@\"\n",
		s.kubeconfigInside("velero.kubeconfig"), s.Lab.NetNS("client"), s.programs["velero"]))
	s.undo("velero uninstall --force")
	s.shell("velero install --image " + server + " --plugins " + plugin + " --provider aws --bucket backups --secret-file " + s.path("credentials") +
		" --backup-location-config region=lab,s3ForcePathStyle=true,checksumAlgorithm=,s3Url=http://" + clientAddress + ":9000" +
		" --use-volume-snapshots=false --use-node-agent --velero-pod-cpu-request 0 --velero-pod-cpu-limit 0 --wait")
	s.eventually("velero backup-location get | grep -w Available")
}

// expectCompleted fails the test unless a backup or a restore has had no error.
func (s *stage) expectCompleted(kind, name string) {
	s.T.Helper()
	if phase := s.shell(fmt.Sprintf("kubectl -n velero get %s.velero.io %s -o jsonpath='{.status.phase}'", kind, name)); phase != "Completed" {
		s.T.Fatal(s.shell(fmt.Sprintf("velero %s describe %s --details", kind, name)))
	}
}

// awaitGuardedLedger waits until the ledger in a namespace writes and is protected, and returns its pod.
func (s *stage) awaitGuardedLedger(namespace string) *corev1.Pod {
	s.T.Helper()
	pod, err := s.AwaitGuardedLedger(s.Wait(), namespace)
	s.Must(err)
	return pod
}

func (s *stage) ledgerLines(pod *corev1.Pod) []byte {
	s.T.Helper()
	handle := s.shell(fmt.Sprintf(`kubectl get pv "$(kubectl -n %s get pvc data-%s -o jsonpath='{.spec.volumeName}')" -o jsonpath='{.spec.csi.volumeHandle}'`,
		pod.Namespace, pod.Name))
	var lines []byte
	s.Poll("lines in the ledger", func(context.Context) (bool, error) {
		lines, _ = os.ReadFile(s.path("array", "volumes", handle, "data", "ledger")) // it is missing before the first line
		return len(lines) > 0, nil
	})
	return lines
}

func (s *stage) expectToContinue(namespace string, saved []byte) {
	s.T.Helper()
	if lines := s.ledgerLines(s.awaitGuardedLedger(namespace)); !bytes.HasPrefix(lines, saved) || len(lines) == len(saved) {
		s.T.Errorf("the ledger in namespace %s has %d bytes, which do not continue the %d of the backup", namespace, len(lines), len(saved))
	}
}

// expectNoHold fails the test unless a restored pod can be deleted, and its successor starts.
func (s *stage) expectNoHold(pod *corev1.Pod) {
	s.T.Helper()
	if pod.Labels["velero.io/restore-name"] == "" || pod.Labels[v1alpha1.LabelHold] != "" || len(pod.Finalizers) > 0 {
		s.T.Errorf("want a restored pod without a hold: labels %v, finalizers %v", pod.Labels, pod.Finalizers)
	}
	s.Must(s.Client.Delete(s.Ctx, pod, client.Preconditions{UID: &pod.UID}))
	_, err := s.AwaitAnyPod(s.Wait(), "the restored pod's successor", func(p *corev1.Pod) bool {
		return p.Namespace == pod.Namespace && p.Name == pod.Name && p.UID != pod.UID && cluster.PodReady(p)
	})
	s.Must(err)
}
