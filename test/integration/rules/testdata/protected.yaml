# A policy refuses the deletion of this pod.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: archived}
spec:
  replicas: 1
  selector: {matchLabels: {app: archived}}
  template:
    metadata: {labels: {app: archived}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: data, mountPath: /data}]}]}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
