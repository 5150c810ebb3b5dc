{{/* An object of config/ as text, with the images and the namespace of this release. */}}
{{- define "holdfast.text" -}}
{{- $values := .root.Values }}
{{- $image := printf "%s/${1}:%s" (trimSuffix "/" $values.images.registry) ($values.images.tag | default .root.Chart.AppVersion) }}
{{- $text := toString .text | replace "holdfast-system" .root.Release.Namespace }}
{{- regexReplaceAll "holdfast\\.dev/([a-z-]+):dev\\b" $text $image }}
{{- end }}

{{/* Changes the Deployment of config/manager as the values say. */}}
{{- define "holdfast.customize" -}}
{{- $values := .values }}
{{- $_ := set .deployment.spec "replicas" $values.replicas }}
{{- $pod := .deployment.spec.template.spec }}
{{- $_ := set $pod "priorityClassName" $values.priorityClassName }}
{{- $_ := set $pod "affinity" (merge (deepCopy $values.affinity) $pod.affinity) }}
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
