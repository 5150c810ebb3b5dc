# The lab's own definitions of csi-addons' kinds, with only the fields for fencing by a class.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: networkfences.csiaddons.openshift.io}
spec:
  group: csiaddons.openshift.io
  scope: Cluster
  names: {kind: NetworkFence, plural: networkfences}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            required: [networkFenceClassName, cidrs]
            properties:
              networkFenceClassName:
                type: string
                x-kubernetes-validations: [{rule: self == oldSelf, message: the class of a fence cannot change}]
              fenceState: {type: string, enum: [Fenced, Unfenced], default: Fenced}
              cidrs: {type: array, items: {type: string}}
          status:
            type: object
            properties: {result: {type: string}, message: {type: string}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: networkfenceclasses.csiaddons.openshift.io}
spec:
  group: csiaddons.openshift.io
  scope: Cluster
  names: {kind: NetworkFenceClass, plural: networkfenceclasses}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            required: [provisioner]
            properties:
              provisioner: {type: string}
              parameters: {type: object, additionalProperties: {type: string}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: csiaddonsnodes.csiaddons.openshift.io}
spec:
  group: csiaddons.openshift.io
  scope: Namespaced
  names: {kind: CSIAddonsNode, plural: csiaddonsnodes}
  versions:
  - name: v1alpha1
    served: true
    storage: true
    subresources: {status: {}}
    schema:
      openAPIV3Schema:
        type: object
        required: [spec]
        properties:
          spec:
            type: object
            properties:
              driver:
                type: object
                required: [name, endpoint, nodeID]
                properties: {name: {type: string}, endpoint: {type: string}, nodeID: {type: string}}
          status:
            type: object
            properties:
              state: {type: string}
              networkFenceClientStatus:
                type: array
                items:
                  type: object
                  properties:
                    networkFenceClassName: {type: string}
                    ClientDetails:
                      type: array
                      items:
                        type: object
                        properties: {id: {type: string}, cidrs: {type: array, items: {type: string}}}
