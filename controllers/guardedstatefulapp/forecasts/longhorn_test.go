// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts_test

import (
	"errors"
	"strings"
	"testing"

	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/internal/cluster/longhorn"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

// useLonghorn gives the app's volume a good replica on its node, and one on another node that may have failed.
func useLonghorn(s *apptest.Cluster, otherFailedAt string) {
	s.UseDriver(evidence.LonghornDriver)
	s.More = append(s.More, &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: "csi-1"}, Spec: storagev1.VolumeAttachmentSpec{
		Attacher: evidence.LonghornDriver, NodeName: "node-1", Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &s.Volume.Name}}})
	volume := s.Volume.Spec.CSI.VolumeHandle
	for node, failedAt := range map[string]string{"node-1": "", "node-2": otherFailedAt} {
		r := &unstructured.Unstructured{Object: map[string]any{"apiVersion": longhorn.APIVersion, "kind": "Replica",
			"spec": map[string]any{"volumeName": volume, "nodeID": node, "active": true, "healthyAt": "once", "failedAt": failedAt}}}
		r.SetNamespace("storage")
		r.SetName(node)
		r.SetLabels(map[string]string{longhorn.LabelNode: node, longhorn.LabelVolume: volume})
		s.More = append(s.More, r)
	}
}

func TestForecastOnLonghorn(t *testing.T) {
	for name, test := range map[string]struct {
		otherFailedAt string
		unread        error
		outcome       v1alpha1.Outcome
		words         string
	}{
		"a healthy volume":  {"", nil, v1alpha1.OutcomeMoves, "after 48s if the node loses power, and after 7m0s if it hangs; a hang takes that long"},
		"a dead kubelet":    {"", nil, v1alpha1.OutcomeMoves, "leaves its Services after about 50 s, because Longhorn stops watching its replicas, unless onKubeletFailure.repair: RestartKubelet"},
		"a degraded volume": {"2026-01-01T00:00:00Z", nil, v1alpha1.OutcomeStaysHeld, "let Longhorn rebuild"},
		"no right to read":  {"", errors.New("forbidden"), v1alpha1.OutcomeStaysHeld, "(forbidden): let the ServiceAccount holdfast-manager list replicas.longhorn.io"},
	} {
		s := apptest.NewCluster()
		s.AimFor(3600)
		useLonghorn(s, test.otherFailedAt)
		s.ReplicasError = test.unread
		s.App.Spec.Mode = v1alpha1.ModeObserve // in which the volume has no label
		saw := s.Reconcile(t)
		if f := saw.App.Status.IfHostDies; f == nil || f.Outcome != test.outcome || !strings.Contains(f.Message, test.words) {
			t.Errorf("%s: the forecast is %+v (%v)", name, f, saw.Err)
		}
	}
}
