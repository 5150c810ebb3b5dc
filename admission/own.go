// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// openIncident: An open HostIncident cannot be deleted, because Holdfast acts on what the incident has recorded.
//
// Remedy: Wait until the incident is `Closed` or `Retired`. An observe-only incident, which is for apps in mode
// `Observe`, may be deleted at any time. See docs/concepts/overview.md#incidents-that-only-observe.
var openIncident = rule{
	name:       "OpenIncident",
	operations: on(remove),
	allow: "variables.holdfast || (has(oldObject.spec.observeOnly) && oldObject.spec.observeOnly) || (has(oldObject.status) && has(oldObject.status.step) && oldObject.status.step in [" +
		quote(string(v1alpha1.StepClosed)) + ", " + quote(string(v1alpha1.StepRetired)) + "])",
	message: "'deleting ' + variables.subject + ' is refused: it is not closed, and what it holds would be held without a reason to read. " +
		"It closes once its host is back or retired: kubectl get hi ' + variables.name",
}

// incidentBirth: A HostIncident cannot be created by hand or restored from a backup.
//
// Remedy: Holdfast opens an incident by itself when a node fails.
//
// Implementation: The names of incidents are unique per boot, which prevents two journals for one boot.
var incidentBirth = rule{
	name:       "IncidentBirth",
	operations: on(create),
	allow:      "variables.holdfast",
	message:    "'creating ' + variables.subject + ' is refused: Holdfast opens the journal of a host itself. To have a host fenced, see docs/runbooks/held.md'",
}

// journal: The status of a HostIncident cannot be written.
//
// Remedy: Only Holdfast writes that status. To approve a fence, annotate the incident. See docs/runbooks/blocked.md#awaitingapproval.
var journal = statusRule("Journal", "it is the journal of what was seen and done, and Holdfast acts by it. To approve a fence, annotate the incident with "+
	v1alpha1.AnnotationApproved+"=<its spec.bootID>")

// incidentKeys: Holdfast's keys on a HostIncident cannot be added, changed or removed. The reason and the remedy are
// those of `PodKeys`.
//
// Implementation: The approval is exempt, because people set it.
var incidentKeys = rule{
	name:       "IncidentKeys",
	operations: on(update),
	allow:      "variables.holdfast || variables.changed.all(k, k.contains(" + quote("annotation "+v1alpha1.AnnotationApproved+"=") + "))",
	message:    keysMessage,
}

// appKeys: Holdfast's keys on a GuardedStatefulApp cannot be added, changed or removed. The reason and the remedy are
// those of `PodKeys`.
//
// Implementation: Creation is not checked, because a backup may restore an app with the keys. An override may remove
// them if no manager is left to do it. The annotation that allows copies is exempt, because people set it.
var appKeys = rule{
	name:       "AppKeys",
	operations: on(update),
	allow: "variables.holdfast || (variables.added + variables.removed).all(k, " + isOneOf([]string{"annotation " + v1alpha1.AnnotationAllowCopies}) + ")" +
		" || (variables.overridden && variables.added.size() == 0)",
	message: keysMessage + " + (variables.added.size() == 0 ? '. ' + variables.way : '')",
}

// appOverrideKey allows only callers with the verb override to set the annotation.
var appOverrideKey = clusterOverrideKey

var (
	// appStatus: The status of a GuardedStatefulApp cannot be written. Only Holdfast writes that status.
	appStatus = statusRule("AppStatus", "it is what Holdfast has found")
	// profileStatus: The status of a FencingProfile cannot be written. Only Holdfast writes that status.
	profileStatus = statusRule("ProfileStatus", "it is what Holdfast has found")
	// configStatus: The status of the GuardConfig cannot be written. Only Holdfast writes that status.
	configStatus = statusRule("ConfigStatus", "it is what Holdfast has found")
)

// statusRule returns a rule that allows only Holdfast to write a status.
func statusRule(name, why string) rule {
	return rule{
		name:       name,
		operations: on(update),
		allow:      "variables.holdfast || !has(request.subResource) || request.subResource != 'status'",
		message:    "'writing the status of ' + variables.subject + ' is refused: " + why + "'",
	}
}

var (
	// configDelete: While an incident is open, the GuardConfig cannot be deleted. Holdfast could no longer release the
	// held pods.
	//
	// Remedy: Wait until no HostIncident is open.
	configDelete = holdingDeleteRule("ConfigDelete")
	// kindDelete: While an incident is open, Holdfast's CRDs cannot be deleted. Holdfast could no longer release the
	// held pods.
	//
	// Remedy: Wait until no HostIncident is open.
	//
	// Implementation: Deleting a definition deletes all its objects, without an admission request for each.
	kindDelete = holdingDeleteRule("KindDelete")
)

func holdingDeleteRule(name string) rule {
	return rule{
		name:       name,
		operations: on(remove),
		allow:      "variables.holdfast || !variables.holding || variables.overridden",
		message: "'deleting ' + variables.subject + ' is refused: pods are held, and Holdfast could not say why, nor release them. Wait until " +
			"no HostIncident is open: kubectl get hi. ' + variables.way",
	}
}

// kindServed: While an incident is open, a version of one of Holdfast's CRDs cannot be set to `served: false`. Holdfast
// could no longer release the held pods.
//
// Remedy: Wait until no HostIncident is open.
var kindServed = rule{
	name:       "KindServed",
	operations: on(update),
	allow: "variables.holdfast || !variables.holding || variables.overridden || oldObject.spec.versions.all(was, !was.served || " +
		"object.spec.versions.exists(v, v.name == was.name && v.served))",
	message: "'no longer serving a version of ' + variables.subject + ' is refused: pods are held, and Holdfast could not read why. Wait until " +
		"no HostIncident is open: kubectl get hi. ' + variables.way",
}

// kindKeys: Holdfast's keys on Holdfast's CRDs cannot be added, changed or removed. The reason and the remedy are those
// of `PodKeys`.
//
// Implementation: The label means that an incident is open. Managers before policy version 6 only know the label. An
// update may drop it if the condition says the same: OLM does so on every upgrade.
var kindKeys = rule{
	name:       "KindKeys",
	operations: on(create, update),
	allow:      "variables.holdfast || variables.changed.size() == 0 || (request.operation == 'UPDATE' && " + hasHoldingCondition("object") + ")",
	message:    keysMessage,
}.tolerating(copiedOwnKeys)

// kindStatus: The condition `HoldfastHolding` of Holdfast's CRDs cannot be changed. The condition protects the CRDs
// while an incident is open.
//
// Remedy: Holdfast removes the condition when no incident is open.
var kindStatus = rule{
	name:       "KindStatus",
	operations: on(update),
	allow:      "variables.holdfast || " + hasHoldingCondition("object") + " == " + hasHoldingCondition("oldObject"),
	message: "'changing condition " + v1alpha1.KindConditionHolding + " of ' + variables.subject + ' is refused: it says whether pods are held, and Holdfast " +
		"takes it off once no HostIncident is open: kubectl get hi'",
}

var (
	// configKeys: Holdfast's keys on the GuardConfig cannot be added, changed or removed. The reason and the remedy are
	// those of `PodKeys`.
	configKeys        = keysRule("ConfigKeys").tolerating(copiedOwnKeys)
	configOverrideKey = clusterOverrideKey
	kindOverrideKey   = clusterOverrideKey
)

// incidents returns the policy for HostIncidents.
func incidents(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-incidents",
		match:     ownKinds(on(create, update, remove), "hostincidents", "hostincidents/*"),
		variables: clusterVariables(id, stamp, "hostincident"),
		rules: []rule{
			openIncident,
			incidentBirth,
			journal,
			incidentKeys,
		},
	}
}

// apps returns the policy for GuardedStatefulApps.
func apps(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-apps",
		match:     ownKinds(on(update), "guardedstatefulapps", "guardedstatefulapps/*"),
		variables: clusterVariables(id, stamp, "guardedstatefulapp"),
		rules: []rule{
			appKeys,
			appStatus,
			appOverrideKey,
		},
		audited: true,
	}
}

// profiles returns the policy for FencingProfiles.
func profiles(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-profiles",
		match:     ownKinds(on(update), "fencingprofiles/*"),
		variables: clusterVariables(id, stamp, "fencingprofile"),
		rules: []rule{
			profileStatus,
		},
	}
}

// configs returns the policy for the GuardConfig.
func configs(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-configs",
		match:     ownKinds(on(create, update, remove), "guardconfigs", "guardconfigs/*"),
		variables: append(clusterVariables(id, stamp, "guardconfig"), holdingVariable()),
		rules: []rule{
			configDelete,
			configKeys,
			configStatus,
			configOverrideKey,
		},
		audited: true,
	}
}

// kinds returns the policy for Holdfast's CustomResourceDefinitions. It selects them by name, because an installer that
// applies them again may drop labels.
func kinds(id Identity, stamp string) policy {
	marked := holdingVariable()
	marked.expression = "(" + marked.expression + ") || (request.operation != 'CREATE' && " + hasHoldingCondition("oldObject") + ")"
	return policy{
		name:           "holdfast-kinds",
		match:          match{"apiextensions.k8s.io", "v1", []string{"customresourcedefinitions", "customresourcedefinitions/*"}, on(create, update, remove), ""},
		matchCondition: "(request.operation == 'DELETE' ? oldObject : object).metadata.name.endsWith(" + quote("."+v1alpha1.GroupVersion.Group) + ")",
		variables:      append(clusterVariables(id, stamp, "customresourcedefinition"), marked),
		rules: []rule{
			kindDelete,
			kindServed,
			kindStatus,
			kindKeys,
			kindOverrideKey,
		},
		audited: true,
	}
}

// ownKinds matches resources of Holdfast's API group.
func ownKinds(operations []operation, resources ...string) match {
	return match{v1alpha1.GroupVersion.Group, v1alpha1.GroupVersion.Version, resources, operations, ""}
}

// hasHoldingCondition returns an expression that is true if the definition has the condition that an incident is open.
func hasHoldingCondition(root string) string {
	return fmt.Sprintf("(has(%[1]s.status) && has(%[1]s.status.conditions) && dyn(%[1]s.status.conditions) != null && "+
		"%[1]s.status.conditions.exists(c, c.type == %[2]s && c.status == 'True'))",
		root, quote(v1alpha1.KindConditionHolding))
}

// holdingVariable returns the variable holding: whether the stored object has the label that an incident is open.
func holdingVariable() variable {
	return variable{"holding", "request.operation != 'CREATE' && " + valueOf("oldObject", "labels", v1alpha1.LabelHold) + " != ''"}
}
