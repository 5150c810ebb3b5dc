# An instance of Cluster API. The lab fills in the host's name and the provider ID.
apiVersion: infrastructure.cluster.x-k8s.io/v1
kind: LabMachine
metadata:
  name: %[1]s
  finalizers: [lab.holdfast.dev/instance]
spec: {providerID: %[2]q}
status: {initialization: {provisioned: true}}
---
apiVersion: cluster.x-k8s.io/v1beta2
kind: Machine
metadata: {name: %[1]s}
spec:
  clusterName: lab
  bootstrap: {dataSecretName: none}
  infrastructureRef: {apiGroup: infrastructure.cluster.x-k8s.io, kind: LabMachine, name: %[1]s}
  deletion: {nodeDeletionTimeoutSeconds: 10} # the default of Cluster API's webhook, which does not run
