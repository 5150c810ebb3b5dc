apiVersion: operators.coreos.com/v1alpha1
kind: ClusterServiceVersion
metadata:
  annotations:
    alm-examples: |-
      [
        {
          "apiVersion": "guard.holdfast.dev/v1alpha1",
          "kind": "FencingProfile",
          "metadata": {
            "name": "rack-a"
          },
          "spec": {
            "drills": null,
            "floors": {
              "confirmAfterSeconds": 10
            },
            "levels": [
              {
                "methods": [
                  {
                    "ipmi": {
                      "credentialsSecretRef": {
                        "name": "rack-a-bmc"
                      },
                      "hosts": [
                        {
                          "address": "192.0.2.11",
                          "nodeName": "node-1"
                        },
                        {
                          "address": "192.0.2.12",
                          "nodeName": "node-2"
                        },
                        {
                          "address": "bmc-3.example.com",
                          "credentialsSecretRef": {
                            "name": "node-3-bmc"
                          },
                          "nodeName": "node-3"
                        }
                      ]
                    },
                    "name": "bmc",
                    "settleSeconds": 20,
                    "timeoutSeconds": 5
                  }
                ]
              }
            ],
            "nodeSelector": {
              "matchLabels": {
                "topology.kubernetes.io/zone": "rack-a"
              }
            }
          }
        },
        {
          "apiVersion": "guard.holdfast.dev/v1alpha1",
          "kind": "GuardConfig",
          "metadata": {
            "name": "cluster"
          },
          "spec": {
            "blindness": {
              "apiSilentSeconds": 5,
              "staleHostsPercent": 50
            },
            "fenceBudget": {
              "count": 2,
              "windowSeconds": 3600
            },
            "witness": {
              "watchdog": null
            }
          }
        },
        {
          "apiVersion": "guard.holdfast.dev/v1alpha1",
          "kind": "GuardedStatefulApp",
          "metadata": {
            "name": "orders-db",
            "namespace": "shop"
          },
          "spec": {
            "connections": {
              "recycle": null
            },
            "health": {
              "probes": [
                {
                  "httpGet": {
                    "path": "/readiness",
                    "port": 8008
                  },
                  "name": "patroni",
                  "periodSeconds": 2,
                  "timeoutSeconds": 1
                }
              ],
              "startupSeconds": 60
            },
            "mode": "Observe",
            "objectives": {
              "recoverWithinSeconds": 120
            },
            "onHostLoss": {
              "action": "FenceAndMigrate",
              "approval": "Automatic",
              "confirmAfterSeconds": 15,
              "restorePoint": null
            },
            "onKubeletFailure": {
              "traffic": "Keep",
              "whenNotServing": "Hold"
            },
            "workloadRef": {
              "apiVersion": "apps/v1",
              "kind": "StatefulSet",
              "name": "orders-db"
            }
          }
        },
        {
          "apiVersion": "guard.holdfast.dev/v1alpha1",
          "kind": "HostAttestation",
          "metadata": {
            "name": "node-1-burnt"
          },
          "spec": {
            "bootID": "2f0b7f6e-9f4e-4c55-8a8e-0d7f6f1c9e11",
            "expiresInSeconds": 1800,
            "nodeName": "node-1",
            "reason": ""
          }
        },
        {
          "apiVersion": "guard.holdfast.dev/v1alpha1",
          "kind": "HostIncident",
          "metadata": {
            "name": "node-1-4f2a9c31"
          },
          "spec": {
            "bootID": "2f0b7f6e-9f4e-4c55-8a8e-0d7f6f1c9e11",
            "episode": 1,
            "nodeName": "node-1",
            "nodeUID": "7c1f6f0e-54a3-4a0e-9d55-3f6f7f5ad0c1",
            "systemUUID": "4c4c4544-0042-3510-8052-b4c04f4a4e32"
          }
        },
        {
          "apiVersion": "guard.holdfast.dev/v1alpha1",
          "kind": "HostRemediation",
          "metadata": {
            "name": "node-1",
            "namespace": "default"
          }
        },
        {
          "apiVersion": "guard.holdfast.dev/v1alpha1",
          "kind": "HostRemediationTemplate",
          "metadata": {
            "name": "holdfast",
            "namespace": "default"
          },
          "spec": {
            "template": {
              "spec": {}
            }
          }
        }
      ]
    capabilities: Seamless Upgrades
    categories: Storage, Database
    containerImage: holdfast.dev/manager:v0.11.0
    createdAt: "2026-01-01T00:00:00Z"
    description: Moves stateful applications off failed hosts, only when the host
      is proven unable to write.
    features.operators.openshift.io/cnf: "false"
    features.operators.openshift.io/cni: "false"
    features.operators.openshift.io/csi: "false"
    features.operators.openshift.io/disconnected: "false"
    features.operators.openshift.io/fips-compliant: "false"
    features.operators.openshift.io/proxy-aware: "false"
    features.operators.openshift.io/tls-profiles: "false"
    features.operators.openshift.io/token-auth-aws: "false"
    features.operators.openshift.io/token-auth-azure: "false"
    features.operators.openshift.io/token-auth-gcp: "false"
    olm.skipRange: <0.11.0
    operator.openshift.io/uninstall-message: Do not begin the removal of Holdfast
      here. Without its manager, held pods stay held, and new pods of guarded Deployments
      never start. Follow the order in https://github.com/holdfast-dev/holdfast/blob/main/docs/runbooks/remove.md
      instead.
    operatorframework.io/suggested-namespace: holdfast-system
    operatorframework.io/suggested-namespace-template: '{"apiVersion": "v1", "kind":
      "Namespace", "metadata": {"name": "holdfast-system", "labels": {"pod-security.kubernetes.io/enforce":
      "restricted"}}}'
    operators.operatorframework.io/builder: operator-sdk-v1.42.2
    operators.operatorframework.io/internal-objects: '["hostincidents.guard.holdfast.dev",
      "hostremediations.guard.holdfast.dev"]'
    operators.operatorframework.io/project_layout: go.kubebuilder.io/v4
    repository: https://github.com/holdfast-dev/holdfast
    support: The Holdfast Authors
  labels:
    operatorframework.io/arch.amd64: supported
    operatorframework.io/arch.arm64: supported
    operatorframework.io/os.linux: supported
  name: holdfast.v0.11.0
  namespace: placeholder
spec:
  apiservicedefinitions: {}
  customresourcedefinitions:
    owned:
    - description: Says which devices fence which hosts, and whether they could do
        so now.
      displayName: Fencing profile
      kind: FencingProfile
      name: fencingprofiles.guard.holdfast.dev
      resources:
      - kind: Node
        name: ""
        version: v1
      - kind: Secret
        name: ""
        version: v1
      specDescriptors:
      - description: Selects the hosts. If two profiles select a host, neither fences
          it.
        displayName: Node selector
        path: nodeSelector
      - description: Groups of fencing methods, in order. The first usable method
          is commanded.
        displayName: Levels
        path: levels
      - description: Lower limit for confirmAfterSeconds of all apps on these hosts.
        displayName: Least confirmation time
        path: floors.confirmAfterSeconds
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:number
      - description: The weakest proof after which pods of these hosts may be released.
        displayName: Minimum proof
        path: minimumProof
      - description: Whether a host that Holdfast switched off is switched on again.
        displayName: After release
        path: afterRelease
      - description: Seconds between two readings of a device while nothing is wrong.
        displayName: Check every
        path: checkEverySeconds
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:number
      statusDescriptors:
      - description: Whether the hosts can be observed and fenced, and whether another
          profile selects them too.
        displayName: Conditions
        path: conditions
        x-descriptors:
        - urn:alm:descriptor:io.kubernetes.conditions
      - description: How many hosts the profile selects.
        displayName: Hosts
        path: hosts
        x-descriptors:
        - urn:alm:descriptor:text
      - description: How many of them could be fenced now.
        displayName: Ready
        path: ready
        x-descriptors:
        - urn:alm:descriptor:text
      - description: How many of them could not.
        displayName: Unready
        path: unready
        x-descriptors:
        - urn:alm:descriptor:text
      - description: Whether each host could be fenced, according to the last reading
          of its device.
        displayName: Readiness
        path: readiness
      - description: When a drill last passed.
        displayName: Last drill
        path: lastDrill
        x-descriptors:
        - urn:alm:descriptor:text
      version: v1alpha1
    - description: The settings of the whole cluster. The manager creates the only
        one, named cluster.
      displayName: Guard config
      kind: GuardConfig
      name: guardconfigs.guard.holdfast.dev
      resources:
      - kind: ValidatingAdmissionPolicy
        name: ""
        version: v1
      - kind: ValidatingAdmissionPolicyBinding
        name: ""
        version: v1
      specDescriptors:
      - description: Limits the Off commands to running hosts within a sliding window.
        displayName: Fence budget
        path: fenceBudget
      - description: Off commands to running hosts that the window allows. Zero allows
          none.
        displayName: Count
        path: fenceBudget.count
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:number
      - description: Length of the window in seconds.
        displayName: Window
        path: fenceBudget.windowSeconds
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:number
      - description: When the manager distrusts its own view of the cluster.
        displayName: Blindness
        path: blindness
      - description: A kubelet's lease is late after three eighths of this many seconds.
          Zero means the lease's own duration.
        displayName: Lease stale after
        path: leaseStaleSeconds
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:number
      - description: Settings of the witness agents, which run on every host if enabled.
        displayName: Witness agents
        path: witness
      statusDescriptors:
      - description: Whether Holdfast's own protection works.
        displayName: Conditions
        path: conditions
        x-descriptors:
        - urn:alm:descriptor:io.kubernetes.conditions
      - description: The version of the admission policies that were proven effective.
        displayName: Policy version
        path: policyVersion
        x-descriptors:
        - urn:alm:descriptor:text
      - description: When a test last showed that the admission policies refuse all
          forbidden requests.
        displayName: Proven at
        path: policiesProvenAt
        x-descriptors:
        - urn:alm:descriptor:text
      - description: How many hosts count against the fence budget, and how many it
          allows.
        displayName: Budget used
        path: budgetUsed
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The manager replica that leads.
        displayName: Leader
        path: leader
        x-descriptors:
        - urn:alm:descriptor:text
      version: v1alpha1
    - description: Protects the volumes of one workload from a second writer. Its
        status says which pods are held, why and since when.
      displayName: Guarded stateful app
      kind: GuardedStatefulApp
      name: guardedstatefulapps.guard.holdfast.dev
      resources:
      - kind: StatefulSet
        name: ""
        version: v1
      - kind: Pod
        name: ""
        version: v1
      - kind: PersistentVolumeClaim
        name: ""
        version: v1
      specDescriptors:
      - description: The guarded StatefulSet or Deployment. It cannot be changed.
        displayName: Workload
        path: workloadRef
      - description: Selects the guarded pods if no workload is named. It cannot be
          changed.
        displayName: Pod selector
        path: podSelector
      - description: Enforce acts. Observe changes nothing, and records what Enforce
          would have done. Shadow and Paused hold pods, and move none.
        displayName: Mode
        path: mode
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:select:Enforce
        - urn:alm:descriptor:com.tectonic.ui:select:Observe
        - urn:alm:descriptor:com.tectonic.ui:select:Shadow
        - urn:alm:descriptor:com.tectonic.ui:select:Paused
      - description: How Holdfast checks that the application serves.
        displayName: Health
        path: health
      - description: Checks of the application, sent to the pod's own address.
        displayName: Probes
        path: health.probes
      - description: What to do when an application fails on a host whose kubelet
          reports.
        displayName: On application failure
        path: onApplicationFailure
      - description: What to do when the kubelet is down on a host that is alive.
        displayName: On kubelet failure
        path: onKubeletFailure
      - description: What to do with a host that is alive but cannot be reached.
        displayName: On isolation
        path: onIsolation
      - description: What to do with a host that shows no sign of life.
        displayName: On host loss
        path: onHostLoss
      - description: Seconds for which every source must be silent before a host whose
          power reads On is fenced.
        displayName: Confirm after
        path: onHostLoss.confirmAfterSeconds
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:number
      - description: Seconds that a recovery should take at most; the settings are
          checked against it.
        displayName: Recover within
        path: objectives.recoverWithinSeconds
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:number
      statusDescriptors:
      - description: Whether the app is accepted, protected, healthy, held.
        displayName: Conditions
        path: conditions
        x-descriptors:
        - urn:alm:descriptor:io.kubernetes.conditions
      - description: The verdict on the host that needs most attention.
        displayName: Verdict
        path: verdict
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The host that the verdict is about.
        displayName: Host
        path: host
        x-descriptors:
        - urn:alm:descriptor:text
      - description: When the verdict began.
        displayName: Since
        path: since
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The rule that gave the verdict of the open incident.
        displayName: Reason
        path: reason
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The proof that the host can no longer write.
        displayName: Proof
        path: proof
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The open host incident.
        displayName: Incident
        path: incident
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The observations on which the verdict is based.
        displayName: Evidence
        path: evidence
      - description: The pods of the app, each with its host, its hold and its claims.
        displayName: Members
        path: members
      version: v1alpha1
    - description: A person's statement that one boot of a host is over. It is the
        last resort if no fence device can prove it.
      displayName: Host attestation
      kind: HostAttestation
      name: hostattestations.guard.holdfast.dev
      resources:
      - kind: HostIncident
        name: ""
        version: v1alpha1
      specDescriptors:
      - description: The host.
        displayName: Node
        path: nodeName
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The boot that is over.
        displayName: Boot ID
        path: bootID
        x-descriptors:
        - urn:alm:descriptor:text
      - description: How you know that the host is dead.
        displayName: Reason
        path: reason
        x-descriptors:
        - urn:alm:descriptor:text
      - description: Seconds for which the attestation is valid after its creation.
        displayName: Expires in
        path: expiresInSeconds
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:number
      version: v1alpha1
    - description: The journal of one failure of a host in one boot. The manager creates
        it.
      displayName: Host incident
      kind: HostIncident
      name: hostincidents.guard.holdfast.dev
      resources:
      - kind: Node
        name: ""
        version: v1
      - kind: Pod
        name: ""
        version: v1
      - kind: VolumeAttachment
        name: ""
        version: v1
      specDescriptors:
      - description: The host.
        displayName: Node
        path: nodeName
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The Node object of the host.
        displayName: Node UID
        path: nodeUID
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The boot that the incident is about.
        displayName: Boot ID
        path: bootID
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The identity of the host's machine.
        displayName: System UUID
        path: systemUUID
        x-descriptors:
        - urn:alm:descriptor:text
      - description: Counts the incidents of one boot.
        displayName: Episode
        path: episode
        x-descriptors:
        - urn:alm:descriptor:com.tectonic.ui:number
      statusDescriptors:
      - description: Whether the loss is proven, pods are released and replacements
          serve.
        displayName: Conditions
        path: conditions
        x-descriptors:
        - urn:alm:descriptor:io.kubernetes.conditions
      - description: The current step of the incident.
        displayName: Step
        path: step
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The verdict on the host.
        displayName: Verdict
        path: verdict
        x-descriptors:
        - urn:alm:descriptor:text
      - description: What Holdfast did last.
        displayName: Doing
        path: doing
        x-descriptors:
        - urn:alm:descriptor:text
      - description: What Holdfast waits for.
        displayName: Next
        path: next
        x-descriptors:
        - urn:alm:descriptor:text
      - description: The Off commands, each recorded before it was sent.
        displayName: Attempts
        path: attempts
      - description: The restarts of the kubelet, each recorded before the agent was
          asked.
        displayName: Repairs
        path: repairs
      - description: Why the host cannot write any more.
        displayName: Proof
        path: proof
      - description: The guarded pods of the host.
        displayName: Pods
        path: pods
      - description: The addresses of released pods to which connections are or were
          reset.
        displayName: Resets
        path: resets
      - description: How long each step took.
        displayName: Phases
        path: phases
      version: v1alpha1
    - description: A request that a NodeHealthCheck of medik8s creates for one host.
        Its status has Holdfast's answer.
      displayName: Host remediation
      kind: HostRemediation
      name: hostremediations.guard.holdfast.dev
      resources:
      - kind: HostIncident
        name: ""
        version: v1alpha1
      statusDescriptors:
      - description: Whether Holdfast takes care of the host, and whether its pods
          are released.
        displayName: Conditions
        path: conditions
        x-descriptors:
        - urn:alm:descriptor:io.kubernetes.conditions
      version: v1alpha1
    - description: Makes Holdfast the remediator of any medik8s NodeHealthCheck that
        refers to it.
      displayName: Host remediation template
      kind: HostRemediationTemplate
      name: hostremediationtemplates.guard.holdfast.dev
      resources:
      - kind: HostRemediation
        name: ""
        version: v1alpha1
      specDescriptors:
      - description: The initial content of host remediations. There is nothing to
          set.
        displayName: Template
        path: template
      version: v1alpha1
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
  displayName: Holdfast
  icon:
  - base64data: PHN2ZyB4bWxucz0iaHR0cDovL3d3dy53My5vcmcvMjAwMC9zdmciIHZpZXdCb3g9IjAgMCA2NCA2NCIgd2lkdGg9IjY0IiBoZWlnaHQ9IjY0Ij4KICA8cmVjdCB3aWR0aD0iNjQiIGhlaWdodD0iNjQiIHJ4PSIxMiIgZmlsbD0iIzE1MzI0YiIvPgogIDxwYXRoIGQ9Ik0zMiA4djI4IiBzdHJva2U9IiNmMmMxNGUiIHN0cm9rZS13aWR0aD0iNSIgc3Ryb2tlLWxpbmVjYXA9InJvdW5kIi8+CiAgPGNpcmNsZSBjeD0iMzIiIGN5PSIxMiIgcj0iNSIgZmlsbD0ibm9uZSIgc3Ryb2tlPSIjZjJjMTRlIiBzdHJva2Utd2lkdGg9IjQiLz4KICA8cGF0aCBkPSJNMjAgMjRoMjQiIHN0cm9rZT0iI2YyYzE0ZSIgc3Ryb2tlLXdpZHRoPSI1IiBzdHJva2UtbGluZWNhcD0icm91bmQiLz4KICA8cGF0aCBkPSJNMTIgMzZjMiAxMyAxMCAxOSAyMCAxOXMxOC02IDIwLTE5IiBmaWxsPSJub25lIiBzdHJva2U9IiNmMmMxNGUiIHN0cm9rZS13aWR0aD0iNSIgc3Ryb2tlLWxpbmVjYXA9InJvdW5kIi8+CiAgPHBhdGggZD0iTTMyIDM2djE4IiBzdHJva2U9IiNmMmMxNGUiIHN0cm9rZS13aWR0aD0iNSIvPgo8L3N2Zz4K
    mediatype: image/svg+xml
  install:
    spec:
      clusterPermissions:
      - rules: []
        serviceAccountName: holdfast-canary
      - rules: []
        serviceAccountName: holdfast-fencer
      - rules:
        - apiGroups:
          - certificates.k8s.io
          resources:
          - certificatesigningrequests/approval
          - certificatesigningrequests/status
          verbs:
          - update
        - apiGroups:
          - certificates.k8s.io
          resourceNames:
          - guard.holdfast.dev/witness
          resources:
          - signers
          verbs:
          - approve
          - sign
        serviceAccountName: holdfast-authority
      - rules:
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - guardedstatefulapps
          verbs:
          - get
          - list
          - watch
          - update
          - patch
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - guardedstatefulapps
          verbs:
          - create
          - delete
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - fencingprofiles
          - hostattestations
          verbs:
          - get
          - list
          - watch
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - hostattestations
          verbs:
          - delete
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - fencingprofiles
          verbs:
          - patch
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - hostincidents
          verbs:
          - get
          - list
          - watch
          - create
          - patch
          - delete
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - hostremediations
          verbs:
          - get
          - list
          - watch
          - patch
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - hostremediations/status
          verbs:
          - patch
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - guardconfigs
          verbs:
          - get
          - list
          - watch
          - create
        - apiGroups:
          - guard.holdfast.dev
          resourceNames:
          - cluster
          resources:
          - guardconfigs
          verbs:
          - patch
        - apiGroups:
          - apiextensions.k8s.io
          resourceNames:
          - fencingprofiles.guard.holdfast.dev
          - guardconfigs.guard.holdfast.dev
          - guardedstatefulapps.guard.holdfast.dev
          - hostattestations.guard.holdfast.dev
          - hostincidents.guard.holdfast.dev
          - hostremediations.guard.holdfast.dev
          - hostremediationtemplates.guard.holdfast.dev
          resources:
          - customresourcedefinitions
          verbs:
          - get
          - patch
        - apiGroups:
          - apiextensions.k8s.io
          resourceNames:
          - fencingprofiles.guard.holdfast.dev
          - guardconfigs.guard.holdfast.dev
          - guardedstatefulapps.guard.holdfast.dev
          - hostattestations.guard.holdfast.dev
          - hostincidents.guard.holdfast.dev
          - hostremediations.guard.holdfast.dev
          - hostremediationtemplates.guard.holdfast.dev
          resources:
          - customresourcedefinitions/status
          verbs:
          - patch
        - apiGroups:
          - guard.holdfast.dev
          resources:
          - guardedstatefulapps/status
          - fencingprofiles/status
          - hostincidents/status
          - guardconfigs/status
          verbs:
          - get
          - update
          - patch
        - apiGroups:
          - ""
          resources:
          - nodes
          - namespaces
          verbs:
          - get
          - list
          - watch
          - patch
        - apiGroups:
          - ""
          resources:
          - nodes/status
          verbs:
          - patch
        - apiGroups:
          - ""
          resources:
          - pods
          verbs:
          - get
          - list
          - watch
          - patch
          - delete
        - apiGroups:
          - ""
          resources:
          - pods/status
          verbs:
          - patch
        - apiGroups:
          - ""
          resources:
          - pods/eviction
          verbs:
          - create
        - apiGroups:
          - ""
          resources:
          - persistentvolumeclaims
          verbs:
          - get
          - list
          - watch
        - apiGroups:
          - ""
          resources:
          - persistentvolumes
          verbs:
          - get
          - list
          - watch
          - patch
        - apiGroups:
          - apps
          resources:
          - statefulsets
          - deployments
          - replicasets
          verbs:
          - get
          - list
          - watch
        - apiGroups:
          - core.strimzi.io
          resources:
          - strimzipodsets
          verbs:
          - get
        - apiGroups:
          - kafka.strimzi.io
          resources:
          - kafkanodepools
          verbs:
          - get
        - apiGroups:
          - kubevirt.io
          resources:
          - virtualmachineinstances
          verbs:
          - get
        - apiGroups:
          - kubevirt.io
          resources:
          - virtualmachines
          verbs:
          - get
        - apiGroups:
          - batch
          resources:
          - jobs
          verbs:
          - get
        - apiGroups:
          - ""
          resources:
          - services
          verbs:
          - list
          - watch
        - apiGroups:
          - policy
          resources:
          - poddisruptionbudgets
          verbs:
          - list
          - watch
          - create
          - patch
          - delete
        - apiGroups:
          - snapshot.storage.k8s.io
          resources:
          - volumesnapshots
          verbs:
          - get
          - list
          - create
          - delete
        - apiGroups:
          - snapshot.storage.k8s.io
          resources:
          - volumesnapshotclasses
          verbs:
          - list
        - apiGroups:
          - longhorn.io
          resourceNames:
          - node-down-pod-deletion-policy
          resources:
          - settings
          verbs:
          - get
        - apiGroups:
          - longhorn.io
          resources:
          - replicas
          verbs:
          - list
        - apiGroups:
          - longhorn.io
          resourceNames:
          - engine-replica-timeout
          resources:
          - settings
          verbs:
          - get
        - apiGroups:
          - storage.k8s.io
          resources:
          - volumeattachments
          verbs:
          - get
          - list
          - watch
          - patch
          - delete
        - apiGroups:
          - storage.k8s.io
          resources:
          - csidrivers
          verbs:
          - get
          - list
          - watch
          - patch
        - apiGroups:
          - storage.k8s.io
          resources:
          - csinodes
          verbs:
          - get
        - apiGroups:
          - ""
          resourceNames:
          - node-controller
          - pod-garbage-collector
          - attachdetach-controller
          resources:
          - serviceaccounts
          verbs:
          - get
        - apiGroups:
          - coordination.k8s.io
          resources:
          - leases
          verbs:
          - get
          - list
          - watch
        - apiGroups:
          - admissionregistration.k8s.io
          resources:
          - validatingadmissionpolicies
          - validatingadmissionpolicybindings
          - mutatingadmissionpolicies
          - mutatingadmissionpolicybindings
          verbs:
          - get
          - list
          - watch
          - create
        - apiGroups:
          - admissionregistration.k8s.io
          resourceNames:
          - holdfast-apps
          - holdfast-attestations
          - holdfast-claims
          - holdfast-configs
          - holdfast-drivers
          - holdfast-evictions
          - holdfast-fenced-nodes
          - holdfast-gated-newcomers
          - holdfast-gates
          - holdfast-guarded-pods
          - holdfast-held-pods
          - holdfast-held-volumes
          - holdfast-incidents
          - holdfast-kinds
          - holdfast-maintenance
          - holdfast-namespaces
          - holdfast-networkfences
          - holdfast-new-drivers
          - holdfast-new-guarded-pods
          - holdfast-new-held-pods
          - holdfast-new-volumeattachments
          - holdfast-newcomers
          - holdfast-nodes
          - holdfast-other-networkfences
          - holdfast-profiles
          - holdfast-provider-events
          - holdfast-second-volumeattachments
          - holdfast-shutdowns
          - holdfast-silent-hosts
          - holdfast-sizes
          - holdfast-unlabelled-pods
          - holdfast-unwatched-claims
          - holdfast-used-claims
          - holdfast-volumeattachments
          - holdfast-volumes
          resources:
          - validatingadmissionpolicies
          - validatingadmissionpolicybindings
          verbs:
          - update
        - apiGroups:
          - admissionregistration.k8s.io
          resourceNames:
          - holdfast-drop-keys
          - holdfast-graceful-evictions
          - holdfast-keep-app-finalizer
          - holdfast-keep-namespace-keys
          - holdfast-keep-node-keys
          - holdfast-keep-pod-keys
          - holdfast-keep-volume-label
          - holdfast-label-pods
          resources:
          - mutatingadmissionpolicies
          - mutatingadmissionpolicybindings
          verbs:
          - update
        - apiGroups:
          - admissionregistration.k8s.io
          resources:
          - validatingwebhookconfigurations
          - mutatingwebhookconfigurations
          verbs:
          - list
        - apiGroups:
          - discovery.k8s.io
          resources:
          - endpointslices
          verbs:
          - list
        - apiGroups:
          - certificates.k8s.io
          resources:
          - certificatesigningrequests
          verbs:
          - get
          - list
          - watch
        - apiGroups:
          - ""
          resources:
          - events
          verbs:
          - list
        - apiGroups:
          - karpenter.sh
          resources:
          - nodeclaims
          verbs:
          - list
        - apiGroups:
          - events.k8s.io
          resources:
          - events
          verbs:
          - create
          - patch
        - apiGroups:
          - authentication.k8s.io
          resources:
          - tokenreviews
          verbs:
          - create
        - apiGroups:
          - authorization.k8s.io
          resources:
          - subjectaccessreviews
          verbs:
          - create
        serviceAccountName: holdfast-manager
      deployments:
      - label:
          app.kubernetes.io/component: manager
          app.kubernetes.io/name: holdfast
          app.kubernetes.io/part-of: holdfast
        name: holdfast-manager
        spec:
          replicas: 2
          selector:
            matchLabels:
              app.kubernetes.io/component: manager
              app.kubernetes.io/name: holdfast
          strategy:
            rollingUpdate:
              maxSurge: 0
              maxUnavailable: 1
            type: RollingUpdate
          template:
            metadata:
              annotations:
                consul.hashicorp.com/connect-inject: "false"
                kubectl.kubernetes.io/default-container: manager
                linkerd.io/inject: disabled
              labels:
                app.kubernetes.io/component: manager
                app.kubernetes.io/name: holdfast
                istio.io/dataplane-mode: none
                kuma.io/sidecar-injection: disabled
                sidecar.istio.io/inject: "false"
            spec:
              affinity:
                nodeAffinity:
                  requiredDuringSchedulingIgnoredDuringExecution:
                    nodeSelectorTerms:
                    - matchExpressions:
                      - key: kubernetes.io/os
                        operator: In
                        values:
                        - linux
                      - key: kubernetes.io/arch
                        operator: In
                        values:
                        - amd64
                        - arm64
                podAntiAffinity:
                  requiredDuringSchedulingIgnoredDuringExecution:
                  - labelSelector:
                      matchLabels:
                        app.kubernetes.io/component: manager
                        app.kubernetes.io/name: holdfast
                    topologyKey: kubernetes.io/hostname
              containers:
              - args:
                - --leader-elect
                - --metrics-bind-address=:8443
                - --metrics-secure
                env:
                - name: POD_NAME
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.name
                - name: POD_NAMESPACE
                  valueFrom:
                    fieldRef:
                      fieldPath: metadata.namespace
                - name: NODE_NAME
                  valueFrom:
                    fieldRef:
                      fieldPath: spec.nodeName
                - name: RELATED_IMAGE_WITNESS
                  value: holdfast.dev/witness:v0.11.0
                - name: GOGC
                  value: "30"
                - name: GOMEMLIMIT
                  value: 450MiB
                image: holdfast.dev/manager:v0.11.0
                imagePullPolicy: IfNotPresent
                livenessProbe:
                  httpGet:
                    path: /healthz
                    port: health
                  initialDelaySeconds: 10
                  periodSeconds: 10
                name: manager
                ports:
                - containerPort: 8081
                  name: health
                - containerPort: 8443
                  name: metrics
                readinessProbe:
                  httpGet:
                    path: /readyz
                    port: health
                  periodSeconds: 5
                resources:
                  limits:
                    memory: 512Mi
                  requests:
                    cpu: 50m
                    memory: 144Mi
                securityContext:
                  allowPrivilegeEscalation: false
                  capabilities:
                    drop:
                    - ALL
                  readOnlyRootFilesystem: true
              dnsPolicy: Default
              priorityClassName: holdfast
              securityContext:
                runAsNonRoot: true
                seccompProfile:
                  type: RuntimeDefault
              serviceAccountName: holdfast-manager
              terminationGracePeriodSeconds: 10
              tolerations:
              - effect: NoExecute
                key: node.kubernetes.io/not-ready
                operator: Exists
                tolerationSeconds: 5
              - effect: NoExecute
                key: node.kubernetes.io/unreachable
                operator: Exists
                tolerationSeconds: 5
              topologySpreadConstraints:
              - labelSelector:
                  matchLabels:
                    app.kubernetes.io/component: manager
                    app.kubernetes.io/name: holdfast
                maxSkew: 1
                topologyKey: topology.kubernetes.io/zone
                whenUnsatisfiable: ScheduleAnyway
    strategy: deployment
  installModes:
  - supported: false
    type: OwnNamespace
  - supported: false
    type: SingleNamespace
  - supported: false
    type: MultiNamespace
  - supported: true
    type: AllNamespaces
  keywords:
  - fencing
  - failover
  - high availability
  - stateful
  - database
  - storage
  - STONITH
  links:
  - name: Source
    url: https://github.com/holdfast-dev/holdfast
  maintainers:
  - email: maintainers@holdfast.dev
    name: The Holdfast Authors
  maturity: alpha
  minKubeVersion: 1.30.0
  provider:
    name: The Holdfast Authors
    url: https://github.com/holdfast-dev/holdfast
  relatedImages:
  - image: holdfast.dev/manager:v0.11.0
    name: manager
  - image: holdfast.dev/witness:v0.11.0
    name: witness
  version: 0.11.0
