// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package advice_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestVolumeMarkedForDeletion(t *testing.T) {
	for name, test := range map[string]struct {
		source  corev1.PersistentVolumeSource
		outcome string
	}{
		"an attacher refuses it": {corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "csi.example.com", VolumeHandle: "a"}}, "StaysHeld"},
		"it needs no attachment": {corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{}}, "Moves"},
	} {
		t.Run(name, func(t *testing.T) {
			s := apptest.NewCluster()
			s.AimFor(3600)
			s.SetVolumeSource(test.source)
			s.Volume.Finalizers, s.Volume.DeletionTimestamp = []string{"kubernetes.io/pv-protection"}, new(metav1.Now())
			saw := s.Reconcile(t)
			apptest.Must(t, saw.Err)
			f, found := saw.App.Status.IfHostDies, apptest.Reasons(saw.App)
			if string(f.Outcome) != test.outcome || (f.NoOtherHost == "") != (test.outcome == "Moves") || !slices.Contains(found, v1alpha1.ReasonVolumeMarkedForDeletion) {
				t.Errorf("the forecast is %+v, and the findings are %v", *f, found)
			}
		})
	}
}
