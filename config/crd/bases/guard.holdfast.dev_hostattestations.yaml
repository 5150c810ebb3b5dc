---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: hostattestations.guard.holdfast.dev
spec:
  group: guard.holdfast.dev
  names:
    categories:
    - holdfast
    kind: HostAttestation
    listKind: HostAttestationList
    plural: hostattestations
    shortNames:
    - ha
    singular: hostattestation
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.nodeName
      name: Node
      type: string
    - jsonPath: .spec.bootID
      name: Boot
      type: string
    - jsonPath: .spec.expiresInSeconds
      name: Expires-In
      type: integer
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    - jsonPath: .spec.reason
      name: Reason
      priority: 1
      type: string
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: |-
          HostAttestation is a person's manual confirmation that a node is dead, so that its pods may start elsewhere. It is
          the last resort when no fence device can prove the loss. If the node still runs, two pods may write to one volume.
          Without override, confirmsOff or machineRemoved, it counts only where minimumProof is Attested or Detached.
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
            description: Spec says which node is dead, and how you know. It is immutable.
            properties:
              bootID:
                description: |-
                  BootID identifies the boot that has ended. Copy it from spec.bootID of the HostIncident. The attestation says
                  nothing about other boots of the node.
                maxLength: 64
                minLength: 1
                type: string
              confirmsOff:
                description: |-
                  ConfirmsOff names an Off command that a fence device accepted but can no longer confirm, as "incident/attempt".
                  The message of the incident's condition Blocked has the value. Set it only if you have seen the machine off after
                  that command. The attestation then counts like the device's own reading of Off, regardless of minimumProof.
                maxLength: 128
                type: string
              expiresInSeconds:
                default: 3600
                description: |-
                  ExpiresInSeconds is how long the attestation is valid after its creation. After that time it has no effect, even
                  if some of the node's pods are not released yet.
                format: int32
                maximum: 86400
                minimum: 60
                type: integer
              machineRemoved:
                description: |-
                  MachineRemoved is the system UUID of a machine that will never run again, because it is scrapped or stolen, or
                  has a new mainboard. Copy it from spec.systemUUID of the HostIncident. The attestation then counts regardless of
                  minimumProof, unless a fence device reads On.
                maxLength: 64
                type: string
              nodeName:
                description: NodeName is the name of the Node whose machine is dead.
                maxLength: 253
                minLength: 1
                type: string
              override:
                description: |-
                  Override makes the attestation count for one incident regardless of minimumProof. You need the verb override on
                  guardedstatefulapps in all namespaces.
                properties:
                  incident:
                    description: Incident is the name of the open HostIncident.
                    maxLength: 253
                    minLength: 1
                    type: string
                  user:
                    description: User is your user name, as kubectl auth whoami prints
                      it. The API server refuses any other name.
                    maxLength: 1024
                    minLength: 1
                    type: string
                required:
                - incident
                - user
                type: object
              reason:
                description: 'Reason says how you know, for the audit log: who saw
                  what, and what keeps the machine from starting again.'
                maxLength: 1024
                minLength: 20
                type: string
              returnedAs:
                description: |-
                  ReturnedAs is the name of the Node as which the same machine has registered after a reboot. Set it only if you know that
                  this Node is no clone. Holdfast then releases the pods of the old boot, and leaves the machine on. With this field,
                  confirmsOff and machineRemoved have no effect.
                maxLength: 253
                type: string
            required:
            - bootID
            - nodeName
            - reason
            type: object
            x-kubernetes-validations:
            - message: 'spec of a HostAttestation is immutable: create another one'
              rule: self == oldSelf
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources: {}
