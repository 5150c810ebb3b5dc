// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"cmp"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// Mappings returns the pods' mounts that are on RBD devices of the kernel, with the client that each device uses:
// https://docs.kernel.org/admin-guide/abi-testing.html#abi-sys-bus-rbd-devices-dev-id-client-addr. A mount whose client
// cannot be read is left out. Like the check of the storage, this never touches a device.
func Mappings(mounts, sys string) (all []wire.Mapping, err error) {
	if _, err := os.Stat(filepath.Join(sys, "devices", "rbd")); err != nil {
		return nil, nil //nolint:nilerr // the kernel has not loaded its RBD driver
	}
	err = eachMount(mounts, func(m mount) {
		name, device := m.ofPod(), m.device()
		if name == "" || device == "" {
			return
		}
		client, err := rbdClient(sys, filepath.Join(sys, device))
		if err != nil {
			return
		}
		i := slices.IndexFunc(all, func(known wire.Mapping) bool {
			return known.Cluster == client.Cluster && known.Address == client.Address
		})
		if i < 0 {
			i, all = len(all), append(all, client)
		}
		all[i].Mounts = append(all[i].Mounts, name)
	})
	for i := range all {
		slices.Sort(all[i].Mounts)
		all[i].Mounts = slices.Compact(all[i].Mounts)
	}
	slices.SortFunc(all, func(a, b wire.Mapping) int { return cmp.Compare(a.Cluster+a.Address, b.Cluster+b.Address) })
	return all, err
}

// Where a kubelet has a CSI driver publish a file system, and a raw block device, for one pod.
var (
	publishedFileSystem = regexp.MustCompile(`/pods/([^/]+)/volumes/kubernetes\.io~csi/([^/]+)/mount$`)
	publishedDevice     = regexp.MustCompile(`/kubernetes\.io/csi/volumeDevices/publish/([^/]+)/([^/]+)$`)
)

// ofPod returns "pod UID/PersistentVolume" for a CSI volume of a pod, and otherwise an empty string.
func (m mount) ofPod() string {
	if parts := publishedFileSystem.FindStringSubmatch(m.point); parts != nil {
		return parts[1] + "/" + parts[2]
	}
	if parts := publishedDevice.FindStringSubmatch(m.point); parts != nil {
		return parts[2] + "/" + parts[1]
	}
	return ""
}

var rbdName = regexp.MustCompile(`^rbd([0-9]+)$`)

// rbdClient returns the client of an RBD device, or of the only device below an encrypted one. device is a link in sysfs.
func rbdClient(sys, device string) (client wire.Mapping, err error) {
	name, err := os.Readlink(device)
	if err != nil {
		return client, err
	}
	if below, err := os.ReadDir(filepath.Join(device, "slaves")); err == nil && len(below) == 1 {
		name = below[0].Name()
	}
	number := rbdName.FindStringSubmatch(filepath.Base(name))
	if number == nil {
		return client, fmt.Errorf("%s is no RBD device", name)
	}
	dir := filepath.Join(sys, "devices", "rbd", number[1])
	if client.Cluster, err = readAttribute(filepath.Join(dir, "cluster_fsid")); err != nil {
		return client, err
	}
	entity, err := readAttribute(filepath.Join(dir, "client_addr")) // 10.0.0.5:0/1234567, with a nonce after the slash
	if err != nil {
		return client, err
	}
	text, _, _ := strings.Cut(entity, "/")
	address, err := netip.ParseAddrPort(text)
	if err != nil || !address.Addr().IsGlobalUnicast() {
		return client, fmt.Errorf("%s has no address that could be banned: %q", dir, entity)
	}
	client.Address = address.Addr().Unmap().String()
	return client, nil
}

// maxAttributeBytes is more than an fsid or an address needs.
const maxAttributeBytes = 128

func readAttribute(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	text, err := foreign.ReadAll(f, maxAttributeBytes)
	return strings.TrimSpace(string(text)), err
}
