// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// terminalPhases are the phases of a pod that has stopped for good.
const terminalPhases = "['Failed', 'Succeeded']"

// kubeletName returns an expression for a sentence in a refusal that a kubelet with another name would get.
func kubeletName(node string) string {
	return "'. Holdfast requires the kubelet to be the user system:node:' + " + node +
		" + ' in the group system:nodes, and this request is from ' + request.userInfo.username"
}

// ifFromKubelet adds kubeletName to the refusal of a delete that may be a kubelet's.
var ifFromKubelet = " + (has(oldObject.metadata.deletionTimestamp) || request.userInfo.username.startsWith('system:node') ? " +
	kubeletName("variables.node") + " : '')"

// removalGradeDelete: A guarded pod cannot be deleted with a grace period of 0, as by `kubectl delete --force`. Its
// replacement would start while its containers may still write.
//
// Remedy: The pod's own kubelet is exempt. Delete the pod gracefully. If it has `terminationGracePeriodSeconds: 0`, that
// takes `--grace-period=1`, and its controller cannot delete it until you raise the value in the template. If its node is
// dead, power the node off, and Holdfast moves the pod.
//
// Implementation: Admission sees the effective grace period. It is absent if that of the stored object is 0 already.
var removalGradeDelete = rule{
	name:       "RemovalGradeDelete",
	operations: on(remove),
	allow: "variables.holdfast || variables.ownKubelet || variables.neverRan || variables.stopped || !variables.removalGrade" +
		" || variables.overridden",
	message: "'removing ' + variables.pod + ' at once is refused: ' + variables.why" + ifFromKubelet + " + '. ' + " + ifWithoutGrace + " + variables.way",
}

// ifWithoutGrace is the remedy for a pod that even a plain delete would remove at once.
const ifWithoutGrace = "(variables.incident == '' && has(oldObject.spec.terminationGracePeriodSeconds) && oldObject.spec.terminationGracePeriodSeconds == 0" +
	" ? 'It has terminationGracePeriodSeconds: 0, so set at least 1 in its template, and for this pod run: kubectl delete pod -n ' + variables.home + ' ' + " +
	"variables.name + ' --grace-period=1. ' : '')"

// controllerDelete: Kubernetes' node controller, taint eviction controller and pod garbage collector cannot delete a
// guarded pod. These controllers act on a node's state, and do not know whether the pod has stopped.
//
// Remedy: These controllers may delete an evictable pod with a grace period. Holdfast itself deletes a pod that a taint
// expels. See docs/concepts/hold.md#noexecute-taints-of-others.
//
// Implementation: Their deletes are graceful, but also end with the object removed, or with the container killed when
// the kubelet returns.
var controllerDelete = rule{
	name:       "ControllerDelete",
	operations: on(remove),
	allow:      "variables.holdfast || variables.neverRan || variables.stopped || variables.evictable || !(request.userInfo.username in " + quoteAll(hostControllers) + ")",
	message:    "'deleting ' + variables.pod + ' by ' + request.userInfo.username + ' is refused: ' + variables.why + '. ' + variables.way",
}

// terminalPhase: The status of a guarded pod cannot be changed to say that the pod has stopped. Kubernetes would then
// detach the pod's volumes.
//
// Remedy: Only the pod's own kubelet may report this.
//
// Implementation: The attach/detach, scheduler and StatefulSet controllers rely on the phase.
var terminalPhase = rule{
	name:       "TerminalPhase",
	operations: on(update),
	allow: "variables.holdfast || variables.ownKubelet || variables.neverRan || variables.stopped" +
		" || !(has(object.status) && has(object.status.phase) && object.status.phase in " + terminalPhases + ") || variables.overridden",
	message: "'phase ' + object.status.phase + ' of ' + variables.pod + ' is refused: only its own kubelet can say that it stopped; '" +
		" + variables.why + " + kubeletName("variables.node") + " + '. ' + variables.way",
}

// stoppedContainers: The status of a guarded pod cannot be changed to say that the pod's containers have stopped.
// Kubernetes would then detach the pod's volumes.
//
// Remedy: Only the pod's own kubelet may report this.
//
// Implementation: The attach/detach controller relies on the container statuses of terminating pods.
var stoppedContainers = rule{
	name:       "StoppedContainers",
	operations: on(update),
	allow: "variables.holdfast || variables.ownKubelet || variables.neverRan || variables.stopped || (" +
		stillRunning("initContainerStatuses") + " && " + stillRunning("containerStatuses") + " && " + stillRunning("ephemeralContainerStatuses") +
		") || variables.overridden",
	message: "'container statuses of ' + variables.pod + ' that no longer run are refused: only its own kubelet can say that they stopped; '" +
		" + variables.why + " + kubeletName("variables.node") + " + '. ' + variables.way",
}

// stillRunning returns an expression that is true if no container changes from running to stopped. A status that is
// neither terminated nor waiting counts as running, as in the attach/detach controller.
func stillRunning(list string) string {
	down := func(c string) string {
		return fmt.Sprintf("(has(%[1]s.state) && (has(%[1]s.state.terminated) || has(%[1]s.state.waiting)))", c)
	}
	return fmt.Sprintf("(!has(oldObject.status) || !has(oldObject.status.%[1]s) || oldObject.status.%[1]s.all(c, %[2]s || "+
		"(has(object.status) && has(object.status.%[1]s) && object.status.%[1]s.exists(n, n.name == c.name && !%[3]s))))",
		list, down("c"), down("n"))
}

// podAddress: The IP addresses in the status of a guarded pod cannot be changed, because Holdfast probes the
// application there.
//
// Remedy: Only the pod's own kubelet may change them.
var podAddress = rule{
	name:       "PodAddress",
	operations: on(update),
	allow:      "variables.holdfast || variables.ownKubelet || variables.neverRan || " + sameAddress("podIPs") + " && " + sameAddress("hostIPs"),
	message: "'changing the address of ' + variables.pod + ' is refused: only its own kubelet knows it, and Holdfast asks the application there " +
		"whether it lives; ' + variables.why + " + kubeletName("variables.node"),
}

// sameAddress returns an expression that is true if a list of addresses in the status does not change. The API server
// makes sure that podIP and hostIP equal the first elements.
func sameAddress(list string) string {
	of := func(root string) string {
		return fmt.Sprintf("(has(%[1]s.status) && has(%[1]s.status.%[2]s) ? %[1]s.status.%[2]s.map(a, has(a.ip) ? a.ip : '') : [])", root, list)
	}
	return "(" + of("object") + " == " + of("oldObject") + ")"
}

// podKeys: Labels, annotations and finalizers under `guard.holdfast.dev/` cannot be added, changed or removed on a pod,
// because the other rules rely on them.
//
// Remedy: Patch or apply the object instead of replacing it. From Kubernetes 1.36 on, the API server puts back most keys
// that an update leaves out. Holdfast removes its keys by itself. You may set the annotations that are meant for people: `approved`,
// `maintenance`, `drill`, `allow-copies` and `override`. See docs/concepts/hold.md#labels-annotations-and-finalizers-that-holdfast-writes.
//
// Implementation: An override may remove a hold, because otherwise pods would stay held forever if Holdfast is gone.
// The guard itself stays.
var podKeys = rule{
	name:       "PodKeys",
	operations: on(update),
	allow: "variables.holdfast || (variables.added.size() == 0 && (variables.removed.size() == 0 || " +
		"(variables.overridden && variables.removed.all(k, k.startsWith(" + quote("label "+v1alpha1.LabelHold+"=") + ")" +
		" || k == " + quote("finalizer "+v1alpha1.FinalizerHold) + "))))",
	message: "'changing guard.holdfast.dev keys of ' + variables.pod + ' (' + variables.changed.join(', ') + ') is refused: '" +
		" + 'they are for Holdfast to set and remove; ' + variables.why + '. ' + (variables.incident != '' ? variables.way : '" + leaveKeys +
		". To end the guard, set spec.mode of the app to Observe')",
}

// podOverrideKey: The annotation `guard.holdfast.dev/override` cannot be set or changed without a separate RBAC
// permission.
//
// Remedy: You need the verb `override`, which the ClusterRole `holdfast-break-glass` has. See docs/runbooks/held.md#4-as-a-last-resort-override-the-hold.
var podOverrideKey = rule{
	name:       "OverrideKey",
	operations: on(create, update),
	allow:      "variables.holdfast || " + overrideUntouched + " || variables.mayOverride",
	message: "'changing annotation " + v1alpha1.AnnotationOverride + " of ' + variables.pod + ' is refused: it needs the verb override on " +
		"guardedstatefulapps ' + variables.app + ' in namespace ' + variables.home + ', which ' + request.userInfo.username + ' does not have" + whoMayOverride + "'",
}

// heldDelete: A held pod cannot be deleted, not even gracefully.
//
// Remedy: The pod's own kubelet may complete a deletion that has already begun. Anybody may delete an evictable pod
// with a grace period. Otherwise, repair or reboot the node, which ends the hold. The app's status has the next steps.
var heldDelete = rule{
	name:       "HeldDelete",
	operations: on(remove),
	allow:      "variables.holdfast || (variables.ownKubelet && has(oldObject.metadata.deletionTimestamp)) || variables.evictable || variables.overridden",
	message:    "'deleting ' + variables.pod + ' is refused: ' + variables.why" + ifFromKubelet + " + '. ' + variables.way",
}

// bornHeld: A pod cannot be created with the label `guard.holdfast.dev/hold`. Only Holdfast decides which pods are
// held.
//
// Remedy: Remove the label from the pod template.
var bornHeld = rule{
	name:       "BornHeld",
	operations: on(create),
	allow:      "variables.holdfast",
	message:    "'label " + v1alpha1.LabelHold + " on new ' + variables.pod + ' is refused: only Holdfast holds pods. Take it out of the pod template, or see docs/runbooks/restore.md'",
}

// bornGuarded: A pod cannot be created with labels, annotations, finalizers or scheduling gates under
// `guard.holdfast.dev/`, except for those that are dropped or tolerated. Only Holdfast decides which pods are guarded
// and held.
//
// Remedy: Remove the keys from the pod template. See docs/concepts/hold.md#labels-annotations-and-finalizers-that-holdfast-writes.
//
// Implementation: A new pod may have the app label that follows from its claims, the gate, and the keys of a copy. If
// none of its claims is guarded yet, as during a restore, the label may name any app, and the manager corrects it. The
// label of another app than that of its claims would let the people who may override that app do so for this pod. The
// canary has no such exception. The rule BornHeld covers the label of a hold.
var bornGuarded = rule{
	name:       "BornGuarded",
	operations: on(create),
	allow: "variables.holdfast || (variables.added.all(k, " + isOneOf(append([]string{"label " + v1alpha1.LabelHold}, copiedPodKeys...)) +
		" || (variables.expected == '' ? !variables.canary && " + isOneOf([]string{"label " + v1alpha1.LabelApp}) +
		" : k == " + quote("label "+v1alpha1.LabelApp+"=") + " + variables.expected))" +
		" && variables.gates.all(g, g == " + quote(v1alpha1.GateNewcomer) + "))",
	message: "'' + (variables.added + variables.gates.map(g, 'gate ' + g)).join(', ') + ' on new ' + variables.pod + ' is refused: ' + (variables.expected == ''" +
		" ? 'it names no guarded claim of namespace ' + variables.home" +
		" : 'its claims make it a pod of app ' + variables.expected)" +
		" + ', and only Holdfast sets guard.holdfast.dev keys and gates. Take them out of the pod template, or see docs/runbooks/restore.md'",
}

// guardedPods returns the policy for guarded pods.
func guardedPods(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-guarded-pods",
		match:     match{"", "v1", []string{"pods", "pods/*"}, on(update, remove), v1alpha1.LabelApp},
		variables: podVariables(id, stamp, "oldObject"),
		rules: []rule{
			removalGradeDelete,
			controllerDelete,
			terminalPhase,
			stoppedContainers,
			podAddress,
			podKeys,
			podOverrideKey,
		},
		audited: true,
	}
}

// heldPods returns the policy for held pods.
func heldPods(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-held-pods",
		match:     match{"", "v1", []string{"pods", "pods/*"}, on(update, remove), v1alpha1.LabelHold},
		variables: podVariables(id, stamp, "oldObject"),
		rules: []rule{
			heldDelete,
			podKeys,
			podOverrideKey,
		},
		audited: true,
	}
}

// newGuardedPods returns the policy for new pods with Holdfast's keys.
func newGuardedPods(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-new-guarded-pods",
		match:     match{"", "v1", []string{"pods"}, on(create), ""},
		variables: append(podVariables(id, stamp, "object"), claimVariables()...),
		rules: []rule{
			bornGuarded,
			podOverrideKey,
		},
	}
}

// newHeldPods returns the policy that refuses new pods with the label of a hold.
func newHeldPods(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-new-held-pods",
		match:     match{"", "v1", []string{"pods"}, on(create), v1alpha1.LabelHold},
		variables: podVariables(id, stamp, "object"),
		rules: []rule{
			bornHeld,
		},
	}
}

// The commands in the refusals for pods name the namespace, because whoever gets such a refusal may have rights only there.
const (
	overrideCommand = "'kubectl guard override ' + variables.home + '/' + variables.name + ' --reason TEXT -n ' + variables.home"
	whereToLook     = "'kubectl describe gsa -n ' + variables.home + ', or with rights in the whole cluster kubectl get hi'"
	endsHold        = "Repairing or rebooting the node ends the hold. Next steps: kubectl describe gsa "
)

// podVariables returns the variables of the rules for pods. root is the pod to check: the stored one, or the new one on
// creation.
func podVariables(id Identity, stamp, root string) []variable {
	vars := []variable{
		id.holdfast(),
		{"home", "has(request.namespace) ? request.namespace : ''"},
		{"name", fmt.Sprintf("has(%[1]s.metadata.name) ? %[1]s.metadata.name : (has(%[1]s.metadata.generateName) ? %[1]s.metadata.generateName + '*' : '')", root)},
		{"canary", "variables.home == " + quote(id.withDefaults().Namespace) + " && variables.name.startsWith(" + quote(canaryPrefix) + ")"},
		{"stamp", versionSuffixIf("variables.canary", stamp)},
		{"pod", "'pod ' + variables.home + '/' + variables.name"},
		{"app", valueOf(root, "labels", v1alpha1.LabelApp)},
		{"incident", valueOf(root, "labels", v1alpha1.LabelHold)},
		{"node", fmt.Sprintf("has(%[1]s.spec.nodeName) ? %[1]s.spec.nodeName : ''", root)},
		{"ownKubelet", "variables.node != '' && request.userInfo.username == 'system:node:' + variables.node" +
			" && has(request.userInfo.groups) && 'system:nodes' in request.userInfo.groups"},
		{"neverRan", "variables.node == '' && !variables.canary"},
		{"stopped", fmt.Sprintf("has(%[1]s.status) && has(%[1]s.status.phase) && %[1]s.status.phase in %[2]s", root, terminalPhases)},
		{"removalGrade", "request.operation == 'DELETE' && (has(request.options.gracePeriodSeconds) ? request.options.gracePeriodSeconds == 0" +
			fmt.Sprintf(" : (has(%[1]s.metadata.deletionGracePeriodSeconds) && %[1]s.metadata.deletionGracePeriodSeconds == 0))", root)},
		// A pod that has stopped is removed by any delete.
		{"evictable", "variables.incident != '' && variables.incident == " + valueOf(root, "annotations", v1alpha1.AnnotationEvictable) + " && !variables.removalGrade && !variables.stopped"},
		{"why", "variables.incident != ''" +
			" ? 'it is held by HostIncident ' + variables.incident + ', and may still serve and write on node ' + variables.node" +
			" : 'it is guarded (app ' + variables.app + ') and may still be writing on host ' + variables.node"},
		{"way", "variables.incident != ''" +
			" ? '" + endsHold + "' + variables.app + ' -n ' + variables.home + '. Last resort, if you know that the pod has stopped: ' + " + overrideCommand +
			" : 'Delete it gracefully. If it does not end, or the host is dead, switch the host off, and Holdfast moves it safely: ' + " + whereToLook + " + '. " +
			"To override, annotate the pod with " + v1alpha1.AnnotationOverride + "=<reason> and repeat; it needs the verb override on guardedstatefulapps ' + variables.app"},
	}
	vars = append(vars, overrideVariables("variables.home", "variables.app")...)
	vars = append(vars, overrideKeyVariables()...)
	return append(vars, keyVariables()...)
}

// versionSuffixIf appends the policy version to messages for the canary, so that a proof sees which version answered.
func versionSuffixIf(condition, stamp string) string {
	return condition + " ? " + quote(" [policies "+stamp+"]") + " : ''"
}
