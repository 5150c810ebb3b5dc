// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package wire

import (
	"fmt"
	"strings"
	"testing"
)

func TestMappingsOfAFullHostFitAndStayReadable(t *testing.T) {
	m := Mapping{Cluster: "fsid", Address: "10.0.0.5"}
	for i := range 1000 {
		m.Mounts = append(m.Mounts, fmt.Sprintf("%036d/pvc-%036d", i, i))
	}
	text := FormatMappings([]Mapping{m, m})
	if read := ParseMappings(text); len(text) > MaxMappingsBytes || len(read) != 1 || len(read[0].Mounts) < 400 {
		t.Errorf("%d bytes are read back as %d mappings", len(text), len(read))
	}
}

func TestMappingsThatCouldBanMoreThanOneHostAreRefused(t *testing.T) {
	with := func(address string) string { return `[{"cluster":"c","address":"` + address + `","mounts":["p/v"]}]` }
	for _, text := range []string{"", "{", with("10.0.0.0/24"), with("0.0.0.0"), with("127.0.0.1"), with("fd00::1%eth0"), with("node-1"),
		with("10.0.0.5") + strings.Repeat(" ", MaxMappingsBytes)} {
		if got := ParseMappings(text); len(got) > 0 {
			t.Errorf("%.60q is read as %v", text, got)
		}
	}
	if got := ParseMappings(with("::ffff:10.0.0.5")); len(got) != 1 || got[0].Address != "10.0.0.5" {
		t.Errorf("a mapped IPv4 address is read as %v", got)
	}
}
