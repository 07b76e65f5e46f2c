{{/*
`helm upgrade --reuse-values` also reuses the defaults of the earlier chart. Values that it lacked are
therefore read as `(.Values.ingress).enabled`, which tolerates a missing table.
*/}}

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

{{- define "predastore.adminSecret" -}}
{{ .Values.keys.adminSecret | default (include "predastore.keysSecret" .) }}
{{- end }}

{{- define "predastore.serviceHost" -}}
{{ include "predastore.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "predastore.publicEndpoint" -}}
{{- if .Values.publicEndpoint -}}
{{ .Values.publicEndpoint }}
{{- else if (.Values.ingress).enabled -}}
{{ empty .Values.ingress.tlsSecret | ternary "http" "https" }}://{{ .Values.ingress.host }}
{{- else -}}
{{ .Values.tls.enabled | ternary "https" "http" }}://{{ include "predastore.serviceHost" . }}:{{ .Values.service.port }}
{{- end -}}
{{- end }}

{{/*
The externalTrafficPolicy of the Service, or nothing. `Local` makes a node port answer only on machines with
a pod, so a Service that is published already keeps its policy. Without a cluster to look at, a NodePort may
be such a Service. A load balancer finds those machines by itself.
*/}}
{{- define "predastore.trafficPolicy" -}}
{{- if ne .Values.service.type "ClusterIP" -}}
{{- $installed := ((lookup "v1" "Service" .Release.Namespace (include "predastore.name" .)).spec).externalTrafficPolicy -}}
{{- $policy := .Values.service.externalTrafficPolicy | default $installed -}}
{{- if $policy -}}
{{ $policy }}
{{- else if or (eq .Values.service.type "LoadBalancer") (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "") -}}
Local
{{- end -}}
{{- end -}}
{{- end }}

{{/* Not empty if the Ingress controller connects to a plain port beside the one with TLS. */}}
{{- define "predastore.hasPlainBackend" -}}
{{- if and (.Values.ingress).enabled .Values.tls.enabled (ne (.Values.ingress).backendProtocol "HTTPS") }}true{{ end -}}
{{- end }}

{{/* Not empty if clients connect over IPv6. */}}
{{- define "predastore.hasIpv6" -}}
{{- if has "IPv6" (.Values.service.ipFamilies | default list) }}true{{ end -}}
{{- end }}

{{/* `settings` with those that other values imply, as YAML. */}}
{{- define "predastore.settings" -}}
{{- $s3 := dict -}}
{{- if (.Values.metrics).tokenSecret }}{{ $_ := set $s3 "metrics_token_file" "/run/metrics/token" }}{{ end -}}
{{- if include "predastore.hasPlainBackend" . }}{{ $s3 = merge $s3 (dict "http_port" 8080 "http_host" (include "predastore.hasIpv6" . | empty | ternary "0.0.0.0" "::")) }}{{ end -}}
{{- with (.Values.networkPolicy).proxyAddresses }}{{ $_ := set $s3 "http_proxies" . }}{{ end -}}
{{- mergeOverwrite (empty $s3 | ternary (dict) (dict "s3" $s3)) (deepCopy (.Values.settings | default dict)) | toYaml -}}
{{- end }}

{{/* The volume claims of each pod, as YAML under `claims`. */}}
{{- define "predastore.claims" -}}
{{- with .Values.persistence -}}
claims:
  - { name: data, path: /var/lib/predastore, size: {{ quote .size }}, class: {{ .storageClass | default "" | quote }} }
  {{- range .disks }}
  - { name: disk-{{ .name }}, path: /mnt/{{ .name }}, size: {{ quote .size }}, class: {{ .storageClass | default $.Values.persistence.storageClass | default "" | quote }} }
  {{- end }}
{{- end }}
{{- end }}

{{- define "predastore.container" -}}
{{- $repository := required "image.repository is missing. Push the image of the release to a registry, and name it with --set image.repository=NAME." .Values.image.repository -}}
image: {{ printf "%s:%s" $repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
resources: {{- toYaml .Values.resources | nindent 2 }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
{{- end }}
