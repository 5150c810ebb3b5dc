// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// The classes of volumes that a lab has only if [Options] names them.
const (
	// CephClass has directories of a real CephFS.
	CephClass = "ceph"
	// RBDClass has images of the same Ceph, which only guests can mount, because their kernel maps them.
	RBDClass = "rbd"
	// HostedClass has enforcing volumes of the array, whose attacher runs in pods on the hosts.
	HostedClass = "hosted"
	// MigratedClass has enforcing volumes of the array as the in-tree kind awsElasticBlockStore. Kubernetes migrates them to the
	// lab's driver, which runs under the name of that of EBS.
	MigratedClass = "migrated"
	// LonghornClass has enforcing volumes of the array under the name of Longhorn's driver. See longhorn.go.
	LonghornClass = "longhorn"
)

// StorageNamespace has the objects of these classes' controllers.
const StorageNamespace = "storage-system"

// arrayClasses are those of every lab.
var arrayClasses = []string{"enforcing", "permissive"}

// Driver returns the name of the CSI driver of a class.
func Driver(class string) string {
	switch class {
	case MigratedClass, EBSClass:
		return "ebs.csi.aws.com"
	case LonghornClass:
		return "driver.longhorn.io"
	default:
		return class + ".lab.holdfast.dev"
	}
}

// Classes returns the lab's classes of volumes.
func (l *Lab) Classes() []string { return slices.Concat(arrayClasses, l.state.Classes) }

func (l *Lab) has(class string) bool { return slices.Contains(l.Classes(), class) }

// checkClass returns an error with the remedy if the lab does not have the class.
func (l *Lab) checkClass(class string) error {
	if l.has(class) {
		return nil
	}
	return fmt.Errorf("class %q: use %s; `bin/lab up --storage ceph,hosted,longhorn,migrated` adds four classes", class, strings.Join(l.Classes(), " or "))
}

// completeStorage checks the further classes, and returns each of them once.
func completeStorage(classes []string, guests int) ([]string, error) {
	for _, class := range classes {
		switch {
		case class == RBDClass && (guests == 0 || !slices.Contains(classes, CephClass)):
			return nil, fmt.Errorf("storage %q: only a lab with guests and the storage ceph can have it", class)
		case class == EBSClass && slices.Contains(classes, MigratedClass):
			return nil, fmt.Errorf("storage %q: its driver has the same name as that of migrated, so use one of them", class)
		case !slices.Contains([]string{CephClass, EBSClass, HostedClass, LonghornClass, MigratedClass, RBDClass}, class):
			return nil, fmt.Errorf("storage %q: use ceph, hosted, longhorn, migrated or several of them", class)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(classes))), nil
}

// startClasses starts what the further classes need besides their drivers. The Nodes have to be Ready.
func (l *Lab) startClasses(ctx context.Context) error {
	if l.has(CephClass) {
		if err := l.step("csi-addons", func() error { return l.startCSIAddons(ctx) }); err != nil {
			return err
		}
	}
	if l.has(LonghornClass) {
		if err := l.step("Longhorn's objects", func() error { return l.startLonghorn(ctx) }); err != nil {
			return err
		}
	}
	if !l.has(HostedClass) {
		return nil
	}
	hosts := l.Hosts()
	return l.step("attacher on hosts", func() error { return l.PlaceAttacher(ctx, hosts[0], hosts[min(1, len(hosts)-1)]) })
}
