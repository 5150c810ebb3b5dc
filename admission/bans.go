// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

const csiAddons = "csiaddons.openshift.io"

// fenceBan: A NetworkFence whose ban is a node's fence cannot be lifted, changed or deleted. The node's old processes
// could write again.
//
// Remedy: Reboot the node, or confirm that its machine is removed. Holdfast then lifts the ban. See
// docs/guides/ceph.md#when-a-ban-ends.
//
// Implementation: csi-addons adds empty fields to the spec when it sets its finalizer, so the whole spec cannot be compared.
var fenceBan = rule{
	name:       "FenceBan",
	operations: on(update, remove),
	allow: "variables.holdfast || variables.overridden || oldObject.spec.fenceState != 'Fenced' || request.operation == 'UPDATE' && " +
		"object.spec.fenceState == 'Fenced' && object.spec.cidrs == oldObject.spec.cidrs && " +
		"object.spec.networkFenceClassName == oldObject.spec.networkFenceClassName",
	message: "'lifting, changing or deleting ' + variables.subject + ' is refused: its ban is all that keeps a fenced host from writing. " +
		"Reboot that host, and Holdfast lifts the ban: kubectl get hi. ' + variables.way",
}

var (
	// fenceKeys: Holdfast's keys on such a NetworkFence cannot be added, changed or removed. The reason and the remedy
	// are those of `PodKeys`.
	fenceKeys        = keysRule("FenceKeys")
	fenceOverrideKey = clusterOverrideKey
)

// fences returns the policy for the NetworkFences that are fences. It matches nothing in a cluster without csi-addons.
func fences(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-networkfences",
		match:     match{csiAddons, "v1alpha1", []string{"networkfences"}, on(create, update, remove), v1alpha1.LabelFence},
		variables: clusterVariables(id, stamp, "networkfence"),
		rules:     []rule{fenceBan, fenceKeys, fenceOverrideKey},
		audited:   true,
	}
}

// liftFencedAddress: No other NetworkFence can lift an address that is banned as a node's fence. Ceph has one entry for
// an address, whoever has asked for it.
//
// Remedy: Reboot the node, or confirm that its machine is removed. See docs/guides/ceph.md#when-a-ban-ends.
var liftFencedAddress = rule{
	name:       "LiftFencedAddress",
	operations: on(create, update),
	allow: "object.spec.fenceState != 'Unfenced' || has(object.metadata.deletionTimestamp) || !has(params.status) || " +
		"!has(params.status.afterProof) || !has(params.status.afterProof.bans) || !params.status.afterProof.bans.exists(b, has(b.asFence) && " +
		"!(b.state in " + quoteAll([]string{string(v1alpha1.BanLifting), string(v1alpha1.BanLifted)}) + ") && " +
		"b.networkFence != object.metadata.name && object.spec.cidrs.exists(c, c.split('/')[0] in b.addresses))",
	message: "'lifting this address is refused: its ban is all that keeps host ' + params.spec.nodeName + ' from writing. " +
		"Reboot that host, and Holdfast lifts the ban: kubectl get hi ' + params.metadata.name",
}

// otherFences returns the policy for the NetworkFences of others. It reads the incidents, and so fails open.
func otherFences(id Identity) policy {
	return policy{
		name:           "holdfast-other-networkfences",
		match:          match{csiAddons, "v1alpha1", []string{"networkfences"}, on(create, update), ""},
		matchCondition: "!(" + id.holdfast().expression + ")",
		variables:      []variable{{"stamp", "''"}},
		rules:          []rule{liftFencedAddress},
	}.readingIncidents()
}
