// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// nodeDelete: A Node with guarded pods cannot be deleted. Kubernetes would conclude that the pods have stopped, and
// give their volumes to other pods.
//
// Remedy: Drain the node first. If the node is dead, wait until Holdfast has released its pods. A Node that has the
// finalizers of both Karpenter and Holdfast may be deleted, because these finalizers keep the Node object in place. See
// docs/guides/clouds.md#controllers-that-own-machines.
//
// Implementation: Karpenter deletes a Node before it drains it.
var nodeDelete = rule{
	name:       "NodeDelete",
	operations: on(remove),
	allow:      "variables.holdfast || variables.overridden || " + hasFinalizer("oldObject", v1alpha1.FinalizerNode) + " && " + hasFinalizer("oldObject", KarpenterFinalizer),
	message: "'deleting ' + variables.subject + ' by ' + request.userInfo.username + ' is refused: it carries guarded pods, and their volumes would be given to others while the pods may " +
		"still be writing there. Drain it first; Holdfast takes its label " + v1alpha1.LabelCarries + " off when no guarded pod is left, and the kubelet has reported their volumes as unmounted, which takes seconds. " +
		"If the host is dead, Holdfast releases them once it is proven off: kubectl get hi. ' + variables.way",
}

// outOfServiceTaint: The taint `node.kubernetes.io/out-of-service` cannot be added to a Node with guarded pods.
// Kubernetes would detach their volumes without asking the kubelet.
//
// Remedy: Holdfast sets this taint itself once the node is proven to be down.
//
// Implementation: The taint has that effect even on a Ready Node.
var outOfServiceTaint = rule{
	name:       "OutOfServiceTaint",
	operations: on(create, update),
	allow: "variables.holdfast || variables.overridden || !" + tainted("object", v1alpha1.TaintOutOfService) +
		" || (request.operation == 'UPDATE' && " + tainted("oldObject", v1alpha1.TaintOutOfService) + ")",
	message: "'taint " + v1alpha1.TaintOutOfService + " on ' + variables.subject + ' is refused: it carries guarded pods, and the taint takes their " +
		"volumes away while the pods may still be writing. Holdfast sets it itself once the host is proven off: kubectl get hi. ' + variables.way",
}

// nodeKeys: Holdfast's keys on a Node cannot be added, changed or removed. The reason and the remedy are those of
// `PodKeys`.
//
// Implementation: The maintenance annotation and the removal of the finalizer have rules of their own.
var nodeKeys = rule{
	name:       "NodeKeys",
	operations: on(create, update),
	allow: "variables.holdfast || variables.changed.all(k, k.startsWith(" + quote("+ annotation "+v1alpha1.AnnotationMaintenance+"=") + ") || k.startsWith(" +
		quote("- annotation "+v1alpha1.AnnotationMaintenance+"=") + ") || k == " + quote("- finalizer "+v1alpha1.FinalizerNode) + ")",
	message: keysMessage,
}

// nodeOverrideKey allows only callers with the verb override to set the annotation.
var nodeOverrideKey = clusterOverrideKey

// fencedTaint: The taint `guard.holdfast.dev/fenced` cannot be added, changed or removed. The taint keeps a returning
// kubelet from starting pods that have moved.
//
// Remedy: Holdfast removes the taint when the node is back. See docs/runbooks/return.md.
var fencedTaint = rule{
	name:       "FencedTaint",
	operations: on(update),
	allow:      "variables.holdfast || variables.overridden || " + fencedTaints("object") + " == " + fencedTaints("oldObject"),
	message: "'changing taint " + v1alpha1.TaintFenced + " of ' + variables.subject + ' is refused: Holdfast sets it when it fences the host and takes " +
		"it off when the host has come back clean: kubectl get hi. ' + variables.way",
}

// nodeIdentity: The boot ID, machine ID and system UUID of a Node with guarded pods cannot be changed. Holdfast uses
// these values to tell whether the node has rebooted. The rule also refuses to remove entries from
// `status.volumesInUse`.
//
// Remedy: Only the Node's own kubelet may make these changes.
//
// Implementation: volumesInUse tells attach/detach which volumes are still mounted.
var nodeIdentity = rule{
	name:       "NodeIdentity",
	operations: on(update),
	allow:      "variables.holdfast || variables.ownKubelet || (" + sameIdentity + " && " + stillListed("volumesInUse", "v") + ")",
	message: "'changing boot ID, system UUID, machine ID or volumes in use of ' + variables.subject + ' is refused: " +
		"only its own kubelet knows them' + " + kubeletName("variables.name"),
}

// attachedVolumes: Entries cannot be removed from `status.volumesAttached` of a Node with guarded pods.
//
// Remedy: Only Kubernetes' attach/detach controller may remove them.
//
// Implementation: That controller starts from this list after a restart.
var attachedVolumes = rule{
	name:       "AttachedVolumes",
	operations: on(update),
	allow:      "variables.holdfast || " + requestedBy(attachDetachController) + " || " + stillListed("volumesAttached", "v.name"),
	message:    "'taking volumes off the list of those attached to ' + variables.subject + ' is refused: only the attach/detach controller knows them'",
}

// fencedIdentity: The boot ID, machine ID and system UUID of a fenced Node cannot be changed. Holdfast uses these
// values to tell whether the node has rebooted.
//
// Remedy: Only the Node's own kubelet may make these changes.
//
// Implementation: A fenced host no longer has guarded pods, so nodeIdentity does not cover it.
var fencedIdentity = rule{
	name:       "FencedIdentity",
	operations: on(update),
	allow:      "variables.holdfast || variables.ownKubelet || " + fencedTaints("oldObject") + ".size() == 0 || " + sameIdentity,
	message: "'changing boot ID, system UUID or machine ID of ' + variables.subject + ' is refused: it is fenced, " +
		"and only its own kubelet can say that it has booted again' + " + kubeletName("variables.name"),
}

// sameIdentity is true if boot ID, system UUID and machine ID do not change.
var sameIdentity = func() string {
	of := func(root, field string) string {
		return fmt.Sprintf("(has(%[1]s.status) && has(%[1]s.status.nodeInfo) ? %[1]s.status.nodeInfo.%[2]s : '')", root, field)
	}
	var same []string
	for _, field := range []string{"bootID", "systemUUID", "machineID"} {
		same = append(same, of("object", field)+" == "+of("oldObject", field))
	}
	return "(" + strings.Join(same, " && ") + ")"
}()

// stillListed returns an expression that is true if the new status still has all entries of the old list. The
// expression key identifies an entry v.
func stillListed(list, key string) string {
	of := func(root string) string {
		return fmt.Sprintf("(has(%[1]s.status) && has(%[1]s.status.%[2]s) ? %[1]s.status.%[2]s.map(v, %[3]s) : [])", root, list, key)
	}
	return of("oldObject") + ".all(was, was in " + of("object") + ")"
}

// attachmentDelete: The VolumeAttachment of a guarded volume cannot be deleted, because the volume's pod may still
// write.
//
// Remedy: Kubernetes' attach/detach controller is exempt, unless the attachment is held. Delete the pod gracefully, and
// Kubernetes detaches the volume.
//
// Implementation: The attach/detach controller only detaches by force if no pod wants the volume. The other rules keep
// the guarded pod, and the attachment is held if that pod has ended.
var attachmentDelete = rule{
	name:       "AttachmentDelete",
	operations: on(remove),
	allow: "variables.holdfast || variables.overridden || " + requestedBy(attachDetachController) +
		" && (" + valueOf("oldObject", "labels", v1alpha1.LabelHold) + " == '' || has(oldObject.metadata.deletionTimestamp))",
	message: "'deleting ' + variables.subject + ' is refused: it attaches a guarded volume, and its writer may still be writing. Delete the pod " +
		"gracefully and Kubernetes detaches the volume; if the host is dead, Holdfast releases it once the host is proven off: kubectl get hi. ' + variables.way",
}

// attachmentState: The VolumeAttachment of a guarded volume cannot be marked as detached, or lose a finalizer, before
// its deletion has begun. Until then, nothing has asked the CSI driver to detach the volume.
//
// Remedy: Delete the pod gracefully, and Kubernetes detaches the volume.
//
// Implementation: The driver learns of the deletion by its finalizer, and its attacher changes neither the status nor
// the finalizers before that.
var attachmentState = rule{
	name:       "AttachmentState",
	operations: on(update),
	allow: "variables.holdfast || variables.overridden || has(oldObject.metadata.deletionTimestamp) || (" +
		"(!(has(oldObject.status) && oldObject.status.attached) || (has(object.status) && object.status.attached)) && " +
		"(!has(oldObject.metadata.finalizers) || oldObject.metadata.finalizers.all(f, has(object.metadata.finalizers) && f in object.metadata.finalizers)))",
	message: "'detaching ' + variables.subject + ' by its status or finalizers is refused: it attaches a guarded volume, its writer may still be writing, " +
		"and nothing has asked the driver to detach. Delete the pod gracefully and Kubernetes detaches the volume. ' + variables.way",
}

// attachmentKeys: Holdfast's keys on a VolumeAttachment cannot be added, changed or removed. The reason and the remedy
// are those of `PodKeys`.
//
// Implementation: An override may remove the finalizer.
var attachmentKeys = rule{
	name:       "AttachmentKeys",
	operations: on(create, update),
	allow:      "variables.holdfast || variables.changed.all(k, k == " + quote("- finalizer "+v1alpha1.FinalizerDetach) + " && variables.overridden)",
	message:    keysMessage,
}

// attachmentOverrideKey allows only callers with the verb override to set the annotation.
var attachmentOverrideKey = clusterOverrideKey

// namespaceKeys: Holdfast's keys on a Namespace cannot be added, changed or removed. The reason and the remedy are
// those of `PodKeys`.
//
// Implementation: The policies for evictions and labelling depend on these keys.
var namespaceKeys = keysRule("NamespaceKeys").tolerating(copiedLists)

// namespaceFinalize: A finalizer in the `spec` of a namespace with guarded claims or held pods can be removed only if
// the finalizer `kubernetes` stays. The other rules read that namespace's annotations.
//
// Remedy: Kubernetes' namespace controller is exempt. Leave the finalizers. A namespace that is being deleted disappears
// once its pods have stopped, or once Holdfast has released them.
var namespaceFinalize = rule{
	name:       "NamespaceFinalize",
	operations: on(update),
	allow: "variables.holdfast || " + requestedBy(namespaceController) + " || !variables.listed || (has(oldObject.spec) && has(oldObject.spec.finalizers)" +
		" ? oldObject.spec.finalizers.all(f, has(object.spec) && has(object.spec.finalizers) && f in object.spec.finalizers) : true)" +
		" || (has(object.spec) && has(object.spec.finalizers) && " + quote(string(corev1.FinalizerKubernetes)) + " in object.spec.finalizers)",
	message: "'taking finalizers off the spec of ' + variables.subject + ' is refused: it has guarded pods, and their protection needs the namespace. " +
		"Leave them: a namespace that is being deleted ends by itself once its pods have stopped or Holdfast has released them: kubectl get hi'",
}

// clusterOverrideKey is the rule OverrideKey for cluster-scoped objects.
var clusterOverrideKey = rule{
	name:       podOverrideKey.name,
	operations: on(create, update),
	allow:      "variables.holdfast || " + overrideUntouched + " || variables.mayOverride",
	message: "'changing annotation " + v1alpha1.AnnotationOverride + " of ' + variables.subject + ' is refused: it needs the verb override on " +
		"guardedstatefulapps in all namespaces, which ' + request.userInfo.username + ' does not have" + whoMayOverride + "'",
}

// keysRule returns a rule that refuses changes of Holdfast's labels, annotations and finalizers by others.
func keysRule(name string) rule {
	return rule{
		name:       name,
		operations: on(create, update),
		allow:      "variables.holdfast || variables.changed.size() == 0",
		message:    keysMessage,
	}
}

const keysMessage = "'changing guard.holdfast.dev keys of ' + variables.subject + ' (' + variables.changed.join(', ') + ') is refused: " +
	"they are for Holdfast to set and remove. " + leaveKeys + "'"

// leaveKeys is the remedy for a tool that writes a whole object from its manifest. No override lifts these rules.
const leaveKeys = "Leave them as they are: patch or apply the object instead of replacing it"

// nodes returns the policy for Nodes with guarded pods.
func nodes(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-nodes",
		match:     match{"", "v1", []string{"nodes", "nodes/*"}, on(create, update, remove), v1alpha1.LabelCarries},
		variables: nodeVariables(id, stamp),
		rules: []rule{
			nodeDelete,
			outOfServiceTaint,
			nodeIdentity,
			attachedVolumes,
			nodeKeys,
			nodeOverrideKey,
		},
		audited: true,
	}
}

// fencedNodes returns the policy for Holdfast's taint and finalizer on any Node, and for the identity of fenced Nodes.
// Those may have no guarded pods any more.
func fencedNodes(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-fenced-nodes",
		match:     match{"", "v1", []string{"nodes", "nodes/status"}, on(update), ""},
		variables: append(nodeVariables(id, stamp), id.provider()),
		rules: []rule{
			fencedTaint,
			fencedIdentity,
			nodeFinalizers,
		},
	}
}

// attachments returns the policy for VolumeAttachments of guarded volumes.
func attachments(id Identity, stamp string) policy {
	return policy{
		name: "holdfast-volumeattachments",
		match: match{"storage.k8s.io", "v1", []string{"volumeattachments", "volumeattachments/*"}, on(create, update, remove),
			v1alpha1.LabelGuardedVolume},
		variables: clusterVariables(id, stamp, "volumeattachment"),
		rules: []rule{
			attachmentDelete,
			attachmentState,
			attachmentKeys,
			attachmentOverrideKey,
		},
		audited: true,
	}
}

// namespaces returns the policy for the annotations of Namespaces that other policies read.
func namespaces(id Identity, stamp string) policy {
	return policy{
		name:  "holdfast-namespaces",
		match: match{"", "v1", []string{"namespaces", "namespaces/*"}, on(create, update), ""},
		variables: append(clusterVariables(id, stamp, "namespace"), variable{"listed", "request.operation == 'UPDATE' && (" +
			valueOf("oldObject", "annotations", v1alpha1.AnnotationClaims) + " != '' || " + valueOf("oldObject", "annotations", v1alpha1.AnnotationHeld) + " != '')"}),
		rules: []rule{
			namespaceKeys,
			namespaceFinalize,
		},
	}
}

// clusterVariables returns the variables of the rules for cluster-scoped objects. Messages call the object by kind.
func clusterVariables(id Identity, stamp, kind string) []variable {
	vars := []variable{
		id.holdfast(),
		{"name", "has(request.name) ? request.name : (request.operation == 'DELETE' ? oldObject.metadata.name : object.metadata.name)"},
		{"subject", quote(kind+" ") + " + variables.name"},
		{"stamp", versionSuffixIf("variables.name.startsWith("+quote(canaryPrefix)+")", stamp)},
		{"way", "'To override, annotate it with " + v1alpha1.AnnotationOverride + "=<reason> and repeat; it needs the verb override on " +
			"guardedstatefulapps in all namespaces'"},
	}
	vars = append(vars, overrideVariables("", "")...)
	vars = append(vars, overrideKeyVariables()...)
	return append(vars, keyVariables()...)
}

// nodeVariables returns clusterVariables for Nodes, and ownKubelet.
func nodeVariables(id Identity, stamp string) []variable {
	return append(clusterVariables(id, stamp, "node"), variable{"ownKubelet",
		"request.userInfo.username == 'system:node:' + variables.name && has(request.userInfo.groups) && 'system:nodes' in request.userInfo.groups"})
}

// tainted returns an expression that is true if root has a taint with the key. The effect is ignored, as by
// attach/detach.
func tainted(root, key string) string {
	return fmt.Sprintf("(has(%[1]s.spec) && has(%[1]s.spec.taints) && %[1]s.spec.taints.exists(t, t.key == %[2]s))", root, quote(key))
}

// fencedTaints returns an expression for Holdfast's taints on root, as "value:effect".
func fencedTaints(root string) string {
	return fmt.Sprintf("(has(%[1]s.spec) && has(%[1]s.spec.taints) ? %[1]s.spec.taints.filter(t, t.key == %[2]s)"+
		".map(t, (has(t.value) ? t.value : '') + ':' + t.effect) : [])", root, quote(v1alpha1.TaintFenced))
}
