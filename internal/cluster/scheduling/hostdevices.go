// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scheduling

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/internal/cluster/indexed"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// This file has the devices and slots of a host that a pod needs, and that its resources do not show.

// commonDevices are the entries of /dev that every host has, with all that is below them.
var commonDevices = []string{"console", "fd", "full", "fuse", "hugepages", "kmsg", "log", "loop-control", "mqueue", "net", "null", "ptmx", "pts",
	"random", "shm", "stderr", "stdin", "stdout", "tty", "urandom", "zero"}

// OwnDevice returns the path of a device that the pod mounts and that not every host has, unless the pod says itself which hosts
// suit it.
func OwnDevice(pod *corev1.Pod, workload *workloads.Workload) string {
	for _, v := range pod.Spec.Volumes {
		if v.HostPath != nil && isOwnDevice(v.HostPath.Path) && !choosesHosts(WithoutGateRules(pod, workload)) {
			return foreign.Text(v.HostPath.Path)
		}
	}
	return ""
}

func isOwnDevice(hostPath string) bool {
	below, isDevice := strings.CutPrefix(path.Clean(hostPath), "/dev/")
	entry, _, _ := strings.Cut(below, "/")
	return isDevice && !slices.Contains(commonDevices, entry)
}

func choosesHosts(pod *corev1.Pod) bool {
	for label := range pod.Spec.NodeSelector {
		if label != corev1.LabelOSStable && label != corev1.LabelArchStable {
			return true
		}
	}
	affinity := ptr.Deref(pod.Spec.Affinity, corev1.Affinity{}).NodeAffinity
	return affinity != nil && affinity.RequiredDuringSchedulingIgnoredDuringExecution != nil
}

// fullOfVolumes says that a host may attach no further volumes of the pod's drivers. A limit that cannot be read counts as none.
func (o OtherHosts) fullOfVolumes(ctx context.Context, host string, pod *corev1.Pod, arrived []successor) string {
	var attached storagev1.VolumeAttachmentList
	if o.Cache.List(ctx, &attached, client.MatchingFields{indexed.AttachmentNode: host}, client.UnsafeDisableDeepCopy) != nil {
		return ""
	}
	needed := map[string]int{}
	for _, v := range storage.VolumesOf(ctx, o.Cache, pod) {
		isThere := func(a storagev1.VolumeAttachment) bool {
			return ptr.Deref(a.Spec.Source.PersistentVolumeName, "") == v.Name
		}
		if v.Driver != "" && !slices.ContainsFunc(attached.Items, isThere) {
			needed[v.Driver]++
		}
	}
	coming := map[string]int{}
	for _, other := range arrived {
		for _, driver := range other.drivers {
			coming[driver]++
		}
	}
	for _, driver := range slices.Sorted(maps.Keys(needed)) {
		count := needed[driver] + coming[driver]
		for i := range attached.Items {
			if attached.Items[i].Spec.Attacher == driver {
				count++
			}
		}
		if limit, limited := o.volumeLimits(ctx, host)[driver]; limited && count > limit {
			return fmt.Sprintf("is at its limit of %d for volumes of driver %s", limit, driver)
		}
	}
	return ""
}

// volumeLimits returns those of a host's CSINode, by driver.
func (o OtherHosts) volumeLimits(ctx context.Context, host string) map[string]int {
	rooms := cmp.Or(o.Rooms, &Rooms{})
	if known, ok := rooms.volumeLimits.Load(host); ok {
		return known.(map[string]int)
	}
	var node storagev1.CSINode
	if err := o.Live.Get(ctx, client.ObjectKey{Name: host}, &node); client.IgnoreNotFound(err) != nil {
		logf.FromContext(ctx).V(1).Info("Cannot read a CSINode, so the forecast assumes no limit of volumes", "node", host, "error", err.Error())
	}
	limits := map[string]int{}
	for _, d := range node.Spec.Drivers {
		if d.Allocatable != nil && d.Allocatable.Count != nil {
			limits[d.Name] = int(*d.Allocatable.Count)
		}
	}
	rooms.volumeLimits.Store(host, limits)
	return limits
}
