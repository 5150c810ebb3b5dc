{{- /*
The objects are those of config/, as kustomize builds them. hack/chart puts them into the folder objects, so that the
chart cannot differ from `kubectl apply`. Values change only what values.yaml lists.
*/}}
{{- if not (.Files.Glob "objects/**.yaml") }}
{{- fail "this folder has no objects: run make chart, and install the file that it writes" }}
{{- end }}
{{- if eq .Release.Namespace "default" }}
{{- fail "whoever may create pods in Holdfast's namespace can switch hosts off: give it one of its own, with -n holdfast-system --create-namespace" }}
{{- end }}
{{- range $path, $text := .Files.Glob "objects/**.yaml" }}
{{- $part := base (dir $path) }}
{{- $object := include "holdfast.text" (dict "root" $ "text" $text) | fromYaml }}
{{- $kind := $object.kind }}
{{- $ofAgents := hasPrefix "holdfast-witness" ($object.metadata.namespace | default $object.metadata.name) }}

{{- $wanted := true }}
{{- if eq $part "prometheus" }}
{{- $wanted = $.Values.prometheus.enabled }}
{{- else if eq $kind "Deployment" }}
{{- $wanted = eq $.Values.fenceAgents.enabled (eq $part "fence-agents") }}
{{- else if $ofAgents }}
{{- $wanted = $.Values.witness.enabled }}
{{- else if eq $kind "Namespace" }}
{{- /* Helm makes the namespace itself. Only helm template, which reads no cluster, has to write it. */}}
{{- $wanted = not (lookup "v1" "Namespace" "" "kube-system") }}
{{- end }}

{{- if $wanted }}
{{- if eq $part "prometheus" }}
{{- $_ := set $object.metadata "labels" (merge $object.metadata.labels $.Values.prometheus.labels) }}
{{- else if eq $kind "Deployment" }}
{{- include "holdfast.customize" (dict "deployment" $object "values" $.Values) }}
{{- else if eq $kind "ServiceAccount" }}
{{- if and $.Values.fenceAgents.enabled $.Values.fenceAgents.serviceAccountAnnotations (eq $object.metadata.name "holdfast-manager") }}
{{- $_ := set $object.metadata "annotations" (merge ($object.metadata.annotations | default dict) $.Values.fenceAgents.serviceAccountAnnotations) }}
{{- end }}
{{- range $.Values.images.pullSecrets }}
{{- $_ := set $object "imagePullSecrets" (append ($object.imagePullSecrets | default list) (dict "name" .)) }}
{{- end }}
{{- end }}
{{- /*
helm uninstall leaves these. Without the definitions, all records and admission policies would go, and pods could be
released that still write. Without the agents' rights, hosts with a watchdog would reset themselves.
*/}}
{{- if or $ofAgents (has $kind (list "CustomResourceDefinition" "Namespace" "PriorityClass")) }}
{{- $_ := set $object.metadata "annotations" (merge (dict "helm.sh/resource-policy" "keep") ($object.metadata.annotations | default dict)) }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
