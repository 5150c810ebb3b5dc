# The NodePool of Karpenter and the Cluster of Cluster API.
apiVersion: karpenter.kwok.sh/v1alpha1
kind: KWOKNodeClass
metadata: {name: lab}
---
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: lab}
spec:
  disruption: {consolidateAfter: Never}
  template:
    spec:
      nodeClassRef: {group: karpenter.kwok.sh, kind: KWOKNodeClass, name: lab}
      requirements: []
---
apiVersion: cluster.x-k8s.io/v1beta2
kind: Cluster
metadata: {name: lab}
spec: {paused: false}
---
# Cluster API drains Nodes only while the Cluster has a control plane. This Machine stands for it.
apiVersion: cluster.x-k8s.io/v1beta2
kind: Machine
metadata:
  name: control-plane
  labels: {cluster.x-k8s.io/cluster-name: lab, cluster.x-k8s.io/control-plane: ""}
  annotations: {cluster.x-k8s.io/paused: ""}
spec:
  clusterName: lab
  bootstrap: {dataSecretName: none}
  infrastructureRef: {apiGroup: infrastructure.cluster.x-k8s.io, kind: LabMachine, name: control-plane}
