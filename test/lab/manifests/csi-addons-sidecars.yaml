# The driver's controller pods. Their sidecars elect a leader with the timings of Ceph's CSI operator.
apiVersion: apps/v1
kind: Deployment
metadata: {name: ceph-controller, namespace: {{.Namespace}}}
spec:
  replicas: 0
  selector: {matchLabels: {app: ceph-controller}}
  template:
    metadata: {labels: {app: ceph-controller}}
    spec:
      serviceAccountName: ceph
      terminationGracePeriodSeconds: 1
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - {topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: ceph-controller}}}
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{.Leader.Name}}, {{.Standby.Name}}]}]}]
          preferredDuringSchedulingIgnoredDuringExecution:
          - {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [{{.Leader.Name}}]}]}}
      containers:
      - name: csi-addons
        image: {{.Image}}
        imagePullPolicy: Never
        securityContext: {runAsUser: 0}
        command:
        - /csi-addons-sidecar
        - --csi-addons-address=unix:///csi/controller.sock
        - --controller-port=9070
        - --node-id=$(NODE)
        - --namespace={{.Namespace}}
        - --pod=$(POD)
        - --pod-uid=$(POD_UID)
        - --leader-election-lease-duration=137s
        - --leader-election-renew-deadline=107s
        - --leader-election-retry-period=26s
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
