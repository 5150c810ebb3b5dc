// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package v1alpha1

// Reasons that only the findings of a GuardedStatefulApp have.
const (
	// As a finding: The container that mounts the claim has no readiness probe. This is not reported for the pods of an
	// operator.
	//
	// Remedy: Add a `readinessProbe` to the container. The application's own check, such as `pg_isready`, is better
	// than a test of the port.
	ReasonReadinessProbeMissing = "ReadinessProbeMissing"

	// As a finding: A field of the app exceeds its limit. The app was stored before Holdfast refused that, and stays guarded.
	//
	// Remedy: Shorten the field that the message names, because the app could not be created again or restored from a backup.
	// See docs/reference/sizes.md.
	ReasonTooLarge = "TooLarge"

	// As a finding: Neither a scheduling rule nor local volumes keep the replicas of a StatefulSet or Deployment on
	// different nodes.
	//
	// Remedy: Give the pods `podAntiAffinity` or `topologySpreadConstraints`.
	ReasonReplicasNotSpread = "ReplicasNotSpread"

	// As a finding: All replicas run on one node, although another node would take them.
	//
	// Remedy: Give the pods a scheduling rule that spreads them over nodes. If they have one, delete one of the pods,
	// so that the scheduler places it again. If their volumes keep the replicas where they are, one of them needs a new
	// volume elsewhere. Copy its data first, because deleting a claim normally erases its volume.
	ReasonReplicasOnOneHost = "ReplicasOnOneHost"

	// As a finding: All replicas run in one zone, although another zone would take them.
	//
	// Remedy: Give the pods a scheduling rule that spreads them over zones. If they have one, delete one of the pods,
	// so that the scheduler places it again. If their volumes keep the replicas where they are, one of them needs a new
	// volume elsewhere. Copy its data first, because deleting a claim normally erases its volume.
	ReasonReplicasInOneZone = "ReplicasInOneZone"

	// As a finding: Several replicas use one `ReadWriteOnce` or `ReadWriteOncePod` claim.
	//
	// Remedy: Run one replica, or give each replica a claim of its own, as a StatefulSet does. Replicas that share such
	// a claim can only run on one node, and those that are copies wait. See docs/workloads/shared-volumes.md#a-copy-waits.
	ReasonReplicasShareClaim = "ReplicasShareClaim"

	// As a finding: Two pods that run the same program on the same files both have a node. Holdfast stops neither. The message
	// says which of them would wait next time.
	//
	// Remedy: Stop one of them, or give a worker an environment variable of its own. If the program is made for sharing its files, annotate the app with
	// `guard.holdfast.dev/allow-copies=true`. See docs/workloads/shared-volumes.md#a-copy-waits.
	ReasonCopyRuns = "CopyRuns"

	// As a finding: The app's annotation `guard.holdfast.dev/allow-copies` is neither `true` nor `false`, and allows nothing.
	//
	// Remedy: Set it to `true`, or remove it.
	ReasonAllowCopiesInvalid = "AllowCopiesInvalid"

	// As a finding: Several long-running workloads mount a guarded `ReadWriteOnce` claim writable. Holdfast lets different
	// programs run together on one node.
	//
	// Remedy: If they are made for that, do nothing. If only one pod may ever write, use a `ReadWriteOncePod` claim.
	ReasonWorkloadsShareClaim = "WorkloadsShareClaim"

	// As a finding: Before Kubernetes 1.36, a workload's pod was refused as a second writer of a guarded claim, so a backup may not
	// have run. Or the app's own next pod would be refused, because another workload writes to its claim.
	//
	// Remedy: Let the other workload mount the claim read-only, or add the scheduling gate `guard.holdfast.dev/newcomer` to the pod
	// template that the message names. See docs/workloads/shared-volumes.md#before-kubernetes-136.
	ReasonWriterRefused = "WriterRefused"

	// As a finding: Before Kubernetes 1.36, pods can write to a guarded `ReadWriteOnce` claim from different nodes. Holdfast does not
	// refuse them, because their workloads shared the claim before.
	//
	// Remedy: Add the scheduling gate `guard.holdfast.dev/newcomer` to the pod template of each workload. See
	// docs/workloads/shared-volumes.md#before-kubernetes-136.
	ReasonWritersNotKeptTogether = "WritersNotKeptTogether"

	// As a finding: Holdfast gave a pod a `nodeSelector` for one node, because other pods used its volumes there, and those
	// have gone. An autoscaler does not remove a node whose pod fits nowhere else. Drains and failovers are not affected.
	//
	// Remedy: If the node should be removable, restart the pod at a convenient time. Its successor has no such selector.
	ReasonNodeSelectorObsolete = "NodeSelectorObsolete"

	// As a finding: A rollout of the Deployment would never end, because the new pod waits for the old pod.
	//
	// Remedy: Set `spec.strategy.rollingUpdate.maxUnavailable` of the Deployment to `100%`. See
	// docs/workloads/guard.md#deployments-and-rollingupdate.
	ReasonRolloutWaits = "RolloutWaits"

	// As a finding: All claims of a Deployment with one replica are `ReadWriteMany`, so its old and its new pod both run
	// during a rollout. That damages the files of a database.
	//
	// Remedy: For a database, set `spec.strategy.type` of the Deployment to `Recreate`. See
	// docs/workloads/guard.md#deployments-and-rollingupdate.
	ReasonRolloutOverlaps = "RolloutOverlaps"

	// As a finding: A pod on a node has the annotation `guard.holdfast.dev/override`, so Holdfast would not hold it.
	//
	// Remedy: Remove the annotation. That needs the same right as setting it.
	ReasonPodOverridden = "PodOverridden"

	// As a finding: Other workloads write to a guarded `ReadWriteMany` claim, or several pods of the app do and are kept on
	// one node for it.
	//
	// Remedy: If that is intended, exclude the claim with `excludeClaims` in every app that the message names. Delete an app
	// that guards no other claim. See docs/workloads/shared-volumes.md#a-common-share.
	ReasonClaimShared = "ClaimShared"

	// As a finding: `excludeClaims` names only some claims of a StatefulSet's template, which has no effect.
	//
	// Remedy: Use a name that ends in `*`.
	ReasonClaimNotExcluded = "ClaimNotExcluded"

	// As a finding: A StatefulSet or Deployment has several replicas, and no PodDisruptionBudget covers any of its
	// pods.
	//
	// Remedy: Set `objectives.disruptionBudget: Managed` in the app, or create a PodDisruptionBudget.
	ReasonDisruptionBudgetMissing = "DisruptionBudgetMissing"

	// As a finding: Kubernetes would refuse every eviction, because two PodDisruptionBudgets cover the same pod, or
	// because a PodDisruptionBudget that covers all pods allows no disruption. One that covers only the primary is not
	// reported.
	//
	// Remedy: Delete all but one of the PodDisruptionBudgets that cover the pod, or let the PodDisruptionBudget allow
	// one disruption.
	ReasonEvictionForbidden = "EvictionForbidden"

	// As a finding: The proxy of a service mesh can answer a probe instead of the application. Holdfast does not use a
	// probe that only opens a connection to such a proxy. Any other such probe shows only that the node lives.
	//
	// Remedy: Use a probe that gets a reply in the application's protocol.
	ReasonProbeIntercepted = "ProbeIntercepted"

	// As a finding: The probe passes although the database may serve nobody. A Redis or Valkey refuses the probe before it
	// tells its state, MySQL is in `offline_mode`, or only PgBouncer is probed.
	//
	// Remedy: Give the probe its user, or probe the database itself, as the message says. See
	// docs/workloads/probes.md#let-the-probe-in.
	ReasonProbeBlind = "ProbeBlind"

	// As a finding: The server logs or counts each probe as a refused client. Such a probe detects little more than a hang.
	//
	// Remedy: Change the setting of the server, or the probe, that the message names. See
	// docs/workloads/probes.md#let-the-probe-in.
	ReasonProbeLogged = "ProbeLogged"

	// As a finding: All probes only open a connection, so they pass for a frozen application. This is also reported for
	// a `tcpSocket` probe of MySQL's port.
	//
	// Remedy: In `health.probes`, add `send` or `expect` to the probe, or use another type of probe. For MySQL's port,
	// use a probe of the type `mysql`.
	ReasonProbeOnlyConnects = "ProbeOnlyConnects"

	// As a finding: A volume exists on one node only, and the app has no replica on another node. This is also reported
	// for a Longhorn or Mayastor volume that was created with one replica. Holdfast does not see replicas that were added later.
	//
	// Remedy: Run a replica on another node, or use storage that other nodes can reach.
	ReasonVolumeOnOneHost = "VolumeOnOneHost"

	// As a finding: A `hostPath` PersistentVolume has no `nodeAffinity`, and is not `ReadWriteMany`. Holdfast takes it for a
	// directory of the pod's node, and leaves the pod there. `kubectl guard status --check` fails for such an app.
	//
	// Remedy: Give the volume a `nodeAffinity` for that node, or for all nodes that share the directory. See
	// docs/concepts/fencing.md#pods-on-hostpath-volumes.
	ReasonVolumeNamesNoNode = "VolumeNamesNoNode"

	// As a finding: A pod mounts a device that not every node has, such as a USB stick or a GPU, by its path below `/dev`, and
	// does not select its nodes. Holdfast takes the pod for one that can run on no other node, and `kubectl guard status --check`
	// fails. If the pod is replaced nevertheless, the scheduler may choose a node without the device.
	//
	// Remedy: Label the nodes that have the device, and select them with a `nodeSelector` in the pod template.
	ReasonDeviceOnOneHost = "DeviceOnOneHost"

	// As a finding: A pod has a writable `hostPath` directory in its own spec, and can run on another node. Holdfast moves the
	// pod, which then finds other files in that directory. The directories of the system, such as `/etc` and `/var/log`, are not reported.
	//
	// Remedy: Move the data to a claim, mount the directory read-only, or select that one node with a `nodeSelector`. If all nodes
	// share the directory, or the pod can do without its files, nothing needs to change.
	ReasonDirectoryOnOneHost = "DirectoryOnOneHost"

	// As a finding: The PersistentVolume of a claim is marked for deletion. If its CSI driver attaches volumes, no node
	// can attach it again, so the application stays down after its next drain or failover.
	//
	// Remedy: Create the PersistentVolume again. See docs/guides/storage.md#a-volume-is-marked-for-deletion.
	ReasonVolumeMarkedForDeletion = "VolumeMarkedForDeletion"

	// As a finding: A claim is `ReadWriteOnce` or `ReadWriteOncePod`, but Kubernetes cannot keep other nodes from
	// writing to it. Either the volume has no VolumeAttachment, or the storage does not enforce the attachment. Only
	// Holdfast prevents a second writer.
	//
	// Remedy: Put the app into mode `Enforce`, and override a hold only when the node is off. See docs/guides/storage.md.
	ReasonVolumeNotAttached = "VolumeNotAttached"

	// As a finding: A pod waits for a volume, or for a write that the API server refuses.
	//
	// Remedy: The message says what the pod waits for. Wait until the pod that is in the way has ended, or remove the
	// cause of the refusal. See docs/workloads/shared-volumes.md.
	//
	// On an app, with ApplicationHealthy=Unknown: A new pod waits at Holdfast's scheduling gate.
	//
	// Remedy: Wait until the pod that is in the way has ended. If it does not, follow the app's findings.
	ReasonPodWaits = "PodWaits"

	// As a finding: The recovery time in the forecast exceeds `objectives.recoverWithinSeconds`.
	//
	// Remedy: Shorten one of the times that the message lists, or raise the objective. See
	// docs/workloads/guard.md#the-forecast-if-a-node-died-now.
	ReasonRecoveryTooSlow = "RecoveryTooSlow"

	// As a finding: A pod would get no replacement. Either nobody would create it again, or it violates the Pod Security level that
	// its namespace enforces, so that the API server would refuse its replacement.
	//
	// Remedy: Give the pod an owner that creates it again. For Pod Security, correct the pod template, or lower the namespace's level.
	// See docs/concepts/fencing.md#pods-that-would-get-no-replacement.
	ReasonSuccessorRefused = "SuccessorRefused"

	// As a finding: `onApplicationFailure.action` is `Migrate`, but the cluster is older than Kubernetes 1.36. Holdfast
	// only restarts pods there.
	//
	// Remedy: Set the action to `Restart`, or upgrade Kubernetes.
	ReasonMigrateUnsupported = "MigrateUnsupported"

	// As a finding: A container was killed at the end of its grace period, so the application did not shut down
	// cleanly.
	//
	// Remedy: Raise the pods' `terminationGracePeriodSeconds`.
	ReasonGracePeriodUsedUp = "GracePeriodUsedUp"

	// As a finding: A Service that is not headless selects several replicas, and no container has a `preStop` hook.
	// Clients are then refused for a moment whenever a pod stops. This is not reported for the pods of an operator.
	//
	// Remedy: Set `lifecycle.preStop.sleep.seconds` of the container that serves.
	ReasonPreStopMissing = "PreStopMissing"

	// As a finding: A pod cannot end, probably because it waits for its storage.
	//
	// Remedy: Repair the path to the storage, or power the node off, and Holdfast then moves the pod safely. Do not
	// delete the pod by force. With `onApplicationFailure.whenPodCannotEnd: Fence` in all apps on the node, and
	// `apps.fenceLivingHost: Allow` in its FencingProfile, Holdfast powers the node off itself. See
	// docs/workloads/failures.md#when-a-pod-cannot-end.
	ReasonPodCannotEnd = "PodCannotEnd"

	// As a finding: A pod of a StatefulSet has ended for good, and has not been replaced for a minute. The StatefulSet has
	// to delete it first, which a policy or a webhook may refuse. A kubelet fails the pods that it finds on a fenced node
	// after a boot.
	//
	// Remedy: Delete the pod. If that is refused, let the policy that refuses it allow the deletion.
	ReasonEndedPodStays = "EndedPodStays"

	// As a finding: Only versions before 0.10.0 report it. Holdfast keeps Longhorn's instance managers on the node by itself.
	ReasonStoragePodsEvicted = "StoragePodsEvicted"

	// As a finding: Daemons of the storage on one of the app's nodes do not tolerate Holdfast's taints.
	//
	// Remedy: Let the daemons tolerate the taints `guard.holdfast.dev/fenced` and `node.kubernetes.io/out-of-service`
	// with the operator `Exists`. The message says where to set that. See
	// docs/guides/storage.md#2-let-the-storages-daemons-run-on-a-fenced-node.
	ReasonStorageDaemonsKeptAway = "StorageDaemonsKeptAway"

	// As a finding: The version of csi-addons or Rook is too old.
	//
	// Remedy: Upgrade it to the version in the message, or to a later one. See docs/guides/ceph.md#before-you-begin.
	ReasonStorageTooOld = "StorageTooOld"

	// As a finding: Nobody would lift the ban that ceph-csi sets by itself.
	//
	// Remedy: Create a NetworkFenceClass for the driver, and bind the ClusterRole `holdfast-blocklist`. See
	// docs/guides/ceph.md#a-ban-that-ceph-csi-sets-by-itself.
	ReasonDriverBanStays = "DriverBanStays"

	// As a finding: Holdfast's test to lift a ban from Ceph's blocklist has failed, so it sets no ban.
	//
	// Remedy: Give the Ceph user of the NetworkFenceClass the rights that the message names. See
	// docs/guides/ceph.md#the-rights-of-the-ceph-user.
	ReasonBanCannotBeLifted = "BanCannotBeLifted"

	// As a finding: Holdfast's test to put an address on Ceph's blocklist has failed, or has had no answer for 15 minutes,
	// so it counts on no ban.
	//
	// Remedy: Check that csi-addons' controller runs, and read its log. Upgrade ceph-csi if its version is 3.16.0. See
	// docs/guides/ceph.md#the-rights-of-the-ceph-user.
	ReasonBanCannotBeSet = "BanCannotBeSet"

	// As a finding: A node of the app has an address that is on Ceph's blocklist as the fence of another node.
	//
	// Remedy: Give the node another address, or end that ban. See docs/runbooks/blocked.md#banmuststay.
	ReasonAddressBanned = "AddressBanned"

	// As a finding: A failover would wait for something that Holdfast could end after a proof, if a ClusterRole were
	// bound.
	//
	// Remedy: Bind the ClusterRole that the message names. `kubectl guard setup` writes the binding. See
	// docs/concepts/fencing.md#after-the-proof.
	ReasonRightNotBound = "RightNotBound"

	// As a finding: The app is a Prometheus or an Alertmanager with one replica. If that pod sends Holdfast's alerts
	// and is held on a dead node, nobody is told.
	//
	// Remedy: Run two replicas on different nodes, or have a system outside the cluster report when the alerts stop.
	ReasonAlertsOnOnePod = "AlertsOnOnePod"

	// As a finding: The app has `onKubeletFailure.whenNotServing: Hold`, the default, where that costs most. If a node
	// lives, and neither its kubelet nor the application works, the pod stays held until somebody repairs the node.
	// Kubernetes alone would start a Deployment on a share elsewhere. And on k3s and RKE2 the container runtime ends
	// with the kubelet, after which an application that logs freezes.
	//
	// Remedy: Set `whenNotServing` to `Fence` in all apps on the node, and `apps.fenceLivingHost` to `Allow` in the
	// FencingProfile. Holdfast then also powers off a node whose kubelet's unit somebody has stopped, once no application
	// on it serves, so announce maintenance before such work.
	ReasonHeldWhenNotServing = "HeldWhenNotServing"

	// As a finding: The app has `whenNotServing: Fence` or `whenPodCannotEnd: Fence`, and the FencingProfile of one of its
	// nodes does not let apps ask for the power of a living node. `kubectl guard status --check` fails for such an app.
	//
	// Remedy: Have an administrator set `apps.fenceLivingHost` to `Allow` in that FencingProfile, or remove the setting
	// from the app.
	ReasonFenceSettingIgnored = "FenceSettingIgnored"

	// As a finding: A fence of one of the app's nodes may erase local PersistentVolumes.
	//
	// Remedy: Remove `eraseLocalVolumes: Allow` from the FencingProfile, or keep such volumes on other nodes. See
	// docs/concepts/fencing.md#fences-that-erase-disks.
	ReasonFenceErasesVolumes = "FenceErasesVolumes"

	// As a finding: OpenShift's machine API on vSphere would wait for pods that Holdfast cannot release.
	//
	// Remedy: Give the node a FencingProfile with the driver `vsphere`, and remove the obstacle that
	// `status.ifHostDies` names. See docs/guides/openshift.md#what-to-watch-out-for.
	ReasonOwnerWaitsForRelease = "OwnerWaitsForRelease"

	// As a finding: A setting of Longhorn would keep its attachers and backup jobs on a dead node.
	//
	// Remedy: Remove the toleration that the message names from Longhorn's setting `taint-toleration`. See
	// docs/guides/longhorn.md#what-to-watch-out-for.
	ReasonStoragePodsPinned = "StoragePodsPinned"

	// As a finding: The storage or the platform has a failover of its own, which Holdfast would refuse although it could
	// not move the pods of a node that dies together with its BMC or hypervisor. Or an annotation turns Piraeus' failover off.
	//
	// Remedy: Take the step that `status.ifHostGoesDark` names, or leave the failover to that tool with the mode
	// `Observe`. Remove the annotation `drbd.linbit.com/ignore-fail-over`. See
	// docs/guides/storage.md#storage-with-a-failover-of-its-own.
	ReasonStorageFailoverRefused = "StorageFailoverRefused"

	// As a finding: The app asks for restore points, but a volume has no VolumeSnapshotClass, or has several default
	// classes.
	//
	// Remedy: Create or name a VolumeSnapshotClass for the volume, as the message says, or remove
	// `onHostLoss.restorePoint`. See docs/workloads/failures.md#restore-points-a-snapshot-before-the-new-pod-starts.
	ReasonSnapshotClassMissing = "SnapshotClassMissing"

	// As a finding: A webhook that such a write has to pass would die with the pod's node.
	//
	// Remedy: Run the webhook on several nodes, or exempt the ServiceAccount `holdfast-manager` from it. See
	// docs/guides/policy-engines.md#a-webhook-that-dies-with-the-node.
	ReasonWebhookOnOneHost = "WebhookOnOneHost"
)
