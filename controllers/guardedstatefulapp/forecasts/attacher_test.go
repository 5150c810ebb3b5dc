// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecasts_test

import (
	"fmt"
	"testing"
	"time"

	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/test/doubles/apptest"
)

func TestForecastCountsTheAttachersQueue(t *testing.T) {
	const driver = "disks.example.org"
	within := func(volumes int) time.Duration {
		s := apptest.NewCluster()
		s.AimFor(3600)
		s.UseDriver(driver)
		for i := range volumes {
			s.More = append(s.More, &storagev1.VolumeAttachment{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("other-", i)},
				Spec: storagev1.VolumeAttachmentSpec{Attacher: driver, NodeName: "node-1"}})
		}
		return time.Duration(s.Reconcile(t).App.Status.IfHostDies.WithinSeconds) * time.Second
	}
	alone := within(0)
	for volumes, want := range map[int]time.Duration{9: 0, 55: 46 * time.Second} {
		if got := within(volumes) - alone; got != want {
			t.Errorf("%d volumes add %s, want %s", volumes, got, want)
		}
	}
}
