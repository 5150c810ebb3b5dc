{{- /*
The objects are those of config/, as kustomize builds them. make manifests puts them into the folder objects, so that the
chart cannot differ from `kubectl apply`. Values change only what values.yaml lists.
*/}}
{{- range $part := list "default" "fence-agents" "prometheus" }}
{{- range $text := include "holdfast.text" (dict "root" $ "text" ($.Files.Get (printf "objects/%s.yaml" $part))) | splitList "\n---\n" }}
{{- $object := fromYaml $text }}
{{- $kind := $object.kind }}
{{- $ofAgents := hasPrefix "holdfast-witness" ($object.metadata.namespace | default $object.metadata.name) }}

{{- $wanted := true }}
{{- if eq $part "prometheus" }}
{{- $wanted = $.Values.prometheus.enabled }}
{{- else if eq $kind "Deployment" }}
{{- $wanted = eq $.Values.fenceAgents.enabled (eq $part "fence-agents") }}
{{- else if $ofAgents }}
{{- $wanted = $.Values.witness.enabled }}
{{- else if eq $kind "FlowSchema" }}
{{- /* helm upgrade --reuse-values from an earlier chart has no such value. */}}
{{- $enabled := dig "enabled" true ($.Values.flowSchemas | default dict) }}
{{- $wanted = and $enabled (not (contains "-gke." $.Capabilities.KubeVersion.Version)) }}
{{- else if eq $kind "Namespace" }}
{{- /* Helm makes the namespace itself. Only helm template, which reads no cluster, has to write it. */}}
{{- $wanted = not (include "holdfast.readsCluster" $) }}
{{- end }}

{{- if $wanted }}
{{- if eq $part "prometheus" }}
{{- $_ := set $object.metadata "labels" (merge $object.metadata.labels $.Values.prometheus.labels) }}
{{- else if eq $kind "Deployment" }}
{{- include "holdfast.customize" (dict "deployment" $object "values" $.Values) }}
{{- else if eq $kind "ServiceAccount" }}
{{- if and $.Values.serviceAccountAnnotations (eq $object.metadata.name "holdfast-manager") }}
{{- $_ := set $object.metadata "annotations" (merge ($object.metadata.annotations | default dict) $.Values.serviceAccountAnnotations) }}
{{- end }}
{{- if and $.Values.fenceAgents.enabled $.Values.fenceAgents.serviceAccountAnnotations (eq $object.metadata.name "holdfast-manager") }}
{{- $_ := set $object.metadata "annotations" (merge ($object.metadata.annotations | default dict) $.Values.fenceAgents.serviceAccountAnnotations) }}
{{- end }}
{{- range $.Values.images.pullSecrets }}
{{- $_ := set $object "imagePullSecrets" (append ($object.imagePullSecrets | default list) (dict "name" .)) }}
{{- end }}
{{- end }}
{{- /* helm uninstall leaves what config/ keeps Flux from pruning. */}}
{{- if hasKey ($object.metadata.annotations | default dict) "kustomize.toolkit.fluxcd.io/prune" }}
{{- $_ := set $object.metadata.annotations "helm.sh/resource-policy" "keep" }}
{{- end }}
---
{{ toYaml $object }}
{{- end }}
{{- end }}
{{- end }}
