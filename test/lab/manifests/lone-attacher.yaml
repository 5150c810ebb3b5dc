# The arguments are the namespace, the directory of the driver's socket, the program, the image, and one line of the pod's spec.
apiVersion: v1
kind: Namespace
metadata: {name: %[1]s}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: lone-attacher, namespace: %[1]s}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "lab:lone-attacher"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "lab:csi-attacher"}
subjects: [{kind: ServiceAccount, name: lone-attacher, namespace: %[1]s}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: lone-attacher, namespace: %[1]s}
spec:
  selector: {matchLabels: {app: lone-attacher}}
  template:
    metadata: {labels: {app: lone-attacher}}
    spec:
      serviceAccountName: lone-attacher
      terminationGracePeriodSeconds: 1
      %[5]s
      containers:
      - name: csi-attacher
        image: %[4]s
        imagePullPolicy: Never
        securityContext: {runAsUser: 0}
        command: [/csi-attacher, --csi-address=unix:///csi/permissive.sock]
        volumeMounts:
        - {name: socket, mountPath: /csi}
        - {name: program, mountPath: /csi-attacher, readOnly: true}
      volumes:
      - {name: socket, hostPath: {path: %[2]q, type: Directory}}
      - {name: program, hostPath: {path: %[3]q, type: File}}
