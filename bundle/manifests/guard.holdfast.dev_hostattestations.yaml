apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  creationTimestamp: null
  labels:
    app.kubernetes.io/part-of: holdfast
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
          HostAttestation is a person's statement that one boot of a host is over. It is the weakest proof, and the last resort
          if no fence device can prove the loss. It is immutable. The API server's audit log records who created it.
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
            description: HostAttestationSpec says which host is dead, and how you
              know.
            properties:
              bootID:
                description: 'BootID is the boot that is over: spec.bootID of the
                  HostIncident. Other boots are not affected.'
                maxLength: 64
                minLength: 1
                type: string
              confirmsOff:
                description: |-
                  ConfirmsOff names an Off command that a device accepted but can no longer confirm, as "incident/attempt". The
                  message of the incident's condition Blocked has the value. Set it only if you have seen the machine off after
                  that command. The attestation then counts like the device's own reading of Off.
                maxLength: 128
                type: string
              expiresInSeconds:
                default: 3600
                description: ExpiresInSeconds is how long the attestation is valid
                  after its creation.
                format: int32
                maximum: 86400
                minimum: 60
                type: integer
              machineRemoved:
                description: |-
                  MachineRemoved is the system UUID of a machine that will never run again: it is scrapped or stolen, or has a new
                  mainboard. Use spec.systemUUID of the HostIncident, which is also in the message of its condition Blocked. The
                  attestation then counts like a device's proof, regardless of minimumProof. It does not count if a device reads
                  On.
                maxLength: 64
                type: string
              nodeName:
                description: NodeName of the host that is dead.
                maxLength: 253
                minLength: 1
                type: string
              reason:
                description: 'Reason says how you know: who saw what, and what keeps
                  the machine from starting again.'
                maxLength: 1024
                minLength: 20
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
status:
  acceptedNames:
    kind: ""
    plural: ""
  conditions: null
  storedVersions: null
