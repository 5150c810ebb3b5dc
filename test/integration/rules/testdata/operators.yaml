# Workloads of operators.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: root}
spec: {accessModes: [ReadWriteMany], volumeMode: Block, resources: {requests: {storage: 1Gi}}}
---
apiVersion: kubevirt.io/v1
kind: VirtualMachineInstance
metadata: {name: vm, ownerReferences: [{apiVersion: kubevirt.io/v1, kind: VirtualMachine, name: vm, controller: true}]}
---
apiVersion: v1
kind: Pod
metadata: {name: launcher, ownerReferences: [{apiVersion: kubevirt.io/v1, kind: VirtualMachineInstance, name: vm, controller: true}]}
spec: {containers: [{name: app, image: app, volumeDevices: [{name: v0, devicePath: /v0}]}],
  volumes: [{name: v0, persistentVolumeClaim: {claimName: root}}]}
---
apiVersion: v1
kind: Pod
metadata: {name: pg-1, ownerReferences: [{apiVersion: db.example.com/v1, kind: Cluster, name: pg, controller: true}]}
spec: {containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}]}],
  volumes: [{name: v0, persistentVolumeClaim: {claimName: pg-1}}]}
---
apiVersion: v1
kind: Pod
metadata: {name: pg-2, ownerReferences: [{apiVersion: db.example.com/v1, kind: Cluster, name: pg, controller: true}]}
spec: {containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}]}],
  volumes: [{name: v0, persistentVolumeClaim: {claimName: pg-2}}]}
---
apiVersion: db.example.com/v1
kind: Shard
metadata: {name: inner, ownerReferences: [{apiVersion: db.example.com/v1, kind: Cluster, name: outer, controller: true}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: shard, ownerReferences: [{apiVersion: db.example.com/v1, kind: Shard, name: inner, controller: true}]}
spec:
  replicas: 1
  selector: {matchLabels: {app: shard}}
  template:
    metadata: {labels: {app: shard}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: data, mountPath: /data}]}]}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: osd, ownerReferences: [{apiVersion: ceph.rook.io/v1, kind: CephCluster, name: ceph, controller: true}]}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: osd}}
  template:
    metadata: {labels: {app: osd}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}]}],
      volumes: [{name: v0, persistentVolumeClaim: {claimName: osd}}]}
