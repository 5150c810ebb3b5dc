# The lab's default CSI driver, as Kubernetes' tests of external storage want it described.
StorageClass:
  FromExistingClassName: enforcing
DriverInfo:
  Name: enforcing.lab.holdfast.dev
  Capabilities:
    persistence: true
    multipods: true
    readWriteOncePod: true
# A case whose pod the gate stops waits for the whole of these times, which by default are 5 and 20 minutes. One such case
# forgets to delete that pod, so its volume stays until its namespace goes.
Timeouts:
  PodStart: 3m
  PVDeleteSlow: 3m
