# The lab's default CSI driver, as Kubernetes' tests of external storage want it described.
StorageClass:
  FromExistingClassName: enforcing
DriverInfo:
  Name: enforcing.lab.holdfast.dev
  Capabilities:
    persistence: true
    multipods: true
    readWriteOncePod: true
