// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"encoding/json"
	"net/netip"
)

// AnnotationMappings on the Lease of a host has its Mappings, as a JSON array. It is absent if there are none.
const AnnotationMappings = "guard.holdfast.dev/rbd-mappings"

// MaxMappingsBytes bounds that annotation. It has room for some 400 mounts.
const MaxMappingsBytes = 32 << 10

// Mapping has the pods' mounts of RBD images that the host's kernel has mapped from one Ceph cluster, as a client with one address.
type Mapping struct {
	// Cluster is the fsid of the Ceph cluster, and Address the IP address by which that cluster knows the client.
	Cluster string `json:"cluster"`
	Address string `json:"address"`
	// Mounts are "pod UID/PersistentVolume".
	Mounts []string `json:"mounts"`
}

// FormatMappings returns the value of AnnotationMappings. It leaves out the mounts for which there is no room, and those then
// get no proof.
func FormatMappings(all []Mapping) string {
	var kept []Mapping
	room := MaxMappingsBytes - len("[]")
	for _, m := range all {
		mounts := m.Mounts
		m.Mounts = []string{}
		room -= sizeInList(m)
		for _, mount := range mounts {
			if room -= sizeInList(mount); room >= 0 {
				m.Mounts = append(m.Mounts, mount)
			}
		}
		if len(m.Mounts) > 0 {
			kept = append(kept, m)
		}
	}
	if len(kept) == 0 {
		return ""
	}
	text, _ := json.Marshal(kept) //nolint:errchkjson // it has only strings
	return string(text)
}

func sizeInList(element any) int {
	text, _ := json.Marshal(element) //nolint:errchkjson // it has only strings
	return len(text) + len(",")
}

// ParseMappings reads the value of AnnotationMappings. Addresses are in their usual form. It returns nothing if any part is
// invalid.
func ParseMappings(text string) (all []Mapping) {
	if len(text) > MaxMappingsBytes || json.Unmarshal([]byte(text), &all) != nil {
		return nil
	}
	for i := range all {
		address, err := netip.ParseAddr(all[i].Address)
		if err != nil || !address.IsGlobalUnicast() || address.Zone() != "" {
			return nil
		}
		all[i].Address = address.Unmap().String()
	}
	return all
}
