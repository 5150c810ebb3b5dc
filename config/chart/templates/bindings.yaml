{{- /* The bindings of the optional roles. config/bindings has the same for Kustomize. */}}
{{- define "holdfast.binding" }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ if .in }}RoleBinding{{ else }}ClusterRoleBinding{{ end }}
metadata:
  name: {{ .name }}
  {{- with .in }}
  namespace: {{ quote . }}
  {{- end }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .role | default .name | quote }}}
subjects: {{ toJson .to }}
{{- end }}

{{- /* helm upgrade --reuse-values from an earlier chart has no such values. */}}
{{- $wanted := .Values.bindings | default dict }}
{{- $namespace := include "holdfast.namespace" . }}
{{- $manager := list (dict "kind" "ServiceAccount" "namespace" $namespace "name" "holdfast-manager") }}
{{- $fencer := list (dict "kind" "ServiceAccount" "namespace" $namespace "name" "holdfast-fencer") }}
{{- $witness := list (dict "kind" "ServiceAccount" "namespace" "holdfast-witness" "name" "holdfast-witness") }}
{{- if $wanted.blocklist }}
{{- include "holdfast.binding" (dict "name" "holdfast-blocklist" "to" $manager) }}
{{- end }}
{{- range $wanted.csiLeases }}
{{- include "holdfast.binding" (dict "name" "holdfast-csi-leases" "in" . "to" $manager) }}
{{- end }}
{{- range $wanted.controlPlaneLeases }}
{{- include "holdfast.binding" (dict "name" "holdfast-control-plane-leases" "in" . "to" $manager) }}
{{- end }}
{{- range $wanted.metal3 }}
{{- include "holdfast.binding" (dict "name" "holdfast-metal3" "in" . "to" $fencer) }}
{{- end }}
{{- if $wanted.witnessSCC }}
{{- include "holdfast.binding" (dict "name" "holdfast-witness-scc" "role" "system:openshift:scc:privileged" "in" "holdfast-witness" "to" $witness) }}
{{- end }}
{{- with $wanted.onCall }}
{{- include "holdfast.binding" (dict "name" "holdfast-on-call" "to" .) }}
{{- end }}
{{- with $wanted.metricsReaders }}
{{- include "holdfast.binding" (dict "name" "holdfast-metrics-reader" "to" .) }}
{{- end }}
