{{/* "true" unless Helm renders without a cluster, as helm template and Argo CD do. */}}
{{- define "holdfast.readsCluster" -}}
{{- if lookup "v1" "Namespace" "" "kube-system" }}true{{ end }}
{{- end }}

{{/* The namespace of the managers. It is never default, which is what Helm assumes without -n. */}}
{{- define "holdfast.namespace" -}}
{{- if ne .Release.Namespace "default" }}
{{- .Release.Namespace }}
{{- else if include "holdfast.readsCluster" . }}
{{- fail "whoever may create pods in Holdfast's namespace can switch hosts off: give it one of its own, with -n holdfast-system --create-namespace" }}
{{- else -}}
holdfast-system
{{- end }}
{{- end }}

{{/* Objects of config/ as text, with the images and the namespace of this release. */}}
{{- define "holdfast.text" -}}
{{- $values := .root.Values }}
{{- $tag := $values.images.tag | default .root.Chart.AppVersion }}
{{- if kindIs "float64" $tag }}
{{- $tag = int64 $tag }}
{{- end }}
{{- $image := printf "%s/${1}:%v" (trimSuffix "/" $values.images.registry) $tag }}
{{- $text := toString .text | replace "holdfast-system" (include "holdfast.namespace" .root) }}
{{- regexReplaceAll "holdfast\\.dev/([a-z-]+):dev\\b" $text $image }}
{{- end }}

{{/* Adds the given affinity to that of a pod. Whatever either of them requires stays required. */}}
{{- define "holdfast.addAffinity" -}}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $own := .pod.affinity }}
{{- $given := deepCopy .given }}
{{- with get ($given.podAntiAffinity | default dict) $required }}
{{- $_ := set $given.podAntiAffinity $required (concat (get $own.podAntiAffinity $required) .) }}
{{- end }}
{{- /* A host has to match only one term of a node affinity, so each term gets Holdfast's own expressions. */}}
{{- $ownTerm := first (get $own.nodeAffinity $required).nodeSelectorTerms }}
{{- with get ($given.nodeAffinity | default dict) $required }}
{{- range .nodeSelectorTerms }}
{{- $_ := set . "matchExpressions" (concat $ownTerm.matchExpressions (.matchExpressions | default list)) }}
{{- end }}
{{- end }}
{{- $_ := set .pod "affinity" (merge $given $own) }}
{{- end }}

{{/* Changes the Deployment of config/manager as the values say. */}}
{{- define "holdfast.customize" -}}
{{- $values := .values }}
{{- $_ := set .deployment.spec "replicas" $values.replicas }}
{{- $pod := .deployment.spec.template.spec }}
{{- $_ := set $pod "priorityClassName" $values.priorityClassName }}
{{- include "holdfast.addAffinity" (dict "pod" $pod "given" $values.affinity) }}
{{- $_ := set $pod "tolerations" (concat $pod.tolerations $values.tolerations) }}
{{- with $values.nodeSelector }}
{{- $_ := set $pod "nodeSelector" . }}
{{- end }}
{{- range $container := $pod.containers }}
{{- if eq $container.name "fence-agents" }}
{{- $given := $values.fenceAgents }}
{{- $_ := set $container "env" (concat $container.env ($given.env | default list)) }}
{{- $_ := set $container "volumeMounts" (concat $container.volumeMounts ($given.volumeMounts | default list)) }}
{{- $_ := set $pod "volumes" (concat $pod.volumes ($given.volumes | default list)) }}
{{- $_ := merge $.deployment.spec.template.metadata.labels ($given.podLabels | default dict) }}
{{- else if eq $container.name "manager" }}
{{- $_ := set $container "resources" $values.resources }}
{{- if $values.verbose }}
{{- $_ := set $container "args" (append $container.args "--verbose") }}
{{- end }}
{{- with $values.apiServers }}
{{- $_ := set $container "args" (append $container.args (printf "--api-servers=%s" (join "," .))) }}
{{- end }}
{{- range $container.env }}
{{- if eq .name "GOMEMLIMIT" }}
{{- $_ := set . "value" $values.goMemLimit }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
