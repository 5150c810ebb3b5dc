// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"
	"slices"

	admissionv1 "k8s.io/api/admissionregistration/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// A repair changes a request that a rule would refuse into the nearest one that is safe. The rule stays in force behind it,
// for older API servers, and for a webhook that undoes the repair.

// repairable returns an expression that is false for the requests that reach the rules unchanged: those of the manager,
// overrides, and those for canaries, which managers of every version expect to be refused.
func repairable(id Identity) string {
	overridden := func(root string) string { return valueOf(root, "annotations", v1alpha1.AnnotationOverride) + " != ''" }
	return fmt.Sprintf("!(%s) && !(%s) && !(%s) && !(request.operation == 'UPDATE' && %s)",
		id.holdfast().expression, forCanary(id), overridden("object"), overridden("oldObject"))
}

// forCanary returns an expression that is true if the request names a canary.
func forCanary(id Identity) string {
	return fmt.Sprintf("has(request.namespace) && request.namespace == %s && has(request.name) && request.name.startsWith(%s)",
		quote(id.withDefaults().Namespace), quote(canaryPrefix))
}

// repair returns the spec of a policy that applies lists of patches to the matching requests for which needed is true.
func repair(id Identity, requests *admissionv1.MatchResources, needed string, patches ...string) admissionv1.MutatingAdmissionPolicySpec {
	return admissionv1.MutatingAdmissionPolicySpec{
		MatchConstraints: requests,
		MatchConditions:  []admissionv1.MatchCondition{{Name: "needs-repair", Expression: repairable(id) + " && (" + needed + ")"}},
		Mutations:        []admissionv1.Mutation{jsonPatch(patches...)},
	}
}

// keeping returns the policies that put back the keys which an update leaves out, as when a client writes a whole object
// from its manifest. Velero, for one, replaces the labels of a volume in the patch that restores its reclaim policy.
// They select objects as the rules do, and leave out subresources, so that they cost the kubelets' reports nothing.
func keeping(id Identity) []*admissionv1.MutatingAdmissionPolicy {
	updates := func(resource, label string) *admissionv1.MatchResources {
		return match{"", "v1", []string{resource}, on(update), label}.object()
	}
	storage := updates("persistentvolumes", v1alpha1.LabelGuardedVolume)
	storage.ResourceRules = slices.Concat(storage.ResourceRules,
		match{"storage.k8s.io", "v1", []string{"csidrivers", "volumeattachments"}, on(update), ""}.object().ResourceRules)
	return []*admissionv1.MutatingAdmissionPolicy{
		mutating("holdfast-keep-pod-keys", keepKeys(id, updates("pods", v1alpha1.LabelApp))),
		mutating("holdfast-keep-node-keys", keepKeys(id, updates("nodes", v1alpha1.LabelCarries))),
		mutating("holdfast-keep-namespace-keys", keepKeys(id, updates("namespaces", ""))),
		mutating("holdfast-keep-volume-label", keepKeys(id, storage)),
		mutating("holdfast-keep-app-finalizer", keepAppFinalizer(id)),
	}
}

// keepKeys puts back Holdfast's labels and annotations.
func keepKeys(id Identity, requests *admissionv1.MatchResources) admissionv1.MutatingAdmissionPolicySpec {
	needed := leftOut("labels") + ".size() > 0 || " + leftOut("annotations") + ".size() > 0"
	return repair(id, requests, needed, putBack("labels"), putBack("annotations"))
}

// leftOut returns an expression for the names of Holdfast's labels or annotations that an update removes, without the
// annotations that people set.
func leftOut(field string) string {
	ofPeople := []string{v1alpha1.AnnotationOverride, v1alpha1.AnnotationMaintenance}
	return fmt.Sprintf("%s.filter(k, k.startsWith(%s) && !(k in %s) && !(k in %s))",
		mapOf("oldObject", field), quote(prefix), quoteAll(ofPeople), mapOf("object", field))
}

func putBack(field string) string {
	return addIf("!has(object.metadata."+field+")", "/metadata/"+field, "{}") + " + " + leftOut(field) +
		fmt.Sprintf(".map(k, JSONPatch{op: 'add', path: '/metadata/%[1]s/' + jsonpatch.escapeKey(k), value: oldObject.metadata.%[1]s[k]})", field)
}

// keepAppFinalizer puts back the finalizer of a GuardedStatefulApp. Whoever removes it from a deleted app means to, and is
// better served by the refusal, which names the way out.
func keepAppFinalizer(id Identity) admissionv1.MutatingAdmissionPolicySpec {
	needed := "!has(oldObject.metadata.deletionTimestamp) && !" + finalizerKept(v1alpha1.FinalizerApp)
	return repair(id, ownKinds(on(update), "guardedstatefulapps").object(), needed,
		addIf("!has(object.metadata.finalizers)", "/metadata/finalizers", "[]"),
		add("/metadata/finalizers/-", quote(v1alpha1.FinalizerApp)))
}

// gracefulEvictions returns the policy that gives an eviction a grace period of 1 s in place of 0, so that the pod stays until
// its kubelet has stopped it.
func gracefulEvictions(id Identity) *admissionv1.MutatingAdmissionPolicy {
	return mutating("holdfast-graceful-evictions", repair(id, evictionRequests.object(), evictsAtOnce,
		addIf(mayEvictGuardedPod(id), "/deleteOptions/gracePeriodSeconds", "1")))
}

// leastGrace gives a new guarded pod a grace period of 1 s in place of 0. Otherwise the rule RemovalGradeDelete would refuse
// its controller's deletes, and an eviction that names no grace period would remove it at once.
func leastGrace(id Identity) string {
	const grace = "object.spec.terminationGracePeriodSeconds"
	needed := "has(" + grace + ") && " + grace + " == 0 && variables.expected != '' && " + repairable(id)
	return addIf(needed, "/spec/terminationGracePeriodSeconds", "1")
}
