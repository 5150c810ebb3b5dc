// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// heldEviction: A held pod cannot be evicted, so `kubectl drain` does not get past it.
//
// Remedy: An evictable pod may be evicted. Otherwise, repair or reboot the node, which ends the hold.
//
// Implementation: An eviction does not carry the pod's labels, so the policy reads the names of held pods from an
// annotation of the namespace.
var heldEviction = rule{
	name:       "HeldEviction",
	operations: on(create),
	allow:      "variables.holdfast || variables.held.size() == 0",
	message: "'evicting ' + variables.pod + ' is refused: it is held by HostIncident ' + variables.incident + ', and may still serve and write. " +
		endsHold + "-n ' + variables.home" +
		" + '. An eviction cannot be overridden. Only if you know that the pod has stopped, kubectl guard override deletes it'",
}

// removalGradeEviction: No pod in a namespace with guarded claims can be evicted with a grace period of 0. The rule
// covers unguarded pods too, because an eviction request does not show the pod's labels.
//
// Remedy: Evict the pod with a grace period of at least 1 s. From Kubernetes 1.36 on, the API server makes that change
// itself. See docs/concepts/hold.md#requests-that-are-repaired.
var removalGradeEviction = rule{
	name:       "RemovalGradeEviction",
	operations: on(create),
	allow:      "variables.holdfast || !variables.guarded || !variables.removalGrade",
	message: "'evicting ' + variables.pod + ' with grace period 0 is refused: namespace ' + variables.home + ' has guarded apps, and an eviction " +
		"does not say whether the pod is one of theirs. Evict it without a grace period of 0; if its host is dead, Holdfast releases " +
		"guarded pods once the host is proven off: kubectl get hi'",
}

var evictionRequests = match{"", "v1", []string{"pods/eviction"}, on(create), ""}

// evictsAtOnce is true for an eviction with a grace period of 0.
const evictsAtOnce = "has(object.deleteOptions) && has(object.deleteOptions.gracePeriodSeconds) && object.deleteOptions.gracePeriodSeconds == 0"

// mayEvictGuardedPod returns an expression that is true if the namespace lists a guarded claim or a held pod. The canaries'
// entries count only for the canaries, or they would stop a drain at the managers.
func mayEvictGuardedPod(id Identity) string {
	ofCanaries := fmt.Sprintf("request.namespace == %s && entry in %s",
		quote(id.withDefaults().Namespace), quoteAll([]string{canaryClaimEntry, canaryHeldEntry}))
	return fmt.Sprintf("(%s + %s).exists(entry, !(%s) || (%s))",
		namespaceEntries(v1alpha1.AnnotationClaims), namespaceEntries(v1alpha1.AnnotationHeld), ofCanaries, forCanary(id))
}

// evictions returns the policy for evictions, which selects pods by name.
func evictions(id Identity, stamp string) policy {
	return policy{
		name:  "holdfast-evictions",
		match: evictionRequests,
		variables: []variable{
			id.holdfast(),
			{"home", "has(request.namespace) ? request.namespace : ''"},
			{"name", "has(request.name) ? request.name : ''"},
			{"stamp", versionSuffixIf(forCanary(id), stamp)},
			{"pod", "'pod ' + variables.home + '/' + variables.name"},
			{"held", namespaceEntries(v1alpha1.AnnotationHeld) + ".filter(e, e == variables.name || e.startsWith(variables.name + '='))"},
			{"incident", "variables.held.size() == 0 || !variables.held[0].contains('=') ? '' : variables.held[0].substring(variables.held[0].indexOf('=') + 1)"},
			{"guarded", mayEvictGuardedPod(id)},
			{"removalGrade", evictsAtOnce},
		},
		rules: []rule{
			heldEviction,
			removalGradeEviction,
		},
	}
}

// namespaceEntries returns an expression for the entries of a comma-separated annotation of the request's namespace,
// trimmed and without empty ones.
func namespaceEntries(key string) string {
	return fmt.Sprintf("(has(namespaceObject.metadata.annotations) && %[1]s in namespaceObject.metadata.annotations"+
		" ? namespaceObject.metadata.annotations[%[1]s].split(',').map(e, e.trim()).filter(e, e != '') : [])", quote(key))
}
