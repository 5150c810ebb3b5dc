# Nodes with a BMC that speaks IPMI over LAN. The Secret is in Holdfast's own namespace.
apiVersion: guard.holdfast.dev/v1alpha1
kind: FencingProfile
metadata:
  name: rack-a
spec:
  nodeSelector:
    matchLabels: {topology.kubernetes.io/zone: rack-a}
  levels:
  - methods:
    - name: bmc
      timeoutSeconds: 5
      settleSeconds: 20
      ipmi:
        credentialsSecretRef: {name: rack-a-bmc}
        hosts:
        - {nodeName: node-1, address: 192.0.2.11}
        - {nodeName: node-2, address: 192.0.2.12}
        - {nodeName: node-3, address: bmc-3.example.com, credentialsSecretRef: {name: node-3-bmc}}
  floors: {confirmAfterSeconds: 10}
