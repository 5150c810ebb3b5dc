# The prose of docs/reference/events.md. make docs fails unless these are exactly the Events that the manager's code sends.
# Links are relative to docs/reference.

- text: |
    This page lists the Kubernetes Events that Holdfast sends, by their reason. `kubectl describe` shows those of one object. These commands show the Events of a node, and all Events with one reason:

    ```sh
    kubectl events -A --for node/node-3
    kubectl get events -A --field-selector reason=WriteRefused
    ```

    Kubernetes keeps an Event for an hour by default, and Holdfast drops Events if too many wait to be sent. So build alerts on [the metrics](metrics.md), and read a past failure from its [HostIncident](../concepts/overview.md#incidents).

- heading: The steps of an incident
  text: |
    The Events of an incident go to the HostIncident and the Node, and most also to the apps, pods and workloads that they concern. The apps of [a node with many pods](../concepts/fencing.md#a-node-with-many-pods) get only a few of them. An incident sends an Event for each [step](names.md#steps) that it enters.
  events:
  - reason: IncidentOpened
    type: Warning
    meaning: A node with guarded pods or volumes is in trouble, and Holdfast has created a HostIncident for it. From a node's third incident on, one that begins within ten minutes of the last gets only this Event, until it needs a command or has lasted for two minutes.
  - reason: Suspected
    type: Normal
    meaning: Something is wrong with the node, and its guarded pods are held.
  - reason: Holding
    type: Normal
    meaning: The node seems to be alive, so its pods stay held. [Repair the node](../runbooks/held.md).
  - reason: Confirmed
    type: Warning
    meaning: Holdfast has decided to fence the node.
  - reason: Fencing
    type: Warning
    meaning: The fence has been commanded, and Holdfast waits for the proof.
  - reason: ProofEstablished
    type: Warning
    meaning: There is [proof](../concepts/fencing.md#what-counts-as-proof) that the node can no longer write.
  - reason: Releasing
    type: Normal
    meaning: Holdfast deletes the node's guarded pods, and has their volumes detached.
  - reason: Recovering
    type: Normal
    meaning: The replacement pods are starting.
  - reason: Resolved
    type: Normal
    meaning: The replacement pods serve, and the node [is not back yet](../runbooks/return.md).
  - reason: Closed
    type: Normal
    meaning: The incident has ended, because the node is back or nothing guarded is left on it.
  - reason: Retired
    type: Normal
    meaning: The incident has ended, because the Node was deleted or its machine is gone.

- heading: An incident needs attention
  text: |
    These Events go to the same objects as the steps.
  events:
  - reason: Blocked
    type: Warning
    meaning: The incident needs a person, or now needs one for another reason. Follow [the runbook](../runbooks/blocked.md).
  - reason: Stalled
    type: Warning
    meaning: A step takes longer than [its bound](names.md#steps). Holdfast goes on trying, and the incident's `status.next` says what it waits for.
  - reason: WritesAtRisk
    type: Warning
    meaning: The fence may discard writes that not every replica of a Longhorn volume has, or Longhorn has set a volume back after the node's boot. The message says since when, so check the data of that time.
  - reason: FencedAgain
    type: Warning
    meaning: The node was fenced twice within 24 hours, and gets its power back. Find the cause, and cordon the node if its fault may last.
  - reason: PermitRefused
    type: Warning
    meaning: Holdfast's [second check](../contributing/audit.md) has refused a planned action, which was therefore not taken. This is a defect of Holdfast, so follow [the runbook](../runbooks/blocked.md#permitrefused).
  - reason: JournalTooNew
    type: Warning
    meaning: A newer version of Holdfast has written the incident, so this one only holds its pods. [Run the newer version again](../upgrade.md#stored-formats).

- heading: What Holdfast does in an incident
  text: |
    An Event about one pod or volume goes to no other app.
  events:
  - reason: Held
    type: Warning
    meaning: A pod or a VolumeAttachment is now [held](../concepts/hold.md), so the API server refuses to remove it.
  - reason: RestartKubelet
    type: Warning
    meaning: Holdfast has asked the witness agent to [restart the kubelet](../guides/witness-agents.md#restarting-the-kubelet). The message has the result.
  - reason: EvictionAllowed
    type: Warning
    meaning: Others may now [evict a held pod](../guides/clouds.md#controllers-that-own-machines). It stays held while it terminates.
  - reason: Evicted
    type: Warning
    meaning: Holdfast has deleted a pod with its grace period, for the reason in the message. In an incident, the pod stays held while it terminates.
  - reason: Isolate
    type: Warning
    meaning: Holdfast is about to power the node off, to detach its volumes or to ban it in Ceph. Further Events with this reason say how the command was answered, or that it was withdrawn.
  - reason: Reboot
    type: Warning
    meaning: Holdfast has commanded a reboot, because a power-off would [erase the node's disks](../concepts/fencing.md#fences-that-erase-disks).
  - reason: BanRequested
    type: Warning
    meaning: Holdfast has created a NetworkFence that puts the node on [Ceph's blocklist](../guides/ceph.md#how-holdfast-uses-the-blocklist).
  - reason: BanFailed
    type: Warning
    meaning: The node could not be banned, so the new pod may have to wait for Ceph's timeout. The message has the cause, and [the guide](../guides/ceph.md#5-check-that-it-works) says what to check.
  - reason: BanLifted
    type: Normal
    meaning: The node may use Ceph again.
  - reason: LeaseEnded
    type: Normal
    meaning: Holdfast has [ended the Lease](../concepts/fencing.md#after-the-proof) of a controller that led on the lost node, so that a standby takes over.
  - reason: RestorePoint
    type: Normal
    meaning: A VolumeSnapshot has [a claim as the lost node left it](../workloads/failures.md#restore-points-a-snapshot-before-the-new-pod-starts).
  - reason: RestorePointMissed
    type: Warning
    meaning: A claim has no restore point, for the reason in the message. **A snapshot that came too late may contain writes of the new pod.**
  - reason: Released
    type: Warning
    meaning: Holdfast has deleted a held pod after the proof, so that its replacement can start.
  - reason: ResetConnections
    type: Normal or Warning
    meaning: The witness agents reset [the connections to a lost address](../guides/witness-agents.md#connections-to-a-lost-address). A Warning says that there are too many addresses, and that some are left out.
  - reason: SwitchOn
    type: Normal or Warning
    meaning: The fence device has accepted the command to [power the node on](../concepts/fencing.md#power-back). A Warning says that it has not, and that Holdfast repeats the command unless the node has power.

- heading: Apps
  text: |
    These Events go to the GuardedStatefulApp. An app also gets a Warning when its condition `Accepted` or `Observable` turns False or gets another reason while it is False. That Event has [the reason of the condition](names.md#reasons-of-a-guardedstatefulapp).
  events:
  - reason: ApplicationSilent
    type: Warning
    meaning: A pod does not answer, and Holdfast begins to [restart or move it](../workloads/failures.md#when-the-application-hangs).
  - reason: HostAtFault
    type: Warning
    meaning: Holdfast begins to repair a pod whose [node seems to be at fault](../workloads/failures.md#when-the-node-lives-and-cannot-serve). Examine that node.
  - reason: RepairVerified
    type: Normal
    meaning: The application answers again after a restart or a move.
  - reason: RepairWithdrawn
    type: Normal
    meaning: Holdfast has given up a restart or a move before it evicted the pod.
  - reason: RepairFailed
    type: Warning
    meaning: A restart or a move has not brought the application back. The message says why.
  - reason: RuleApplied
    type: Normal
    meaning: A [rule](../workloads/rules.md) has changed the settings or the mode of its app, or has deleted the app.
  - reason: RecyclingConnections
    type: Normal
    meaning: The witness agents begin to end [long-lived connections](../workloads/failures.md#long-lived-connections) to the older pods.
  - reason: RecycledConnections
    type: Normal
    meaning: They have finished, and the message says how many connections were ended.

- heading: Pods that wait for a volume
  text: |
    These Events go to the pod and to its app.
  events:
  - reason: Waiting
    type: Normal
    meaning: The pod [waits](../workloads/shared-volumes.md#find-out-why-a-pod-waits) behind its scheduling gate. The message says for what.
  - reason: Copy
    type: Normal
    meaning: The pod waits because it is [a copy](../workloads/shared-volumes.md#a-copy-waits) of a pod that uses the same files. Scale the workload back, or delete the copy.
  - reason: LetIn
    type: Normal
    meaning: Holdfast has removed the pod's scheduling gate.
  - reason: Displaced
    type: Normal
    meaning: Holdfast has deleted [a pod that got no node](../workloads/shared-volumes.md#a-pod-that-cannot-be-scheduled), because it kept another pod from starting.
  - reason: ConstraintObsolete
    type: Normal
    meaning: Holdfast has deleted a pod that never ran, because the nodes to which it had restricted the pod are no longer the right ones. The pod's owner creates a new one.

- heading: Fence devices and drills
  text: |
    These Events go to the FencingProfile. A [drill](../runbooks/drill.md) sends one for each step that it enters.
  events:
  - reason: HostsUnready
    type: Warning
    meaning: A node could not be fenced now, or the profile selects no node. `kubectl describe fencingprofile` gives [each node's reason](names.md#why-a-node-is-not-ready).
  - reason: PortsUnheard
    type: Warning
    meaning: The manager gets no answer from the kubelet's port of some nodes, so it may not fence them if they hang. [Open port 10250](../install.md#network).
  - reason: DrillPostponed
    type: Normal
    meaning: A scheduled drill cannot begin on a node now. The message says why.
  - reason: DrillDraining
    type: Normal
    meaning: Holdfast cordons and drains the node.
  - reason: DrillAwaitingShutdown
    type: Normal
    meaning: Holdfast waits for the node to shut down.
  - reason: DrillTesting
    type: Normal
    meaning: Holdfast sends a power-off command to each device that has turned off with the node.
  - reason: DrillAwaitingReturn
    type: Normal
    meaning: Holdfast powers the node on, and waits for it.
  - reason: DrillPassed
    type: Normal
    meaning: The drill has verified the node's devices, and the node is back.
  - reason: DrillFailed
    type: Warning
    meaning: A device is wrong or broken, or the node has not come back.
  - reason: DrillRefused
    type: Warning
    meaning: The node was not shut down. The message says why.

- heading: Maintenance
  text: |
    These Events go to the Node.
  events:
  - reason: Maintenance
    type: Normal
    meaning: Holdfast has replaced the duration of a [maintenance](../runbooks/maintenance.md) by the time at which it ends.
  - reason: MaintenanceEnded
    type: Normal
    meaning: Holdfast has removed the annotation of a maintenance that ended some time ago.
  - reason: MaintenanceRefused
    type: Warning
    meaning: Holdfast has removed an invalid annotation. **The node is not in maintenance,** so announce it again.

- heading: Holdfast itself
  text: |
    `WriteRefused` goes to the object concerned, and `LeaderElection` to the Lease `holdfast-manager`.
  events:
  - reason: WriteRefused
    type: Warning
    meaning: A request of Holdfast has failed, and is tried again. If the message names a webhook or a policy, [exempt Holdfast](../guides/policy-engines.md) from it.
  - reason: LeaderElection
    type: Normal
    meaning: A replica of the manager has become the leader, or has stopped leading.
