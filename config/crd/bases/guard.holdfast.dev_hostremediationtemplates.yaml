---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.21.0
  name: hostremediationtemplates.guard.holdfast.dev
spec:
  group: guard.holdfast.dev
  names:
    categories:
    - holdfast
    kind: HostRemediationTemplate
    listKind: HostRemediationTemplateList
    plural: hostremediationtemplates
    shortNames:
    - hremt
    singular: hostremediationtemplate
  scope: Namespaced
  versions:
  - name: v1alpha1
    schema:
      openAPIV3Schema:
        description: HostRemediationTemplate makes Holdfast the remediator of any
          medik8s NodeHealthCheck that refers to it.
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
            description: Spec has the structure that medik8s requires, and no settings.
            properties:
              template:
                description: 'Template is the content of each HostRemediation. It
                  is always {spec: {}}.'
                properties:
                  spec:
                    description: Spec has no fields.
                    type: object
                required:
                - spec
                type: object
            required:
            - template
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
