// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package storage_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

func TestDetachCountsOnlyWhereItCutsTheHostOff(t *testing.T) {
	const trident, uuid = "csi.trident.netapp.io", "-3f2a1c9e-77b0-4d51-9a0e-5c1d2e3f4a5b"
	long := strings.Repeat("node-", 14) + "1"
	for name, c := range map[string]struct {
		driver, protocol, host, key, group string
		why                                string
	}{
		"a cloud's disk":          {driver: "ebs.csi.aws.com"},
		"Mayastor":                {driver: "io.openebs.csi-mayastor", why: "Mayastor"},
		"Proxmox":                 {driver: "csi.proxmox.sinextra.dev", why: "Proxmox"},
		"Trident's NAS":           {driver: trident, protocol: "file", why: "no block volume"},
		"Trident, not stated":     {driver: trident, why: "no block volume"},
		"SolidFire or NVMe":       {trident, "block", "node-1", "iscsiTargetIqn", "iqn.2010-01.com.solidfire:a", "initiator group"},
		"iSCSI for one host":      {trident, "block", "node-1", "iscsiIgroup", "node-1" + uuid, ""},
		"Fibre Channel":           {trident, "block", "node-1", "fcpIgroup", "node-1-fcp" + uuid, ""},
		"a shortened name":        {trident, "block", long, "iscsiIgroup", long[:59] + uuid, ""},
		"a group of all hosts":    {trident, "block", "node-1", "iscsiIgroup", "trident" + uuid, "initiator group"},
		"both groups":             {trident, "block", "node-1", "iscsiIgroup", "trident" + uuid + ",node-1" + uuid, "initiator group"},
		"a group of another host": {trident, "block", "node-12", "iscsiIgroup", "node-1" + uuid, "initiator group"},
	} {
		pv := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{Name: "pv"}}
		pv.Spec.CSI = &corev1.CSIPersistentVolumeSource{Driver: c.driver, VolumeHandle: "h", VolumeAttributes: map[string]string{"protocol": c.protocol}}
		a := &storagev1.VolumeAttachment{
			Spec:   storagev1.VolumeAttachmentSpec{Attacher: c.driver, NodeName: c.host, Source: storagev1.VolumeAttachmentSource{PersistentVolumeName: &pv.Name}},
			Status: storagev1.VolumeAttachmentStatus{Attached: true, AttachmentMetadata: map[string]string{c.key: c.group}}}
		cache := fake.NewClientBuilder().WithObjects(pv).Build()
		if seen := storage.DescribeAttachment(t.Context(), cache, a); seen.OneHost != (c.why == "") || !strings.Contains(seen.WhyMany, c.why) {
			t.Errorf("%s: %+v", name, seen)
		}
		a.Status = storagev1.VolumeAttachmentStatus{} // as the attacher leaves it
		if seen := storage.DescribeAttachment(t.Context(), cache, a); c.why == "" && !seen.OneHost {
			t.Errorf("%s does not count after its detach: %+v", name, seen)
		}
	}
}
