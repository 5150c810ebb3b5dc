apiVersion: operators.coreos.com/v1alpha1
kind: ClusterServiceVersion
metadata:
  name: holdfast.v0.0.0
  namespace: placeholder
  annotations:
    alm-examples: '[]'
    capabilities: Seamless Upgrades
    categories: Storage, Database
    containerImage: holdfast.dev/manager:dev
    # Pinned, so that the same sources give the same bundle.
    createdAt: "2026-01-01T00:00:00Z"
    description: Moves stateful applications off failed hosts, only when the host is proven unable to write.
    # hack/bundle writes the version here.
    olm.skipRange: <0.0.0
    repository: https://github.com/holdfast-dev/holdfast
    support: The Holdfast Authors
    operator.openshift.io/uninstall-message: >-
      Do not begin the removal of Holdfast here. Without its manager, held pods stay held, and new pods of guarded Deployments never start.
      Follow the order in https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/remove.md instead.
    operators.operatorframework.io/internal-objects: '["hostincidents.guard.holdfast.dev", "hostremediations.guard.holdfast.dev"]'
    operatorframework.io/suggested-namespace: holdfast-system
    operatorframework.io/suggested-namespace-template: |-
      {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "holdfast-system", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}
    # "true" would promise that all images are named by digest.
    features.operators.openshift.io/disconnected: "false"
    features.operators.openshift.io/fips-compliant: "false"
    features.operators.openshift.io/proxy-aware: "false"
    features.operators.openshift.io/tls-profiles: "false"
    features.operators.openshift.io/token-auth-aws: "false"
    features.operators.openshift.io/token-auth-azure: "false"
    features.operators.openshift.io/token-auth-gcp: "false"
    features.operators.openshift.io/cnf: "false"
    features.operators.openshift.io/cni: "false"
    features.operators.openshift.io/csi: "false"
  labels:
    operatorframework.io/arch.amd64: supported
    operatorframework.io/arch.arm64: supported
    operatorframework.io/os.linux: supported
spec:
  displayName: Holdfast
  description: |
    Holdfast guards applications that must never have two writers: databases, queues, ledgers, anything with a
    volume that one host may write at a time.

    When a host stops responding, Kubernetes alone either waits forever or lets a second writer start. Holdfast gathers
    evidence, reaches a verdict and acts on it:

    * If the host is **alive**, its pods are held: they are neither moved nor removed, and keep their traffic while they
      serve. The API server enforces the hold, even while Holdfast is down.
    * If the host is **silent**, Holdfast switches it off through its fence device. Its pods start elsewhere only after
      the device confirms that it is off.
    * If a fenced host **returns**, it takes pods again once it has rebooted and its old pods are gone.

    ## Before you install

    * Kubernetes 1.30 or later. From 1.36 on, pods are labelled as they are created.
    * At least three nodes, and volumes that more than one of them can use.
    * A way to prove that a node cannot write. Drivers for IPMI, Redfish, Metal3, vSphere, Proxmox VE and Amazon EC2 are
      built in. Holdfast can also use a hardware watchdog, or detach a node's volumes. Other devices, such as power
      outlets, need a bundle that was built with the container for fence agents.

    Install Holdfast into its own namespace, preferably `holdfast-system`. Any user who may create pods there has the
    same rights as Holdfast.

    ## After you install

    A bundle cannot contain the FlowSchemas, or the namespace and the rights of the optional witness agents.
    [Apply them from a clone of the repository](https://github.com/holdfast-dev/holdfast/blob/main/docs/guides/olm.md#4-apply-the-remaining-objects),
    now and after each upgrade. Without them, there are no witness agents.

    Then run `kubectl guard setup`. It says what your cluster still needs, and prints the objects for it.
  icon:
  - base64data: PHN2ZyB4bWxucz0iaHR0cDovL3d3dy53My5vcmcvMjAwMC9zdmciIHZpZXdCb3g9IjAgMCA2NCA2NCIgd2lkdGg9IjY0IiBoZWlnaHQ9IjY0Ij4KICA8cmVjdCB3aWR0aD0iNjQiIGhlaWdodD0iNjQiIHJ4PSIxMiIgZmlsbD0iIzE1MzI0YiIvPgogIDxwYXRoIGQ9Ik0zMiA4djI4IiBzdHJva2U9IiNmMmMxNGUiIHN0cm9rZS13aWR0aD0iNSIgc3Ryb2tlLWxpbmVjYXA9InJvdW5kIi8+CiAgPGNpcmNsZSBjeD0iMzIiIGN5PSIxMiIgcj0iNSIgZmlsbD0ibm9uZSIgc3Ryb2tlPSIjZjJjMTRlIiBzdHJva2Utd2lkdGg9IjQiLz4KICA8cGF0aCBkPSJNMjAgMjRoMjQiIHN0cm9rZT0iI2YyYzE0ZSIgc3Ryb2tlLXdpZHRoPSI1IiBzdHJva2UtbGluZWNhcD0icm91bmQiLz4KICA8cGF0aCBkPSJNMTIgMzZjMiAxMyAxMCAxOSAyMCAxOXMxOC02IDIwLTE5IiBmaWxsPSJub25lIiBzdHJva2U9IiNmMmMxNGUiIHN0cm9rZS13aWR0aD0iNSIgc3Ryb2tlLWxpbmVjYXA9InJvdW5kIi8+CiAgPHBhdGggZD0iTTMyIDM2djE4IiBzdHJva2U9IiNmMmMxNGUiIHN0cm9rZS13aWR0aD0iNSIvPgo8L3N2Zz4K
    mediatype: image/svg+xml
  keywords: [fencing, failover, high availability, stateful, database, storage, STONITH]
  links:
  - name: Source
    url: https://github.com/holdfast-dev/holdfast
  maintainers:
  - name: The Holdfast Authors
    email: maintainers@holdfast.dev
  maturity: alpha
  minKubeVersion: 1.30.0
  provider:
    name: The Holdfast Authors
    url: https://github.com/holdfast-dev/holdfast
  version: 0.0.0
  installModes:
  - {type: OwnNamespace, supported: false}
  - {type: SingleNamespace, supported: false}
  - {type: MultiNamespace, supported: false}
  - {type: AllNamespaces, supported: true}
  apiservicedefinitions: {}
  customresourcedefinitions:
    owned:
    - name: guardedstatefulapps.guard.holdfast.dev
      kind: GuardedStatefulApp
      version: v1alpha1
      displayName: Guarded stateful app
      description: Protects the volumes of one workload from a second writer. Its status says which pods are held, why and since when.
      resources:
      - {version: v1, kind: StatefulSet, name: ''}
      - {version: v1, kind: Pod, name: ''}
      - {version: v1, kind: PersistentVolumeClaim, name: ''}
      specDescriptors:
      - path: workloadRef
        displayName: Workload
        description: The guarded StatefulSet or Deployment. It cannot be changed.
      - path: podSelector
        displayName: Pod selector
        description: Selects the guarded pods if no workload is named. It cannot be changed.
      - path: mode
        displayName: Mode
        description: Enforce acts. Observe changes nothing, and records what Enforce would have done. Shadow and Paused hold pods, and move none.
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:select:Enforce
        - urn:alm:descriptor:com.tectonic.ui:select:Observe
        - urn:alm:descriptor:com.tectonic.ui:select:Shadow
        - urn:alm:descriptor:com.tectonic.ui:select:Paused
      - path: health
        displayName: Health
        description: How Holdfast checks that the application serves.
      - path: health.probes
        displayName: Probes
        description: Checks of the application, sent to the pod's own address.
      - path: onApplicationFailure
        displayName: On application failure
        description: What to do when an application fails on a host whose kubelet reports.
      - path: onKubeletFailure
        displayName: On kubelet failure
        description: What to do when the kubelet is down on a host that is alive.
      - path: onIsolation
        displayName: On isolation
        description: What to do with a host that is alive but cannot be reached.
      - path: onHostLoss
        displayName: On host loss
        description: What to do with a host that shows no sign of life.
      - path: onHostLoss.confirmAfterSeconds
        displayName: Confirm after
        description: Seconds for which every source must be silent before a host whose power reads On is fenced.
        x-descriptors: ['urn:alm:descriptor:com.tectonic.ui:number']
      - path: objectives.recoverWithinSeconds
        displayName: Recover within
        description: Seconds that a recovery should take at most; the settings are checked against it.
        x-descriptors: ['urn:alm:descriptor:com.tectonic.ui:number']
      statusDescriptors:
      - path: conditions
        displayName: Conditions
        description: Whether the app is accepted, protected, healthy, held.
        x-descriptors: ['urn:alm:descriptor:io.kubernetes.conditions']
      - path: verdict
        displayName: Verdict
        description: The verdict on the host that needs most attention.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: host
        displayName: Host
        description: The host that the verdict is about.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: since
        displayName: Since
        description: When the verdict began.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: reason
        displayName: Reason
        description: The rule that gave the verdict of the open incident.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: proof
        displayName: Proof
        description: The proof that the host can no longer write.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: incident
        displayName: Incident
        description: The open host incident.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: evidence
        displayName: Evidence
        description: The observations on which the verdict is based.
      - path: members
        displayName: Members
        description: The pods of the app, each with its host, its hold and its claims.
    - name: fencingprofiles.guard.holdfast.dev
      kind: FencingProfile
      version: v1alpha1
      displayName: Fencing profile
      description: Says which devices fence which hosts, and whether they could do so now.
      resources:
      - {version: v1, kind: Node, name: ''}
      - {version: v1, kind: Secret, name: ''}
      specDescriptors:
      - path: nodeSelector
        displayName: Node selector
        description: Selects the hosts. If two profiles select a host, neither fences it.
      - path: levels
        displayName: Levels
        description: Groups of fencing methods, in order. The first usable method is commanded.
      - path: floors.confirmAfterSeconds
        displayName: Least confirmation time
        description: Lower limit for confirmAfterSeconds of all apps on these hosts.
        x-descriptors: ['urn:alm:descriptor:com.tectonic.ui:number']
      - path: minimumProof
        displayName: Minimum proof
        description: The weakest proof after which pods of these hosts may be released.
      - path: afterRelease
        displayName: After release
        description: Whether a host that Holdfast switched off is switched on again.
      - path: checkEverySeconds
        displayName: Check every
        description: Seconds between two readings of a device while nothing is wrong.
        x-descriptors: ['urn:alm:descriptor:com.tectonic.ui:number']
      statusDescriptors:
      - path: conditions
        displayName: Conditions
        description: Whether the hosts can be observed and fenced, and whether another profile selects them too.
        x-descriptors: ['urn:alm:descriptor:io.kubernetes.conditions']
      - path: hosts
        displayName: Hosts
        description: How many hosts the profile selects.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: ready
        displayName: Ready
        description: How many of them could be fenced now.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: unready
        displayName: Unready
        description: How many of them could not.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: readiness
        displayName: Readiness
        description: Whether each host could be fenced, according to the last reading of its device.
      - path: lastDrill
        displayName: Last drill
        description: When a drill last passed.
        x-descriptors: ['urn:alm:descriptor:text']
    - name: hostattestations.guard.holdfast.dev
      kind: HostAttestation
      version: v1alpha1
      displayName: Host attestation
      description: A person's statement that one boot of a host is over. It is the last resort if no fence device can prove it.
      resources:
      - {version: v1alpha1, kind: HostIncident, name: ''}
      specDescriptors:
      - path: nodeName
        displayName: Node
        description: The host.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: bootID
        displayName: Boot ID
        description: The boot that is over.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: reason
        displayName: Reason
        description: How you know that the host is dead.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: expiresInSeconds
        displayName: Expires in
        description: Seconds for which the attestation is valid after its creation.
        x-descriptors: ['urn:alm:descriptor:com.tectonic.ui:number']
    - name: hostincidents.guard.holdfast.dev
      kind: HostIncident
      version: v1alpha1
      displayName: Host incident
      description: The journal of one failure of a host in one boot. The manager creates it.
      resources:
      - {version: v1, kind: Node, name: ''}
      - {version: v1, kind: Pod, name: ''}
      - {version: v1, kind: VolumeAttachment, name: ''}
      specDescriptors:
      - path: nodeName
        displayName: Node
        description: The host.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: nodeUID
        displayName: Node UID
        description: The Node object of the host.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: bootID
        displayName: Boot ID
        description: The boot that the incident is about.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: systemUUID
        displayName: System UUID
        description: The identity of the host's machine.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: episode
        displayName: Episode
        description: Counts the incidents of one boot.
        x-descriptors: ['urn:alm:descriptor:com.tectonic.ui:number']
      statusDescriptors:
      - path: conditions
        displayName: Conditions
        description: Whether the loss is proven, pods are released and replacements serve.
        x-descriptors: ['urn:alm:descriptor:io.kubernetes.conditions']
      - path: step
        displayName: Step
        description: The current step of the incident.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: verdict
        displayName: Verdict
        description: The verdict on the host.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: doing
        displayName: Doing
        description: What Holdfast did last.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: next
        displayName: Next
        description: What Holdfast waits for.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: attempts
        displayName: Attempts
        description: The Off commands, each recorded before it was sent.
      - path: repairs
        displayName: Repairs
        description: The restarts of the kubelet, each recorded before the agent was asked.
      - path: proof
        displayName: Proof
        description: Why the host cannot write any more.
      - path: pods
        displayName: Pods
        description: The guarded pods of the host.
      - path: resets
        displayName: Resets
        description: The addresses of released pods to which connections are or were reset.
      - path: phases
        displayName: Phases
        description: How long each step took.
    - name: guardconfigs.guard.holdfast.dev
      kind: GuardConfig
      version: v1alpha1
      displayName: Guard config
      description: The settings of the whole cluster. The manager creates the only one, named cluster.
      resources:
      - {version: v1, kind: ValidatingAdmissionPolicy, name: ''}
      - {version: v1, kind: ValidatingAdmissionPolicyBinding, name: ''}
      specDescriptors:
      - path: fenceBudget
        displayName: Fence budget
        description: Limits the Off commands to running hosts within a sliding window.
      - path: fenceBudget.count
        displayName: Count
        description: Off commands to running hosts that the window allows. Zero allows none.
        x-descriptors: ['urn:alm:descriptor:com.tectonic.ui:number']
      - path: fenceBudget.windowSeconds
        displayName: Window
        description: Length of the window in seconds.
        x-descriptors: ['urn:alm:descriptor:com.tectonic.ui:number']
      - path: blindness
        displayName: Blindness
        description: When the manager distrusts its own view of the cluster.
      - path: leaseStaleSeconds
        displayName: Lease stale after
        description: A kubelet's lease is late after three eighths of this many seconds. Zero means the lease's own duration.
        x-descriptors: ['urn:alm:descriptor:com.tectonic.ui:number']
      - path: witness
        displayName: Witness agents
        description: Settings of the witness agents, which run on every host if enabled.
      statusDescriptors:
      - path: conditions
        displayName: Conditions
        description: Whether Holdfast's own protection works.
        x-descriptors: ['urn:alm:descriptor:io.kubernetes.conditions']
      - path: policyVersion
        displayName: Policy version
        description: The version of the admission policies that were proven effective.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: policiesProvenAt
        displayName: Proven at
        description: When a test last showed that the admission policies refuse all forbidden requests.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: budgetUsed
        displayName: Budget used
        description: How many hosts count against the fence budget, and how many it allows.
        x-descriptors: ['urn:alm:descriptor:text']
      - path: leader
        displayName: Leader
        description: The manager replica that leads.
        x-descriptors: ['urn:alm:descriptor:text']
    - name: hostremediationtemplates.guard.holdfast.dev
      kind: HostRemediationTemplate
      version: v1alpha1
      displayName: Host remediation template
      description: Makes Holdfast the remediator of any medik8s NodeHealthCheck that refers to it.
      resources:
      - {version: v1alpha1, kind: HostRemediation, name: ''}
      specDescriptors:
      - path: template
        displayName: Template
        description: The initial content of host remediations. There is nothing to set.
    - name: hostremediations.guard.holdfast.dev
      kind: HostRemediation
      version: v1alpha1
      displayName: Host remediation
      description: A request that a NodeHealthCheck of medik8s creates for one host. Its status has Holdfast's answer.
      resources:
      - {version: v1alpha1, kind: HostIncident, name: ''}
      statusDescriptors:
      - path: conditions
        displayName: Conditions
        description: Whether Holdfast takes care of the host, and whether its pods are released.
        x-descriptors: ['urn:alm:descriptor:io.kubernetes.conditions']
  install:
    strategy: deployment
    spec:
      deployments: null
