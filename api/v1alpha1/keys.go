// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Keys of labels, annotations, finalizers, taints and the scheduling gate. Users set AnnotationApproved,
// AnnotationOverride, AnnotationMaintenance, AnnotationDrill, AnnotationAllowCopies and AnnotationOptOut. Only Holdfast and its policies
// may change the other keys under guard.holdfast.dev.
const (
	// LabelApp marks a pod that uses a guarded claim; the value is the GuardedStatefulApp's name. The admission
	// policies for guarded pods select by it.
	LabelApp = "guard.holdfast.dev/app"
	// LabelHold marks a held pod, whose host is suspect; the value is the HostIncident's name. The admission policies
	// for held pods select by it. A VolumeAttachment has it while its pods have ended and its volume may still be mounted,
	// with the value "armed" if the host has no incident. While an incident is open, the GuardConfig and Holdfast's CRDs
	// have it too, with the value "armed". This protects them from deletion.
	LabelHold = "guard.holdfast.dev/hold"
	// LabelExclusive marks a held VolumeAttachment whose volume is for one node at a time. The API server refuses to
	// attach that volume to another node.
	LabelExclusive = "guard.holdfast.dev/exclusive"
	// LabelTraffic marks a guarded pod whose endpoint is to be kept; the value is TrafficKeep. While no manager leads,
	// such a pod is not taken out of its Services because its host is silent.
	LabelTraffic = "guard.holdfast.dev/traffic"
	// FinalizerHold keeps the object of a held pod, so that no new pod can take its name. Only held pods have it.
	FinalizerHold = "guard.holdfast.dev/hold"
	// LabelCarries marks a Node with guarded pods, or with a guarded volume that is still mounted. The Node must not be deleted.
	LabelCarries = "guard.holdfast.dev/carries"
	// FinalizerNode keeps a Node that Karpenter deletes before it drains it, until no guarded pod or volume is left on it.
	FinalizerNode = "guard.holdfast.dev/node"
	// FinalizerDetach keeps a VolumeAttachment that Holdfast deletes as a fence, so that it can see the driver's confirmation.
	FinalizerDetach = "guard.holdfast.dev/detach"
	// AnnotationEvictable on a held pod lets others evict it, or delete it gracefully, so that the owner of its machine can go
	// on and destroy that. The pod stays until there is proof. The value is the HostIncident's name.
	AnnotationEvictable = "guard.holdfast.dev/evictable"
	// AnnotationPinnedBy on a held pod that serves keeps the node controller from marking it not ready. The value is the holder
	// of the managers' Lease. It counts only while that manager leads.
	AnnotationPinnedBy = "guard.holdfast.dev/pinned-by"
	// LabelGuardedVolume marks the VolumeAttachments and the PersistentVolume of a guarded claim. The attachments must
	// not be deleted, and the volume must stay bound to the claim.
	LabelGuardedVolume = "guard.holdfast.dev/volume"
	// LabelRestorePoint marks a VolumeSnapshot that Holdfast took after the loss of a host; the value is the
	// GuardedStatefulApp's name.
	LabelRestorePoint = "guard.holdfast.dev/restore-point"
	// AnnotationHeld on a Namespace lists the pods that are held in it, as "pod=incident" separated by commas:
	// an Eviction carries no pod labels, so the eviction policy reads it as namespaceObject.
	AnnotationHeld = "guard.holdfast.dev/held"
	// AnnotationClaims on a Namespace lists its guarded claims, as "app=claim[@pod]" separated by commas. A "*" at the
	// end of the claim stands for the digits of an ordinal. "@pod" names the expected pod, the only one that may start
	// on the claim without GateNewcomer. A "*" at its end stands for the same digits. Without "@pod", every pod on the
	// claim is gated. The policies for new pods read the list; package admission computes the same in Go.
	AnnotationClaims = "guard.holdfast.dev/claims"
	// AnnotationShared on a Namespace lists the guarded claims that several pods of an app use at the same time, as
	// "app=claim" separated by commas. It is set only on clusters without MutatingAdmissionPolicy. The policies there
	// do not refuse further pods on these claims. With "app=claim@readers", they only ignore pods that mount it read-only.
	// With "app=claim@nobody", they refuse a second writer even beside a healthy one, unless "app=claim@kind.name" names
	// its workload.
	AnnotationShared = "guard.holdfast.dev/shared"
	// GateNewcomer is the scheduling gate of a pod that uses a guarded claim and is not the claim's expected pod.
	// Holdfast removes it once nothing on another host can write to the pod's guarded claims. Other callers need an
	// override to remove it. The name is kept for compatibility.
	GateNewcomer = "guard.holdfast.dev/newcomer"
	// AnnotationApproved on a HostIncident is a person's approval to fence the host; the value is the boot ID.
	AnnotationApproved = "guard.holdfast.dev/approved"
	// AnnotationAdmitted on a Namespace lists which pods are being admitted to which claims, as "claim=UID" separated
	// by commas. No other waiting pod is admitted to a listed claim.
	AnnotationAdmitted = "guard.holdfast.dev/admitted"
	// AnnotationAsked marks a waiting pod while the manager decides whether to admit it. Once the manager's cache shows
	// the annotation, it also shows every pod that was created earlier.
	AnnotationAsked = "guard.holdfast.dev/asked"
	// AnnotationConstraints on an admitted pod says what Holdfast has added to its rules for hosts, as "on=hostname",
	// "not-on=node" and "prefers", separated by commas. It stays until the pod is scheduled or, with a hostname, while the pod
	// is guarded.
	AnnotationConstraints = "guard.holdfast.dev/constraints"
	// AnnotationAllowCopies on a GuardedStatefulApp, with the value "true", lets pods that run the same program on the same
	// files of its claims run together on one node. See docs/workloads/shared-volumes.md#a-copy-waits.
	AnnotationAllowCopies = "guard.holdfast.dev/allow-copies"
	// AnnotationRuleSettings on a GuardedStatefulApp that a rule has created has the settings that the rule has last given
	// it, as JSON. A setting that differs from these is somebody's edit, and stays.
	AnnotationRuleSettings = "guard.holdfast.dev/rule-settings"
	// AnnotationRuleAwaits on such an app, with the value "Enforce", says that its rule waits for the condition Enforceable.
	AnnotationRuleAwaits = "guard.holdfast.dev/rule-awaits"
	// AnnotationOptOut on a workload or its pods, with any value but "false", keeps the rules from guarding it. It has
	// another prefix than the other keys, because operators copy annotations to their pods, where those are refused.
	AnnotationOptOut = "holdfast.dev/opt-out"
	// AnnotationOverride on a pod or another protected object lifts refusals, such as a hold; the value is the reason.
	// The caller needs the verb override on guardedstatefulapps. See docs/concepts/hold.md#the-api-server-enforces-the-hold.
	AnnotationOverride = "guard.holdfast.dev/override"
	// AnnotationMaintenance on a Node announces maintenance of the host; the value is a duration or an end time.
	// Holdfast replaces a duration with the end time. Only callers with the verb maintain on nodes in the group
	// guard.holdfast.dev may change it. See ParseMaintenance.
	AnnotationMaintenance = "guard.holdfast.dev/maintenance"
	// AnnotationDrill on a FencingProfile requests a drill of one host. The value is the Node's name, optionally
	// followed by a space and any text. Changing that text requests a new drill. If the text has a word boot=ID, the
	// drill begins only in that boot of the host.
	AnnotationDrill = "guard.holdfast.dev/drill"
	// AnnotationDrillTaken on a FencingProfile, and on the drilled Node, has the last value of AnnotationDrill that
	// Holdfast has acted on. So a profile that is restored or created again does not repeat the drill.
	AnnotationDrillTaken = "guard.holdfast.dev/drill-taken"
	// AnnotationCordonedBy on a Node names the FencingProfile whose drill has cordoned it.
	AnnotationCordonedBy = "guard.holdfast.dev/cordoned-by"
	// FinalizerDrill keeps a FencingProfile until its drill has ended.
	FinalizerDrill = "guard.holdfast.dev/drill"
	// FinalizerRemediation keeps a HostRemediation until its Node has no AnnotationExcluded.
	FinalizerRemediation = "guard.holdfast.dev/remediation"
	// AnnotationExcluded on a Node says that Holdfast excluded it from the remediators of medik8s, by their label.
	AnnotationExcluded = "guard.holdfast.dev/excluded"
	// FinalizerApp keeps a GuardedStatefulApp until none of its pods is held.
	FinalizerApp = "guard.holdfast.dev/app"
	// TaintFenced is Holdfast's own NoExecute taint; the value is the HostIncident's name.
	TaintFenced = "guard.holdfast.dev/fenced"
	// AnnotationTaints on a Node lists the keys of the taints that Holdfast has set there, separated by commas. Holdfast
	// removes no others.
	AnnotationTaints = "guard.holdfast.dev/taints"
	// AnnotationStorageClients on a Node has the addresses at which the storage sees the host, and their boot, as JSON.
	AnnotationStorageClients = "guard.holdfast.dev/storage-clients"
	// AnnotationBannedBoot on a NetworkFence that Holdfast has created names the Node and the boot, as "node/boot".
	AnnotationBannedBoot = "guard.holdfast.dev/banned-boot"
	// LabelFence marks a NetworkFence whose ban is a node's fence; the value is "true". It must not be lifted while the
	// node's boot may run.
	LabelFence = "guard.holdfast.dev/fence"
	// AnnotationFencedBoot on such a NetworkFence names the Node, the machine and the boot, as "node/system UUID/boot".
	// It takes the place of AnnotationBannedBoot, by which older managers would lift the ban too early.
	AnnotationFencedBoot = "guard.holdfast.dev/fenced-boot"
	// LabelLiftTest marks a NetworkFence for an address that nobody has, which shows whether the bans of its class can be
	// set and lifted; the value is "true".
	LabelLiftTest = "guard.holdfast.dev/lift-test"
	// AnnotationBanTest on such a NetworkFence is the result of its last ban: `Untested`, `Works` or `Fails`.
	AnnotationBanTest = "guard.holdfast.dev/ban-test"
	// AnnotationBanTestAsked on such a NetworkFence says since when csi-addons has been asked for the test's present step.
	AnnotationBanTestAsked = "guard.holdfast.dev/ban-test-asked"
	// LabelOver marks a HostIncident that has ended, so that the admission policies skip it; the value is "true".
	LabelOver = "guard.holdfast.dev/over"
	// LabelSettled marks a HostIncident that is long over, and that the manager no longer reads live; the value is "true".
	LabelSettled = "guard.holdfast.dev/settled"
	// TaintOutOfService is the taint of Kubernetes that releases attachments at once.
	TaintOutOfService = "node.kubernetes.io/out-of-service"
)

// LabelNoBackup, with the value "true", makes Velero leave an object out of its backups. HostIncidents, the admission policies
// and the managed PodDisruptionBudgets have it, because only Holdfast can create them again.
const LabelNoBackup = "velero.io/exclude-from-backup"

// On a Node: True while an incident of the node is open. The reason is the verdict.
const NodeConditionVerdict = "HoldfastVerdict"

// On Holdfast's CRDs: True while an incident is open. The condition protects the CRDs from deletion.
//
// Implementation: LabelHold alone is not enough: installers such as OLM overwrite a CRD's labels, but keep its status.
const KindConditionHolding = "HoldfastHolding"

// GuardConfigName is the name of the only GuardConfig.
const GuardConfigName = "cluster"
