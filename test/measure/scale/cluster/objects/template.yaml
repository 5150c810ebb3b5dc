# The pod template of every workload. The test adds a copy of the container as sidecar, the workload's names, and ten
# variables for each container.
metadata:
  labels: {app.kubernetes.io/part-of: shop, app.kubernetes.io/version: v1.2.3}
  annotations:
    prometheus.io/scrape: "true"
    prometheus.io/port: "9090"
    checksum/config: 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
spec:
  serviceAccountName: default
  containers:
  - name: main
    image: registry.example.com/team/service:v1.2.3
    args: [--config=/etc/app/config.yaml, --log-level=info]
    resources: {requests: {cpu: 100m, memory: 256Mi}, limits: {cpu: 500m, memory: 512Mi}}
    livenessProbe: &probe {httpGet: {path: /healthz, port: 8080, scheme: HTTP}, periodSeconds: 10, timeoutSeconds: 1}
    readinessProbe: *probe
    securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
    volumeMounts:
    - {name: config, mountPath: /etc/app, readOnly: true}
    - {name: tmp, mountPath: /tmp}
    - {name: kube-api-access, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
  volumes:
  - {name: config, configMap: {name: settings}}
  - {name: tmp, emptyDir: {}}
  - name: kube-api-access
    projected:
      sources:
      - {serviceAccountToken: {path: token, expirationSeconds: 3607}}
      - {configMap: {name: kube-root-ca.crt}}
  tolerations:
  - {key: node.kubernetes.io/not-ready, operator: Exists, effect: NoExecute, tolerationSeconds: 300}
  - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 300}
