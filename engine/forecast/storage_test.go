// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package forecast

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestStorageOf(t *testing.T) {
	for driver, want := range map[string]string{
		"rbd.csi.ceph.com": "Ceph RBD", "rook-ceph.rbd.csi.ceph.com": "Ceph RBD", "openshift-storage.cephfs.csi.ceph.com": "CephFS", "rook-ceph.nfs.csi.ceph.com": "NFS",
		"org.democratic-csi.nfs": "NFS", "org.democratic-csi.iscsi": "democratic-csi", "Driver.Longhorn.io": Longhorn, "ebs.csi.eks.amazonaws.com": "AWS EBS",
		"file.csi.azure.com": "", "ramdisk.csi.azure.com": "", "rbd.csi.ceph.com.example.com": "", "rbd-csi-ceph.com": "", "": "",
	} {
		if got := StorageOf(driver).Name; got != want {
			t.Errorf("driver %q is of %q, want %q", driver, got, want)
		}
	}
}

// TestManualListsKnownStorage compares the table in the manual with that in the code.
func TestManualListsKnownStorage(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/drivers.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "\n## How long each driver waits\n")
	for _, s := range knownStorage {
		_, row, _ := strings.Cut(table, "\n| "+s.Name+" | ")
		row, _, _ = strings.Cut(row, "\n")
		cells := strings.Split(row, " | ")
		if len(cells) != 5 || cells[2] != fmt.Sprintf("%.0f s", s.Wait.Seconds()) || strings.HasPrefix(cells[4], "nothing") != s.EnforcesNothing {
			t.Errorf("the manual has %q for %+v", cells, s)
			continue
		}
		for _, driver := range regexp.MustCompile("`([^`]+)`").FindAllStringSubmatch(cells[0], -1) {
			if got := StorageOf(driver[1]).Name; got != s.Name {
				t.Errorf("the manual has driver %s under %s, and the code under %q", driver[1], s.Name, got)
			}
		}
	}
}
