// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// shutdownMessage: The status of a Node with guarded pods cannot be changed to say that the node is shutting down.
// Holdfast would wait for a reboot instead of fencing the node.
//
// Remedy: Only the Node's own kubelet may report a shutdown. To work on a node, mark it as in maintenance. See
// docs/concepts/fencing.md#a-node-that-announces-its-shutdown-or-reboot and docs/runbooks/maintenance.md.
var shutdownMessage = rule{
	name:       "ShutdownMessage",
	operations: on(update),
	allow:      "variables.holdfast || variables.ownKubelet || " + isShuttingDown("oldObject"),
	message: "'writing that ' + variables.subject + ' is shutting down is refused: only its own kubelet can tell, and Holdfast does not fence the host while it waits for a reboot. " +
		"To work on the host, announce maintenance: kubectl annotate node ' + variables.name + ' " + v1alpha1.AnnotationMaintenance +
		"=30m --overwrite, which needs the ClusterRole holdfast-maintainer'",
}

// shutdowns returns the policy for shutdown messages in a Node's status. Requests of the host's own kubelet, which are
// most of them, do not match.
func shutdowns(id Identity, stamp string) policy {
	return policy{
		name:           "holdfast-shutdowns",
		match:          match{"", "v1", []string{"nodes/status"}, on(update), v1alpha1.LabelCarries},
		matchCondition: "request.userInfo.username != 'system:node:' + request.name && " + isShuttingDown("object"),
		variables:      nodeVariables(id, stamp),
		rules:          []rule{shutdownMessage},
		failsOpen:      true,
	}
}

// NodeShuttingDown is the start of the message of the condition Ready while the kubelet shuts down. The kubelet only
// sets it if shutdownGracePeriod is configured.
const NodeShuttingDown = "node is shutting down"

// isShuttingDown returns an expression that is true if the condition Ready of root reports a shutdown.
func isShuttingDown(root string) string {
	return fmt.Sprintf("(has(%[1]s.status) && has(%[1]s.status.conditions) && %[1]s.status.conditions.exists(c, c.type == 'Ready' && c.status == 'False' && has(c.message) && "+
		"c.message.contains(%[2]s)))", root, quote(NodeShuttingDown))
}
