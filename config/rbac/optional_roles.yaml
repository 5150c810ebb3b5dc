# This role is not bound by default. To let Holdfast put a lost node on Ceph's blocklist, bind the role to
# `holdfast-manager` with a ClusterRoleBinding. Note that whoever may create a NetworkFence can cut any node off from the
# storage. See docs/guides/ceph.md#how-holdfast-uses-the-blocklist.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-blocklist
rules:
# The manager reads the addresses at which the storage sees each node.
- apiGroups: [csiaddons.openshift.io]
  resources: [csiaddonsnodes]
  verbs: [list]
# The manager puts a lost node on the blocklist, later takes the node off the list, and tests beforehand that it can.
- apiGroups: [csiaddons.openshift.io]
  resources: [networkfences]
  verbs: [get, list, create, patch, delete]
---
# This role is not bound by default. To let Holdfast end the Leases of CSI controllers, bind the role to
# `holdfast-manager` with a RoleBinding in the namespace of each CSI driver. See
# docs/guides/storage.md#end-the-leases-of-csi-controllers.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-csi-leases
rules:
# The manager deletes the leader Lease of a CSI controller whose node is proven to be down, so that a standby can take
# over.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [delete]
---
# This role is not bound by default. To let Holdfast end the Leases of the control plane, bind the role to
# `holdfast-manager` with a RoleBinding in `kube-system`. It names the Leases of kube-scheduler, kube-controller-manager
# and the cloud controller. See docs/concepts/fencing.md#end-the-leases-of-the-control-plane.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-control-plane-leases
rules:
# The manager deletes such a Lease if its holder's node is proven to be down. It first checks that it has the verb `end`,
# which no other role grants.
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames:
  - kube-controller-manager
  - kube-scheduler
  - cloud-controller-manager
  - k3s-cloud-controller-manager
  - rke2-cloud-controller-manager
  verbs: [delete, end]
