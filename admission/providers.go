// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import "github.com/holdfast-dev/holdfast/api/v1alpha1"

const (
	// KarpenterFinalizer keeps a deleted Node until Karpenter has drained it and its instance is terminated.
	KarpenterFinalizer = "karpenter.sh/termination"
	// ReasonDeletingNode is the reason of the Event by which a cloud controller manager says that a Node's instance does not
	// exist. It records the Event in the namespace default, and then tries to delete the Node.
	ReasonDeletingNode = "DeletingNode"
)

const listAccount = "If ' + request.userInfo.username + ' is its account, add it to spec.providers.accounts of the GuardConfig"

// providerEvent: An Event with the reason `DeletingNode` cannot be written in the namespace `default`. Holdfast takes
// that Event as the cloud's report that a machine is gone.
//
// Remedy: The users in `providers.accounts` are exempt. If your cloud controller manager is refused, add its
// ServiceAccount there. See docs/guides/clouds.md#the-providers-report-is-a-proof.
var providerEvent = rule{
	name:       "ProviderEvent",
	operations: on(create, update),
	allow:      "variables.provider",
	message: "'an Event with the reason " + ReasonDeletingNode + " is refused: Holdfast takes it as proof that a machine is gone, so only the cloud controller " +
		"manager may record it. " + listAccount + "'",
}

// nodeFinalizers: The finalizers of Karpenter and Holdfast cannot be removed from a Node while guarded pods or volumes
// are left on the Node. Holdfast takes the removal of Karpenter's finalizer as a report that the machine is gone.
//
// Remedy: The users in `providers.accounts` of the GuardConfig may remove Karpenter's finalizer. If Karpenter itself is
// refused, add its ServiceAccount there. See docs/guides/settings.md.
//
// Implementation: Not even an override removes Karpenter's finalizer alone.
var nodeFinalizers = rule{
	name:       "NodeFinalizers",
	operations: on(update),
	allow: "variables.holdfast || !" + hasFinalizer("oldObject", v1alpha1.FinalizerNode) + " || (" + hasFinalizer("object", v1alpha1.FinalizerNode) +
		" ? variables.provider || " + finalizerKept(KarpenterFinalizer) + " : variables.overridden)",
	message: "'taking finalizers off ' + variables.subject + ' is refused: guarded pods or volumes are left on it, and only Karpenter can tell that its machine is gone. " +
		listAccount + ". ' + variables.way + ', and works only if the request also takes off " + v1alpha1.FinalizerNode + "'",
}

// providerEvents returns the policy for the Events of cloud controllers. Both API groups serve the same Events.
func providerEvents(id Identity) policy {
	return policy{
		name:           "holdfast-provider-events",
		match:          match{"", "v1", []string{"events"}, on(create, update), ""},
		alsoGroup:      "events.k8s.io",
		namespace:      "default",
		matchCondition: "has(object.reason) && object.reason == " + quote(ReasonDeletingNode),
		variables:      []variable{id.provider(), {"stamp", "''"}},
		rules:          []rule{providerEvent},
	}
}

// provider returns a variable that is true for requests of the cloud's own controllers, and of the manager.
func (id Identity) provider() variable {
	return variable{"provider", "request.userInfo.username in " + quoteAll(append([]string{id.Username()}, id.withDefaults().Providers...))}
}
