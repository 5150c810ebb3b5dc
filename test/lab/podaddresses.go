// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
)

// addressPlugin is the IPAM plugin of hardened hosts, a script in the lab's bin directory. A pod's address shows there
// whether its namespace belongs to the system, so that a firewall can use that; see appSubnet.
const addressPlugin = "lab-addresses"

// podAddresses returns the IPAM configuration for the host's pods.
func (h *Host) podAddresses() map[string]any {
	if h.lab.hardened() {
		return map[string]any{"type": addressPlugin}
	}
	return h.hostLocal("", nil)
}

// hostLocal returns a configuration of the plugin host-local for the host's range, or for the part of it that bounds
// selects.
func (h *Host) hostLocal(dir string, bounds map[string]any) map[string]any {
	part := map[string]any{"subnet": podSubnet(h.entry.Number), "gateway": podGateway(h.entry.Number)}
	maps.Copy(part, bounds)
	ranges, routes := [][]map[string]any{{part}}, []map[string]any{{"dst": "0.0.0.0/0"}}
	if h.lab.DualStack() { // the kubelet puts the Node's first family first
		ranges = append(ranges, []map[string]any{{"subnet": podSubnet6(h.entry.Number)}})
		routes = append(routes, map[string]any{"dst": "::/0"})
	}
	return map[string]any{
		// The directory is below /run, because a host that lost its power has no pods with addresses.
		"type": "host-local", "dataDir": "/run/cni-addresses" + dir,
		"ranges": ranges, "routes": routes,
	}
}

// writePodAddresses writes the configurations from which addressPlugin selects one.
func (h *Host) writePodAddresses() error {
	if !h.lab.hardened() {
		return nil
	}
	for kind, ends := range map[string][2]int{"apps": {2, 127}, "system": {128, 254}} {
		config, err := json.MarshalIndent(map[string]any{
			"cniVersion": "1.0.0", "name": "lab",
			"ipam": h.hostLocal("/"+kind, map[string]any{
				"rangeStart": fmt.Sprintf("10.91.%d.%d", h.entry.Number, ends[0]),
				"rangeEnd":   fmt.Sprintf("10.91.%d.%d", h.entry.Number, ends[1]),
			}),
		}, "", "  ")
		if err != nil {
			return err
		}
		if err := os.WriteFile(h.path("etc", "addresses-"+kind+".json"), config, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// writeAddressPlugin writes the plugin for all hosts.
func (l *Lab) writeAddressPlugin() error {
	if !l.hardened() {
		return nil
	}
	return os.WriteFile(l.program(addressPlugin), []byte(addressScript(l.program("host-local"), l.path("hosts"))), 0o755)
}

// addressScript returns the script, which runs hostLocal with a configuration from hosts/<this host>/etc. The container
// runtime passes the pod's namespace in CNI_ARGS.
func addressScript(hostLocal, hosts string) string {
	return fmt.Sprintf(`#!/bin/sh
read -r host < /proc/sys/kernel/hostname
namespace=${CNI_ARGS#*K8S_POD_NAMESPACE=}
case ${namespace%%%%;*} in
*-system) kind=system ;;
*) kind=apps ;;
esac
exec '%s' < '%s'"/$host/etc/addresses-$kind.json"
`, hostLocal, hosts)
}
