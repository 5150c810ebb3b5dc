apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  creationTimestamp: null
  labels:
    app.kubernetes.io/part-of: holdfast
  name: hostincidents.guard.holdfast.dev
spec:
  group: guard.holdfast.dev
  names:
    categories:
    - holdfast
    kind: HostIncident
    listKind: HostIncidentList
    plural: hostincidents
    shortNames:
    - hi
    singular: hostincident
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.nodeName
      name: Node
      type: string
    - jsonPath: .status.verdict
      name: Verdict
      type: string
    - jsonPath: .status.step
      name: Step
      type: string
    - jsonPath: .status.proofSummary
      name: Proof
      type: string
    - jsonPath: .status.apps
      name: Apps
      type: integer
    - jsonPath: .status.since
      name: Since
      type: date
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .status.conditions[?(@.type=="Blocked")].reason
      name: Blocked
      type: string
    - jsonPath: .status.conditions[?(@.type=="ReturnCleared")].status
      name: Host-Back
      type: string
    - jsonPath: .spec.observeOnly
      name: Observe-Only
      type: boolean
    - jsonPath: .status.next
      name: Next
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          HostIncident is the journal of one failure of a host in one boot. The manager creates it. Its unique name acts as a
          lock, so that a failure is handled only once.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          spec:
            description: HostIncidentSpec names the host and the boot that the incident
              is about.
            properties:
              bootID:
                maxLength: 64
                type: string
              episode:
                description: Episode counts incidents of the same boot, from 1.
                format: int32
                minimum: 1
                type: integer
              nodeName:
                maxLength: 253
                minLength: 1
                type: string
              nodeUID:
                maxLength: 64
                type: string
              observeOnly:
                description: |-
                  ObserveOnly is true for the record of a failure that concerns apps in mode Observe. Such an incident holds nothing
                  and has no effect. The host has an incident of its own for its other apps.
                type: boolean
              providerID:
                description: ProviderID is the Node's spec.providerID when the incident
                  was opened. It is empty if the Node had none.
                maxLength: 1024
                type: string
              systemUUID:
                maxLength: 64
                type: string
            required:
            - bootID
            - episode
            - nodeName
            - nodeUID
            - systemUUID
            type: object
            x-kubernetes-validations:
            - message: 'spec of a HostIncident is immutable: it names one host in
                one boot'
              rule: self == oldSelf
          status:
            description: 'HostIncidentStatus is the journal of the incident: its evidence,
              verdict and actions.'
            properties:
              afterProof:
                description: AfterProof records what was done so that the storage
                  does not wait for the host.
                properties:
                  bans:
                    description: Bans are the blocklist entries for the host's storage
                      clients.
                    items:
                      description: Ban is one NetworkFence of csi-addons, journalled
                        before it is created.
                      properties:
                        addresses:
                          description: Addresses are the IP addresses that are banned.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: set
                        class:
                          description: Class is the NetworkFenceClass.
                          type: string
                        message:
                          description: Message is the last error.
                          type: string
                        networkFence:
                          description: NetworkFence is the name of the object.
                          type: string
                        since:
                          description: Since is when the ban reached its state.
                          format: date-time
                          type: string
                        state:
                          description: BanState is the state of a ban.
                          enum:
                          - Intended
                          - Requested
                          - InForce
                          - Lifting
                          - Lifted
                          - Failed
                          type: string
                      required:
                      - addresses
                      - class
                      - networkFence
                      - since
                      - state
                      type: object
                    type: array
                    x-kubernetes-list-map-keys:
                    - class
                    x-kubernetes-list-type: map
                  driverBan:
                    description: DriverBan is set if the CSI driver bans the host
                      by itself.
                    properties:
                      plugin:
                        description: Plugin is the host's pod that has the flag --enable-fencing,
                          as "namespace/name".
                        type: string
                      until:
                        description: Until is the time before which ceph-csi does
                          not lift the ban.
                        format: date-time
                        type: string
                    required:
                    - plugin
                    - until
                    type: object
                  inspectedAt:
                    description: InspectedAt is when Holdfast looked for the CSI controllers
                      and plugins of the host. It does so once.
                    format: date-time
                    type: string
                  leases:
                    description: Leases are the leader Leases that CSI controllers
                      on the host held.
                    items:
                      description: LeaderLease is the Lease of a CSI controller that
                        ran on the lost host.
                      properties:
                        ended:
                          description: Ended is true if Holdfast has deleted the Lease.
                            Otherwise Message says why it could not.
                          type: boolean
                        message:
                          type: string
                        name:
                          description: Name is "namespace/name".
                          type: string
                      required:
                      - name
                      type: object
                    type: array
                    x-kubernetes-list-map-keys:
                    - name
                    x-kubernetes-list-type: map
                type: object
              apps:
                description: Apps is the number of guarded apps on the host, as shown
                  by kubectl get.
                format: int32
                type: integer
              attempts:
                items:
                  description: Attempt is one Off command, journalled before it is
                    given.
                  properties:
                    answeredAt:
                      format: date-time
                      type: string
                    because:
                      description: Because is why the host was commanded off.
                      type: string
                    by:
                      description: By names the leader that made the attempt.
                      type: string
                    callSeconds:
                      description: |-
                        CallSeconds is how long after intendedAt the command may still be sent to the device. A new leader waits this
                        long after it first sees the attempt.
                      format: int32
                      minimum: 1
                      type: integer
                    cleanUpError:
                      type: string
                    cleanedUp:
                      description: |-
                        CleanedUp is true once the driver has removed what its command has left behind to keep the host off, such as
                        Metal3's annotation. CleanUpError says why it could not. Most drivers leave nothing.
                      type: boolean
                    detach:
                      description: Detach is true if the command detaches the guarded
                        volumes, and leaves the host on.
                      type: boolean
                    device:
                      description: Device is the address and port of the commanded
                        device. Only readings of this device can settle the attempt.
                      type: string
                    id:
                      description: ID is unique in the incident.
                      type: string
                    intendedAt:
                      format: date-time
                      type: string
                    level:
                      format: int32
                      type: integer
                    message:
                      description: Message is the device's answer in words, without
                        secrets.
                      type: string
                    method:
                      type: string
                    powerBefore:
                      description: PowerBefore is what the device read just before
                        the command.
                      type: string
                    settledAt:
                      format: date-time
                      type: string
                    state:
                      description: AttemptState is the state of one Off command. See
                        docs/spec/fencing.md.
                      enum:
                      - Intended
                      - Accepted
                      - Failed
                      - Unclear
                      - Settled
                      - Superseded
                      type: string
                  required:
                  - id
                  - intendedAt
                  - level
                  - method
                  - state
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - id
                x-kubernetes-list-type: map
              conditions:
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              distrusted:
                description: Distrusted lists the methods that gave a wrong answer.
                  They are not used again in this incident.
                items:
                  type: string
                type: array
                x-kubernetes-list-type: set
              doing:
                description: Doing says what Holdfast did last. Next says what it
                  waits for.
                type: string
              evidence:
                items:
                  description: EvidenceRecord is one observation on which a verdict
                    is based, with its source and time.
                  properties:
                    observedAt:
                      description: ObservedAt is the time of the reading. No decision
                        depends on it.
                      format: date-time
                      type: string
                    rank:
                      description: 'Rank says which part of the host the reading shows
                        to be alive: None, Kernel, Userspace or Writer.'
                      type: string
                    reading:
                      description: Reading is the finding in words, for example "stale
                        for 14s".
                      type: string
                    source:
                      description: Source is the name of the source, for example Lease,
                        KubeletPort, Application, Power, Cluster.
                      type: string
                  required:
                  - observedAt
                  - reading
                  - source
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              findings:
                items:
                  description: RuleFinding is the result of one rule of docs/spec/verdicts.md.
                  properties:
                    because:
                      type: string
                    rule:
                      type: string
                    says:
                      type: string
                  required:
                  - because
                  - rule
                  - says
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              inEnforce:
                description: InEnforce lists what Holdfast would have done in mode
                  Enforce, and when. Only an incident with spec.observeOnly has it.
                items:
                  description: EnforceAction is something that Holdfast would have
                    done in mode Enforce.
                  properties:
                    action:
                      description: Action is Hold, KeepTraffic, StopTraffic, RestartKubelet,
                        SwitchOff, Move or AskForHelp.
                      type: string
                    at:
                      format: date-time
                      type: string
                    because:
                      type: string
                    target:
                      description: Target is a pod as "namespace/name", a fencing
                        method, or the reason why help is needed.
                      type: string
                  required:
                  - action
                  - at
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              journalVersion:
                description: JournalVersion is the version of the journal's format.
                format: int32
                type: integer
              lastObserved:
                format: date-time
                type: string
              next:
                type: string
              observedBy:
                type: string
              phases:
                items:
                  description: Phase records how long one step of the incident took.
                  properties:
                    durationMillis:
                      description: DurationMillis is measured on the leader's monotonic
                        clock; -1 while the phase runs.
                      format: int64
                      type: integer
                    name:
                      type: string
                    startedAt:
                      format: date-time
                      type: string
                  required:
                  - durationMillis
                  - name
                  - startedAt
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              pods:
                items:
                  description: IncidentPod is one guarded pod of the host.
                  properties:
                    addresses:
                      description: Addresses are the pod's own IP addresses. A pod
                        on the host network has none.
                      items:
                        type: string
                      maxItems: 8
                      type: array
                      x-kubernetes-list-type: set
                    app:
                      type: string
                    name:
                      type: string
                    namespace:
                      type: string
                    recoveredAt:
                      description: RecoveredAt is set once the pod's app serves elsewhere.
                        From then on the incident does not concern that app.
                      format: date-time
                      type: string
                    releasedAt:
                      description: ReleasedAt is set once the pod's object is deleted
                        after the proof.
                      format: date-time
                      type: string
                    savedSeconds:
                      description: SavedSeconds is how long a pod in mode Observe
                        did not serve, and would have served in mode Enforce.
                      format: int32
                      type: integer
                    uid:
                      type: string
                  required:
                  - app
                  - name
                  - namespace
                  - uid
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - uid
                x-kubernetes-list-type: map
              powerBack:
                description: PowerBack records whether the host is switched on again
                  after the release.
                properties:
                  answeredAt:
                    format: date-time
                    type: string
                  by:
                    description: By names the leader that gave the command.
                    type: string
                  commands:
                    description: Commands counts the commands. They are repeated until
                      the host has power.
                    format: int32
                    type: integer
                  intendedAt:
                    format: date-time
                    type: string
                  message:
                    description: Message is the device's answer in words, without
                      secrets, or why the device was not called.
                    type: string
                  method:
                    description: Method that was commanded.
                    type: string
                  seenOnAt:
                    description: SeenOnAt is when the host's device read On again.
                      No command follows after that.
                    format: date-time
                    type: string
                  state:
                    description: PowerBackState is the state of the command that switches
                      a fenced host on again. See docs/spec/fencing.md.
                    enum:
                    - Owed
                    - Intended
                    - Accepted
                    - Failed
                    - Unclear
                    type: string
                required:
                - state
                type: object
              proof:
                description: Proof records why this boot of the host can no longer
                  write.
                properties:
                  attemptID:
                    type: string
                  bootID:
                    type: string
                  covers:
                    description: 'Covers is what the parts cover together: Host or
                      a list of CSI drivers.'
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: set
                  establishedAt:
                    format: date-time
                    type: string
                  identity:
                    description: Identity and AttemptID are those of the first part.
                    type: string
                  method:
                    description: Method names the methods of all parts, separated
                      by commas.
                    type: string
                  parts:
                    description: Parts are the methods that together cover every volume
                      of every pod that was on the host.
                    items:
                      description: ProofPart is what one method contributes to a proof.
                      properties:
                        attemptID:
                          type: string
                        covers:
                          description: Covers is Host or a list of CSI drivers.
                          items:
                            type: string
                          type: array
                          x-kubernetes-list-type: set
                        identity:
                          description: Identity that the device reported, normalised.
                          type: string
                        method:
                          type: string
                        strength:
                          description: |-
                            ProofStrength ranks the proofs that a host can no longer write. From weakest to strongest they are Detached,
                            Attested, SelfFenced, PowerOff and Gone.
                          enum:
                          - Detached
                          - Attested
                          - SelfFenced
                          - PowerOff
                          - Gone
                          type: string
                      required:
                      - attemptID
                      - covers
                      - identity
                      - method
                      - strength
                      type: object
                    type: array
                    x-kubernetes-list-map-keys:
                    - method
                    x-kubernetes-list-type: map
                  strength:
                    description: Strength is that of the weakest part.
                    enum:
                    - Detached
                    - Attested
                    - SelfFenced
                    - PowerOff
                    - Gone
                    type: string
                required:
                - attemptID
                - bootID
                - covers
                - establishedAt
                - identity
                - method
                - strength
                type: object
              proofSummary:
                description: ProofSummary is the short form of the proof, as shown
                  by kubectl get.
                type: string
              repairs:
                description: Repairs are restarts of the host's kubelet, the latest
                  eight.
                items:
                  description: Repair is one restart of the host's kubelet by its
                    agent, journalled before it is asked for.
                  properties:
                    answeredAt:
                      format: date-time
                      type: string
                    because:
                      description: Because is the reason for the restart. Message
                        is the agent's answer.
                      type: string
                    by:
                      description: By names the leader that made it.
                      type: string
                    id:
                      description: ID is unique in the incident.
                      type: string
                    intendedAt:
                      format: date-time
                      type: string
                    message:
                      type: string
                    state:
                      description: RepairState is the state of one restart of a kubelet.
                      enum:
                      - Intended
                      - Withdrawn
                      - Done
                      - Failed
                      - Unclear
                      type: string
                  required:
                  - id
                  - intendedAt
                  - state
                  type: object
                maxItems: 8
                type: array
                x-kubernetes-list-map-keys:
                - id
                x-kubernetes-list-type: map
              resets:
                description: Resets lists the addresses of released pods to which
                  connections are or were reset.
                items:
                  description: ConnectionReset tracks how the remaining hosts reset
                    connections to one address of a released pod.
                  properties:
                    address:
                      type: string
                    connections:
                      format: int32
                      type: integer
                    done:
                      format: int32
                      type: integer
                    ended:
                      type: string
                    endedAt:
                      description: EndedAt is when agents stopped resetting connections
                        to the address. Ended is the reason.
                      format: date-time
                      type: string
                    hosts:
                      description: |-
                        Hosts is how many hosts are asked to reset connections. Done is how many have done so at least once. Connections
                        is how many connections they found.
                      format: int32
                      type: integer
                    since:
                      format: date-time
                      type: string
                  required:
                  - address
                  - since
                  type: object
                maxItems: 128
                type: array
                x-kubernetes-list-map-keys:
                - address
                x-kubernetes-list-type: map
              restorePoints:
                description: RestorePoints are the snapshots that apps asked for between
                  the proof and the release.
                items:
                  description: IncidentRestorePoint is the snapshot of one claim of
                    a lost pod.
                  properties:
                    app:
                      description: App is the GuardedStatefulApp that asks for it.
                      type: string
                    askedAt:
                      format: date-time
                      type: string
                    claim:
                      type: string
                    cutAt:
                      description: CutAt is when the storage cut the snapshot.
                      format: date-time
                      type: string
                    message:
                      description: Message is the last error.
                      type: string
                    namespace:
                      type: string
                    state:
                      description: RestorePointState is the state of a claim's snapshot.
                      enum:
                      - Asked
                      - Taken
                      - Missed
                      type: string
                    volumeSnapshot:
                      description: VolumeSnapshot is the name of the snapshot.
                      type: string
                    withinSeconds:
                      format: int32
                      type: integer
                  required:
                  - app
                  - askedAt
                  - claim
                  - namespace
                  - state
                  - volumeSnapshot
                  - withinSeconds
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - namespace
                - claim
                x-kubernetes-list-type: map
              settings:
                description: Settings apply to the host. They are combined from its
                  apps, its FencingProfile and the GuardConfig.
                items:
                  description: |-
                    DecidedSetting is one setting that applies to the host, with its source. If apps on the host differ, the most careful
                    setting wins.
                  properties:
                    by:
                      description: By names the apps ("namespace/name") that ask for
                        the value, or the FencingProfile that sets it as a floor.
                      items:
                        type: string
                      maxItems: 32
                      type: array
                      x-kubernetes-list-type: atomic
                    setting:
                      type: string
                    value:
                      type: string
                  required:
                  - setting
                  - value
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - setting
                x-kubernetes-list-type: map
              shutdownAnnouncedAt:
                description: |-
                  ShutdownAnnouncedAt is when Holdfast recorded that the host announced its shutdown. It is removed if the shutdown
                  is cancelled.
                format: date-time
                type: string
              since:
                description: Since is when the present verdict began.
                format: date-time
                type: string
              step:
                description: IncidentStep is the current step of an incident.
                enum:
                - Suspected
                - Holding
                - Confirmed
                - Fencing
                - Releasing
                - Recovering
                - Resolved
                - Closed
                - Retired
                type: string
              verdict:
                type: string
            type: object
        required:
        - spec
        type: object
        x-kubernetes-validations:
        - message: 'metadata.name must not be longer than 63 characters: held pods
            carry it as a label'
          rule: self.metadata.name.size() <= 63
    served: true
    storage: true
    subresources:
      status: {}
status:
  acceptedNames:
    kind: ""
    plural: ""
  conditions: null
  storedVersions: null
