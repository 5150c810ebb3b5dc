// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package pve

import "net/http"

// Membership is how a host stands to its cluster. Whatever it is, the host lists and stops VMs.
type Membership int

const (
	// Quorate is a member with quorum.
	Quorate Membership = iota
	// Inquorate is a member without quorum.
	Inquorate
	// WithoutCorosync is a member whose corosync has not started since its boot.
	WithoutCorosync
	// Standalone is a host that is in no cluster.
	Standalone
	// Untold is a host whose request for the status fails.
	Untold
)

var hosts = []string{"pve1", "pve2", "pve3"}

// ofRoot checks the privilege Sys.Audit on /.
func (c *Cluster) ofRoot(handle func() answer) func(*http.Request) answer {
	return func(*http.Request) answer {
		if c.NoSysAudit || c.NoRootAudit {
			return answer{status: http.StatusForbidden, message: "Permission check failed (/, Sys.Audit)"}
		}
		return handle()
	}
}

func (c *Cluster) status() answer {
	number := map[bool]int{true: 1}
	node := func(name string, online bool) any {
		return map[string]any{"type": "node", "id": "node/" + name, "name": name, "local": number[name == hosts[0]], "online": number[online]}
	}
	if c.Membership == Untold {
		return answer{status: http.StatusInternalServerError, message: "got timeout"}
	}
	if c.Membership == Standalone || c.Membership == WithoutCorosync {
		return ok([]any{node(hosts[0], true)})
	}
	quorate := c.Membership == Quorate
	list := []any{map[string]any{"type": "cluster", "id": "cluster", "name": "cluster-1", "nodes": len(hosts), "quorate": number[quorate]}}
	for _, name := range hosts {
		list = append(list, node(name, (quorate || name == hosts[0]) && !c.Dead[name] && !c.Outside[name]))
	}
	return ok(list)
}

func (c *Cluster) configuredNodes() answer {
	list := []any{}
	if c.Membership != Standalone {
		for _, name := range hosts {
			list = append(list, map[string]any{"node": name, "name": name, "quorum_votes": "1"})
		}
	}
	return ok(list)
}
