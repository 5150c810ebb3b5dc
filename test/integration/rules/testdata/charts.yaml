# Workloads as charts install them.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  replicas: 3
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: data, mountPath: /data}]}]}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: recreated}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: recreated}}
  template:
    metadata: {labels: {app: recreated}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}]}],
      volumes: [{name: v0, persistentVolumeClaim: {claimName: recreated}}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: rolling}
spec:
  selector: {matchLabels: {app: rolling}}
  template:
    metadata: {labels: {app: rolling}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}]}],
      volumes: [{name: v0, persistentVolumeClaim: {claimName: rolling}}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: abrupt}
spec:
  replicas: 1
  selector: {matchLabels: {app: abrupt}}
  template:
    metadata: {labels: {app: abrupt}}
    spec: {terminationGracePeriodSeconds: 0, containers: [{name: app, image: app, volumeMounts: [{name: data, mountPath: /data}]}]}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: replicas}
spec:
  strategy: {type: Recreate}
  replicas: 2
  selector: {matchLabels: {app: replicas}}
  template:
    metadata: {labels: {app: replicas}}
    spec: {affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100,
      preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [HOST]}]}}]}},
      containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}]}],
      volumes: [{name: v0, persistentVolumeClaim: {claimName: replicas}}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: scratch, annotations: {holdfast.dev/opt-out: "true"}}
spec:
  replicas: 1
  selector: {matchLabels: {app: scratch}}
  template:
    metadata: {labels: {app: scratch}}
    spec: {containers: [{name: app, image: app, volumeMounts: [{name: data, mountPath: /data}]}]}
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: shell}
spec: {containers: [{name: app, image: app, volumeMounts: [{name: v0, mountPath: /v0}]}],
  volumes: [{name: v0, persistentVolumeClaim: {claimName: shell}}]}
