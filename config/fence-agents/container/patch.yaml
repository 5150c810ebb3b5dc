apiVersion: apps/v1
kind: Deployment
metadata: {name: holdfast-manager, namespace: holdfast-system}
spec:
  template:
    spec:
      containers:
      - name: manager
        env:
        - {name: FENCE_AGENTS_SOCKET, value: /run/fence-agents/socket}
        volumeMounts:
        - {name: fence-agents, mountPath: /run/fence-agents}
      - name: fence-agents
        image: holdfast.dev/fence-agents:dev
        imagePullPolicy: IfNotPresent
        env:
        - name: POD_NAMESPACE
          valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
        volumeMounts:
        - {name: fence-agents, mountPath: /run/fence-agents}
        - {name: fence-agents-files, mountPath: /tmp}
        # The API server's authority, and nothing else: this container gets no token of the manager's.
        - {name: authority, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
        - {name: fence-authorities, mountPath: /etc/fence-agents/authorities, readOnly: true}
        resources:
          requests: {cpu: 10m, memory: 64Mi}
          limits: {memory: 512Mi}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
      volumes:
      - {name: fence-agents, emptyDir: {}}
      - {name: fence-agents-files, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
      - name: authority
        configMap: {name: kube-root-ca.crt}
      # Private certificate authorities of fence devices and proxies.
      - name: fence-authorities
        configMap: {name: holdfast-fence-authorities, optional: true}
