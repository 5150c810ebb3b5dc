// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The names of these rules and policies are kept for compatibility: users match them in messages and audit logs.

// waitReason is the reason in messages why a pod has to wait.
const waitReason = "it names a claim that app ' + variables.expected + ' guards, another pod may be writing to it on another host, and its own name does " +
	"not rule that out"

// tryAgain ends the messages about a missing mutation. The API server reads the list of claims once to mutate a pod and
// again to validate it, and the list can change in between.
const tryAgain = ". Try again first, because this also happens if the list of guarded claims changes during the request"

// waitingPodOnNode: A pod that has to wait for a guarded volume, such as a backup Job's pod, cannot be created with
// `spec.nodeName`. Such a pod bypasses the scheduler, so no scheduling gate could stop it.
//
// Remedy: Use a `nodeSelector` instead of `spec.nodeName`. From Kubernetes 1.36 on, the API server turns the field
// into a node affinity itself, except in a mirror pod or one with an override. See
// docs/workloads/shared-volumes.md#tools-that-choose-the-node-themselves.
//
// Implementation: The API server also refuses gates on such pods.
var waitingPodOnNode = rule{
	name:       "NewcomerOnNode",
	operations: on(create),
	allow:      "!variables.mustWait || !variables.onNode",
	message: "'creating ' + variables.pod + ' with spec.nodeName is refused: " + waitReason + ". Take spec.nodeName out and use a nodeSelector; " +
		"Holdfast then lets the pod start once no other host may be writing'",
}

// ungatedWaitingPod: A pod on a guarded claim cannot be created without the scheduling gate that the API server should
// have added.
//
// Remedy: Try again, because the list of guarded claims may have changed during the request. If the refusal stays, check
// that the MutatingAdmissionPolicy that the message names is installed, and that no webhook removes the gate.
//
// Implementation: The pod could start before Holdfast has checked the volumes.
var ungatedWaitingPod = rule{
	name:       "UngatedNewcomer",
	operations: on(create),
	allow:      "!variables.mustWait || variables.gated || variables.onNode",
	message: "'creating ' + variables.pod + ' without the scheduling gate " + v1alpha1.GateNewcomer + " is refused: " + waitReason + ". The API server " +
		"puts the gate on by MutatingAdmissionPolicy " + labellingName + ": see that it is installed and that no webhook takes the gate off" + tryAgain + "'",
}

// bornUnguarded: A pod on a guarded claim cannot be created without the label `guard.holdfast.dev/app`, which the API
// server should have added.
//
// Remedy: Try again, because the list of guarded claims may have changed during the request. If the refusal stays, check
// that the MutatingAdmissionPolicy that the message names is installed, and that no webhook removes the label.
//
// Implementation: The other policies match that label.
var bornUnguarded = rule{
	name:       "BornUnguarded",
	operations: on(create),
	allow:      "variables.expected == '' || variables.app != ''",
	message: "'creating ' + variables.pod + ' without the label " + v1alpha1.LabelApp + "=' + variables.expected + ' is refused: it names a claim that app ' + " +
		"variables.expected + ' guards. The API server puts the label on by MutatingAdmissionPolicy " + labellingName + ": see that it is installed " +
		"and that no webhook takes the label off" + tryAgain + "'",
}

// gateRemoval: The scheduling gate `guard.holdfast.dev/newcomer` cannot be removed, because a pod on another node may
// still write to the claim.
//
// Remedy: Wait. Holdfast removes the gate once no such pod is left.
//
// Implementation: Gates cannot be added to existing pods.
var gateRemoval = rule{
	name:       "NewcomerGate",
	operations: on(update),
	allow:      "variables.holdfast || variables.lifted.size() == 0 || variables.overridden",
	message: "'lifting gate ' + variables.lifted.join(', ') + ' of ' + variables.pod + ' is refused: a pod on another host may still be writing to a claim that " +
		"it names. If you know that none is: ' + " + overrideCommand + " + ', which needs the verb override on guardedstatefulapps. " +
		"Otherwise Holdfast lifts the gate once it has seen that: ' + " + whereToLook,
}

// waitingPods returns the policy for pods that must wait but name their Node. Every API server can enforce it.
func waitingPods(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-newcomers",
		match:     match{"", "v1", []string{"pods"}, on(create), ""},
		variables: append(podVariables(id, stamp, "object"), claimVariables()...),
		rules: []rule{
			waitingPodOnNode,
		},
	}
}

const gatedWaitingPodsName = "holdfast-gated-newcomers"

// gatedWaitingPods returns the policy for pods without label and gate. It needs an API server that adds both. In an upgraded
// cluster it fails open. That admits no further pod: the mutating policy computes the same variables, and fails closed.
func gatedWaitingPods(id Identity, stamp string) policy {
	return policy{
		name:      gatedWaitingPodsName,
		match:     match{"", "v1", []string{"pods"}, on(create), ""},
		variables: append(podVariables(id, stamp, "object"), claimVariables()...),
		rules: []rule{
			ungatedWaitingPod,
			bornUnguarded,
		},
		needsMutatingPolicies: true,
	}
}

// gates returns the policy for removing gates. It matches all pods, because a pod with a gate from its template may not
// have the label yet. Only updates of the main resource can remove gates, so the kubelets' status updates do not match.
func gates(id Identity, stamp string) policy {
	return policy{
		name:  "holdfast-gates",
		match: match{"", "v1", []string{"pods"}, on(update), ""},
		variables: append(podVariables(id, stamp, "oldObject"),
			variable{"kept", gatesOf("object")},
			variable{"lifted", gatesOf("oldObject") + ".filter(g, !(g in variables.kept))"}),
		rules: []rule{
			gateRemoval,
		},
		audited: true,
	}
}
