# The arguments are the namespace, the directory of the driver's socket, the program, the image, and the hosts of the
# leader and the standby.
apiVersion: v1
kind: ServiceAccount
metadata: {name: attacher, namespace: %[1]s}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "lab:hosted-attacher"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "lab:csi-attacher"}
subjects: [{kind: ServiceAccount, name: attacher, namespace: %[1]s}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: attacher, namespace: %[1]s}
rules:
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
- {apiGroups: [""], resources: [events], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: attacher, namespace: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: attacher}
subjects: [{kind: ServiceAccount, name: attacher, namespace: %[1]s}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: attacher, namespace: %[1]s}
spec:
  replicas: 0
  selector: {matchLabels: {app: attacher}}
  template:
    metadata: {labels: {app: attacher}}
    spec:
      serviceAccountName: attacher
      terminationGracePeriodSeconds: 1
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: attacher}}}
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[5]s, %[6]s]}]}]
          preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[5]s]}]}}
      containers:
      - name: csi-attacher
        image: %[4]s
        imagePullPolicy: Never
        securityContext: {runAsUser: 0}
        command:
        - /csi-attacher
        - --csi-address=unix:///csi/hosted.sock
        - --timeout=15s
        - --leader-election
        - --leader-election-lease-duration=137s
        - --leader-election-renew-deadline=107s
        - --leader-election-retry-period=26s
        volumeMounts:
        - {name: socket, mountPath: /csi}
        - {name: program, mountPath: /csi-attacher, readOnly: true}
      volumes:
      - {name: socket, hostPath: {path: %[2]q, type: Directory}}
      - {name: program, hostPath: {path: %[3]q, type: File}}
