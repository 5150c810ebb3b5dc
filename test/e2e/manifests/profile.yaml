apiVersion: guard.holdfast.dev/v1alpha1
kind: FencingProfile
metadata: {name: lab}
spec:
  checkEverySeconds: 5
  apps: {fenceLivingHost: Allow} # some scenarios ask for the fence of a living host
  afterRelease: StayOff # scenarios switch hosts on themselves
  nodeSelector: {matchLabels: {kubernetes.io/os: linux}}
  levels:
  - methods:
    - name: ipmi
      ipmi:
        hosts:
        - {nodeName: host-1, address: 10.90.0.201, credentialsSecretRef: {name: bmc-host-1}}
        - {nodeName: host-2, address: 10.90.0.202, credentialsSecretRef: {name: bmc-host-2}}
        - {nodeName: host-3, address: 10.90.0.203, credentialsSecretRef: {name: bmc-host-3}}
