# kubectl guard setup writes this object. Without setup, create one for each Ceph cluster, and copy provisioner,
# clusterID and the provisioner's Secret from your StorageClass. A ban covers both RBD and CephFS. Prefer the driver
# of RBD, because that of CephFS sets no ban while no metadata server answers.
# The Secret's user needs the rights in docs/guides/ceph.md#the-rights-of-the-ceph-user.
apiVersion: csiaddons.openshift.io/v1alpha1
kind: NetworkFenceClass
metadata: {name: rook-ceph}
spec:
  provisioner: rook-ceph.rbd.csi.ceph.com
  parameters:
    clusterID: rook-ceph
    csiaddons.openshift.io/networkfence-secret-name: rook-csi-rbd-provisioner
    csiaddons.openshift.io/networkfence-secret-namespace: rook-ceph
