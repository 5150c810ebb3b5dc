# `helm test` reads what the leader reports about the admission policies. It needs no other right than to see Holdfast's objects.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-test
  namespace: {{ include "holdfast.namespace" . }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
{{- with .Values.images.pullSecrets }}
imagePullSecrets:
{{- range . }}
- name: {{ . }}
{{- end }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-view}
subjects:
- {kind: ServiceAccount, name: holdfast-test, namespace: {{ include "holdfast.namespace" . }}}
---
apiVersion: v1
kind: Pod
metadata:
  name: holdfast-test
  namespace: {{ include "holdfast.namespace" . }}
  annotations: {helm.sh/hook: test}
spec:
  serviceAccountName: holdfast-test
  restartPolicy: Never
  securityContext:
    runAsNonRoot: true
    seccompProfile: {type: RuntimeDefault}
  containers:
  - name: policies
    image: {{ include "holdfast.text" (dict "root" $ "text" "holdfast.dev/manager:dev") }}
    args: [--check-policies=2m]
    resources:
      requests: {cpu: 10m, memory: 32Mi}
      limits: {memory: 128Mi}
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities: {drop: [ALL]}
