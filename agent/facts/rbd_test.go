// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

func TestMappingsNameTheClientOfEachMount(t *testing.T) {
	sys := t.TempDir()
	write := func(file, text string) {
		file = filepath.Join(sys, file)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	block := func(link, device string) {
		write(device+"/stat", "")
		write(filepath.Dir(link)+"/.keep", "")
		if err := os.Symlink(filepath.Join(sys, device), filepath.Join(sys, link)); err != nil {
			t.Fatal(err)
		}
	}
	const pods = "/var/lib/kubelet/pods/"
	write("mountinfo", strings.Join([]string{
		"1 0 252:0 / /var/lib/kubelet/plugins/kubernetes.io/csi/rbd.csi.ceph.com/abc/globalmount/h rw - ext4 /dev/rbd0 rw",
		"2 0 252:0 / " + pods + "p1/volumes/kubernetes.io~csi/pv-a/mount rw - ext4 /dev/rbd0 rw",
		"3 0 252:0 /sub " + pods + "p1/volume-subpaths/pv-a/db/0 rw - ext4 /dev/rbd0 rw",
		"4 0 0:5 /rbd1 /var/lib/kubelet/plugins/kubernetes.io/csi/volumeDevices/publish/pv-raw/p2 rw - devtmpfs udev rw",
		"5 0 253:0 / " + pods + "p3/volumes/kubernetes.io~csi/pv-luks/mount rw - xfs /dev/mapper/luks rw",
		"6 0 43:0 / " + pods + "p4/volumes/kubernetes.io~csi/pv-nbd/mount rw - ext4 /dev/nbd0 rw",
		"7 0 0:77 / " + pods + "p5/volumes/kubernetes.io~csi/pv-cephfs/mount rw - ceph 10.0.0.1:/ rw",
		"8 0 252:48 / " + pods + "p6/volumes/kubernetes.io~csi/pv-blank/mount rw - ext4 /dev/rbd3 rw",
	}, "\n"))
	mounts := filepath.Join(sys, "mountinfo")
	if got, err := Mappings(mounts, sys); got != nil || err != nil {
		t.Fatalf("without the kernel's driver the mappings are %v: %v", got, err)
	}
	block("dev/block/252:0", "devices/rbd/0/block/rbd0")
	block("class/block/rbd1", "devices/virtual/block/rbd1")
	block("dev/block/253:0", "devices/virtual/block/dm-0")
	write("devices/virtual/block/dm-0/slaves/rbd2", "")
	block("dev/block/43:0", "devices/virtual/block/nbd0")
	block("dev/block/252:48", "devices/rbd/3/block/rbd3")
	for n, address := range []string{"10.0.0.5:0/123", "10.0.0.5:0/456", "[fd00::5]:0/789", "0.0.0.0:0/1"} {
		dir := "devices/rbd/" + string(rune('0'+n))
		write(dir+"/client_addr", address+"\n")
		write(dir+"/cluster_fsid", "fsid\n")
	}
	want := []wire.Mapping{
		{Cluster: "fsid", Address: "10.0.0.5", Mounts: []string{"p1/pv-a", "p2/pv-raw"}},
		{Cluster: "fsid", Address: "fd00::5", Mounts: []string{"p3/pv-luks"}},
	}
	if got, err := Mappings(mounts, sys); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the mappings are %v (%v), want %v", got, err, want)
	}
}
