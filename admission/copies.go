// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// A backup tool creates copies of objects, with the keys that Holdfast had set on the originals. A refusal would make the
// restore fail, or leave a volume empty. So API servers with MutatingAdmissionPolicy drop these keys, and the rules
// tolerate those that grant nothing, which the manager then corrects. The override annotation is never dropped: people
// set it, and the rule OverrideKey decides on it.

// droppingName is the name of the MutatingAdmissionPolicy for copies of cluster-wide objects, and of its binding.
const droppingName = "holdfast-drop-keys"

// AnnotationRecreated marks a GuardConfig that the manager created again without knowing its earlier spec.
const AnnotationRecreated = prefix + "made-anew"

// The keys that a new object may have, in the form of [keysOf] without the value.
var (
	copiedPodKeys = []string{"label " + v1alpha1.LabelTraffic, "annotation " + v1alpha1.AnnotationAsked, "annotation " + v1alpha1.AnnotationConstraints,
		"annotation " + v1alpha1.AnnotationEvictable, "annotation " + v1alpha1.AnnotationPinnedBy}
	copiedLists = []string{"annotation " + v1alpha1.AnnotationClaims, "annotation " + v1alpha1.AnnotationShared,
		"annotation " + v1alpha1.AnnotationHeld, "annotation " + v1alpha1.AnnotationAdmitted}
	copiedStorageKeys = []string{"label " + v1alpha1.LabelGuardedVolume}
	copiedOwnKeys     = []string{"label " + v1alpha1.LabelHold, "annotation " + AnnotationRecreated}
)

// isOneOf returns an expression that is true if the key k of [keysOf] is one of the keys, with any value.
func isOneOf(keys []string) string { return "k.split('=')[0] in " + quoteAll(keys) }

// tolerating returns the rule, which also allows new objects that have no other keys than these.
func (r rule) tolerating(keys []string) rule {
	r.allow += " || (request.operation == 'CREATE' && variables.added.all(k, " + isOneOf(keys) + "))"
	return r
}

// toleratingAdded is tolerating, also for an update that adds these keys and removes none.
func (r rule) toleratingAdded(keys []string) rule {
	r.allow += " || (variables.removed.size() == 0 && variables.added.all(k, " + isOneOf(keys) + "))"
	return r
}

// toleratingRestoredLabels returns the rule, which also allows an update of a PersistentVolume to drop its label if it sets the
// reclaim policy or another label. In just these cases Velero replaces all labels by those in the backup. It does not try again, so
// a refusal would leave the volume with the policy of its StorageClass, which is usually Delete.
func (r rule) toleratingRestoredLabels() rule {
	setsLabel := mapOf("object", "labels") + ".exists(k, !(k in oldObject.metadata.labels) || oldObject.metadata.labels[k] != object.metadata.labels[k])"
	r.allow += " || (request.operation == 'UPDATE' && variables.added.size() == 0 && variables.removed.all(k, " + isOneOf(copiedStorageKeys) + ")" +
		" && (object.spec.persistentVolumeReclaimPolicy != oldObject.spec.persistentVolumeReclaimPolicy || " + setsLabel + "))"
	return r
}

// hasKeys is true if the new object has one of Holdfast's keys.
var hasKeys = "(" + keysOf("object") + ").size() > 0"

// dropping returns the MutatingAdmissionPolicy that drops Holdfast's keys from new Namespaces, PersistentVolumes and
// CSIDrivers. [labelling] does it for pods.
func dropping(id Identity) *admissionv1.MutatingAdmissionPolicy {
	resources := match{"", "v1", []string{"namespaces", "persistentvolumes"}, on(create), ""}.object()
	resources.ResourceRules = append(resources.ResourceRules, match{"storage.k8s.io", "v1", []string{"csidrivers"}, on(create), ""}.object().ResourceRules...)
	return mutating(droppingName, admissionv1.MutatingAdmissionPolicySpec{
		MatchConstraints: resources,
		MatchConditions:  []admissionv1.MatchCondition{{Name: "copy-with-keys", Expression: "!(" + id.holdfast().expression + ") && " + hasKeys}},
		Mutations:        []admissionv1.Mutation{jsonPatch(dropPatch("labels"), dropPatch("annotations"))},
	})
}

// dropPatch removes Holdfast's labels or annotations.
func dropPatch(field string) string {
	return fmt.Sprintf("%s.filter(k, k.startsWith(%s) && k != %s).map(k, JSONPatch{op: 'remove', path: '/metadata/%s/' + jsonpatch.escapeKey(k)})",
		mapOf("object", field), quote(prefix), quote(v1alpha1.AnnotationOverride), field)
}

// dropPodKeys removes from a new pod all that Holdfast gave to its original: keys, the gate unless it uses a guarded claim,
// and the host that it was bound to. That host may not exist where the copy is to run.
func dropPodKeys() admissionv1.Mutation {
	const finalizers, gates = "object.metadata.finalizers", "object.spec.schedulingGates"
	remove := func(list, path, name, when string) string {
		return fmt.Sprintf("[%[3]s].filter(n, %[4]s && n in %[1]s).map(n, JSONPatch{op: 'remove', path: '%[2]s/' + string(%[1]s.indexOf(n))})", list, path, quote(name), when)
	}
	unbind := "['kubernetes.io/hostname'].filter(k, has(object.spec.nodeSelector) && k in object.spec.nodeSelector && 'on=' + object.spec.nodeSelector[k] in " +
		valueOf("object", "annotations", v1alpha1.AnnotationConstraints) + ".split(','))" +
		".map(k, JSONPatch{op: 'remove', path: '/spec/nodeSelector/' + jsonpatch.escapeKey(k)})"
	all := []string{dropPatch("labels"), dropPatch("annotations"), unbind,
		remove(finalizers+".map(f, string(f))", "/metadata/finalizers", v1alpha1.FinalizerHold, "has("+finalizers+")"),
		remove(gates+".map(g, string(g.name))", "/spec/schedulingGates", v1alpha1.GateNewcomer, "variables.expected == '' && has("+gates+")")}
	return jsonPatch("(" + strings.Join(all, " + ") + ").filter(p, !variables.keepsKeys)")
}

// keepsKeys returns a variable that is true for new pods whose keys are not dropped: those of the manager, and the
// canaries. With these, managers of every version test the rules BornGuarded and BornHeld.
func keepsKeys(id Identity) variable {
	return variable{"keepsKeys", fmt.Sprintf("%s || request.namespace == %s && variables.called.startsWith(%s)",
		id.holdfast().expression, quote(id.withDefaults().Namespace), quote(canaryPrefix))}
}
