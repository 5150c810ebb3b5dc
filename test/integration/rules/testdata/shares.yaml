# Two workloads write to a share beside a disk of their own, and a third has only the share.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: media}
spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 1Gi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: editor}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: editor}}
  template:
    metadata: {labels: {app: editor}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}, {name: v1, mountPath: /v1}]}],
      volumes: [{name: v0, persistentVolumeClaim: {claimName: editor}}, {name: v1, persistentVolumeClaim: {claimName: media}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: indexer}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: indexer}}
  template:
    metadata: {labels: {app: indexer}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}, {name: v1, mountPath: /v1}]}],
      volumes: [{name: v0, persistentVolumeClaim: {claimName: indexer}}, {name: v1, persistentVolumeClaim: {claimName: media}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: viewer}
spec:
  selector: {matchLabels: {app: viewer}}
  template:
    metadata: {labels: {app: viewer}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}]}],
      volumes: [{name: v0, persistentVolumeClaim: {claimName: media}}]}
