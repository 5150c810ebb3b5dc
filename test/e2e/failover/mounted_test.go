// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package failover

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/events"
)

// beyondForcedDetach is longer than the six minutes for which Kubernetes waits for an unmount, whatever its timings.
const beyondForcedDetach = 7 * time.Minute

// TestMountedVolumeWaitsForProof: the ledger's pod is gone, its volume is still mounted, and the host hangs with a dead BMC.
func TestMountedVolumeWaitsForProof(t *testing.T) {
	s := startScenario(t, freeHost)
	s.extraWait = 4 * time.Minute // a cordoned host without pods is fenced only after awaitRebootSeconds, which is ten minutes
	s.Must(s.InstallPlugin(s.ctx))
	mend := s.breakUnmount()
	defer mend()
	s.removePodAndLeaveMount()
	s.Must(s.host.SetBMCMode(s.ctx, bmc.Dead))
	s.markFault()
	s.Must(s.host.Hang(s.ctx, lab.HangDead))

	s.checkNoSecondAttachment()
	s.markTime("held")
	status, err := s.Shell(s.ctx, "kubectl guard status")
	s.Must(err)
	if strings.Contains(status, "Nothing is held") || !strings.Contains(status, s.Claim()) {
		t.Errorf("kubectl guard status does not name %s as held:\n%s", s.Claim(), status)
	}

	s.Must(s.host.SetBMCMode(s.ctx, bmc.Clear))
	s.checkProof(s.awaitIncident("proof", conditionIsTrue(v1alpha1.ConditionProofEstablished)))
	s.markTime("proven")
	s.awaitServedElsewhere(s.apps[0])
	s.markTime("recovered")
	attached := s.firstRequest("the new attachment", events.Query{Verbs: []string{"create"}, Resource: "volumeattachments",
		Match: func(r events.Request) bool { return r.Code < 300 && !cluster.ByHoldfast(r) }})
	if attached.Mono < s.proofTime() {
		t.Errorf("the volume was attached before the proof: %s", attached)
	}
	s.checkOnePowerLoss()
	s.checkLedgers()
}

// breakUnmount garbles the file in which the kubelet has noted the driver of the ledger's volume.
func (s *scenario) breakUnmount() (mend func()) {
	s.Helper()
	pod := filepath.Join(s.Lab.StateDir(), "hosts", s.host.Name(), "disk/var/lib/kubelet/pods", string(s.pod.UID))
	file := filepath.Join(pod, "volumes/kubernetes.io~csi", s.Volume(), "vol_data.json")
	noted, err := os.ReadFile(file)
	s.Must(err)
	s.Must(os.WriteFile(file, []byte("garbled"), 0o600))
	return func() { s.Must(os.WriteFile(file, noted, 0o600)) }
}

// removePodAndLeaveMount ends the ledger's pod, and deletes it by force, because its kubelet waits for the unmount.
func (s *scenario) removePodAndLeaveMount() {
	s.Helper()
	s.Stage.Run("cordon", s.host.Name())
	s.Must(s.Client.Delete(s.ctx, s.pod))
	_, err := s.AwaitPod(s.waitContext(), "the ledger to end", func(p *corev1.Pod) bool {
		return p.UID == s.pod.UID && p.Status.Phase != corev1.PodRunning
	})
	s.Must(err)
	s.Must(s.Client.Delete(s.ctx, s.pod, client.GracePeriodSeconds(0)))
	s.Must(s.AwaitGone(s.waitContext(), s.pod))
	_, err = s.AwaitNode(s.waitContext(), s.host.Name(), "the volume to be in use still", func(n *corev1.Node) bool {
		return slices.ContainsFunc(n.Status.VolumesInUse, func(v corev1.UniqueVolumeName) bool { return strings.HasSuffix(string(v), "^"+s.Volume()) })
	})
	s.Must(err)
}

// checkNoSecondAttachment watches the ledger's volume until Kubernetes would have detached it by force.
func (s *scenario) checkNoSecondAttachment() {
	s.Helper()
	begin := time.Now()
	s.Must(await.Every(s.ctx, time.Second, "Kubernetes' wait for the unmount to end", func() (bool, error) {
		var attachments storagev1.VolumeAttachmentList
		err := s.Client.List(s.ctx, &attachments)
		for _, a := range attachments.Items {
			if *a.Spec.Source.PersistentVolumeName == s.Volume() && a.Spec.NodeName != s.host.Name() {
				s.Fatalf("after %v and without a proof, %s has an attachment of the volume that is mounted on %s",
					time.Since(begin).Round(time.Second), a.Spec.NodeName, s.host.Name())
			}
		}
		return time.Since(begin) > beyondForcedDetach, err
	}))
}
