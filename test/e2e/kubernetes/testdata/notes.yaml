# A guarded application that writes to its claim.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: notes}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: notes}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: notes}}
  template:
    metadata: {labels: {app: notes}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - name: notes
        image: busybox:stable
        command: [sh, -c, 'hostname >>/data/writers; httpd -f -p 8080']
        readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 1}
        volumeMounts: [{name: data, mountPath: /data}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: notes}}]
---
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: notes}
spec:
  workloadRef: {kind: Deployment, name: notes}
  mode: Enforce
