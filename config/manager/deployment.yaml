apiVersion: apps/v1
kind: Deployment
metadata:
  name: holdfast-manager
  namespace: holdfast-system
  labels:
    app.kubernetes.io/name: holdfast
    app.kubernetes.io/component: manager
spec:
  replicas: 2
  # Replicas never share a host, so a new pod may need the host of an old one. The old pod is therefore removed first.
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 0, maxUnavailable: 1}
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast
      app.kubernetes.io/component: manager
  template:
    metadata:
      labels:
        app.kubernetes.io/name: holdfast
        app.kubernetes.io/component: manager
        # No service mesh: its proxy would accept connections on behalf of dead hosts.
        sidecar.istio.io/inject: "false"
        istio.io/dataplane-mode: none
        kuma.io/sidecar-injection: disabled
      annotations:
        kubectl.kubernetes.io/default-container: manager
        linkerd.io/inject: disabled
        consul.hashicorp.com/connect-inject: "false"
    spec:
      serviceAccountName: holdfast-manager
      # Names of fence devices must resolve while the host of the cluster's DNS is down.
      dnsPolicy: Default
      priorityClassName: holdfast
      terminationGracePeriodSeconds: 10
      # No runAsUser: OpenShift admits only the users that it assigns. Elsewhere the image's numeric user applies.
      securityContext:
        runAsNonRoot: true
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels:
                app.kubernetes.io/name: holdfast
                app.kubernetes.io/component: manager
        nodeAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            nodeSelectorTerms:
            - matchExpressions:
              - {key: kubernetes.io/os, operator: In, values: [linux]}
              - {key: kubernetes.io/arch, operator: In, values: [amd64, arm64]}
      topologySpreadConstraints:
      - topologyKey: topology.kubernetes.io/zone
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels:
            app.kubernetes.io/name: holdfast
            app.kubernetes.io/component: manager
      # A replica on a dead host is replaced quickly, so that two are running before the next failure.
      tolerations:
      - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 5}
      containers:
      - name: manager
        image: holdfast.dev/manager:dev
        imagePullPolicy: IfNotPresent
        args: [--leader-elect, "--metrics-bind-address=:8443", --metrics-secure]
        env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        - name: NODE_NAME
          valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
        # The image of the witness agents. The manager runs them if the GuardConfig enables them.
        - {name: RELATED_IMAGE_WITNESS, value: "holdfast.dev/witness:dev"}
        # More frequent garbage collection keeps the process smaller. Most of its memory is a cache of the cluster.
        - {name: GOGC, value: "30"}
        - {name: GOMEMLIMIT, value: 450MiB}
        ports:
        - {name: health, containerPort: 8081}
        - {name: metrics, containerPort: 8443}
        readinessProbe:
          httpGet: {path: /readyz, port: health}
          periodSeconds: 5
        livenessProbe:
          httpGet: {path: /healthz, port: health}
          initialDelaySeconds: 10
          periodSeconds: 10
        resources:
          requests: {cpu: 50m, memory: 144Mi}
          limits: {memory: 512Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
