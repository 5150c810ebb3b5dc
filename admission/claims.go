// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package admission

import (
	"fmt"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// claimProtected: The finalizer `kubernetes.io/pvc-protection` cannot be removed from a guarded claim.
//
// Remedy: Kubernetes' own controller removes this finalizer once the claim is no longer used.
var claimProtected = rule{
	name:       "ClaimProtection",
	operations: on(update),
	allow:      "variables.holdfast || " + requestedBy(pvcProtectionController) + " || variables.guards.size() == 0 || " + finalizerKept("kubernetes.io/pvc-protection") + " || variables.overridden",
	message: "'taking the finalizer kubernetes.io/pvc-protection off ' + variables.subject + ' is refused: app ' + variables.app + ' guards the claim, and a pod may still be " +
		"writing to it. Kubernetes takes it off once no pod uses the claim. " + deletesData + ". To override, annotate the claim with " + v1alpha1.AnnotationOverride +
		"=<reason> and repeat; it needs the verb override on guardedstatefulapps ' + variables.app",
}

// deletesData belongs into every message after which somebody may delete a claim. Delete is the default of dynamic volumes.
const deletesData = "With the reclaim policy Delete, deleting the claim destroys the data on its volume"

// claimOverrideKey allows only callers with the verb override to set the annotation.
var claimOverrideKey = rule{
	name:       podOverrideKey.name,
	operations: on(update),
	allow:      "variables.holdfast || variables.guards.size() == 0 || " + overrideUntouched + " || variables.mayOverride",
	message: "'changing annotation " + v1alpha1.AnnotationOverride + " of ' + variables.subject + ' is refused: it needs the verb override on " +
		"guardedstatefulapps ' + variables.app + ' in its namespace, which ' + request.userInfo.username + ' does not have" + whoMayOverride + "'",
}

// volumeProtected: The finalizer `kubernetes.io/pv-protection` cannot be removed from a guarded volume.
//
// Remedy: Kubernetes' own controller removes this finalizer once the volume is no longer used.
var volumeProtected = rule{
	name:       "VolumeProtection",
	operations: on(update),
	allow:      "variables.holdfast || " + requestedBy(pvProtectionController) + " || " + finalizerKept("kubernetes.io/pv-protection") + " || variables.overridden",
	message: "'taking the finalizer kubernetes.io/pv-protection off ' + variables.subject + ' is refused: a guarded claim is bound to it, and a pod may still " +
		"be writing. Kubernetes takes it off once the claim is gone. " + deletesData + ". ' + variables.way",
}

// volumeBinding: The `claimRef` of a guarded PersistentVolume cannot be changed or removed. A second pod could write to
// the volume through another claim.
//
// Remedy: Kubernetes' volume binder is exempt. Stop the pods that use the volume, set `spec.mode` of their app to `Observe`,
// and repeat the change. Keep the old claim until the volume is bound to the new one: with the reclaim policy `Delete`,
// deleting a bound claim destroys the data. See docs/workloads/shared-volumes.md#move-a-volume-to-another-claim.
var volumeBinding = rule{
	name:       "VolumeBinding",
	operations: on(update),
	allow:      "variables.holdfast || " + requestedBy(pvBinderController) + " || " + claimRef("object") + " == " + claimRef("oldObject") + " || variables.overridden",
	message: "'binding ' + variables.subject + ' to another claim, or to none, is refused: a guarded claim is bound to it, and through another one a second pod could " +
		"write. Stop the pods that use it, set spec.mode of their GuardedStatefulApp to Observe, in Git if it is applied from there, and repeat. " +
		"Keep the old claim until then. " + deletesData + ". ' + variables.way",
}

// driverAttach: A CSIDriver with `attachRequired: false` cannot be created while guarded volumes of that driver are
// attached. Kubernetes would detach them under the running pods.
//
// Remedy: Set `attachRequired: true`, or stop the pods first.
//
// Implementation: The attach/detach controller does nothing while the CSIDriver is missing, so an installer may delete
// and recreate it.
var driverAttach = rule{
	name:       "DriverAttach",
	operations: on(create),
	allow:      "variables.holdfast || !has(object.spec.attachRequired) || object.spec.attachRequired || params.spec.attacher != object.metadata.name",
	message: "'creating ' + variables.subject + ' with spec.attachRequired: false is refused: guarded volumes of this driver are attached (volumeattachment ' + params.metadata.name + " +
		"'), and Kubernetes would detach them while their writers may still be writing. Set spec.attachRequired to true, or stop the pods that use them first'",
}

var (
	// volumeKeys: Holdfast's keys on a PersistentVolume cannot be added, changed or removed. The reason and the remedy
	// are those of `PodKeys`. An update that sets the reclaim policy or another label may drop Holdfast's label, as the last step
	// of a restore by Velero does. Holdfast then puts it back.
	volumeKeys        = keysRule("VolumeKeys").toleratingAdded(copiedStorageKeys).toleratingRestoredLabels()
	volumeOverrideKey = clusterOverrideKey
	// driverKeys: Holdfast's keys on a CSIDriver cannot be added, changed or removed. The reason and the remedy are
	// those of `PodKeys`.
	driverKeys        = keysRule("DriverKeys").tolerating(copiedStorageKeys)
	driverOverrideKey = clusterOverrideKey
)

// heldVolumeLabel: Before Kubernetes 1.36, an update cannot drop Holdfast's label from a PersistentVolume while that volume is
// held, or a pod in the namespace of its claim. A restore by Velero then ends as `PartiallyFailed`, and the volume keeps the
// reclaim policy of its StorageClass.
//
// Remedy: Set the reclaim policy with a patch that leaves the label, as the message shows. With the policy `Delete`, deleting the
// claim destroys the data.
var heldVolumeLabel = rule{
	name:       "HeldVolumeLabel",
	operations: on(update),
	allow:      "variables.holdfast || !variables.inForce || !(variables.podHeld || variables.volumeHeld)",
	message: "'dropping the label " + v1alpha1.LabelGuardedVolume + " of persistentvolume ' + object.metadata.name + ' is refused: HostIncident ' + params.metadata.name + " +
		"' holds it, or a pod in the namespace of its claim. Its reclaim policy stays ' + oldObject.spec.persistentVolumeReclaimPolicy + '. " + deletesData + ". " +
		"Repeat the change without that label: kubectl patch pv ' + object.metadata.name + ' -p \\'{\"spec\":{\"persistentVolumeReclaimPolicy\":\"' + " +
		"object.spec.persistentVolumeReclaimPolicy + '\"}}\\''",
}

// finalizerKept returns an expression that is true if the finalizer is not removed.
func finalizerKept(finalizer string) string {
	return "(!" + hasFinalizer("oldObject", finalizer) + " || " + hasFinalizer("object", finalizer) + ")"
}

func hasFinalizer(root, finalizer string) string {
	return fmt.Sprintf("(has(%[1]s.metadata.finalizers) && %[2]s in %[1]s.metadata.finalizers)", root, quote(finalizer))
}

// claimRef returns an expression for the claim that a volume is bound to.
func claimRef(root string) string {
	field := func(name string) string {
		return fmt.Sprintf("(has(%[1]s.spec.claimRef) && has(%[1]s.spec.claimRef.%[2]s) ? %[1]s.spec.claimRef.%[2]s : '')", root, name)
	}
	return "(" + field("namespace") + " + '/' + " + field("name") + " + '/' + " + field("uid") + ")"
}

// claims returns the policy for guarded claims, which are listed in an annotation of their namespace.
func claims(id Identity, stamp string) policy {
	vars := []variable{
		id.holdfast(),
		{"home", "has(request.namespace) ? request.namespace : ''"},
		{"subject", "'persistentvolumeclaim ' + variables.home + '/' + oldObject.metadata.name"},
		{"stamp", versionSuffixIf("variables.home == "+quote(id.withDefaults().Namespace), stamp)},
		{"guards", matchingEntries("[oldObject.metadata.name]")},
		{"app", "variables.guards.size() == 0 ? '' : variables.guards[0][0]"},
	}
	vars = append(vars, overrideVariables("variables.home", "variables.app")...)
	return policy{
		name:      "holdfast-claims",
		match:     match{"", "v1", []string{"persistentvolumeclaims", "persistentvolumeclaims/*"}, on(update), ""},
		variables: append(vars, overrideKeyVariables()...),
		rules: []rule{
			claimProtected,
			claimOverrideKey,
		},
		audited: true,
	}
}

// volumes returns the policy for PersistentVolumes of guarded claims.
func volumes(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-volumes",
		match:     match{"", "v1", []string{"persistentvolumes", "persistentvolumes/*"}, on(create, update), v1alpha1.LabelGuardedVolume},
		variables: clusterVariables(id, stamp, "persistentvolume"),
		rules: []rule{
			volumeProtected,
			volumeBinding,
			volumeKeys,
			volumeOverrideKey,
		},
		audited: true,
	}
}

// heldVolumes returns the policy for updates that drop the label of a guarded volume, where no mutating policy puts it back. It
// reads the incidents. It fails open, or no guarded volume could be updated while an API server has not read them. The manager
// restores the label in any case, and a hold does not depend on it.
func heldVolumes(id Identity) policy {
	const claim = "oldObject.spec.claimRef"
	return policy{
		name:           "holdfast-held-volumes",
		match:          match{"", "v1", []string{"persistentvolumes", "persistentvolumes/*"}, on(update), v1alpha1.LabelGuardedVolume},
		matchCondition: valueOf("object", "labels", v1alpha1.LabelGuardedVolume) + " == '' && has(" + claim + ") && has(params.status)",
		variables: []variable{
			id.holdfast(),
			{"stamp", "''"},
			{"inForce", "!(has(params.spec.observeOnly) && params.spec.observeOnly) && !(has(params.status.step) && params.status.step in " +
				quoteAll([]string{string(v1alpha1.StepClosed), string(v1alpha1.StepRetired)}) + ")"},
			{"podHeld", "has(params.status.pods) && params.status.pods.exists(p, p.namespace == " + claim + ".namespace && !has(p.releasedAt))"},
			{"volumeHeld", "has(params.status.heldVolumes) && params.status.heldVolumes.exists(v, has(v.claim) && v.claim == " + claim + ".namespace + '/' + " + claim + ".name)"},
		},
		rules:                    []rule{heldVolumeLabel},
		replacesMutatingPolicies: true,
	}.readingIncidents()
}

// newDrivers returns the policy for new CSIDrivers. It reads the attachments of guarded volumes, and refuses the
// request if it cannot: installers retry.
func newDrivers(id Identity, stamp string) policy {
	allow := admissionv1.AllowAction
	return policy{
		name:      "holdfast-new-drivers",
		match:     match{"storage.k8s.io", "v1", []string{"csidrivers"}, on(create), ""},
		variables: clusterVariables(id, stamp, "csidriver"),
		rules:     []rule{driverAttach},
		paramKind: &admissionv1.ParamKind{APIVersion: "storage.k8s.io/v1", Kind: "VolumeAttachment"},
		params: &admissionv1.ParamRef{ParameterNotFoundAction: &allow, Selector: &metav1.LabelSelector{MatchExpressions: []metav1.LabelSelectorRequirement{
			{Key: v1alpha1.LabelGuardedVolume, Operator: metav1.LabelSelectorOpExists}}}},
		failsClosed: true,
	}
}

// drivers returns the policy for CSIDrivers of guarded volumes.
func drivers(id Identity, stamp string) policy {
	return policy{
		name:      "holdfast-drivers",
		match:     match{"storage.k8s.io", "v1", []string{"csidrivers", "csidrivers/*"}, on(create, update, remove), v1alpha1.LabelGuardedVolume},
		variables: clusterVariables(id, stamp, "csidriver"),
		rules: []rule{
			driverKeys,
			driverOverrideKey,
		},
		audited: true,
	}
}
