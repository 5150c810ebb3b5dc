# The sidecar on every node, as in Rook's node plugin, and the rights of all sidecars.
apiVersion: v1
kind: ServiceAccount
metadata: {name: ceph, namespace: {{.Namespace}}}
---
# kubectl guard setup takes CSIAddonsNodes for a tenant's unless an account of their namespace may attach volumes.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "lab:ceph-attacher"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "lab:csi-attacher"}
subjects: [{kind: ServiceAccount, name: ceph, namespace: {{.Namespace}}}]
---
# A sidecar reviews the token of each call.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "lab:ceph-sidecar"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects: [{kind: ServiceAccount, name: ceph, namespace: {{.Namespace}}}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: ceph, namespace: {{.Namespace}}}
rules:
- {apiGroups: [csiaddons.openshift.io], resources: [csiaddonsnodes], verbs: [get, list, watch, create, update, delete]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
- {apiGroups: [""], resources: [pods, secrets], verbs: [get]}
- {apiGroups: [""], resources: [events], verbs: [create]}
- {apiGroups: [apps], resources: [replicasets], verbs: [get]}
- {apiGroups: [apps], resources: [daemonsets/finalizers], verbs: [update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: ceph, namespace: {{.Namespace}}}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: ceph}
subjects: [{kind: ServiceAccount, name: ceph, namespace: {{.Namespace}}}]
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: ceph-node, namespace: {{.Namespace}}}
spec:
  selector: {matchLabels: {app: ceph-node}}
  template:
    metadata: {labels: {app: ceph-node}}
    spec:
      serviceAccountName: ceph
      hostNetwork: true
      terminationGracePeriodSeconds: 1
      tolerations: [{key: {{.GuestKey}}, operator: Exists}]
      containers:
      - name: csi-addons
        image: {{.Image}}
        imagePullPolicy: Never
        securityContext: {runAsUser: 0}
        command:
        - /csi-addons-sidecar
        - --csi-addons-address=unix:///csi/node.sock
        - --controller-port=9071
        - --node-id=$(NODE)
        - --namespace={{.Namespace}}
        - --pod=$(POD)
        - --pod-uid=$(POD_UID)
        env:
        - {name: NODE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
        - {name: POD, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: POD_UID, valueFrom: {fieldRef: {fieldPath: metadata.uid}}}
        volumeMounts:
        - {name: sockets, mountPath: /csi}
        - {name: program, mountPath: /csi-addons-sidecar, readOnly: true}
      volumes:
      - {name: sockets, hostPath: {path: {{.Sockets}}, type: Directory}}
      - {name: program, hostPath: {path: "{{.Programs}}/csi-addons-sidecar", type: File}}
