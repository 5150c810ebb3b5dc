// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const shutdownPolicy = "holdfast-shutdowns/"

// readyCondition returns a patch that sets status and message of the condition Ready.
func readyCondition(status, message string) string {
	return `{"status":{"conditions":[{"type":"Ready","status":"` + status + `","reason":"KubeletNotReady","message":"` + message + `"}]}}`
}

const (
	shuttingDown          = "node is shutting down"
	shuttingDownAndOthers = "[container runtime is down, node is shutting down]"
	labelStatus           = `{"metadata":{"labels":{"example.com/team":"a"}}}`
)

// shuttingDownNode is a Node with guarded pods whose kubelet has reported a shutdown.
func shuttingDownNode(name string) client.Object {
	n := node(carries, nil)(name).(*corev1.Node)
	n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionFalse, Reason: "KubeletNotReady", Message: shuttingDown}}
	return n
}

// shutdownAttempts are requests that report a shutdown in a Node's status.
var shutdownAttempts = map[string]clusterAttempt{
	"its own kubelet":                                                     {node(carries, nil), kubeletOfNode, changeStatus(readyCondition("False", shuttingDown)), "", nil},
	"its own kubelet, among other errors":                                 {node(carries, nil), kubeletOfNode, changeStatus(readyCondition("False", shuttingDownAndOthers)), "", nil},
	"another kubelet":                                                     {node(carries, nil), ownKubelet, changeStatus(readyCondition("False", shuttingDown)), shutdownPolicy + "ShutdownMessage", nil},
	"a user who may patch nodes/status":                                   {node(carries, nil), alice, changeStatus(readyCondition("False", shuttingDown)), shutdownPolicy + "ShutdownMessage", []string{"node x-", "only its own kubelet", "guard.holdfast.dev/maintenance=30m"}},
	"a user, among other errors":                                          {node(carries, nil), alice, changeStatus(readyCondition("False", shuttingDownAndOthers)), shutdownPolicy + "ShutdownMessage", nil},
	"the node controller":                                                 {node(carries, nil), taintManager, changeStatus(readyCondition("False", shuttingDown)), shutdownPolicy + "ShutdownMessage", nil},
	"a user, with status Unknown, which Holdfast ignores":                 {node(carries, nil), alice, changeStatus(readyCondition("Unknown", shuttingDown)), "", nil},
	"a user, on a node without guarded pods":                              {node(nil, nil), alice, changeStatus(readyCondition("False", shuttingDown)), "", nil},
	"the node controller reports that the kubelet stopped posting status": {shuttingDownNode, taintManager, changeStatus(readyCondition("Unknown", "Kubelet stopped posting node status.")), "", nil},
	"a user changes other fields after the kubelet's report":              {shuttingDownNode, alice, changeStatus(labelStatus), "", nil},
	"a user sets Ready to True after the kubelet's report":                {shuttingDownNode, alice, changeStatus(nodeReady), "", nil},
}

func TestShutdowns(t *testing.T) { runCluster(t, shutdownAttempts) }
