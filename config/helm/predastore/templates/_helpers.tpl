{{/* Kubernetes appends up to 11 characters to the name of a StatefulSet in a label. */}}
{{- define "predastore.name" -}}
{{- $name := contains "predastore" .Release.Name | ternary .Release.Name (printf "%s-predastore" .Release.Name) -}}
{{- if gt (len $name) 52 }}{{ fail "The release name is too long for a StatefulSet. Use at most 41 characters." }}{{ end -}}
{{- $name -}}
{{- end }}

{{- define "predastore.selector" -}}
app.kubernetes.io/name: predastore
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "predastore.labels" -}}
{{ include "predastore.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* The DNS name of the headless Service. The name of each pod is below it. */}}
{{- define "predastore.peerService" -}}
{{ include "predastore.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "predastore.keysSecret" -}}
{{ .Values.keys.existingSecret | default (printf "%s-keys" (include "predastore.name" .)) }}
{{- end }}

{{- define "predastore.container" -}}
{{- $repository := required "image.repository is missing. Push the image of `make image` to a registry, and name it with --set image.repository=NAME." .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}

{{- define "predastore.validate" -}}
{{- $replicas := int .Values.replicas -}}
{{- if eq $replicas 2 -}}
{{ fail "Two pods tolerate no failure, because the metadata needs a majority. Set replicas to 1, or to 3 or more." }}
{{- end -}}
{{- if and (not .Values.tls.enabled) (gt $replicas 1) -}}
{{ fail "Pods join through TLS. Set tls.enabled to true, or replicas to 1." }}
{{- end -}}
{{- if and (not .Values.tls.enabled) .Values.tls.existingSecret -}}
{{ fail "tls.existingSecret has no effect without tls.enabled. Remove one of them." }}
{{- end -}}
{{- $code := splitList "+" .Values.erasureCode -}}
{{- $shards := add (atoi (first $code)) (atoi (last $code)) -}}
{{- if and (gt $replicas 1) (lt $replicas $shards) -}}
{{ fail (printf "The erasure code %s needs %d pods. Raise replicas, or choose a narrower erasureCode." .Values.erasureCode $shards) }}
{{- end -}}
{{- end }}
